/* internal.h - the process: it opens the server, repeats the turn (turn.c), and closes the server.
 * For the files of this directory only. Threads: the loop thread. But a function without a server
 * may run in an errand (server/errand.h), and has to if it touches a file after the start. */
#ifndef RAFTD_RAFTD_INTERNAL_H
#define RAFTD_RAFTD_INTERNAL_H

#include "raftd/commands/commands.h"

/* Opens the store, the log and the sockets; then the node is ready. `config`, `source` and
 * `systemd` stay the caller's and must outlive the server, which changes `config` at a reload.
 * 0, or a negative code after at least one log line; -ECANCELED: a signal asked for the end
 * (stop.h). */
int raftd_open(struct config *config, const struct config_source *source, struct systemd *systemd,
               struct server **out);

/* Runs until a signal or a fatal error. 0, or the negative code to exit with. */
int raftd_run(struct server *s);

/* Refuses open requests, finishes the batch under way, removes the socket file. NULL: nothing to
 * do. */
void raftd_close(struct server *s);

/* turn.c: gives the links their first hello and targets, and systemd and the log the node's
 * first state. */
void raftd_introduce(struct server *s);

/* log_disk.c */
/* Tells the node of a batch that is durable, if there is one. 0, or the code to exit with */
int raftd_commit_take(struct server *s);
/* NULL: nothing to do */
void raftd_batch_submit(struct server *s, const struct node_batch *batch);
void raftd_space_turn(struct server *s);
void raftd_stall_turn(struct server *s);
mono_ms raftd_stall_due(const struct server *s); /* UINT64_MAX: no commit is under way */

/* inbox.c */
struct net_ops raftd_inbox_ops(struct server *s); /* they fill the inbox */
void raftd_inbox_feed(struct server *s);          /* passes everything in it on to the node */
void raftd_inbox_free(struct server *s);

/* own_name.c */
void raftd_own_name_open(struct server *s); /* after the store, and before the node */
void raftd_own_name_keep(const struct server *s, struct config *fresh); /* at a reload */

/* memos.c: while the store is open */
void raftd_memos_open(struct server *s);
void raftd_memos_turn(struct server *s);
mono_ms raftd_memos_due(const struct server *s); /* UINT64_MAX: nothing waits */
void raftd_memos_close(struct server *s);

/* admin_group.c */
void raftd_group_open(struct server *s);             /* after the sockets */
void raftd_group_refresh(struct server *s);          /* looks for it now */
bool raftd_group_is_awaited(const struct server *s); /* that look has neither ended nor hung */
void raftd_group_turn(struct server *s);
mono_ms raftd_group_due(const struct server *s); /* UINT64_MAX: no time is set */
void raftd_group_close(struct server *s);
struct credentials_policy raftd_group_policy(const struct server *s); /* who is privileged now */

/* api_allow.c */
void raftd_allow_open(struct server *s);
void raftd_allow_screen(void *server, int fd); /* as struct http_screen */
void raftd_allow_turn(struct server *s);
mono_ms raftd_allow_due(const struct server *s); /* UINT64_MAX: no time is set */
void raftd_allow_close(struct server *s);
/* Appends a warning for each listed account that does not exist. It may wait for a directory. */
void raftd_allow_advise(const struct config *config, const char *path, struct buf *out);

/* drain.c */
extern const struct admin_command raftd_drain_commands[];
void raftd_drain_set(struct server *s, bool is_drained);
void raftd_drain_saved(struct server *s); /* the write of its memo has ended */

/* backup_result.c: keeps s->backup */
extern const struct admin_command raftd_backup_result_commands[];
void raftd_backup_result_turn(struct server *s);
void raftd_backup_result_encode(const struct server *s, struct buf *out); /* `out` is empty */
bool raftd_backup_result_restore(struct server *s, const struct buf *in);

/* api.c: the [api] port, and its files */
struct raftd_access {
    struct users *users; /* each may be NULL */
    struct tls_context *tls;
};
/* Takes the names of [tls] from `files`, the rest from `config`. 0, or -RD_ECONFIG with a line in
 * `errors`. */
int raftd_access_load(const struct config *files, const struct config *config, const char *path,
                      struct buf *errors, struct raftd_access *out);
/* Puts it in force, and empties it. True: the users have changed. */
bool raftd_access_take(struct server *s, struct raftd_access *access);
void raftd_access_done(struct raftd_access *access);
void raftd_api_set_certs(struct server *s, struct tls_context *x); /* borrows `x`; it may be NULL */
/* Appends a warning for each user whose prefix looks like a mistake. */
void raftd_users_advise(const struct config *config, struct buf *out);
/* After the admin socket. 0, -RD_ENO_ADDRESS or -RD_ECONFIG. */
int raftd_api_open(struct server *s);

/* file_reader.c: keeps s->file, releases s->views, and reloads if s->reload_wanted is set */
struct raftd_read { /* one read of the configuration, and of the files that it names */
    const struct config_source *source;
    struct config old; /* a copy of the one in force */
    bool reloads, checks;
    int code; /* of config_source_load(). If it has failed, nothing else is read */
    struct config fresh;
    struct buf errors, warnings;
    struct {
        struct tls_context *certs; /* may be NULL */
        struct raftd_access access;
        struct buf certs_errors, access_errors;
    } reload;
    struct {
        struct tls_context *certs; /* may be NULL */
        struct buf mistake, refusal;
    } check;
};
void raftd_file_open(struct server *s);
extern const struct admin_command raftd_file_commands[]; /* `reload` and `check-config` */
void raftd_file_turn(struct server *s);
bool raftd_file_delays_stop(const struct server *s); /* a reload is under way, and has not hung */
mono_ms raftd_file_due(const struct server *s);      /* UINT64_MAX: nothing waits */
void raftd_file_close(struct server *s);

/* reload.c */
void raftd_reload_read(struct raftd_read *read); /* fills in `reload` */
/* Applies what can change at run time. 0, with {"changed":["node.uri"],"needs_restart":[]} appended
 * to `said`. Or -RD_ECONFIG, with one line per error; then nothing changed. Both are also logged. */
int raftd_reload(struct server *s, struct raftd_read *read, struct buf *said);
extern const struct admin_command raftd_reload_commands[]; /* `log-level` */
/* Appends the changes that a reload would not apply, as SECTION.KEY with commas. No I/O. */
void raftd_reload_leaves(const struct server *s, struct config *fresh, struct buf *out);
/* Logs the warnings of config_load() and frees them. */
void raftd_config_warn(struct buf *warnings);

/* check.c. Can the files that a configuration names be used? 0, or -RD_ECONFIG with a line in
 * `errors`. */
int raftd_files_check(const struct config *config, const char *path, struct buf *errors);
/* The same with the rights of the service, if root calls it. The process keeps those groups. */
int raftd_files_check_as_service(const struct config *config, const char *path, struct buf *errors);
/* Is the configuration that of the node in its data directory? The same results, but `errors` may
 * also get warnings. It forks. */
int raftd_data_check(const struct config *config, const char *path, struct buf *errors);
/* Appends a warning if a setting of [api] hides the locks. */
void raftd_locks_advise(const struct config *config, const char *path, struct buf *out);
void raftd_check_read(struct raftd_read *read); /* fills in `check` */
/* Appends the answer to `check-config`. */
void raftd_check(struct server *s, struct raftd_read *read, struct buf *said);

/* certs.c: the certificates of [tls]. Takes the file names from one configuration, and the names
 * that the certificate must have from another. `out` is NULL without [tls]. 0, or -RD_ECONFIG
 * with one line in `errors`. */
int raftd_certs_load(const struct config *files, const struct config *names, const char *client_ca,
                     const char *path, struct buf *errors, struct tls_context **out);
/* Which file would make a connection fail now? Appends the reason. TLS_FILES: none. */
enum tls_file raftd_certs_put_fault(const struct tls_context *x, struct buf *why);
/* Would a connection with them work now? 0, or -RD_ECONFIG with one line in `errors`. */
int raftd_certs_check_usable(const struct tls_context *x, const struct config *files,
                             const char *path, struct buf *errors);
/* Appends a line for each thing that is valid, but will not work as it seems to. */
void raftd_certs_advise(const struct config *config, const char *path, struct buf *out);
int raftd_certs_open(struct server *s); /* 0, or -EAGAIN after one log line */
/* If [tls] changed in this way while raftd runs, the other members could refuse this node. */
bool raftd_certs_need_restart(const struct server *s, const struct config *fresh);
/* Takes the certificates of a reload out of `read`. 0 (`out` may be NULL), or -RD_ECONFIG with a
 * line in `errors`. */
int raftd_certs_reload(struct server *s, struct raftd_read *read, struct buf *errors,
                       struct tls_context **out);
/* Puts new certificates in force. False: they are the same as before. Takes `x`, which may
 * be NULL. */
bool raftd_certs_take(struct server *s, struct tls_context *x, const struct config *fresh);
void raftd_certs_tell(struct server *s);         /* brings the hello up to date */
mono_ms raftd_certs_due(const struct server *s); /* for that; UINT64_MAX: never */

/* cert_watch.c: the problems of the certificates, and the looks at their files */
struct cert_look;
int raftd_cert_watch_open(struct server *s);  /* before raftd_certs_open() reads the files. 0 */
void raftd_cert_watch_turn(struct server *s); /* keeps the hello and the findings up to date */
mono_ms raftd_cert_look_due(const struct server *s); /* UINT64_MAX: never */
struct cert_look *raftd_cert_look_begin(struct server *s);
void raftd_cert_look_run(struct cert_look *l);
void raftd_cert_look_take(struct server *s, struct cert_look *l); /* it may load a certificate */
void raftd_cert_look_free(struct cert_look *l);                   /* NULL is allowed */

/* checkpoint.c: the state on disk. Codes as of raftd_run(). */
int raftd_state_load(struct server *s);       /* before the entries are restored */
int raftd_state_restore(struct server *s);    /* after the entries */
void raftd_checkpoint_take(struct server *s); /* within a turn: ends a checkpoint that is done */
bool raftd_checkpoint_turn(struct server *s); /* after the turn. True: the next one has started */
mono_ms raftd_checkpoint_due(const struct server *s); /* UINT64_MAX: there is nothing to write */
void raftd_checkpoint_last(struct server *s);
void raftd_key_history_load(struct server *s); /* before node_start() */
void raftd_key_history_save(struct server *s); /* right before store_close() */

#endif
