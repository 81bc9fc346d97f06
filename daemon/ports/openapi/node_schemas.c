/* The answers of the [http] port. raftd/show/ writes them. */
#include "ports/openapi/schema.h"

#define INTEGER_OR_NULL (F_INTEGER | F_NULL)
#define STRING_OR_NULL (F_STRING | F_NULL)
#define FORMER_NAMES                                                                               \
    FIELD("former_names", F_NAMES | F_ABSENT,                                                      \
          "The names of removed members, by id, if the node remembers any.")
#define NOW FIELD("now_ms", F_INTEGER, "The node's wall clock, in milliseconds since 1970.")
#define OLDEST                                                                                     \
    FIELD("since_ms", F_INTEGER, "The time of the oldest change, or now_ms if there is none.")
#define SCHEMA FIELD("schema", F_STRING, "The version of this JSON: `raftd/1`.")
#define MEMBERS                                                                                    \
    FIELD_OF("members", F_OBJECT | F_LIST, "Member", "The members, as far as they are committed.")
#define REASON FIELD("reason", F_STRING, "The cause as a sentence for people.")
#define CUT FLAG("changes_cut", "if there were earlier changes.")
#define VALUE_CUT FLAG("value_cut", "if the value was cut.")
#define ABANDONED                                                                                  \
    FIELD("abandoned", F_BOOLEAN, "True if the lock is free, although it seems to be a service's.")

/* clang-format off */
const struct schema node_schemas[] = {
    {"Claim", "A part of other schemas.", FIELDS(
        FIELD("state", F_STRING, "What the node is: `unconfigured`, `forming`, `joining`, `follower`, `learner`, "
              "`candidate`, `leader`, `handing_over` or `removed`. It entitles to nothing: see is_leader.")
        FIELD("is_leader", F_BOOLEAN, "True if an application on this node may act as leader.")
        FIELD("lease_remaining_ms", F_INTEGER, "How long it may act, from the time at which it sent the request.")
        FIELD("fence", INTEGER_OR_NULL, "The leader's term, or null if no leader is known. A resource refuses a lower one than it has seen.")
        FIELD("term", F_INTEGER, "The node's current term.")
        FIELD("leader", F_OBJECT | F_NULL, "The leader, or null if the node knows none.")
        FIELD("leader.id", F_INTEGER, "Its id.")
        FIELD("leader.name", STRING_OR_NULL, "Its name.")
        FIELD("leader.address", STRING_OR_NULL, "Its HOST:PORT for other members.")
        FIELD("leader.uri", STRING_OR_NULL, "Its `uri` from raftd.conf, for the clients of an application.")
        FIELD("leader_contact_ms", INTEGER_OR_NULL, "The time since the node last heard from the leader."))},
    {"Leadership", "What a node knows of the leader.", FIELDS(
        SCHEMA
        FIELD("cluster_id", STRING_OR_NULL, "The UUID of the cluster.")
        FIELD("node", F_INTEGER, "The id of this node.")
        ALL_OF("Claim", 0)
        FIELD("etag", F_STRING, "It changes when anything but the times and the message changes.")
        FIELD("reason", STRING_OR_NULL, "Why no leader is known: `electing`, `no_quorum`, `unconfigured` or `removed`.")
        FIELD("message", STRING_OR_NULL, "A sentence for people, if something hinders the node."))},
    {"Beat", "A heartbeat: nothing has changed. It has no claim.", FIELDS(
        FIELD_OF("event", F_STRING, "hb", "Always `hb`."))},

    {"Member", "A member, as this node sees it.", FIELDS(
        FIELD("id", F_INTEGER, "Its id.")
        FIELD("name", STRING_OR_NULL, "Its name.")
        FIELD("address", STRING_OR_NULL, "Its HOST:PORT for other members.")
        FIELD("uri", STRING_OR_NULL, "Its `uri` from raftd.conf, for the clients of an application.")
        FIELD("role", F_STRING, "`voter` or `learner`.")
        FIELD("auto_promote", F_BOOLEAN, "True for a learner that becomes a voter when it has caught up.")
        FIELD("invited", F_BOOLEAN, "True for an invitation with which no host has joined yet.")
        FIELD("store_id", STRING_OR_NULL, "The UUID of its data directory.")
        FIELD("added_index", INTEGER_OR_NULL, "The entry that has made it a member.")
        FIELD("match_index", INTEGER_OR_NULL, "The last entry that it has stored. The leader reports it to the others.")
        FIELD("lag", INTEGER_OR_NULL, "The number of entries that it lacks. The leader reports it to the others. Null until the member has answered this leader.")
        FIELD("contact_ms", INTEGER_OR_NULL, "The time since its last answer. The leader reports it to the others.")
        FIELD("connected", F_BOOLEAN, "True if this node has a link to it.")
        FIELD("trouble", STRING_OR_NULL, "Why there is no link.")
        FIELD("version", STRING_OR_NULL, "Its version of raftd.")
        FIELD("protocol", INTEGER_OR_NULL, "The version of the protocol that this node speaks with it.")
        FIELD("answers", F_BOOLEAN | F_NULL, "True if it answers the leader; without a leader, this node.")
        FIELD("silent_ms", INTEGER_OR_NULL, "How long it has not answered, or 0.")
        FIELD("disk", STRING_OR_NULL, "The state of its disk: `ok`, `low`, `slow` or `stalled`.")
        FIELD("ability", STRING_OR_NULL, "Whether it can store a write. It can if this is `sound` or `low`, and not if it is `behind`, `needs_snapshot`, `stalled` or `silent`.")
        FIELD("drained", F_BOOLEAN | F_NULL, "True from `raftctl drain` or `maintain` until its end. Null if the member has not reported it.")
        FIELD("exec", F_BOOLEAN | F_NULL, "True if a `raftctl exec` waits or runs there. Null if the member has not reported it.")
        FIELD("applications", INTEGER_OR_NULL, "The number of `raftctl exec` and announced sidecars there. Null if the member has not reported it.")
        FIELD("application_failed_ms", INTEGER_OR_NULL, "The time since one has failed there. Null after 10 minutes.")
        FIELD("priority", INTEGER_OR_NULL, "Its `priority` from raftd.conf. Null if the member has not reported it.")
        FIELD("site", STRING_OR_NULL, "Its `site` from raftd.conf, also while it is down. Null if it has none.")
        FIELD("verdict", F_OBJECT | F_NULL, "Why the leadership goes to it, or does not. Null for the leader, and until the leader has reported.")
        FIELD("verdict.name", F_STRING, "A stable word, such as `lacks` or `no_better`. raftctl(1) lists them, under Verdicts.")
        FIELD("verdict.application", STRING_OR_NULL, "The label of the application that it is about.")
        FIELD("verdict.wait_ms", INTEGER_OR_NULL, "The time until it ends by itself, if that is known.")
        FIELD("verdict.reason", STRING_OR_NULL, "Why the leadership does not go there now, and what ends that, for people.")
        FIELD("tls", STRING_OR_NULL, "`off`, `optional` or `on`. Null if the member has not reported it.")
        FIELD("tls_fault", STRING_OR_NULL, "Why it could make no new connection: `expired`, `not_yet_valid`, `authority_expired` or `wrong_clock`.")
        FIELD("signed_by", STRING_OR_NULL, "The authority that has signed its certificate, as a hash of that authority's public key.")
        FIELD("trusts", F_STRING | F_LIST, "The authorities in its tls.ca, in the same form. Empty if they are more than six.")
        FIELD("cannot_reach", F_INTEGER | F_LIST, "The ids of the members to which it has had no link for 2 s, although both are known to run."))},
    {"MemberList", "The membership.", FIELDS(
        FIELD("index", F_INTEGER, "The index of the entry with this membership.")
        FIELD("pending", F_BOOLEAN, "True if a later change is not committed yet.")
        MEMBERS)},

    {"Application", "An application that follows the leader.", FIELDS(
        FIELD("name", STRING_OR_NULL, "Its name, if it has one.")
        FIELD("label", F_STRING, "Its name, or else its kind and number, such as `(exec 1)`. The metrics use it.")
        FIELD("state", STRING_OR_NULL, "`starting`, `runs`, `finished`, `moving`, `failing` or `nowhere`. Null without a report of a leader.")
        FIELD("starting", F_BOOLEAN, "True if the copy on the leader has not passed its check yet, also in the states `moving` and `failing`.")
        FIELD("down", F_BOOLEAN, "True if it makes the cluster degraded.")
        FIELD("needs_lock", F_BOOLEAN, "True if it is down, and waits only on voters that lack another application.")
        FIELD("finishes", F_INTEGER, "How often it has finished on this leader, if it is a job.")
        FIELD("proving_ms", F_INTEGER, "After a failure, how much longer the new copy has to run until it counts as sound. It does not shrink while that copy is starting. Otherwise 0.")
        FIELD("runs_on", INTEGER_OR_NULL, "The id of the leader, if that has a copy.")
        FIELD("age_ms", INTEGER_OR_NULL, "For how long that copy has run, if that is known.")
        FIELD("start_limit_ms", INTEGER_OR_NULL, "The time in which that copy has to pass its check, while it is starting.")
        FIELD("waits_on", F_INTEGER | F_LIST, "The ids of the other members with a copy, as they have reported last.")
        FIELD_OF("losses", F_OBJECT | F_LIST, "ApplicationLoss", "Where it has ended lately, other than for a hand-over.")
        FIELD_OF("record", F_OBJECT | F_ABSENT, "ServiceRecord", "Absent until this node has had a report from a leader.")
        FIELD("summary", F_STRING, "All of that, for people."))},
    {"ServiceRecord", "The record of a service. It is the same for applications and locks, and on all members.", FIELDS(
        FIELD("state", F_STRING, "`up`, `stopping`, `starting`, `moving`, `missing`, `down`, `proving`, `unconfirmed`, `stopped` or `paused`.")
        FIELD("state_ms", F_INTEGER, "The time in that state.")
        FIELD("down_ms", INTEGER_OR_NULL, "The time since the service was last up. Null while it is up or paused.")
        FIELD("critical", F_BOOLEAN, "True if its outage has lasted long enough to be a critical problem.")
        FIELD("failures", F_INTEGER, "The number of consecutive runs that have failed. It returns to 0 when an instance has run for 10 s, or is stopped.")
        FIELD("member", INTEGER_OR_NULL, "The id of the member with the active instance.")
        FIELD("standbys", F_INTEGER | F_LIST, "The ids of up to 8 members that could take over.")
        FIELD("failed_standbys", F_INTEGER | F_LIST, "The ids of the other waiting members, on which the service has failed.")
        FIELD("label", STRING_OR_NULL, "The `--label` of the active instance.")
        FIELD("standby_labels", F_OBJECT | F_LIST, "The standbys that have a `--label`, also the failed ones.")
        FIELD("standby_labels.member", F_INTEGER, "The id of the member.")
        FIELD("standby_labels.label", F_STRING, "The label of its instance.")
        FIELD_OF("cause", F_OBJECT | F_ABSENT, "ServiceFailure", "Its last failure. While it is not up, only a failure since it went down. Absent if this node knows none."))},
    {"ServiceFailure", "The last failure of a service.", FIELDS(
        ALL_OF("Cause", 0)
        FIELD("member", INTEGER_OR_NULL, "The id of the member on which it has failed.")
        FIELD("age_ms", F_INTEGER, "The time since then. It is 0 while the active instance keeps failing."))},
    {"ApplicationLoss", "The end of an application on a member.", FIELDS(
        FIELD("member", F_INTEGER, "The id of the member.")
        FIELD("cause", F_STRING, "`failed`, `stopped` or `lost_majority`.")
        FIELD("age_ms", F_INTEGER, "The time since then."))},

    {"Problem", "Something that is wrong.", FIELDS(
        FIELD("code", F_STRING, "A stable word, such as `member_silent`. raftd-http(7) lists them, under PROBLEMS.")
        FIELD("severity", F_STRING, "`critical` if clients suffer now or data is in danger, else `warning`.")
        FIELD("kind", F_STRING, "Of the subject: `cluster`, `member`, `application`, `lock`, `job` or `site`.")
        FIELD("subject", STRING_OR_NULL, "Its name, in which %XX stands for %, a control character or a byte that is not UTF-8. Null for the cluster, and for a lock or job that show_locks hides.")
        FIELD("member", INTEGER_OR_NULL, "The id of the subject, if that is a member.")
        FIELD("since_ms", F_INTEGER, "When the problem began, in milliseconds since 1970.")
        FIELD("age_ms", F_INTEGER, "The time since then.")
        FIELD("consequence_of", STRING_OR_NULL, "`no_quorum` for a service that a lost quorum has stopped. That problem is then the critical one.")
        FIELD_OF("cause", F_OBJECT | F_ABSENT, "Cause", "Of the last failure of a service, if an instance has reported one.")
        FIELD("summary", F_STRING, "What is wrong, for people.")
        FIELD("advice", F_STRING, "What to do, for people."))},

    {"Status", "The state of a node.", FIELDS(
        SCHEMA
        FIELD("version", F_STRING, "The version of raftd.")
        FIELD("cluster", F_OBJECT, "The cluster of this node.")
        FIELD("cluster.id", STRING_OR_NULL, "Its UUID, or null if the node is in none.")
        FIELD("cluster.name", STRING_OR_NULL, "Its name.")
        FIELD("node", F_OBJECT, "This node.")
        FIELD("node.id", F_INTEGER, "Its id.")
        FIELD("node.name", STRING_OR_NULL, "Its name.")
        FIELD("node.store_id", STRING_OR_NULL, "The UUID of its data directory.")
        FIELD("node.address", STRING_OR_NULL, "Its HOST:PORT for other members.")
        FIELD("node.listen", STRING_OR_NULL, "The address on which it listens for them, in numbers.")
        FIELD("node.only_local", F_BOOLEAN, "True if that is a loopback address, although other hosts have to reach it.")
        FIELD("node.drained", F_BOOLEAN, "True from `raftctl drain` until `raftctl undrain`.")
        FIELD("node.uri", STRING_OR_NULL, "Its `uri` from raftd.conf, for the clients of an application.")
        FIELD("node.http", F_STRING | F_LIST, "The addresses of its [http] port.")
        FIELD("node.api", F_STRING | F_LIST, "The addresses of its [api] port.")
        FIELD("node.api_url", STRING_OR_NULL, "The URL of that port for clients, or null if the port is off.")
        FIELD("node.dns", F_STRING | F_LIST, "The addresses of its [dns] port.")
        FIELD("node.protocol", F_OBJECT, "The versions of the members' protocol that it accepts.")
        FIELD("node.protocol.min", F_INTEGER, "The oldest one.")
        FIELD("node.protocol.max", F_INTEGER, "The newest one.")
        FIELD("config", F_OBJECT, "Its raftd.conf, which it has read for this answer.")
        FIELD("config.loads", F_BOOLEAN | F_NULL, "False if the file has a mistake or cannot be opened. Only `raftd --check-config` also reads the files that it names. Null if its disk does not answer.")
        FIELD("config.needs_restart", F_STRING | F_LIST, "The changes in that file that a reload does not apply, as SECTION.KEY.")
        ALL_OF("Claim", 0)
        FIELD("role", STRING_OR_NULL, "`voter` or `learner`, or null if the node is no member.")
        FIELD("reason", STRING_OR_NULL, "A sentence for people, if something hinders the node.")
        FIELD("two_clusters", F_BOOLEAN, "Whether this member has contact with a second cluster of its nodes.")
        FIELD("called_from", STRING_OR_NULL, "The host of a member that dials this node, if the node is in no cluster and should found none.")
        FIELD("health", F_OBJECT, "The verdict of `raftctl health`.")
        FIELD("health.status", F_STRING, "`healthy`, `fragile`, `degraded`, `no_leader`, `no_quorum` or `not_member`.")
        FIELD("health.summary", F_STRING, "The verdict as a line for people.")
        FIELD("health.headline", F_STRING, "That line without the sentences of the problems.")
        FIELD("health.tolerates", F_INTEGER, "How many more voters may fail, whichever they are.")
        FLAG("health.unsettled", "if a link between two followers has just gone down, so that `tolerates` may fall in a moment.")
        FLAG("health.starting", "if the verdict may be bad only because this node has just started or is joining. It then still waits for a dial, a leader, its first entries or a report.")
        FLAG("health.service_starting", "if a service is being moved, or is starting within its allowance. `raftctl health` waits for that before it reports success.")
        FIELD("health.proving_ms", F_INTEGER | F_ABSENT, "The longest `proving_ms` of the applications, if only they decide whether the cluster is healthy.")
        FIELD("health.differences", F_STRING | F_LIST, "A sentence for each setting that has to be the same on all members, and is not.")
        FIELD("health.told_by", INTEGER_OR_NULL, "The id of the leader that has reported the facts, or null for this node's own view.")
        FIELD("health.age_ms", INTEGER_OR_NULL, "The time since that report.")
        FIELD("commit_index", F_INTEGER, "The last entry that the node knows to be committed.")
        FIELD("applied_index", F_INTEGER, "The last entry that it has applied.")
        FIELD("first_index", F_INTEGER, "The first entry of its log.")
        FIELD("last_index", F_INTEGER, "The last entry of its log.")
        FIELD("revision", F_INTEGER, "The revision of its keys.")
        FIELD("membership", F_OBJECT, "The version of `members`.")
        FIELD("membership.index", F_INTEGER, "The index of the entry with this membership.")
        FIELD("membership.pending", F_BOOLEAN, "True if a later change is not committed yet.")
        FIELD("digest", F_OBJECT, "A hash of the replicated state. It is equal on all nodes at the same index.")
        FIELD("digest.index", F_INTEGER, "The index at which it was taken.")
        FIELD("digest.value", F_STRING, "The hash, in hexadecimal.")
        FIELD("quorum", F_OBJECT, "The voters of the membership in force.")
        FIELD("quorum.voters", F_INTEGER, "Their number.")
        FIELD("quorum.need", F_INTEGER, "The size of a majority.")
        FIELD("quorum.reachable", F_INTEGER, "How many of them are reachable.")
        FIELD("quorum.able", F_INTEGER, "How many of them can store a write.")
        FIELD("quorum.failure_tolerance", F_INTEGER, "How many more have the ability `sound` than are needed, or fewer if links between them are missing.")
        FIELD("level", F_INTEGER, "The level of the cluster. Level 2 has key leases and watches, and level 3 keys above 480 bytes.")
        FIELD("keys", F_INTEGER, "The number of keys.")
        FIELD("key_leases", F_INTEGER, "The number of key leases.")
        FIELD("key_watches", F_INTEGER, "The number of watches of keys on this node.")
        FIELD("abandoned_locks", F_INTEGER, "The number of free locks that seem to be a service's.")
        FIELD("flapping_locks", F_INTEGER, "The number of locks that change their holder too often.")
        FIELD("stuck_locks", F_INTEGER, "The number of locks whose holder cannot stop its work.")
        FIELD("leftover_locks", F_INTEGER, "The number of locks with a unit that is left on a host without the lock.")
        FIELD("no_standby_locks", F_INTEGER, "The number of held services that no contestant could take over.")
        FIELD("paused_locks", F_INTEGER, "The number of locks that are paused.")
        FIELD("application", F_OBJECT, "The `raftctl exec` and the announced sidecars, which follow the leader.")
        FIELD("application.state", STRING_OR_NULL, "`none`, `runs`, `finished` or `moving`, or the faults `failing` and `nowhere`. Here `runs` includes a copy that is starting. Null without a leader, or until the leader has reported.")
        FIELD("application.summary", STRING_OR_NULL, "Where it runs and waits, for people.")
        FIELD_OF("problems", F_OBJECT | F_LIST, "Problem", "All that is wrong, the worst first. At most 32.")
        FIELD("problems_left_out", F_INTEGER, "The number of further problems.")
        FIELD_OF("applications", F_OBJECT | F_LIST, "Application", "Each of them, sorted by name.")
        FIELD("maintenance", F_OBJECT | F_NULL, "The permit of `raftctl maintain`, or null if no member has it.")
        FIELD("maintenance.member", F_INTEGER, "The id of the member that has it.")
        FIELD("maintenance.member_name", STRING_OR_NULL, "The name of that member.")
        FIELD("maintenance.since_ms", F_INTEGER, "When it took the permit, in ms since 1970 by its own clock.")
        FIELD("maintenance.age_ms", F_INTEGER, "The time since then.")
        FIELD("history", F_OBJECT, "The changes of keys that the node keeps for watches.")
        FIELD("history.oldest_revision", INTEGER_OR_NULL, "The oldest revision in it, or null at level 1.")
        FIELD("history.changes", F_INTEGER, "The number of changes.")
        FIELD("history.bytes", F_INTEGER, "Their size.")
        FIELD("history.max_bytes", F_INTEGER, "The limit of that size.")
        MEMBERS
        FIELD("tls", F_OBJECT | F_NULL, "The certificates, or null without TLS.")
        FIELD("tls.cert_not_after", F_STRING, "The date on which the node's certificate expires.")
        FIELD("tls.cert_expires_in_s", F_INTEGER, "The seconds until then; negative after it.")
        FIELD("tls.ca_not_after", F_STRING, "The date on which the first of the authorities expires.")
        FIELD("tls.ca_expires_in_s", F_INTEGER, "The seconds until then; negative after it.")
        FIELD("tls.https", F_BOOLEAN, "True if the [http] port speaks HTTPS.")
        FIELD("tls.api_https", F_BOOLEAN, "True if the [api] port speaks HTTPS.")
        FIELD("tls.optional", F_BOOLEAN, "True if the node also accepts members without TLS.")
        FIELD("disk", F_OBJECT, "The data directory.")
        FIELD("disk.state", F_STRING, "`ok`, `low`, `slow` or `stalled`.")
        FIELD("disk.log_commit_p50_us", F_INTEGER, "The median time of a write to the log, in microseconds.")
        FIELD("disk.log_commit_p99_us", F_INTEGER, "The 99th percentile of that time.")
        FIELD("disk.log_bytes", F_INTEGER, "The size of the pages that the log uses.")
        FIELD("disk.state_bytes", F_INTEGER, "The size of the pages that the state uses.")
        FIELD("disk.free_bytes", INTEGER_OR_NULL, "The free space of the file system.")
        FIELD("disk.reserve_bytes", F_INTEGER, "The part of it that is reserved for the log and the state.")
        FIELD("disk.format", F_INTEGER, "The version of the directory's format.")
        FIELD("disk.state_used_bytes", F_INTEGER, "The size of the state, as the quota counts it.")
        FIELD("disk.state_max_bytes", F_INTEGER, "The quota while this node leads.")
        FIELD("process", F_OBJECT, "The process of raftd.")
        FIELD("process.rss_bytes", F_INTEGER, "Its resident memory.")
        FIELD("process.fds", F_INTEGER, "The number of its open files.")
        FIELD("process.uptime_ms", F_INTEGER, "The time since it started.")
        FIELD("lease_cgroups", F_OBJECT | F_LIST, "The control groups of `lease_cgroup` in raftd.conf.")
        FIELD("lease_cgroups.path", F_STRING, "The path of the group.")
        FIELD("lease_cgroups.leases", F_INTEGER, "The number of leases that end with it.")
        FIELD("lease_cgroups.trouble", STRING_OR_NULL, "Why it has no effect, or null if it has.")
        FIELD("api_limits", F_OBJECT | F_LIST, "The limits of the [api] port.")
        FIELD("api_limits.name", F_STRING, "`connections`, `streams`, `watches` or `memory`.")
        FIELD("api_limits.value", F_INTEGER, "The limit; for memory in bytes.")
        FIELD("api_limits.reached", F_BOOLEAN, "True if it was reached in the last minute.")
        FIELD("api_limits.advice", F_STRING, "What to do then.")
        FIELD("admin_limits", F_OBJECT | F_LIST, "The limits of the admin socket.")
        FIELD("admin_limits.name", F_STRING, "`sidecars`, `sidecars_of_user`, `commands` or `watches`.")
        FIELD("admin_limits.value", F_INTEGER, "The limit.")
        FIELD("admin_limits.reached", F_BOOLEAN, "True if it was reached in the last minute.")
        FIELD("admin_limits.advice", F_STRING, "What to do then."))},

    {"Overview", "What the page shows. The lists of locks and their counts are null if show_locks is no.", FIELDS(
        NOW
        FIELD_OF("status", F_OBJECT, "Status", "As /v1/status, but without a claim: is_leader is false and lease_remaining_ms is 0.")
        FIELD("lease_ms", INTEGER_OR_NULL, "On the leader, the rest of its lease. It is only for display: a successor does not wait for it.")
        FIELD("counts", F_OBJECT, "Counters, for rates.")
        FIELD("counts.writes", F_INTEGER, "The revision.")
        FIELD("counts.reads", F_INTEGER, "The number of reads that this process has answered.")
        FIELD_OF("locks", F_OBJECT | F_LIST | F_NULL, "HeldLock", "Up to 100 held locks, by name. Locks that flap, are evicted, moved or stuck, or lack a standby are preferred.")
        FIELD("locks_count", INTEGER_OR_NULL, "The number of held locks.")
        FIELD("locks_partial", F_BOOLEAN, "Always false.")
        FIELD_OF("free_locks", F_OBJECT | F_LIST | F_NULL, "FreeLock", "Up to 20 locks that have lost their last contestant or whose hosts are all out, the abandoned ones first.")
        FIELD("free_locks_count", INTEGER_OR_NULL, "The number of such locks.")
        FIELD("leases", F_OBJECT | F_LIST | F_NULL, "Always null over HTTP.")
        FIELD("leases_count", F_INTEGER, "The number of key leases.")
        FORMER_NAMES
        FIELD_OF("jobs", F_OBJECT | F_LIST, "Run", "The last runs of up to 20 jobs of `raftctl once`, the failed ones first. Empty if show_locks is no.")
        FIELD("jobs_count", F_INTEGER, "The number of jobs.")
        FIELD("jobs_failed", F_INTEGER, "The number of jobs whose last finished run did not succeed.")
        FIELD_OF("history", F_OBJECT | F_LIST, "LeaderChange", "The newest 20 changes of /v1/history.")
        FIELD_OF("past_problems", F_OBJECT | F_LIST, "PastProblem", "Those of /v1/history that last, and the newest 20 others of each severity."))},
    {"Run", "The last run of a job.", FIELDS(
        FIELD("name", F_BYTES, "The name of the job.")
        FIELD("host", F_BYTES, "The host of the run, cut to 100 bytes.")
        FIELD("member", F_INTEGER, "The member through which it began.")
        FIELD("fence", F_INTEGER, "The fence of its lock.")
        FIELD("every_ms", F_INTEGER, "The length of a period, or 0 for a calendar month.")
        FIELD("began_ms", F_INTEGER, "Its start, on the wall clock of its host.")
        FIELD("state", F_STRING, "`running`, `succeeded`, `failed`, `died` or `not_started`.")
        FIELD("last_success_ms", INTEGER_OR_NULL, "The end of the last run that succeeded, or null if none is known.")
        FIELD("failures", F_INTEGER, "The number of runs since then that failed, died or were not started.")
        FIELD("status", INTEGER_OR_NULL, "The exit status, or null if no end is recorded.")
        FIELD("took_ms", INTEGER_OR_NULL, "How long it ran, or null if no end is recorded."))},
    {"Flaps", "A part of other schemas.", FIELDS(
        FLAG("flapping", "if the lock changes its holder too often.")
        FIELD("recent_holders", F_INTEGER | F_ABSENT, "With `flapping`, the number of holders in the last 10 minutes.")
        FIELD("recent_failures", F_INTEGER | F_ABSENT, "With `flapping`, the number of holders that failed in that time."))},
    {"ListedLock", "A part of other schemas.", FIELDS(
        FIELD("name", F_STRING, "The name of the lock.")
        FIELD("name_base64", F_STRING | F_ABSENT, "The name in base64, too, if it is not UTF-8.")
        ALL_OF("Flaps", 0)
        FIELD_OF("changes", F_OBJECT | F_LIST, "BriefLockChange", "The newest 4 to 32 changes, as far as the node knows any.")
        CUT
        FLAG("service", "if a contestant says that the lock should have a standby.")
        FIELD_OF("record", F_OBJECT | F_ABSENT, "ServiceRecord", "Only for the lock of a service.")
        FLAG("leftover", "if a host that does not hold the lock cannot stop one of its units.")
        FIELD("units", F_STRING | F_LIST | F_ABSENT, "The holder's systemd units, or without a holder those of another host. Names beyond 1,000 bytes are left out.")
        FIELD_OF("unready", F_OBJECT | F_LIST | F_ABSENT, "UnreadyHost", "Up to 8 hosts that wait but have a fault, or are outside the queue."))},
    {"UnreadyHost", "A host that wants a lock, but is not ready for it.", FIELDS(
        FIELD("member", INTEGER_OR_NULL, "The id of its member, or null if that is unknown.")
        FIELD("state", F_STRING, "Outside the queue: `out`, `drained`, or `stuck` if it cannot stop a unit. In the queue: `evicted`; `unfit` if it cannot run its program or fails "
              "its check; `doubtful` if that check has passed on no standby, so that this one still counts as a standby; "
              "`unavailable` if its member does not answer, cannot write, or is being removed.")
        FIELD("place", INTEGER_OR_NULL, "Its place among those that wait, from 1, or null if it is outside the queue.")
        FIELD("why", F_STRING | F_ABSENT, "The reason, without the output of a script."))},
    {"DifferingHost", "A waiting host whose addresses or units are not those of the holder. It is the last resort.", FIELDS(
        FIELD("member", INTEGER_OR_NULL, "The id of its member, or null if that is unknown.")
        FIELD("place", F_INTEGER, "Its place among those that wait, from 1.")
        FIELD("why", F_STRING, "The difference, for people."))},
    {"HeldLock", "A lock that has a holder.", FIELDS(
        ALL_OF("ListedLock", 0)
        FIELD("value", F_STRING, "The holder's value, cut to 100 bytes.")
        VALUE_CUT
        FIELD("fence", F_INTEGER, "The holder's fence.")
        FIELD("ttl_ms", F_INTEGER, "The TTL of the holder's lease.")
        FIELD("waiting", F_INTEGER, "The number of contestants that wait.")
        FIELD("waiting_members", F_INTEGER | F_LIST | F_NULL_ITEMS, "The members of the first 8 of them.")
        FIELD("standbys", F_INTEGER, "How many of the first 32 could take over: they are not evicted, unfit or unavailable.")
        FIELD_OF("differing", F_OBJECT | F_LIST | F_ABSENT, "DifferingHost", "Up to 8 of them. They still count as standbys.")
        FIELD("preferred", F_INTEGER | F_ABSENT, "The member of a standby that will ask for the lock, because of `--prefer`.")
        FLAG("no_standby", "if the lock is a service's, is not paused, and `standbys` is 0.")
        FIELD("why", F_STRING | F_ABSENT, "Why the holder is starting, stopping or stuck, or its service is down, without the output of a script.")
        ALL_OF("HolderDetails", 0))},
    {"FreeLock", "A lock that has lost its last contestant, that is paused, or whose hosts are all outside the queue.", FIELDS(
        ALL_OF("ListedLock", 0)
        FIELD("since_ms", INTEGER_OR_NULL, "When it became free, on the leader's wall clock, or null if the node knows no earlier holder.")
        FLAG("since_bound", "if the node did not see that change, so it may have been earlier.")
        FIELD("cause", STRING_OR_NULL, "The cause of its last change, or null if the node knows none.")
        FIELD_OF("paused", F_OBJECT | F_ABSENT, "Pause", "Only while the lock is paused.")
        FLAG("down", "if the lock is paused without `--stop`, so that it should have a holder.")
        FLAG("all_out", "if hosts want the lock, but all are outside the queue.")
        FIELD("previous", INTEGER_OR_NULL, "The member of its last holder.")
        ABANDONED)},

    {"LeaderHistory", "The changes of leadership that a node saw.", FIELDS(
        NOW OLDEST
        FIELD_OF("changes", F_OBJECT | F_LIST, "LeaderChange", "Up to 256 changes, the oldest first.")
        FIELD("member_names", F_NAMES, "The names of the members, by id.")
        FIELD_OF("past_problems", F_OBJECT | F_LIST, "PastProblem", "Up to 136 problems, the oldest first.")
        FIELD_OF("failures", F_OBJECT | F_LIST, "PastProblem", "Up to 72 failures of services, also those that a quick failover has ended. Each has its cause, and the length 0.")
        FIELD_OF("orders", F_OBJECT | F_LIST, "Order", "Up to 64 orders, the oldest first."))},
    {"PastProblem", "A problem that a node has seen.", FIELDS(
        FIELD("code", F_STRING, "As in the problems of the status.")
        FIELD("severity", F_STRING, "The worst that it has had: `warning` or `critical`.")
        FIELD("kind", F_STRING, "The kind of its subject.")
        FIELD("subject", STRING_OR_NULL, "The name of its subject, or null for the cluster or a hidden name.")
        FIELD("since_ms", F_INTEGER, "Its beginning on the node's wall clock.")
        FIELD("until_ms", INTEGER_OR_NULL, "Its end, or null while it lasts.")
        FIELD("length_ms", F_INTEGER, "How long it has lasted.")
        FIELD("end_unseen", F_BOOLEAN, "True if the node was stopped or cut off, so the problem may have lasted longer.")
        FIELD("consequence_of", STRING_OR_NULL, "As in the problems of the status.")
        FIELD_OF("cause", F_OBJECT | F_ABSENT, "Cause", "The first one that an instance reported during the problem.")
        FIELD("summary", F_STRING, "The sentence from its beginning."))},
    {"Order", "A command of an operator, on any member.", FIELDS(
        FIELD("at_ms", F_INTEGER, "Its beginning on the node's wall clock.")
        FIELD("command", F_STRING, "Such as `step-down`.")
        FIELD("arguments", STRING_OR_NULL, "Its arguments and flags, or null if it has none or they name a hidden lock.")
        FIELD("member", F_INTEGER, "The member on which it was given.")
        FIELD("member_name", STRING_OR_NULL, "The name of that member.")
        FIELD("member_left", F_BOOLEAN, "True if the cluster no longer has that member.")
        FIELD("user", STRING_OR_NULL, "Such as `alice as root`. It needs rights, so it is null over HTTP.")
        FIELD("uid", INTEGER_OR_NULL, "The user id of the client. It needs rights, too.")
        FIELD("result", STRING_OR_NULL, "`succeeded` or `failed`, or null if none is known.")
        FIELD("status", INTEGER_OR_NULL, "The exit status of the command.")
        FIELD("error", STRING_OR_NULL, "The word of its error.")
        FIELD("took_ms", INTEGER_OR_NULL, "How long it ran."))},
    {"LeaderChange", "A change of leadership.", FIELDS(
        FIELD("at_ms", F_INTEGER, "Its time on the node's wall clock.")
        FIELD("term", F_INTEGER, "The node's term.")
        FIELD("leader", INTEGER_OR_NULL, "The id of the leader from then on, or null if the node knew none.")
        FIELD("leader_name", STRING_OR_NULL, "The name of the member with that id, also after its removal, or null if the node does not know it.")
        FIELD("previous", INTEGER_OR_NULL, "The last leader that it knew before.")
        FIELD("previous_name", STRING_OR_NULL, "The name of that member.")
        FIELD("motive", STRING_OR_NULL, "Why it has handed over: `links`, `drained`, `priority`, `damaged`, `maintain` or `lost_majority`, or an application was `absent`, `stopped` or `failed`.")
        FIELD("application", STRING_OR_NULL, "The name of the application for which it has handed over.")
        FIELD("cause", F_STRING, "A stable word, such as `hand_over`. raftd-http(7) lists them, under CAUSES.")
        REASON
        FIELD("gap_ms", INTEGER_OR_NULL, "How long the node had no leader before this one, or null after a start or a pause."))},
    {"LockHistory", "The changes of a lock's holder.", FIELDS(
        FIELD("name", F_BYTES, "The name of the lock.")
        NOW OLDEST ABANDONED
        FIELD_OF("paused", F_OBJECT | F_ABSENT, "Pause", "Only while the lock is paused.")
        FLAG("down", "if the lock is paused without `--stop`, and its service is known not to run.")
        ALL_OF("Flaps", 0)
        FIELD("member_names", F_NAMES, "The names of the members, by id.")
        FORMER_NAMES
        FIELD_OF("changes", F_OBJECT | F_LIST, "LockChange", "Up to 128 changes, the oldest first.")
        CUT)},
    {"BriefLockChange", "A change of a lock's holder, in the overview.", FIELDS(
        FIELD("at_ms", F_INTEGER, "Its time on the leader's wall clock.")
        FIELD("held", F_BOOLEAN, "False if the lock had no holder from then on.")
        FIELD("member", INTEGER_OR_NULL, "The member of the holder from then on.")
        FIELD("cause", F_STRING, "Why the previous holder left: a stable word, such as `expired`. raftd-http(7) lists them, under CAUSES.")
        FIELD("lost_ms", INTEGER_OR_NULL | F_ABSENT, "Only if the previous holder may have been gone before at_ms, for example because its host "
              "was off: for how long at most, or null if that is unknown."))},
    {"Cause", "Why an instance of a service has failed. On the admin socket, privileged users also get `output`, the last line of a script.", FIELDS(
        FIELD("code", F_STRING, "A stable word: `exit`, `signal`, `not_started`, `daemonized`, `check_exit`, `check_signal`, `check_timeout`, `check_not_run`, "
              "`unit_failed`, `unit_timeout`, `unit_stopped`, `address_taken`, `attach_timeout`, `claim_lost`, `raftctl_died`, `raftctl_hangs`, "
              "`sidecar_closed`, `unready`, `stopped` or `other`.")
        FIELD("text", F_STRING, "The cause as a clause for people.")
        FIELD("status", F_INTEGER | F_ABSENT, "The exit status of the program, the check or the unit.")
        FIELD("signal", F_INTEGER | F_ABSENT, "The signal that has killed it.")
        FIELD("errno", F_INTEGER | F_ABSENT, "Why the program could not be started.")
        FIELD("timeout_ms", F_INTEGER | F_ABSENT, "The time limit that the check or the unit has exceeded.")
        FIELD("unit", F_STRING | F_ABSENT, "The name of the systemd unit.")
        FIELD("result", F_STRING | F_ABSENT, "The result of that unit, such as `exit-code`."))},
    {"LockChange", "A change of a lock's holder.", FIELDS(
        ALL_OF("BriefLockChange", 0)
        REASON
        FIELD("value", STRING_OR_NULL, "The value of the holder from then on, cut to 100 bytes.")
        VALUE_CUT
        FIELD("fence", INTEGER_OR_NULL, "The fence of that holder.")
        FIELD("previous", INTEGER_OR_NULL, "The member of the previous holder.")
        FIELD("killed", F_BOOLEAN | F_ABSENT, "Only if the program of the previous holder needed SIGKILL in a planned move.")
        FIELD_OF("failure", F_OBJECT | F_ABSENT, "Cause", "Only if the previous holder has reported why it failed.")
        FIELD("gap_ms", INTEGER_OR_NULL, "How long the lock had no holder before this one, or null if that is unknown.")
        FIELD("gap_max_ms", F_INTEGER | F_ABSENT, "Only if the previous program may have ended earlier: gap_ms together with the TTL of an "
              "expired lease, with a time without a leader just before, and with holders that may not have run."))},
    {0},
};
/* clang-format on */
