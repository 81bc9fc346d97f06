/* internal.h - the process: it opens the server, repeats the turn (turn.c), and closes the server.
 * For the files of this directory only.
 *
 * Threads: the loop thread. But a function that takes no server may run in a background job
 * (server/background_job.h), and has to if it touches a file after the start. */
#ifndef RAFTD_RAFTD_INTERNAL_H
#define RAFTD_RAFTD_INTERNAL_H

#include "raftd/commands/commands.h"

/* Opens the store, the log and the sockets, after which the node is ready. `config`, `source` and
 * `systemd` stay the caller's and must outlive the server, which changes `config` at a reload.
 * Returns 0, or a negative code after logging the reason. -ECANCELED means that a signal has asked
 * for a stop (stop.h). */
int raftd_open(struct config *config, const struct config_source *source, struct systemd *systemd,
               struct server **out);

/* Runs the event loop until a signal or a fatal error. Returns 0, or the negative code to exit
 * with. */
int raftd_run(struct server *s);

/* Refuses open requests, finishes the batch under way, removes the socket file, and frees the
 * server. `s` may be NULL. */
void raftd_close(struct server *s);

/* turn.c: gives the links their first hello and the members to dial, and reports the node's initial
 * state to systemd and the log. */
void raftd_publish_initial_state(struct server *s);

/* log_disk.c */
/* Reports to the node that its batch is durable, if the store has finished it. Returns 0, or the
 * negative code to exit with. */
int raftd_finish_log_write(struct server *s);
/* Passes the node's batch to the store for writing. Does nothing if `batch` is NULL or was already
 * submitted. */
void raftd_batch_submit(struct server *s, const struct node_batch *batch);
void raftd_disk_space_turn(struct server *s);
void raftd_disk_stall_turn(struct server *s);
/* Returns when the running log commit will count as hanging, or UINT64_MAX if none runs or it
 * already hangs. */
mono_ms raftd_disk_stall_due(const struct server *s);

/* inbox.c */
/* Returns the callbacks for net/, which queue the events of the links in the inbox. */
struct net_ops raftd_inbox_net_callbacks(struct server *s);
/* Passes all queued events of the links to the node, and empties the inbox. */
void raftd_inbox_deliver_all(struct server *s);
void raftd_inbox_free(struct server *s);

/* own_name.c */
/* Compares a member name that comes from the host name with the remembered one, and keeps or
 * updates it. Call it after opening the store and before creating the node. */
void raftd_own_name_restore(struct server *s);
/* Copies the current member name into the reloaded configuration, if this node does not follow
 * changes of the host name. */
void raftd_own_name_keep_on_reload(const struct server *s, struct config *fresh);

/* cache_files.c: the cache files. Use these functions only while the store is open. */
void raftd_cache_files_open(struct server *s);
void raftd_cache_files_turn(struct server *s);
/* Returns when the cache files next need a turn, or UINT64_MAX if no write is pending. */
mono_ms raftd_cache_files_due(const struct server *s);
void raftd_cache_files_close(struct server *s);

/* admin_group.c */
/* Looks up the group of [admin] for the first time. Call it after the sockets are open. */
void raftd_admin_group_open(struct server *s);
/* Starts a new lookup of the group of [admin] as soon as possible. */
void raftd_admin_group_refresh(struct server *s);
/* Returns true while the lookup of raftd_admin_group_refresh() has neither ended nor hung. */
bool raftd_awaits_group_lookup(const struct server *s);
void raftd_admin_group_turn(struct server *s);
/* Returns when the lookup of the [admin] group next needs a turn, or UINT64_MAX. */
mono_ms raftd_admin_group_due(const struct server *s);
void raftd_admin_group_close(struct server *s);
/* Returns the policy that says which users are privileged now. */
struct credentials_policy raftd_privilege_policy(const struct server *s);

/* api_allow.c */
void raftd_allowlist_open(struct server *s);
/* Accepts or rejects a new [api] client by its account, now or after a lookup. This is the callback
 * of struct http_client_filter. */
void raftd_allowlist_check_client(void *server, int fd);
void raftd_allowlist_turn(struct server *s);
/* Returns the earliest deadline of the clients that wait for a lookup, or UINT64_MAX. */
mono_ms raftd_allowlist_due(const struct server *s);
void raftd_allowlist_close(struct server *s);
/* Appends a warning for each account in [api] allow that does not exist. It may block on a
 * directory server. */
void raftd_warn_of_unknown_accounts(const struct config *config, const char *path, struct buf *out);

/* drain.c */
extern const struct admin_command raftd_drain_commands[];
void raftd_drain_set(struct server *s, bool is_drained);
/* Answers the waiting `drain` and `undrain` requests, after the write of the flag's cache file has
 * ended. */
void raftd_drain_answer_requests(struct server *s);

/* backup_result.c: keeps s->backup */
extern const struct admin_command raftd_backup_result_commands[];
void raftd_backup_result_turn(struct server *s);
/* Encodes the result of the last backup for its cache file. `out` must be empty. */
void raftd_backup_result_encode(const struct server *s, struct buf *out);
bool raftd_backup_result_restore(struct server *s, const struct buf *in);

/* api.c: the [api] port, and its files */
struct raftd_api_auth {
    struct users *users; /* both fields may be NULL */
    struct tls_context *tls;
};
/* Loads the users file and the TLS context of the [api] port. The file names of [tls] come from
 * `files`, and the rest from `config`. Returns 0, or -RD_ECONFIG with a line in `errors`. */
int raftd_api_auth_load(const struct config *files, const struct config *config, const char *path,
                        struct buf *errors, struct raftd_api_auth *out);
/* Makes the [api] port use the users and certificates in `access`, and empties `access`. Returns
 * true if the users have changed. */
bool raftd_api_auth_apply(struct server *s, struct raftd_api_auth *access);
void raftd_api_auth_done(struct raftd_api_auth *access);
/* Makes the [api] port use the TLS context `x`, which may be NULL. The caller keeps its
 * reference. */
void raftd_api_set_certs(struct server *s, struct tls_context *x);
/* Appends a warning for each user whose prefix looks like a mistake. */
void raftd_warn_of_user_prefixes(const struct config *config, struct buf *out);
/* Opens the [api] port; call it after the admin socket is open. Returns 0, -RD_ENO_ADDRESS,
 * -RD_ECONFIG, or -EAGAIN if a file has changed since it was checked. */
int raftd_api_open(struct server *s);

/* file_reader.c: keeps s->config_file, releases s->pending_status, and reloads if
 * s->reload_wanted is set */
struct raftd_config_read { /* one read of the configuration, and of the files that it names */
    const struct config_source *source;
    struct config active_config; /* a copy of the configuration in force */
    bool is_for_reload, is_for_check;
    int code; /* of config_source_load(). After a failure, nothing else is read */
    struct config fresh;
    struct buf errors, warnings;
    struct {
        struct tls_context *certs; /* may be NULL */
        struct raftd_api_auth api_auth;
        struct buf certs_errors, api_auth_errors;
    } reload_data;
    struct {
        struct tls_context *certs; /* may be NULL */
        struct buf config_error, peer_refusal;
    } check_result;
};
void raftd_config_reader_open(struct server *s);
extern const struct admin_command raftd_file_commands[]; /* `reload_data` and `check-config` */
void raftd_config_reader_turn(struct server *s);
/* Returns true if a stop has to wait for a reload that is under way and has not hung. */
bool raftd_reload_delays_stop(const struct server *s);
/* Returns when the reader of the configuration next needs a turn, or UINT64_MAX. */
mono_ms raftd_config_reader_due(const struct server *s);
void raftd_config_reader_close(struct server *s);

/* reload.c */
/* Loads the certificates and users that a reload needs into `read->reload_data`. Runs in the
 * background job. */
void raftd_reload_read_files(struct raftd_config_read *read);
/* Applies the options that can change at run time. Returns 0, and appends JSON such as
 * {"changed":["node.uri"],"needs_restart":[]} to `answer`. Or changes nothing, appends one line per
 * error, and returns -RD_ECONFIG. Both results are also logged. */
int raftd_reload(struct server *s, struct raftd_config_read *read, struct buf *answer);
extern const struct admin_command raftd_reload_commands[]; /* `log-level` */
/* Appends the changed options that need a restart, as SECTION.KEY separated by commas. It does no
 * I/O. */
void raftd_list_restart_options(const struct server *s, struct config *fresh, struct buf *out);
/* Logs the warnings of config_load() and frees them. */
void raftd_log_config_warnings(struct buf *warnings);

/* check.c: checks that the files that a configuration names can be used. Returns 0, or -RD_ECONFIG
 * with a line in `errors`. */
int raftd_check_configured_files(const struct config *config, const char *path, struct buf *errors);
/* Repeats raftd_check_configured_files() with the privileges of the raftd service, if the caller is
 * root. The process keeps the service's groups afterwards. */
int raftd_files_check_as_service(const struct config *config, const char *path, struct buf *errors);
/* Checks that the configuration belongs to the node whose data is in the data directory. Returns 0,
 * or -RD_ECONFIG with a line in `errors`, which may also get warnings. It forks. */
int raftd_check_data_dir(const struct config *config, const char *path, struct buf *errors);
/* Appends a warning if a setting of [api] hides the locks. */
void raftd_warn_of_hidden_locks(const struct config *config, const char *path, struct buf *out);
/* Does the parts of `check-config` that may block, and stores their results in
 * `read->check_result`. Runs in the background job. */
void raftd_check_config_files(struct raftd_config_read *read);
/* Finishes `check-config` on the loop thread, and appends its JSON answer to `answer`. */
void raftd_answer_check_config(struct server *s, struct raftd_config_read *read,
                               struct buf *answer);

/* certs.c: loads the certificates of [tls]. The file names come from `files`, and the cluster name
 * and node id that the certificate must have from `names`. `*out` is NULL without [tls]. Returns 0,
 * or -RD_ECONFIG with one line in `errors`. */
int raftd_certs_load(const struct config *files, const struct config *names, const char *client_ca,
                     const char *path, struct buf *errors, struct tls_context **out);
/* Returns the file that would make a TLS connection fail now, and appends the reason to `why`.
 * Returns TLS_FILES if there is none. */
enum tls_file raftd_certs_find_bad_file(const struct tls_context *x, struct buf *why);
/* Returns 0 if a connection with these certificates would work now, and otherwise -RD_ECONFIG with
 * one line in `errors`. */
int raftd_certs_check_usable(const struct tls_context *x, const struct config *files,
                             const char *path, struct buf *errors);
/* Appends a warning for each TLS setting or file that is valid, but will not work as it seems
 * to. */
void raftd_certs_put_warnings(const struct config *config, const char *path, struct buf *out);
/* Loads the certificates of [tls] at the start. Returns 0, or -EAGAIN after logging the reason. */
int raftd_certs_open(struct server *s);
/* Returns true if the change of [tls] in `fresh` needs a restart, because the other members could
 * refuse this node if a reload applied it. */
bool raftd_certs_need_restart(const struct server *s, const struct config *fresh);
/* Checks the certificates that a reload has read, and moves them from `read` to `*out`, which may
 * become NULL. Returns 0, or -RD_ECONFIG with a line in `errors`. */
int raftd_certs_check_reloaded(struct server *s, struct raftd_config_read *read, struct buf *errors,
                               struct tls_context **out);
/* Starts using the certificates `x`, and returns false if they are the same as before. Takes
 * ownership of `x`, which may be NULL. */
bool raftd_certs_apply(struct server *s, struct tls_context *x, const struct config *fresh);
/* Updates the TLS status that this node reports to the other members in its hello. */
void raftd_certs_update_hello(struct server *s);
/* Returns when raftd_certs_update_hello() is due next, or UINT64_MAX without TLS. */
mono_ms raftd_certs_report_due(const struct server *s);

/* cert_watch.c: the problems of the certificates, and the periodic checks of their files */
struct cert_poll;
/* Records the stat() results of the files of [tls], and returns 0. Call it before
 * raftd_certs_open() reads them. */
int raftd_cert_watch_open(struct server *s);
/* Periodically updates the TLS status in the hello, and the problems about expiring
 * certificates. */
void raftd_cert_watch_turn(struct server *s);
/* Returns when the files of [tls] are to be checked next, or UINT64_MAX for never. */
mono_ms raftd_cert_poll_due(const struct server *s);
struct cert_poll *raftd_cert_poll_begin(struct server *s);
void raftd_cert_poll_run(struct cert_poll *l);
/* Applies the result of a finished check of the files, which may load a renewed certificate. */
void raftd_cert_poll_apply(struct server *s, struct cert_poll *l);
/* Frees a check of the certificate files. `l` may be NULL. */
void raftd_cert_poll_free(struct cert_poll *l);

/* checkpoint.c: the state on disk. Its functions return the same codes as raftd_run(). */
/* Loads the rows of the state on disk into the node. Call it before the log's entries are
 * restored. */
int raftd_state_load(struct server *s);
/* Checks the loaded state against the log, and has it rebuilt if they do not fit. Call it after the
 * log's entries are restored. */
int raftd_state_match_with_log(struct server *s);
/* Reports the result of a finished checkpoint to the node, if there is one. Call it within a
 * turn. */
void raftd_checkpoint_finish(struct server *s);
/* Starts a checkpoint if one is due, and returns true if it did. Call it after the node's part of
 * the turn. */
bool raftd_checkpoint_turn(struct server *s);
/* Returns when the next checkpoint is due, or UINT64_MAX if there is nothing to write. */
mono_ms raftd_checkpoint_due(const struct server *s);
void raftd_checkpoint_at_stop(struct server *s);
/* Restores the history of keys that the last clean stop has saved. Call it before node_start(). */
void raftd_key_history_load(struct server *s);
/* Saves the history of keys for the next start. Call it right before store_close(). */
void raftd_key_history_save(struct server *s);

#endif
