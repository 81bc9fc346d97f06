/* show.h - what users see of this node: status, the overview, the [http] port, and lines in the
 * log. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SHOW_SHOW_H
#define RAFTD_RAFTD_SHOW_SHOW_H

#include "raftd/server/server.h"
#include "raftd/show/report.h"

/* Fills out->application with the state of the applications. The members and the leader in `out`
 * must be filled first. */
void show_collect_applications(const struct server *s, struct report_status *out);
/* Returns the host report (application counts and flags) of the leader. If the leader has no
 * application, returns that of a member that has one. */
struct peer_host show_find_application_report(const struct server *s);
/* Appends a warning if the applications of the previous leader, whose host report is `before`,
 * cannot or should not run on the new leader `id`. */
void show_warn_unfit_successor(const struct server *s, raft_id id, struct peer_host before,
                               struct buf *out);
/* Appends a warning if a step-down would stop an application because no other voter can run it, or
 * if the leadership would return because of the leader's priority. */
void show_warn_of_step_down(const struct server *s, struct buf *out);

/* Returns the leader's address, URI and name for the functions of report.h. As in all data that
 * collect.c collects, the strings are borrowed until the node's next turn. */
struct report_leader show_get_leader_info(const struct server *s, const struct node_status *p);
void show_collect_members(const struct server *s, struct report_members *out);
/* Clears the fields of `p` that change all the time, so that watchers get only real changes. It
 * also hides the start of a handover while the leader still has its claim, because reporting that
 * would hand out one more claim, for which the successor would have to wait. */
void show_clear_volatile_fields(struct node_status *p);
/* Records that a claim to lead was given to a client, if `p` contains one. Call this for every
 * state that leaves the process. */
void show_record_leader_claim(struct server *s, const struct node_status *p);
/* Collects all data of `status` in `out`. If `shows_locks` is false, the problems of locks and jobs
 * have no names. */
void show_collect_status(struct server *s, bool shows_locks, struct report_status *out);
/* Formats seconds since 1970 as an ISO 8601 time in UTC. */
struct report_date show_format_date(int64_t seconds);
void show_collect_tls_status(const struct server *s, struct report_tls *out);

/* Scans for problems, and adds them and the cluster's health to the otherwise complete status
 * `out`. */
void show_collect_problems(struct server *s, const struct lock_scan *locks, bool shows_locks,
                           struct report_status *out);

/* Refreshes s->problems.list, at most twice a second. Call it after each turn of the loop. */
void show_scan_problems_if_due(struct server *s);

/* Returns true until this process knows a leader and has its report, or knows that there is no
 * leader. */
bool show_node_just_started(struct server *s);

/* These three implement the callbacks of struct monitor_ops for the overview and the history. */
void show_overview(void *server, struct buf *out);
void show_cluster_history(void *server, struct buf *out);
uint64_t show_overview_version(void *server);
/* Appends the overview as JSON for a privileged client, with nothing hidden. */
void show_overview_privileged(struct server *s, struct buf *out);
/* Appends the history as JSON for a privileged client, with nothing hidden. */
void show_history_privileged(const struct server *s, struct buf *out);
/* Appends one page of the list of locks as JSON. `from` is the name to start at, or NULL for the
 * first page. */
void show_locks(struct server *s, bool is_privileged, const struct blob *from, struct buf *out);
/* Appends the history of the lock `name` as JSON. Returns false and appends nothing if locks are
 * hidden from this client. */
bool show_lock_history(const struct server *s, bool is_privileged, struct cursor name,
                       struct buf *out);
bool show_lock_history_public(void *server, struct cursor name, struct buf *out);

/* Updates the history of problems from the current list, and logs those that began or ended. Call
 * it after each scan. */
void show_update_problem_history(struct server *s);
/* These three add a list to the JSON object at the end of `out`: the past problems, the failures of
 * services, and the audit records. `most` limits the number of ended problems of each rank. */
void show_past_problems(const struct server *s, bool is_privileged, uint32_t most, struct buf *out);
void show_service_failures(const struct server *s, bool is_privileged, struct buf *out);
void show_audit_records(const struct server *s, bool is_privileged, struct buf *out);
/* Fills in the user, the command and the arguments of the audit record for an automatic change of
 * roles, whose members are as in struct node_voter_swap. */
void show_describe_role_change(const struct server *s, raft_id voter, raft_id learner,
                               struct audit_record *out);
/* Returns the last record of a swap in which `learner` took the vote of `voter`, or NULL. */
const struct audit_record *show_find_swap(const struct server *s, raft_id voter, raft_id learner);

/* Logs the locks whose holder has changed. Call it after each turn of the loop. */
void show_log_holder_changes(struct server *s);

/* Records the node's initial state, with which later turns are compared, and sends the first status
 * line to systemd. Call it once at the start. */
void show_init_change_logging(struct server *s);
/* Sends systemd a status line with the node's state, term and leader. */
void show_send_systemd_status(struct server *s);
/* Logs and counts what this turn of the loop has changed. Call it after each turn. */
void show_log_turn_changes(struct server *s, const struct node_out *out);

/* Appends the JSON answer of `lock-state`, which says whether the lock is held through this node.
 * `why_unconfirmed` is NULL if this node's state is current, and otherwise says why that is
 * unconfirmed (see shared_read.h). */
void show_lock_state(const struct server *s, const struct blob *name, const char *why_unconfirmed,
                     struct buf *out);
/* Implements monitor_ops.check_lock: after a linearizable read, answers whether the lock is held
 * through this node. */
void show_answer_lock_check(void *server, struct monitor_call *call);
/* Implements dns_config.ask: after a linearizable read, answers a DNS query for the leader or for a
 * lock's holder. */
void show_answer_dns_query(void *server, struct dns_query *query);

/* Returns the callbacks of the [http] port, except those for `status` and `members`, which are
 * commands. */
struct monitor_ops show_get_http_callbacks(struct server *s);
/* Appends the text of /readyz. Returns true if the node is ready. */
bool show_readiness(void *server, bool verbose, struct buf *out);
/* Appends the text of /metrics. If `with_names` is true, it includes the series that name
 * applications, and those that name locks and jobs if show_locks allows that. */
void show_metrics(void *server, bool with_names, struct buf *out);

#endif
