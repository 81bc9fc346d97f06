/* err.h - every error code of raftd, in one table.
 *
 * Functions return 0, -errno or one of the negative codes below. Each code has a stable name
 * that users see, an exit status for raftctl (see raftctl(1)), and a sentence. Codes of libraries
 * (LMDB, protobuf, inih) are translated where they occur. Threads: any. */
#ifndef RAFTD_BASE_ERR_H
#define RAFTD_BASE_ERR_H

/*        symbol             value  name                   raftctl exit  sentence */
#define RD_ERRORS(X)                                                                               \
    X(RD_ENOT_LEADER, 1001, "not_leader", 1, "this node does not lead")                            \
    X(RD_ENO_LEADER, 1002, "no_leader", 4, "no leader is known")                                   \
    X(RD_ENO_QUORUM, 1003, "no_quorum", 4, "a majority is out of reach")                           \
    X(RD_ETIMEOUT, 1004, "timeout", 5, "timed out")                                                \
    X(RD_EUNKNOWN_OUTCOME, 1005, "unknown_outcome", 5, "timed out, may still be applied")          \
    X(RD_ENOT_FOUND, 1006, "not_found", 7, "no such key or member")                                \
    X(RD_EALREADY_MEMBER, 1007, "already_member", 1, "is a member already")                        \
    X(RD_ECHANGE_PENDING, 1008, "change_pending", 1, "another change is not committed")            \
    X(RD_ENOT_READY, 1009, "not_ready", 1, "not ready")                                            \
    X(RD_ELAST_VOTER, 1010, "last_voter", 1, "the last voter has to stay")                         \
    X(RD_EWOULD_LOSE_QUORUM, 1011, "would_lose_quorum", 6, "would leave too few live voters")      \
    X(RD_ENOT_CAUGHT_UP, 1012, "not_caught_up", 1, "has not caught up")                            \
    X(RD_EUNREACHABLE, 1013, "unreachable", 1, "does not answer")                                  \
    X(RD_EWRONG_CLUSTER, 1014, "wrong_cluster", 1, "belongs to another cluster")                   \
    X(RD_ENOT_EMPTY, 1015, "not_empty", 1, "has data already")                                     \
    X(RD_ETRANSFER, 1016, "transfer_in_progress", 1, "a handover is under way")                    \
    X(RD_ENO_TARGET, 1017, "no_target", 1, "no voter can take over")                               \
    X(RD_ETRANSFER_FAILED, 1018, "transfer_failed", 1, "the handover failed")                      \
    X(RD_EPERMISSION, 1019, "permission_denied", 8, "not permitted")                               \
    X(RD_ETOO_LARGE, 1020, "too_large", 1, "above a limit")                                        \
    X(RD_ENO_SPACE, 1021, "no_space", 1, "the quota or the disk is full")                          \
    X(RD_ECONFLICT, 1022, "conflict", 1, "the compared revision differs")                          \
    X(RD_ESTALE_FENCE, 1023, "stale_fence", 1, "the term has passed")                              \
    X(RD_EREMOVED, 1024, "removed", 1, "was removed from the cluster")                             \
    X(RD_EUNCONFIGURED, 1025, "unconfigured", 1, "is in no cluster yet")                           \
    X(RD_EINVALID, 1026, "invalid", 1, "not valid")                                                \
    X(RD_ENO_LEASE, 1027, "lease_not_found", 7, "no such lease")                                   \
    X(RD_ELEASE_EXISTS, 1028, "lease_exists", 1, "the lease exists already")                       \
    X(RD_ECOMPACTED, 1029, "compacted", 1, "the history no longer has the revision")               \
    X(RD_EFUTURE, 1030, "future_revision", 1, "the revision does not exist yet")                   \
    /* Never sent to a client: why raftd ends, or closes a connection. */                          \
    X(RD_EUSAGE, 1100, "usage", 2, "bad command line")                                             \
    X(RD_ECONFIG, 1101, "bad_config", 1, "bad configuration or identity")                          \
    X(RD_ECORRUPT, 1102, "data_refused", 1, "data refused")                                        \
    X(RD_EDISK_FULL, 1103, "disk_full", 1, "the file system is full")                              \
    X(RD_EDISK, 1104, "disk_failed", 1, "the disk failed")                                         \
    X(RD_EMAP_FULL, 1105, "map_full", 1, "the LMDB map is full")                                   \
    X(RD_EPROTOCOL, 1106, "protocol", 1, "bytes break the protocol")                               \
    X(RD_EDAEMON, 1107, "daemon_unreachable", 3, "raftd does not answer")                          \
    X(RD_EHAND_OVER, 1108, "hand_over", 1, "the leader has to hand over first")                    \
    X(RD_ETLS, 1109, "tls", 1, "the TLS handshake failed")                                         \
    X(RD_EFORMAT, 1110, "data_format", 1, "data of another version of raftd")                      \
    X(RD_ENO_ADDRESS, 1111, "no_address", 1, "an address to listen on is not available")           \
    X(RD_EWOULD_STOP_SERVICE, 1114, "would_stop_service", 6, "a service could run nowhere")        \
    /* Each front end sends these as one of the codes above. */                                    \
    X(RD_ETOO_MANY, 1112, "too_many", 1, "too many streams or answers are open")                   \
    X(RD_ENO_USER, 1113, "no_user", 8, "the credentials are missing or wrong")

#define RD_ERROR_ENUM(symbol, value, name, status, text) symbol = (value),
enum rd_error { RD_ERRORS(RD_ERROR_ENUM) };
#undef RD_ERROR_ENUM

/* Exit statuses of raftd, see raftd(8). */
enum {
    RD_EXIT_USAGE = 64,
    RD_EXIT_BUG = 70,
    RD_EXIT_CONFIG = 78,
    RD_EXIT_DATA = 79,
    RD_EXIT_DISK_FULL = 80,
    RD_EXIT_IO = 81,
};

/* What the administrator can do if a node's data is refused. */
#define RD_REBUILD_NODE                                                                            \
    "rebuild this node: raftctl remove-server, reset --force, add-server; see raftd-recovery(7)"

/* Returns the stable snake_case name of a code (0, -errno or negative RD_E...), never NULL. */
const char *err_name(int code);

/* Returns a readable description of an error code, never NULL. */
const char *err_text(int code);

/* Returns raftctl's exit status for a result code. */
int err_raftctl_exit_status(int code);

/* Returns raftd's exit status if it ends because of this code. */
int err_raftd_exit_status(int code);

#endif
