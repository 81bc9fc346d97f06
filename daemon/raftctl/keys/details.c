#include "raftctl/keys/details.h"

const char put_details[] =
    "A key can have 1 to 4096 bytes, and a value up to 1 MiB. Write -- before a value that begins "
    "with -, unless it is a number.\n\n"
    "With --ttl or --lease, the key is deleted when its lease ends (see add-lease). A later put "
    "without them makes the key permanent. put refuses to remove the lease from the key of a "
    "lock's holder, just as del refuses to delete that key.";

const char get_details[] =
    "The value is printed exactly as stored. On a terminal, control characters appear as \\xHH, "
    "and a newline is added.";

const char del_details[] =
    "The command prints how many keys it deleted: 1, or 0 if the key was absent. --prefix is not "
    "atomic, so other clients may see a partial deletion.\n\n"
    "The command refuses with status 6 to delete the key of a lock's holder, because the next "
    "holder would start while this one still runs. Use evict instead. --prefix skips the keys of "
    "holders and waiters, and reports how many (`skipped` with --json). --force deletes them too.";

const char watch_key_details[] =
    "Each change is printed once and in order, as a tab-separated line with the revision, put or "
    "delete, the key and the value. If raftd restarts, the command waits and continues.\n\n"
    "The command fails with `compacted` if this node no longer has a change that the watch needs, "
    "and with `future_revision` if --after is above the leader's revision. In both cases, run "
    "list --json and watch after the revision that it prints.";

const char leases_details[] =
    "The command shows three keys per lease, or the first 1000 with LEASE or --json. The exit "
    "status is 7 if LEASE does not exist.";

const char add_lease_details[] =
    "A lease expires one TTL after its last renewal, and its keys are deleted when it expires or "
    "is removed. A leader change can extend a lease, but never shortens it. raftd rounds the TTL "
    "up to whole seconds, and to at least four election timeouts (2s by default).";

const char renew_lease_details[] =
    "Renew a lease after a third of its TTL. If the command succeeds, the lease lasts at least "
    "one TTL from the command's start. A renewal usually writes nothing to disk.";

const char remove_lease_details[] =
    "Up to 10000 keys are deleted in one revision, and more keys in several. The exit status is 7 "
    "if the lease does not exist.\n\n"
    "The command refuses with status 6 if the lease holds a lock, because the next holder would "
    "start while this one still runs. Use evict instead, or --force if the holder has stopped.";

const char export_details[] =
    "Each line has a key, a tab and the value. Special bytes are written as \\n, \\t, \\\\ or "
    "\\xHH, and an empty value as \"\", so any value can be imported again. Except with --json, a "
    "final comment tells import that the export is complete. Keys with a lease, such as those of "
    "locks, are omitted and counted in a note. To copy leases, use backup.\n\n"
    "All keys are read at one revision. If that revision drops out of the node's history during a "
    "large export, the command fails and prints no key. If standard output is a file that all "
    "users can access, its mode becomes 0600.";
