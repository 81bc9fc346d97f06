#include "raftctl/keys/details.h"

const char put_details[] =
    "Keys have 1 to 4096 bytes, values at most 1 MiB. Write -- before a value that "
    "begins with -, unless it is a number. With --ttl or --lease, the key is deleted when its "
    "lease ends; see add-lease. A put without them makes the key permanent again. A put that "
    "would take the lease from the key of a lock's holder is refused, as del is.";

const char get_details[] =
    "Prints the bytes as they were stored. A terminal gets control characters as "
    "\\xHH, and a newline at the end.";

const char del_details[] =
    "Prints how many keys were deleted: 1, or 0 if the key was absent. With --prefix, other "
    "clients may see that some of the keys are deleted and others are not yet.\n\n"
    "The key of a lock's holder is refused with status 6, because the next holder would start "
    "while this one still runs. Use evict instead. With --prefix, the keys of holders and waiters "
    "are skipped, and a note says how many (`skipped` with --json). --force deletes them all.";

const char watch_key_details[] =
    "One line for each change, with tabs between the revision, put or delete, the key "
    "and the value. Each change is printed once and in order. If raftd restarts, the "
    "command waits for it and continues. If this node no longer has a change that the "
    "watch needs, the command fails with `compacted`. If --after is above the leader's "
    "revision, it fails with `future_revision`. Then list the keys again, and watch "
    "after the revision that list --json prints.";

const char leases_details[] =
    "Shows the first three keys of each lease. With LEASE or --json, it shows up to "
    "1000. The exit status is 7 if LEASE does not exist.";

const char add_lease_details[] =
    "When a lease expires or is removed, its keys are deleted. It expires one TTL after its "
    "last renewal. A change of the leader can extend it, and never ends it early. raftd "
    "raises the TTL to whole seconds, and to at least four election timeouts: 2s by default.";

const char renew_lease_details[] =
    "If the command succeeds, the lease does not expire within one TTL from the start of the "
    "command. Renew it after a third of the TTL. A renewal usually writes nothing to disk.";

const char remove_lease_details[] =
    "Up to 10000 keys are deleted in one revision, more in several. The exit status is "
    "7 if the lease does not exist.\n\n"
    "A lease that holds a lock is refused with status 6, because the next holder would start "
    "while this one still runs. Use evict instead, or --force if the holder has stopped.";

const char export_details[] =
    "One line for each key: the key, a tab, the value. \\n, \\t, \\\\ and \\xHH stand for "
    "bytes, and \"\" for an empty value, so any value can be imported again. The last line is a "
    "comment, by which import knows that the export is complete; --json has no such line. Keys "
    "with a lease, such as those "
    "of locks, are left out, and a note says how many. Use backup for a copy with leases.\n\n"
    "All keys are of one revision. If the node's history loses that revision before a large "
    "export is read, the command fails and prints no key. If standard output is a file that all "
    "users can access, its mode becomes 0600.";
