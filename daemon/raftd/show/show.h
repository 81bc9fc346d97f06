/* show.h - what users see of this node: status, the overview, the [http] port, and lines in the
 * log. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SHOW_SHOW_H
#define RAFTD_RAFTD_SHOW_SHOW_H

#include "raftd/server/server.h"
#include "raftd/show/report.h"

/* application.c. Needs the members and the leader in `out`. */
void show_applications(const struct server *s, struct report_status *out);
/* The leader's host, or another one if only that has an application. */
struct peer_host show_application_host(const struct server *s);
/* Appends a sentence if the application of `before` cannot or should not run on this next leader. */
void show_warn_of_successor(const struct server *s, raft_id id, struct peer_host before,
                            struct buf *out);
/* Appends a sentence if an application of the leader could run on no other voter, or if the
 * leadership would return for a priority. */
void show_warn_of_step_down(const struct server *s, struct buf *out);

/* view.c: plain data for report.h. Strings are borrowed until the node's next turn. */
struct report_leader show_leader(const struct server *s, const struct node_public *p);
void show_members(const struct server *s, struct report_members *out);
/* Removes what always changes, so watchers only get real changes. The start of a hand-over while
 * the leader still has its claim is no change either: reporting it would hand out one more
 * claim, for which the successor would have to wait. */
void show_steady(struct node_public *p);
/* Call this with every state that leaves the process: a claim in it counts as told. */
void show_record_claim(struct server *s, const struct node_public *p);
/* Without `shows_locks`, the problems of locks and jobs have no names. */
void show_status(struct server *s, bool shows_locks, struct report_status *out);
struct report_date show_date(int64_t seconds); /* since 1970 */
void show_certs(const struct server *s, struct report_tls *out);

/* problems.c. Completes a status with the problems and the verdict. */
void show_problems(struct server *s, const struct lock_survey *locks, bool shows_locks,
                   struct report_status *out);

/* look.c: after each turn. Twice a second it renews s->problems.list. */
void show_look_turn(struct server *s);

/* start.c. True until this process knows a leader and its report, or knows that there is none. */
bool show_is_starting(struct server *s);

/* overview.c: as struct monitor_ops describes them */
void show_overview(void *server, struct buf *out);
void show_history(void *server, struct buf *out);
uint64_t show_overview_mark(void *server);
void show_overview_all(struct server *s, struct buf *out);      /* for a client with rights */
void show_history_all(const struct server *s, struct buf *out); /* the same */
/* One page of the locks. `from` is the first name, or NULL. */
void show_locks(struct server *s, bool has_rights, const struct blob *from, struct buf *out);
/* False: the locks are hidden from this client. */
bool show_lock_history(const struct server *s, bool has_rights, struct cursor name,
                       struct buf *out);
bool show_lock_history_public(void *server, struct cursor name, struct buf *out);

/* past.c */
void show_past_turn(struct server *s); /* after each look at the problems */
/* These two add a field to the object at the end of `out`. `most` limits the ended problems of each rank. */
void show_past_problems(const struct server *s, bool has_rights, uint32_t most, struct buf *out);
void show_failures(const struct server *s, bool has_rights, struct buf *out);
void show_orders(const struct server *s, bool has_rights, struct buf *out);

/* lock_log_lines.c: after each turn. */
void show_lock_log_lines(struct server *s);

/* log_lines.c: once at the start, and after each turn. */
void show_log_lines_begin(struct server *s);
void show_status_line(struct server *s); /* gives systemd the status line */
void show_log_lines_turn(struct server *s, const struct node_out *out);

/* holder_location.c: the answer of `lock-state`. `doubt` is that of shared_read.h. */
void show_lock_state(const struct server *s, const struct blob *name, const char *doubt,
                     struct buf *out);
void show_check_lock(void *server, struct monitor_call *call); /* monitor_ops.check_lock */
void show_dns_query(void *server, struct dns_query *query);    /* dns_config.ask */

/* web.c: all but `status` and `members`, which are commands. */
struct monitor_ops show_web_ops(struct server *s);
/* Appends the text of /readyz. False: the node is not ready. */
bool show_ready(void *server, bool verbose, struct buf *out);
/* `with_names`: those of applications, and of locks and jobs if show_locks allows them. */
void show_metrics(void *server, bool with_names, struct buf *out);

#endif
