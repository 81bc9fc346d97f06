/* The commands of a script, which golden.h lists. */
#include <inttypes.h>
#include <string.h>

#include "core/raft/internal.h"
#include "golden.h"
#include "msgs.h"
#include "script.h"

struct command {
    const char *name;
    uint32_t words_min; /* with the name */
    void (*run)(struct golden *g, const struct words *w);
};

static raft_id core_id(const struct golden *g, const char *text)
{
    uint64_t n = number(text);

    if (n < 1 || n > g->count) {
        bad("no such core", text);
    }
    return (raft_id)n;
}

static struct golden_core *running(struct golden *g, const char *text)
{
    struct golden_core *c = &g->cores[core_id(g, text)];

    if (!c->started) {
        bad("is not running", text);
    }
    return c;
}

static struct golden_filter filter(const struct golden *g, const struct words *w)
{
    struct golden_filter f = {.nth = (uint32_t)number_of(w, "nth", 0)};
    char *arrow = strstr(w->word[1], "->");

    if (strcmp(w->word[1], "all") == 0) {
        return f;
    }
    if (!arrow) {
        bad("FROM->TO expected", w->word[1]);
    }
    *arrow = '\0';
    f.from = strcmp(w->word[1], "*") == 0 ? 0 : core_id(g, w->word[1]);
    f.to = strcmp(arrow + 2, "*") == 0 ? 0 : core_id(g, arrow + 2);
    *arrow = '-';
    if (w->count > 2) {
        f.type = msgs_type_by_name(w->word[2]);
        if (f.type == 0) {
            bad("no such message type", w->word[2]);
        }
    }
    return f;
}

/* ---- Commands ---- */

static void run_cluster(struct golden *g, const struct words *w)
{
    struct raft_config config = {
        .heartbeat_ms = (uint32_t)number_of(w, "heartbeat", 100),
        .election_timeout_ms = (uint32_t)number_of(w, "T", 500),
        .append_bytes_max = (uint32_t)number_of(w, "bytes", 65536),
        .append_entries_max = (uint32_t)number_of(w, "entries", 64),
        .inflight_bytes_max = (uint32_t)number_of(w, "window", 1048576),
        .inflight_msgs_max = (uint32_t)number_of(w, "msgs", 64),
        .cache_bytes_max = number_of(w, "cache", 1048576),
    };
    uint64_t count = number(w->word[1]);

    if (count < 1 || count > GOLDEN_CORES_MAX || g->count) {
        bad("one cluster of 1 to 7", w->word[1]);
    }
    uint64_t members = number_of(w, "members", count);
    if (members < 1 || members > count) {
        bad("members are some of the cores", w->word[1]);
    }
    g->has_shortest_timers = number_of(w, "hasty", 0);
    golden_cluster(g, (uint32_t)count, (uint32_t)members, &config);
}

/* A change such as "add4": the kind, then the id. */
static struct raft_change change_of(const struct golden *g, const char *kind, const char *id)
{
    static const char *const names[RAFT_CHANGE_COUNT] = {
        [RAFT_CHANGE_ADD] = "add",         [RAFT_CHANGE_PROMOTE] = "promote",
        [RAFT_CHANGE_DEMOTE] = "demote",   [RAFT_CHANGE_REMOVE] = "remove",
        [RAFT_CHANGE_ADDRESS] = "address", [RAFT_CHANGE_ACCEPT_INVITE] = "take-up"};

    for (unsigned i = 1; i < RAFT_CHANGE_COUNT; i++) {
        size_t size = strlen(names[i]);

        if (strncmp(kind, names[i], size) == 0 && (kind[size] == '\0' || kind + size == id)) {
            struct raft_change c = golden_addition(g, core_id(g, id));
            c.kind = (enum raft_change_kind)i;
            return c;
        }
    }
    bad("no such change", kind);
}

static void run_past(struct golden *g, const struct words *w)
{
    struct golden_past past = {.term = number_of(w, "term", 0),
                               .vote = (raft_id)number_of(w, "vote", 0)};
    raft_id id = core_id(g, w->word[1]);
    char nothing[] = "", *save = NULL, *log = value_of(w, "log");

    past.loyal_ms = (uint32_t)number_of(w, "loyal", g->cores[id].config.election_timeout_ms);
    for (char *p = strtok_r(log ? log : nothing, ",", &save); p; p = strtok_r(NULL, ",", &save)) {
        char *change = strchr(p, ':');

        if (past.count == GOLDEN_PAST_MAX) {
            bad("too long a log", p);
        }
        struct golden_entry *e = &past.entries[past.count++];
        if (change) {
            *change++ = '\0';
            e->change = change_of(g, change, change + strcspn(change, "123456789"));
        }
        e->term = number(p);
    }
    past.base = (uint32_t)number_of(w, "base", 0);
    golden_past(g, id, &past);
}

static void run_wipe(struct golden *g, const struct words *w)
{
    raft_id id = core_id(g, w->word[1]);

    golden_crash(g, id);
    golden_wipe(g, id);
}

static void run_start(struct golden *g, const struct words *w)
{
    bool all = strcmp(w->word[1], "all") == 0;

    for (uint32_t id = 1; id <= g->count; id++) {
        if (all || id == core_id(g, w->word[1])) {
            golden_start(g, id);
            golden_status(g, id);
        }
    }
}

static void run_crash(struct golden *g, const struct words *w)
{
    golden_crash(g, running(g, w->word[1])->id);
}

static void run_restart(struct golden *g, const struct words *w)
{
    golden_crash(g, core_id(g, w->word[1]));
    run_start(g, w);
}

static void run_form(struct golden *g, const struct words *w)
{
    raft_id leader = core_id(g, w->word[1]);
    struct uuid cluster = {.bytes = {0xcc}};

    g->quiet = true;
    for (uint32_t id = 1; id <= g->membership.members_count; id++) {
        struct raft_event adopt = {.type = RAFT_EV_ADOPT, .founding = {.cluster = &cluster}};
        struct raft_event found = {.type = RAFT_EV_FOUND,
                                   .founding = {.cluster = &cluster, .membership = &g->membership}};

        golden_start(g, id);
        golden_step(g, id, id == leader ? &found : &adopt);
    }
    mono_ms at = raft_deadline(g->cores[leader].raft);
    g->now = mono_later(at, g->now);
    golden_settle(g);
    golden_step(g, leader, &(struct raft_event){.type = RAFT_EV_TICK});
    golden_settle(g);
    g->now += g->cores[leader].config.heartbeat_ms;
    golden_step(g, leader, &(struct raft_event){.type = RAFT_EV_TICK});
    golden_settle(g);
    g->quiet = false;
    for (uint32_t id = 1; id <= g->membership.members_count; id++) {
        golden_status(g, id);
    }
}

static void run_adopt(struct golden *g, const struct words *w)
{
    struct uuid cluster = {.bytes = {0xcc}};
    struct raft_event e = {.type = RAFT_EV_ADOPT, .founding = {.cluster = &cluster}};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_autosave(struct golden *g, const struct words *w)
{
    g->autosave = strcmp(w->word[1], "on") == 0;
}

static void run_persist(struct golden *g, const struct words *w)
{
    bool all = strcmp(w->word[1], "all") == 0;

    for (uint32_t id = 1; id <= g->count; id++) {
        bool wanted = g->cores[id].started && raft_save_wanted(g->cores[id].raft);

        if (all ? wanted : id == core_id(g, w->word[1])) {
            golden_save(g, id);
            golden_saved(g, id);
        }
    }
}

static void run_save(struct golden *g, const struct words *w)
{
    golden_save(g, running(g, w->word[1])->id);
}

static void run_saved(struct golden *g, const struct words *w)
{
    golden_saved(g, running(g, w->word[1])->id);
}

static void run_wait(struct golden *g, const struct words *w)
{
    g->now += number(w->word[1]);
}

static void run_advance(struct golden *g, const struct words *w)
{
    golden_advance(g, number(w->word[1]));
}

static void run_campaign(struct golden *g, const struct words *w)
{
    const struct golden_core *c = running(g, w->word[1]);
    mono_ms at = raft_deadline(c->raft);

    if (at == UINT64_MAX) {
        golden_say(g, "%" PRIu32 " has no election timer", c->id);
        return;
    }
    g->now = mono_later(at, g->now);
    golden_step(g, c->id, &(struct raft_event){.type = RAFT_EV_TICK});
}

static void run_tick(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id, &(struct raft_event){.type = RAFT_EV_TICK});
}

static void run_seed(struct golden *g, const struct words *w)
{
    prng_seed(&running(g, w->word[1])->raft->prng, number(w->word[2]));
}

static void run_flush(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id, &(struct raft_event){.type = RAFT_EV_FLUSH});
}

static void run_paused(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id, &(struct raft_event){.type = RAFT_EV_PAUSED});
}

static void run_disk(struct golden *g, const struct words *w)
{
    struct raft_event e = {.type = RAFT_EV_DISK,
                           .disk = {.stalled = strcmp(w->word[2], "stall") == 0}};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_linkdown(struct golden *g, const struct words *w)
{
    struct raft_event e = {.type = RAFT_EV_LINK_DOWN, .peer = core_id(g, w->word[2])};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_gone(struct golden *g, const struct words *w)
{
    struct raft_event e = {.type = RAFT_EV_GONE, .peer = core_id(g, w->word[2])};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_propose(struct golden *g, const struct words *w)
{
    size_t size = strlen(w->word[2]), padding = w->count > 3 ? number(w->word[3]) : 0;
    uint8_t *bytes = mem_zalloc(size + padding);

    memcpy(bytes, w->word[2], size);
    struct blob *data = blob_copy(bytes, size + padding);
    struct raft_event e = {.type = RAFT_EV_PROPOSE, .propose = {.data = data}};
    golden_step(g, running(g, w->word[1])->id, &e);
    blob_unref(data);
    mem_free(bytes);
}

static void run_read(struct golden *g, const struct words *w)
{
    struct raft_event e = {.type = RAFT_EV_READ, .read = {.token = number(w->word[2])}};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static bool has_word(const struct words *w, const char *word)
{
    for (uint32_t i = 1; i < w->count; i++) {
        if (strcmp(w->word[i], word) == 0) {
            return true;
        }
    }
    return false;
}

static void run_told(struct golden *g, const struct words *w)
{
    enum raft_write_ability disk = has_word(w, "stalled") ? RAFT_STALLED
                                   : has_word(w, "low")   ? RAFT_LOW
                                                          : RAFT_HEALTHY;

    raft_set_member_disk(running(g, w->word[1])->raft, core_id(g, w->word[2]), disk);
}

static void run_change(struct golden *g, const struct words *w)
{
    struct raft_change c = change_of(g, w->word[2], w->word[3]);
    struct raft_event e = {.type = RAFT_EV_CHANGE, .change = &c};

    c.auto_promote = has_word(w, "auto");
    c.force = has_word(w, "force");
    c.learner_to_promote = (raft_id)number_of(w, "successor", 0);
    c.trial_entry_index = value_of(w, "trial") ? number(value_of(w, "trial")) : 0;
    c.store_id = has_word(w, "invited") ? membership_invited : c.store_id;
    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_transfer(struct golden *g, const struct words *w)
{
    bool best = strcmp(w->word[2], "best") == 0;
    struct raft_event e = {
        .type = RAFT_EV_TRANSFER,
        .transfer = {.target = best ? 0 : core_id(g, w->word[2]),
                     .allowed_targets = {(raft_id)number_of(w, "among", 0)},
                     .requester_id = (raft_id)number_of(w, "asker", 0),
                     .timeout_ms = (uint32_t)number_of(w, "patience", 0),
                     .holder_stop_grace_ms = (uint32_t)number_of(w, "grace", 0)}};

    golden_step(g, running(g, w->word[1])->id, &e);
}

static void run_host(struct golden *g, const struct words *w)
{
    const uint32_t failed_ms = (uint32_t)number_of(w, "failed", 0);

    raft_set_member_host_facts(
        running(g, w->word[1])->raft, core_id(g, w->word[2]),
        (struct successor_host){.application_score = number_of(w, "applications", 0),
                                .is_drained = number_of(w, "drained", 0),
                                .has_lost_application = failed_ms > 0,
                                .application_lost_ms_ago = failed_ms});
}

static void run_application(struct golden *g, const struct words *w)
{
    struct golden_core *c = running(g, w->word[1]);

    raft_set_application_facts(c->raft, true, (uint32_t)number_of(w, "grace", 0));
    golden_step(g, c->id, &(struct raft_event){.type = RAFT_EV_FLUSH});
}

static void run_removed(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id, &(struct raft_event){.type = RAFT_EV_REMOVED});
}

static void run_retire(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id, &(struct raft_event){.type = RAFT_EV_RETIRE});
}

static void run_claimed(struct golden *g, const struct words *w)
{
    raft_record_issued_claim(running(g, w->word[1])->raft, g->now + number(w->word[2]));
}

static void run_shortest(struct golden *g, const struct words *w)
{
    raft_set_min_election_timeout(running(g, w->word[1])->raft, (uint32_t)number(w->word[2]));
}

static void run_stuck(struct golden *g, const struct words *w)
{
    raft_set_stall_timeout(running(g, w->word[1])->raft, (uint32_t)number(w->word[2]));
}

static void run_held(struct golden *g, const struct words *w)
{
    raft_record_holder_claim(running(g, w->word[1])->raft, g->now + number(w->word[2]));
}

static void run_renew(struct golden *g, const struct words *w)
{
    struct golden_core *c = running(g, w->word[1]);

    raft_renew_lease(c->raft);
    golden_step(g, c->id, &(struct raft_event){.type = RAFT_EV_FLUSH});
}

static void run_released(struct golden *g, const struct words *w)
{
    golden_step(g, running(g, w->word[1])->id,
                &(struct raft_event){.type = RAFT_EV_CLAIMS_RELEASED});
}

static void run_checkpoint(struct golden *g, const struct words *w)
{
    golden_checkpoint(g, running(g, w->word[1])->id, number(w->word[2]));
}

static void run_trim(struct golden *g, const struct words *w)
{
    golden_trim(g, running(g, w->word[1])->id, number(w->word[2]));
}

static void run_piece(struct golden *g, const struct words *w)
{
    const struct words ends = {.word = {w->word[0], w->word[1]}, .count = 2};
    struct golden_filter f = filter(g, &ends);

    golden_piece(g, &f, number(w->word[2]), (uint32_t)number(w->word[3]), has_word(w, "last"));
}

static void run_taken(struct golden *g, const struct words *w)
{
    golden_taken(g, running(g, w->word[1])->id, number(w->word[2]), number_of(w, "held", 0),
                 has_word(w, "reject"));
}

static void run_install(struct golden *g, const struct words *w)
{
    golden_install(g, running(g, w->word[1])->id, !has_word(w, "untold"));
}

static void run_needs(struct golden *g, const struct words *w)
{
    golden_needs(g, running(g, w->word[1])->id);
}

static void run_deliver(struct golden *g, const struct words *w)
{
    struct golden_filter f = filter(g, w);
    uint32_t count = w->count > 3 && !f.nth ? (uint32_t)number(w->word[3]) : UINT32_MAX;

    if (golden_deliver(g, &f, count, false) == 0) {
        golden_say(g, "nothing to deliver");
    }
}

static void run_duplicate(struct golden *g, const struct words *w)
{
    struct golden_filter f = filter(g, w);

    if (golden_deliver(g, &f, UINT32_MAX, true) == 0) {
        golden_say(g, "nothing to deliver");
    }
}

static void run_drop(struct golden *g, const struct words *w)
{
    struct golden_filter f = filter(g, w);

    golden_say(g, "%" PRIu32 " dropped", golden_drop(g, &f));
}

/* A leader and one follower hear each other for some heartbeats. Messages to the others are
 * lost. */
static void run_beat(struct golden *g, const struct words *w)
{
    const struct golden_core *leader = running(g, w->word[1]);
    struct golden_filter out = {.from = leader->id, .to = core_id(g, w->word[2])};
    struct golden_filter back = {.from = out.to, .to = out.from};

    g->quiet = true;
    for (uint64_t i = number(w->word[3]); i > 0; i--) {
        golden_advance(g, leader->config.heartbeat_ms);
        (void)golden_deliver(g, &out, UINT32_MAX, false);
        (void)golden_deliver(g, &back, UINT32_MAX, false);
        (void)golden_drop(g, &(struct golden_filter){0});
    }
    g->quiet = false;
}

static void run_settle(struct golden *g, const struct words *w)
{
    (void)w;
    golden_settle(g);
}

/* The sequence number with which an injected message counts: it answers the newest request, or
 * refers to the last TimeoutNow. */
static uint64_t seq_that_counts(const struct golden_core *to, enum raft_msg_type type)
{
    return msgs_is_reply(type) ? to->seq : type == RAFT_MSG_CLAIMS_LEFT ? to->told : 0;
}

/* The checksum at an entry on the receiver's disk, or on the sender's if the receiver lacks the
 * entry. */
static uint64_t chain_at(const struct golden *g, const struct raft_msg *m)
{
    const raft_id sides[] = {m->to, m->from};

    for (size_t i = 0; i < sizeof sides / sizeof *sides; i++) {
        const struct vdisk *d = &g->cores[sides[i]].disk;
        const struct raft_entry *e = vdisk_entry(d, m->index);
        if (e && e->term == m->log_term) {
            return e->chain_hash;
        }
        if (m->index > 0 && d->base.index == m->index) {
            return d->base.chain_hash;
        }
    }
    const struct golden_core *to = &g->cores[m->to]; /* with entries that are not on disk yet */
    return m->index == to->view.last_index ? to->view.last_chain_hash : 0;
}

static void run_inject(struct golden *g, const struct words *w)
{
    struct golden_filter f = filter(g, w);
    const char *entry = value_of(w, "entry");
    struct raft_msg m = {
        .type = f.type,
        .cluster = {.bytes = {0xcc}},
        .from = f.from,
        .to = f.to,
        .term = number_of(w, "term", 0),
        .seq = number_of(w, "seq", seq_that_counts(&g->cores[f.to], f.type)),
        .stamp = number_of(w, "stamp", 0),
        .session = number_of(w, "session", 1),
        .index = number_of(w, "index", 0),
        .log_term = number_of(w, "log_term", 0),
        .commit = number_of(w, "commit", 0),
        .hint = number_of(w, "hint", 0),
        .reject = number_of(w, "reject", 0) != 0,
        .transfer = number_of(w, "transfer", 0) != 0,
        .hold_ms = (uint32_t)number_of(w, "hold", 0),
        .offset = number_of(w, "offset", 0),
        .done = number_of(w, "done", 0) != 0,
    };

    m.chain = number_of(w, "chain", chain_at(g, &m));
    if (m.type == RAFT_MSG_SNAPSHOT) {
        m.data = blob_copy("piece", 5);
    }
    if (entry) { /* one command of the message's term */
        m.entries = mem_zalloc(sizeof *m.entries);
        m.entries_count = 1;
        m.entries[0] = (struct raft_entry){.index = m.index + 1,
                                           .term = number_of(w, "entry_term", m.term),
                                           .type = RAFT_ENTRY_COMMAND,
                                           .data = blob_copy(entry, strlen(entry))};
    }
    golden_step(g, running(g, (char[]){(char)('0' + m.to), '\0'})->id,
                &(struct raft_event){.type = RAFT_EV_MESSAGE, .message = &m});
    raft_msg_done(&m);
}

static void run_status(struct golden *g, const struct words *w)
{
    for (uint32_t id = 1; id <= g->count; id++) {
        if (w->count < 2 || id == core_id(g, w->word[1])) {
            golden_status(g, id);
        }
    }
}

static void run_timer(struct golden *g, const struct words *w)
{
    golden_timer(g, running(g, w->word[1])->id);
}

static void run_log(struct golden *g, const struct words *w)
{
    golden_log(g, running(g, w->word[1])->id);
}

static void run_members(struct golden *g, const struct words *w)
{
    golden_members(g, running(g, w->word[1])->id);
}

static void run_queue(struct golden *g, const struct words *w)
{
    (void)w;
    for (uint32_t i = 0; i < g->queue_count; i++) {
        struct buf text = BUF_INIT;

        msgs_text(&g->queue[i], &text);
        golden_say(g, "%s", buf_str(&text));
        buf_done(&text);
    }
    if (g->queue_count == 0) {
        golden_say(g, "nothing is under way");
    }
}

static const struct command commands[] = {
    {"cluster", 2, run_cluster},     {"past", 3, run_past},
    {"start", 2, run_start},         {"crash", 2, run_crash},
    {"restart", 2, run_restart},     {"form", 2, run_form},
    {"autosave", 2, run_autosave},   {"persist", 2, run_persist},
    {"save", 2, run_save},           {"saved", 2, run_saved},
    {"wait", 2, run_wait},           {"advance", 2, run_advance},
    {"campaign", 2, run_campaign},   {"tick", 2, run_tick},
    {"seed", 3, run_seed},           {"flush", 2, run_flush},
    {"paused", 2, run_paused},       {"disk", 3, run_disk},
    {"linkdown", 3, run_linkdown},   {"propose", 3, run_propose},
    {"read", 3, run_read},           {"deliver", 2, run_deliver},
    {"duplicate", 2, run_duplicate}, {"drop", 2, run_drop},
    {"settle", 1, run_settle},       {"inject", 3, run_inject},
    {"status", 1, run_status},       {"log", 2, run_log},
    {"queue", 1, run_queue},         {"timer", 2, run_timer},
    {"beat", 4, run_beat},           {"wipe", 2, run_wipe},
    {"adopt", 2, run_adopt},         {"change", 4, run_change},
    {"transfer", 3, run_transfer},   {"removed", 2, run_removed},
    {"retire", 2, run_retire},       {"claimed", 3, run_claimed},
    {"members", 2, run_members},     {"checkpoint", 3, run_checkpoint},
    {"trim", 3, run_trim},           {"piece", 4, run_piece},
    {"taken", 3, run_taken},         {"install", 2, run_install},
    {"needs", 2, run_needs},         {"held", 3, run_held},
    {"renew", 2, run_renew},         {"released", 2, run_released},
    {"shortest", 3, run_shortest},   {"stuck", 3, run_stuck},
    {"gone", 3, run_gone},           {"told", 4, run_told},
    {"host", 3, run_host},           {"application", 2, run_application},
};

static void run_words(struct golden *g, const struct words *w)
{
    if (strcmp(w->word[0], "quietly") == 0 && w->count > 1) {
        struct words rest = {.count = w->count - 1};

        memcpy(rest.word, w->word + 1, rest.count * sizeof *rest.word);
        g->quiet = true;
        run_words(g, &rest);
        g->quiet = false;
        return;
    }
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(commands[i].name, w->word[0]) == 0) {
            if (w->count < commands[i].words_min) {
                bad("words are missing after", w->word[0]);
            }
            commands[i].run(g, w);
            return;
        }
    }
    bad("no such command", w->word[0]);
}

void golden_run(struct golden *g, char *line)
{
    struct words w;

    split(line, &w);
    run_words(g, &w);
}
