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
    struct hook_round hook_round;
    int signal_fd;        /* a signalfd */
    json_t *newest_state; /* NULL: nothing is known yet */
    bool is_raftd_lost;   /* raftd does not answer, and that has been printed */
    bool is_stopping;
    int error_code; /* the error that stops the command, or 0 */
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

static json_t *make_unreachable_lock_state(const char *lock, const char *reason)
{
    struct buf text = BUF_INIT;
    struct jw j = jw_begin_object(&text);

    jw_str_or_base64(&j, "lock", lock, strlen(lock));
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
    json_decref(f->newest_state);
    f->newest_state = state;
}

static bool hooks_got_unreachable_state(const struct follow *f)
{
    return !f->newest_state ||
           (f->is_raftd_lost && round_next_step_at(&f->hook_round) == UINT64_MAX &&
            !f->hook_round.is_in_progress &&
            !follow_states_differ(f->hook_round.last_reported_state, f->newest_state));
}

/* Handles a lost connection to raftd. Hooks get the state "unreachable" at once, so that no program
 * relies on this node's leadership. A permanent error ends the command. */
static void handle_lost_raftd(struct follow *f, const struct ctl_error *e)
{
    /* The path cannot be a socket, or raftd refuses to show the lock. */
    if (e->code == -RD_EUSAGE ||
        (f->stream.is_lock_watch_refused && hooks_got_unreachable_state(f))) {
        f->error_code = e->code;
        *f->error = *e;
    } else if (!f->is_raftd_lost) {
        json_t *gone = f->stream.lock_name
                           ? make_unreachable_lock_state(f->stream.lock_name, e->message)
                           : follow_unreachable_state(f->newest_state, e->message);
        ctl_note(f->ctl, "raftctl: follow: %s. Trying again until it answers", e->message);
        set_newest_state(f, gone);
        f->is_raftd_lost = true;
    }
}

static void step_stream(struct follow *f)
{
    struct ctl_error e = {0};
    json_t *state = NULL;

    if (stream_step(&f->stream, &state, &e)) {
        handle_lost_raftd(f, &e);
    } else if (state) {
        if (f->is_raftd_lost) {
            ctl_note(f->ctl, "raftctl: follow: raftd at %s answers", f->ctl->socket_path);
        }
        f->is_raftd_lost = false;
        set_newest_state(f, state);
    }
}

/* ---- The main loop ---- */

/* Blocks the signals that `follow` handles, and returns a signalfd for them, or -1. Signals that
 * are ignored (nohup) stay ignored. */
static int open_signal_fd(void)
{
    const sigset_t set = ctl_signal_set((const int[]){SIGCHLD, SIGTERM, SIGINT, SIGHUP, 0});

    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, no child could be waited for */
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Reads the pending signals, and begins to stop after a termination signal. The first one gives the
 * running hook time to end, and the second does not. */
static void read_signals(struct follow *f)
{
    struct signalfd_siginfo info;

    while (read(f->signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo != SIGCHLD) {
            round_stop(&f->hook_round, f->is_stopping ? 0 : STOP_GRACE_MS);
            f->is_stopping = true;
        }
    }
}

static void wait_for_events(const struct follow *f)
{
    struct pollfd p[2] = {
        {.fd = f->signal_fd, .events = POLLIN},
        {.fd = f->is_stopping ? -1 : client_fd(f->ctl->client), .events = POLLIN}};
    uint64_t due = mono_earlier(round_next_step_at(&f->hook_round),
                                f->is_stopping ? UINT64_MAX : stream_next_step_at(&f->stream));
    uint64_t now = mono_now_ms();
    uint64_t left = due > now ? due - now : 0;
    (void)poll(p, 2, (int)min_u64(left, WAIT_MAX_MS));
}

static bool has_new_state_for_hooks(const struct follow *f)
{
    return !f->is_stopping && !f->hook_round.is_in_progress && f->newest_state &&
           follow_states_differ(f->hook_round.last_reported_state, f->newest_state);
}

static void step_hook_round(struct follow *f)
{
    if (has_new_state_for_hooks(f)) {
        round_begin(&f->hook_round, f->newest_state);
    }
    int code = round_step(&f->hook_round, f->error);
    f->error_code = f->error_code ? f->error_code : code;
    if (f->error_code && !f->is_stopping) {
        round_stop(&f->hook_round, STOP_GRACE_MS);
        f->is_stopping = true;
    }
}

static void step_follow_loop(struct follow *f)
{
    read_signals(f);
    if (!f->is_stopping) {
        step_stream(f);
    }
    do {
        step_hook_round(f);
    } while (has_new_state_for_hooks(f));
}

/* Checks the path of --hook at the start, because a mistake would otherwise be noticed only at the
 * next change of the leader. Returns 0 or -RD_EUSAGE. */
static int check_hook_path(const struct ctl *ctl, const char *path, struct ctl_error *e)
{
    struct hook_list list = {0};
    int code = hook_list_scan_path(path, &list, e);

    if (code == 0 && list.count == 0) {
        ctl_note(ctl, "raftctl: follow: there is no hook in %s yet", path);
    }
    if (list.unusable_hook_path) {
        ctl_note(ctl, "raftctl: follow: the hook %s %s. It is not run", list.unusable_hook_path,
                 hook_list_describe_unusable(&list));
    }
    hook_list_done(&list);
    return code;
}

int follow_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct follow f = {.ctl = ctl, .error = e};

    if (lock_state_check_name(inv, e) || check_hook_path(ctl, inv->text[OPT_HOOK], e)) {
        return e->code;
    }
    ctl_set_stderr_nonblocking();
    f.signal_fd = open_signal_fd();
    if (f.signal_fd < 0) {
        return ctl_fail(e, -RD_EINVALID, "cannot wait for signals");
    }
    f.stream =
        (struct follow_stream){.ctl = ctl,
                               .lock_name = inv->text[OPT_LOCK],
                               .silence_timeout_ms = options_number(inv, OPT_TIMEOUT, SILENCE_MS)};
    round_init(&f.hook_round, inv->text[OPT_HOOK]);
    f.hook_round.hook_timeout_ms = options_number(inv, OPT_HOOK_TIMEOUT, HOOK_TIMEOUT_MS);
    f.hook_round.prints_json = ctl->prints_json;
    for (step_follow_loop(&f); !f.is_stopping || f.hook_round.hook_runner.is_running;
         step_follow_loop(&f)) {
        wait_for_events(&f);
    }
    round_done(&f.hook_round);
    client_close(&ctl->client);
    json_decref(f.newest_state);
    (void)close(f.signal_fd);
    return f.error_code;
}
