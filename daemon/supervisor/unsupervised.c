/* unsupervised.c - the scan follows the command line through wrappers such as env, sudo and sh -c,
 * and opens no script. A wrong refusal would stop a working service, so whatever is unknown is
 * accepted. */
#include "supervisor/unsupervised.h"

#include <linux/capability.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "supervisor/lockfile/script_lint.h"
#include "supervisor/lockfile/script_text.h"

#define USE_A_UNIT                                                                                 \
    "Name the service with unit = in a lock file: see SERVICES UNDER A LOCK in raftctl(1)"
#define USE_A_CONTAINER                                                                            \
    "Run raftctl inside the container, or run Podman with --cgroups=split in a unit and name "     \
    "that unit in a lock file"
#define RUN_IT_THERE "Run raftctl in the place where the program runs"
#define USE_SETPRIV "Run raftctl as the program's user, or as root with setpriv before the program"
#define OVERRIDE "add --unsupervised or set RAFTCTL_UNSUPERVISED=yes"
#define OUTSIDE "starts its work outside the processes of raftctl"

/* The options whose value may be the next word. One list serves all programs. */
static const char long_options[] =
    "--adjustment --chdir --class --classdata --config --configuration --connect --context "
    "--env-file --file --group --groups --host --kill-after --kubeconfig --log-level --machine "
    "--namespace --profile --project-directory --project-name --regid --reuid --signal --timeout "
    "--unit --unset --user";

enum { DEPTH_MAX = 16 }; /* maximum nesting of wrappers and shells */

struct command_scan {
    bool is_service;           /* the command is meant to keep running */
    bool may_kill_other_users; /* raftctl may signal the processes of other users */
    bool has_systemd;          /* systemd moves a login session to a control group of its own */
    uint32_t depth;
    struct buf
        stopped_services; /* the names of the services that the shell line has stopped so far */
    struct buf refusal;   /* the first reason to refuse the command */
};

struct command_argv { /* one command */
    char *const *argv;
    bool is_main_program; /* the program itself, and not a preparation or cleanup in a shell line */
};

/* ---- Words ---- */

/* Returns true if `word` is in the space-separated `list`. `word` may be NULL. */
static bool is_in_word_list(const char *list, const char *word)
{
    const size_t size = word ? strlen(word) : 0;

    for (const char *at = list; size && (at = strstr(at, word)); at++) {
        if ((at == list || at[-1] == ' ') && (at[size] == ' ' || !at[size])) {
            return true;
        }
    }
    return false;
}

static const char *path_basename(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

/* Skips a command's options, and returns its first operand. `letters` are the short options that
 * take a value. */
static char *const *skip_options(char *const *word, const char *letters)
{
    while (*word && **word == '-') {
        const char *option = *word++, *letter = strpbrk(option, letters);

        if (strcmp(option, "--") == 0) {
            break;
        }
        word += *word &&
                (option[1] == '-' ? is_in_word_list(long_options, option) : letter && !letter[1]);
    }
    return word;
}

/* Returns the first word before `end` that has one of the short options or is one of the long ones,
 * or NULL. If `end` is NULL, all words are searched. */
static char *const *find_option(char *const *word, char *const *end, const char *letters,
                                const char *long_forms)
{
    for (; *word && word != end; word++) {
        if (is_in_word_list(long_forms, *word) ||
            (**word == '-' && (*word)[1] != '-' && strpbrk(*word, letters))) {
            return word;
        }
    }
    return NULL;
}

static bool is_assignment(const char *word)
{
    return word[strcspn(word, "=/ ")] == '=';
}

static void record_unstoppable_command(struct command_scan *s, const char *program,
                                       const char *verb, const char *reason, const char *remedy)
{
    if (!s->refusal.size) {
        buf_printf(&s->refusal,
                   "'%s%s%s' %s, so raftctl cannot stop it, and two hosts could run it at once. %s",
                   program, verb ? " " : "", verb ? verb : "", reason, remedy);
    }
}

/* ---- Clients of a daemon ---- */

static const struct daemon_client {
    const char *program_names, *options_with_value; /* as for skip_options() */
    const char *start_verbs;                        /* the verbs that start a service */
    const char *run_command_verbs; /* the verbs that run any command, which a job may do */
    const char *remedy;
    bool has_verb_last; /* as in `service NAME start` */
} clients[] = {
    {"systemctl machinectl", "HMnopst", "start", "", USE_A_UNIT, false},
    {"service invoke-rc.d rc-service", "", "start", "", USE_A_UNIT, true},
    {"supervisorctl sv pm2 snap virsh lxc incus", "cpsuw", "start", "", USE_A_UNIT, false},
    {"docker docker-compose podman podman-compose nerdctl", "Hcflnp", "run start up", "exec",
     USE_A_CONTAINER, false},
    {"kubectl", "ns", "", "exec run", RUN_IT_THERE, false},
    {"reboot poweroff shutdown", "", "", "", "", false},
};

/* Returns true if a job starts a service that it has stopped earlier, which is only a restart.
 * Records each service that is stopped. */
static bool is_restart(struct command_scan *s, const char *verb, const char *service)
{
    if (service && is_in_word_list("stop", verb)) {
        buf_printf(&s->stopped_services, " %s", service);
    }
    return !s->is_service && is_in_word_list("start", verb) &&
           is_in_word_list(buf_str(&s->stopped_services), service);
}

/* Checks a client of a daemon, such as systemctl or docker, and refuses it if it starts work
 * outside raftctl. Returns true if the command is a request that ends at once. */
static bool scan_daemon_client(struct command_scan *s, struct command_argv c,
                               const struct daemon_client *client)
{
    char *const *word = c.argv + 1;
    const char *last = NULL;

    /* The --user of systemctl takes no value. */
    word = skip_options(word + is_in_word_list("--user", *word), client->options_with_value);
    if (is_in_word_list("container compose pod", *word)) {
        word = skip_options(word + 1, client->options_with_value);
    }
    if (!*word) {
        return true;
    }
    for (char *const *operand = word + 1; *operand; operand++) {
        last = **operand == '-' ? last : *operand;
    }
    const char *verb = client->has_verb_last ? word[1] : word[0];
    const bool enables = is_in_word_list("enable", verb) && find_option(c.argv, NULL, "", "--now");
    const bool runs = is_in_word_list(client->run_command_verbs, verb);

    if (is_restart(s, verb, client->has_verb_last ? word[0] : last)) {
        return true;
    }
    /* A restart also starts a service that was stopped, and nothing stops it after a move. */
    const bool restarts = s->is_service && *client->start_verbs && is_in_word_list("restart", verb);

    if (enables || restarts || is_in_word_list(client->start_verbs, verb)) {
        record_unstoppable_command(s, path_basename(*c.argv), enables ? "enable --now" : verb,
                                   OUTSIDE, client->remedy);
    } else if (runs && c.is_main_program && s->is_service) {
        record_unstoppable_command(s, path_basename(*c.argv), verb, OUTSIDE, RUN_IT_THERE);
    }
    return !runs;
}

/* Refuses a service that runs a remote command through ssh. A tunnel is accepted, because it ends
 * with the ssh process. */
static void scan_ssh(struct command_scan *s, struct command_argv c)
{
    static const char letters[] = "BDEFIJLOQRSWbceilmopw";
    char *const *host = skip_options(c.argv + 1, letters);
    char *const *command = *host ? skip_options(host + 1, letters) : host;
    bool is_tunnel = false;

    for (char *const *word = c.argv + 1; word < command; word++) {
        is_tunnel |= **word == '-' && strcspn(*word, "DLNRWw") <= strcspn(*word, letters) &&
                     strpbrk(*word, "DLNRWw");
    }
    if (*command && !is_tunnel && c.is_main_program && s->is_service) {
        record_unstoppable_command(s, "ssh", NULL, OUTSIDE, RUN_IT_THERE);
    }
}

/* ---- Shell lines ---- */

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX limits it */
static bool scan_command(struct command_scan *s, struct command_argv c);

/* Fills `argv` with the program and its arguments. Returns false at a here-document, after which
 * the text is data. */
static bool read_arguments(struct script_simple_command *step, char *argv[SCRIPT_WORDS_MAX + 1])
{
    uint32_t count = 0;
    bool has_document = false;

    for (uint32_t i = 0; i < step->count; i++) {
        char *word = step->words[i];

        if (is_in_word_list("< > >> >& <& &> << >|", word)) {
            has_document |= is_in_word_list("<<", word);
            i++;
        } else if (count || !(is_assignment(word) ||
                              is_in_word_list("! { do elif else if then until while", word))) {
            argv[count++] = word;
        }
    }
    argv[count] = NULL;
    return !has_document;
}

/* Returns true if a command of a shell line does real work, and false for helpers such as cd, echo
 * or sleep. */
static bool is_significant_command(char *const *argv)
{
    return argv[0] && !(is_in_word_list("exec", argv[0]) && !argv[1]) &&
           !is_in_word_list(
               ". : [ } cd done echo exit export fi for logger mkdir printf set sleep source "
               "tee test trap true ulimit umask wait",
               path_basename(argv[0]));
}

/* Scans each command of a shell line, and returns true if all are requests that end at once. The
 * line's main command is the only one that does any work, or the one after `exec`. */
static bool scan_line(struct command_scan *s, const char *line, bool is_main)
{
    struct script_simple_command step;
    char *argv[SCRIPT_WORDS_MAX + 1];
    uint32_t working = 0;
    bool is_request = true, is_code = true;

    for (const char *at = line; *at;) {
        at = script_read_simple_command(at, &step);
        (void)read_arguments(&step, argv);
        working += is_significant_command(argv);
    }
    for (const char *at = line; *at && is_code;) {
        at = script_read_simple_command(at, &step);
        is_code = read_arguments(&step, argv);
        if (is_significant_command(argv)) {
            is_request &= scan_command(
                s, (struct command_argv){
                       argv, is_main && (working == 1 || is_in_word_list("exec", argv[0]))});
        }
    }
    return is_request && working > 0;
}

static bool scan_shell(struct command_scan *s, struct command_argv c)
{
    char *const *line = skip_options(c.argv + 1, "oO");

    return *line && find_option(c.argv + 1, line, "c", "") &&
           scan_line(s, *line, c.is_main_program);
}

/* ---- Programs that run another command ---- */

static const struct wrapper {
    const char *names, *options_with_value; /* as for skip_options() */
    uint32_t operands_before_command;       /* the number of operands before the command */
    bool changes_user;                      /* also for an unprivileged caller */
} wrappers[] = {
    {"command dumb-init exec nohup prlimit setpriv setsid systemd-inhibit time tini unshare", "", 0,
     false},
    {"env", "Cu", 0, false},
    {"nice ionice", "cn", 0, false},
    {"stdbuf", "eio", 0, false},
    {"systemd-cat", "pt", 0, false},
    {"systemd-run", "EHMpu", 0, false},
    {"timeout", "ks", 1, false},
    {"flock", "Ew", 1, false},
    {"chroot chrt gosu su-exec taskset", "", 1, false},
    {"runuser", "Ggu", 0, false},
    {"su", "Gcgsw", 1, true},
    {"sudo doas pkexec run0", "CDRTUghprtu", 0, true},
};

/* Returns true if the wrapper opens a scope or a login session. systemd moves those out of
 * raftctl's control group, so they would survive a kill of raftctl's unit. `runuser -u` and sudo
 * open no such session. */
static bool wrapper_leaves_cgroup(char *const *argv, char *const *command)
{
    const char *name = path_basename(*argv);

    return is_in_word_list("su pkexec", name) ||
           (is_in_word_list("runuser", name) && find_option(argv, command, "l", "- --login")) ||
           (is_in_word_list("systemd-run", name) && find_option(argv, command, "", "--scope"));
}

static bool scan_wrapper(struct command_scan *s, struct command_argv c,
                         const struct wrapper *wrapper)
{
    const char *name = path_basename(*c.argv);
    char *const *command = skip_options(c.argv + 1, wrapper->options_with_value);

    for (uint32_t i = 0;
         *command && (i < wrapper->operands_before_command || is_assignment(*command)); i++) {
        command++;
    }
    const bool takes_line =
        is_in_word_list("su", name) ||
        (is_in_word_list("flock", name) && is_in_word_list("-c", *command)) ||
        (is_in_word_list("runuser", name) && !find_option(c.argv, command, "u", "--user"));
    char *const *option = takes_line ? find_option(c.argv, NULL, "c", "--command") : NULL;
    const char *line = option ? option[1] : NULL;

    if (!line && !*command) {
        return true;
    }
    const bool is_request =
        line ? scan_line(s, line, c.is_main_program)
             : scan_command(s, (struct command_argv){command, c.is_main_program});
    if (is_request || !c.is_main_program) {
        return is_request;
    }
    if (wrapper->changes_user && !s->may_kill_other_users) {
        record_unstoppable_command(
            s, name, NULL, "runs its command as a user whom this user may not signal", USE_SETPRIV);
    } else if (wrapper_leaves_cgroup(c.argv, line ? option : command)) {
        if (s->is_service && s->has_systemd) {
            record_unstoppable_command(s, name, NULL,
                                       "moves its command out of the control group of raftctl",
                                       USE_SETPRIV);
        }
    } else if (is_in_word_list("systemd-run run0", name)) {
        record_unstoppable_command(s, name, NULL, OUTSIDE, USE_A_UNIT);
    }
    return false;
}

/* ---- Any command ---- */

static bool scan_program(struct command_scan *s, struct command_argv c)
{
    const char *name = path_basename(*c.argv);

    if (is_in_word_list("sh ash bash dash ksh zsh", name)) {
        return scan_shell(s, c);
    }
    for (size_t i = 0; i < sizeof wrappers / sizeof wrappers[0]; i++) {
        if (is_in_word_list(wrappers[i].names, name)) {
            return scan_wrapper(s, c, &wrappers[i]);
        }
    }
    for (size_t i = 0; i < sizeof clients / sizeof clients[0]; i++) {
        if (is_in_word_list(clients[i].program_names, name)) {
            return scan_daemon_client(s, c, &clients[i]);
        }
    }
    if (strstr(*c.argv, "/etc/init.d/") == *c.argv) {
        static const struct daemon_client script = {"", "", "start", "", USE_A_UNIT, false};

        return scan_daemon_client(
            s, (struct command_argv){(char *[]){*c.argv, c.argv[1], *c.argv, NULL}, true}, &script);
    }
    if (is_in_word_list("ssh", name)) {
        scan_ssh(s, c);
    }
    return false;
}

/* Returns true if the command is known to be a request that ends at once, such as `systemctl
 * restart`. Nothing of such a command has to be stopped, whichever user runs it. */
static bool scan_command(struct command_scan *s, struct command_argv c)
{
    s->depth++;
    const bool is_request = s->depth <= DEPTH_MAX && *c.argv && scan_program(s, c);
    s->depth--;
    return is_request;
}
/* NOLINTEND(misc-no-recursion) */

/* ---- The entry point ---- */

static bool may_kill_others(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};

    return syscall(SYS_capget, &header, sets) != 0 || sets[0].effective & 1U << CAP_KILL;
}

int unsupervised_check_command(const struct invocation *inv, bool is_service, struct ctl_error *e)
{
    if (options_allow_unsupervised(inv)) {
        return 0;
    }
    struct command_scan s = {.is_service = is_service,
                             .may_kill_other_users = may_kill_others(),
                             .has_systemd = access("/run/systemd/system", F_OK) == 0};
    int code = 0;

    (void)scan_command(&s, (struct command_argv){inv->program_argv, true});
    if (s.refusal.size) {
        code = ctl_fail(e, -RD_EINVALID, "%s. To run the command anyway, " OVERRIDE,
                        buf_str(&s.refusal));
    }
    buf_done(&s.stopped_services);
    buf_done(&s.refusal);
    return code ? code : script_lint_checks(inv, OVERRIDE, e);
}
