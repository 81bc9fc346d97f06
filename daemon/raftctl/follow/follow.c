#include "raftctl/follow/follow.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/jw.h"
#include "base/minmax.h"
#include "base/mono.h"
#include "client/answer.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/cluster/lock_state.h"
#include "raftctl/follow/round.h"
#include "raftctl/follow/stream.h"

enum {
    HOOK_TIMEOUT_MS = 30000,
    SILENCE_MS = 3000,    /* after this time without an answer raftd counts as lost */
    STOP_GRACE_MS = 5000, /* for the hook that runs when raftctl gets a signal */
    WAIT_MAX_MS = 60000,  /* of one poll() */
};

struct follow {
    struct ctl *ctl;
    struct follow_stream stream;
    struct round round;
    int signals;    /* a signalfd */
    json_t *newest; /* NULL: nothing is known yet */
    bool lost;      /* raftd does not answer, and that has been printed */
    bool stops;
    int code; /* the error that stops the command, or 0 */
    struct ctl_error *error;
};

/* ---- States ---- */

bool follow_states_differ(const json_t *reported, const json_t *state)
{
    static const char *const counts[] = {"state", "is_leader", "leader",       "fence",
                                         "term",  "value",     "value_base64", "member"};

    for (size_t i = 0; reported && i < sizeof counts / sizeof counts[0]; i++) {
        const json_t *a = json_object_get(reported, counts[i]);
        const json_t *b = json_object_get(state, counts[i]);
        if (a != b && !json_equal(a, b)) {
            return true;
        }
    }
    return !reported;
}

json_t *follow_unreachable_state(const json_t *last, const char *reason)
{
    json_t *term = json_object_get(last, "term");

    return json_pack("{s:s, s:b, s:O?, s:n, s:n, s:i, s:s}", "state", "unreachable", "is_leader", 0,
                     "term", json_is_integer(term) ? term : NULL, "leader", "fence",
                     "lease_remaining_ms", 0, "reason", reason);
}

static json_t *lock_unreachable(const char *lock, const char *reason)
{
    struct buf text = BUF_INIT;
    struct jw j = jw_open(&text);

    jw_bytes(&j, "lock", lock, strlen(lock));
    jw_str(&j, "state", "unreachable");
    jw_bool(&j, "is_leader", false);
    jw_null(&j, "value");
    jw_null(&j, "fence");
    jw_null(&j, "member");
    jw_str(&j, "reason", reason);
    jw_object_end(&j);
    json_t *state = answer_parse(&text);
    buf_done(&text);
    return state;
}

static void set_newest_state(struct follow *f, json_t *state)
{
    json_decref(f->newest);
    f->newest = state;
}

static bool hooks_know_the_loss(const struct follow *f)
{
    return !f->newest || (f->lost && round_deadline(&f->round) == UINT64_MAX && !f->round.open &&
                          !follow_states_differ(f->round.state, f->newest));
}

/* Handles a lost connection to raftd. Hooks get the state "unreachable" at once, so that no program
 * relies on this node's leadership. A permanent error ends the command. */
static void handle_lost_raftd(struct follow *f, const struct ctl_error *e)
{
    /* The path cannot be a socket, or raftd refuses to show the lock. */
    if (e->code == -RD_EUSAGE || (f->stream.is_refused && hooks_know_the_loss(f))) {
        f->code = e->code;
        *f->error = *e;
    } else if (!f->lost) {
        json_t *gone = f->stream.lock ? lock_unreachable(f->stream.lock, e->message)
                                      : follow_unreachable_state(f->newest, e->message);
        ctl_note(f->ctl, "raftctl: follow: %s. Trying again until it answers", e->message);
        set_newest_state(f, gone);
        f->lost = true;
    }
}

static void step_stream(struct follow *f)
{
    struct ctl_error e = {0};
    json_t *state = NULL;

    if (stream_step(&f->stream, &state, &e)) {
        handle_lost_raftd(f, &e);
    } else if (state) {
        if (f->lost) {
            ctl_note(f->ctl, "raftctl: follow: raftd at %s answers", f->ctl->socket);
        }
        f->lost = false;
        set_newest_state(f, state);
    }
}

/* ---- The main loop ---- */

/* Blocks the signals that `follow` handles, and returns a signalfd for them, or -1. Signals that
 * are ignored (nohup) stay ignored. */
static int signals_open(void)
{
    const sigset_t set = ctl_signals((const int[]){SIGCHLD, SIGTERM, SIGINT, SIGHUP, 0});

    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, no child could be waited for */
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Reads the pending signals, and begins to stop after a termination signal. The first one gives the
 * running hook time to end, and the second does not. */
static void read_signals(struct follow *f)
{
    struct signalfd_siginfo info;

    while (read(f->signals, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo != SIGCHLD) {
            round_stop(&f->round, f->stops ? 0 : STOP_GRACE_MS);
            f->stops = true;
        }
    }
}

static void wait_for_news(const struct follow *f)
{
    struct pollfd p[2] = {{.fd = f->signals, .events = POLLIN},
                          {.fd = f->stops ? -1 : client_fd(f->ctl->client), .events = POLLIN}};
    uint64_t due = mono_earlier(round_deadline(&f->round),
                                f->stops ? UINT64_MAX : stream_deadline(&f->stream));
    uint64_t now = mono_now_ms();
    uint64_t left = due > now ? due - now : 0;
    (void)poll(p, 2, (int)min_u64(left, WAIT_MAX_MS));
}

static bool hooks_are_behind(const struct follow *f)
{
    return !f->stops && !f->round.open && f->newest &&
           follow_states_differ(f->round.state, f->newest);
}

static void step_round(struct follow *f)
{
    if (hooks_are_behind(f)) {
        round_begin(&f->round, f->newest);
    }
    int code = round_step(&f->round, f->error);
    f->code = f->code ? f->code : code;
    if (f->code && !f->stops) {
        round_stop(&f->round, STOP_GRACE_MS);
        f->stops = true;
    }
}

static void step(struct follow *f)
{
    read_signals(f);
    if (!f->stops) {
        step_stream(f);
    }
    do {
        step_round(f);
    } while (hooks_are_behind(f));
}

/* Checks the path of --hook at the start, because a mistake would otherwise be noticed only at the
 * next change of the leader. Returns 0 or -RD_EUSAGE. */
static int check_hooks(const struct ctl *ctl, const char *path, struct ctl_error *e)
{
    struct hook_list list = {0};
    int code = hook_list_make(path, &list, e);

    if (code == 0 && list.count == 0) {
        ctl_note(ctl, "raftctl: follow: there is no hook in %s yet", path);
    }
    if (list.unusable) {
        ctl_note(ctl, "raftctl: follow: the hook %s %s. It is not run", list.unusable,
                 hook_list_trouble(&list));
    }
    hook_list_done(&list);
    return code;
}

int follow_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct follow f = {.ctl = ctl, .error = e};

    if (lock_state_check_name(inv, e) || check_hooks(ctl, inv->text[OPT_HOOK], e)) {
        return e->code;
    }
    ctl_never_block();
    f.signals = signals_open();
    if (f.signals < 0) {
        return ctl_fail(e, -RD_EINVALID, "cannot wait for signals");
    }
    f.stream = (struct follow_stream){.ctl = ctl,
                                      .lock = inv->text[OPT_LOCK],
                                      .silence_ms = options_number(inv, OPT_TIMEOUT, SILENCE_MS)};
    round_init(&f.round, inv->text[OPT_HOOK]);
    f.round.timeout_ms = options_number(inv, OPT_HOOK_TIMEOUT, HOOK_TIMEOUT_MS);
    f.round.json = ctl->json;
    for (step(&f); !f.stops || f.round.hook.runs; step(&f)) {
        wait_for_news(&f);
    }
    round_done(&f.round);
    client_close(&ctl->client);
    json_decref(f.newest);
    (void)close(f.signals);
    return f.code;
}
