#include "raftctl/data/callers.h"
#include "raftctl/setup/commands.h"

#define REPORTS_CHANGE "With --json, the field changed says whether anything was changed."
#define STOPS_IDLE "If an empty raftd runs here as a service, the command stops it first."

const char init_details[] =
    "Run this on the first host. It makes a CA and this node's "
    "certificate in tls/ beside the configuration, adds the missing settings to that file, and "
    "makes the data directory. The node leads as soon as raftd starts. Add the other hosts with "
    "invite. " STOPS_IDLE " " CALLERS_DETAILS "\n\n"
    "Comments and your own settings stay. The RAFTD_ variables that the command uses are written "
    "to the file. If a setting contradicts the command, or if the host has "
    "a certificate or data already, nothing changes. If the command was interrupted, repeat it. "
    "If the host is this node already, the command succeeds. " REPORTS_CHANGE "\n\n"
    "Only the caller can read the key of the CA. invite needs it and raftd does not, so you "
    "can keep it elsewhere. The CA is valid for 20 years.\n\n"
    "Unless root sets up /etc/raftd/raftd.conf, the data directory and the socket are put beside "
    "the configuration, and [http] gets the node's port plus 80. So a normal user can run several "
    "nodes on one host, each in its own directory.";

const char init_examples[] =
    "  raftctl init --name prod --advertise 10.0.0.1 && systemctl enable --now raftd\n"
    "  raftctl init --name test --advertise 127.0.0.1:7401 -c n1/raftd.conf\n";

const char bootstrap_details[] =
    "Use this only on the first node of a new cluster, if its raftd.conf has no member list. Add "
    "the other nodes with add-server; they must not be bootstrapped. For a cluster with TLS, use "
    "init instead. " CALLERS_DETAILS;

const char invite_details[] =
    "Adds NAME as a learner with a new id, and prints its invitation: one line of text that join "
    "reads on that host. NAME must not look like an id or an address. HOST is the "
    "address that the members connect to; the default port is 7400. The invitation is a secret, "
    "because "
    "it has the certificate and the key of the new node. Only one host can join with it. That node "
    "becomes a voter when it has caught up.\n\n"
    "The command needs the key of the CA, which is on the host that ran init. status shows "
    "an open invitation, and remove-server withdraws it. If you repeat the command, you get a new "
    "invitation for the same member, also after the host has joined. " REPORTS_CHANGE
    " The field silent says that this member does not answer, and learner that it gets no vote.\n\n"
    "--replace waits until the member OLD has been silent for 10s, or for 5m if it is in "
    "maintenance, and removes it. To invite a host again that has lost its data, give its own name "
    "as OLD. The new host gets the role of OLD, unless you "
    "add --learner. With --renew, NAME is the "
    "name or id of a member, and the invitation has a new certificate for it. A renewal needs no "
    "leader, and no restart. --trust and --trust-only name a member in the same way, and are the "
    "steps that "
    "new-authority prints.";

const char invite_examples[] =
    "  raftctl invite web2 10.0.0.2 | ssh web2 'raftctl join && systemctl enable --now raftd'\n"
    "  raftctl invite web4 10.0.0.4 --replace web3\n"
    "  raftctl invite web2 --renew | ssh web2 raftctl join\n";

const char join_details[] =
    "Run this on the invited host. It reads the invitation from standard "
    "input, or from a terminal without showing it, and asks a member whether it is still open. "
    "Then "
    "it writes the certificate and the missing settings of raftd.conf. When raftd starts, the "
    "leader "
    "connects to it. The node gets the cluster's heartbeat_interval, election_timeout and "
    "state_max_bytes, unless you have set them. " STOPS_IDLE "\n\n"
    "Nothing changes if the invitation is for another host, was used or withdrawn, or if this host "
    "has "
    "data of a cluster. If the command was interrupted, repeat it. If the host is this node "
    "already, the command succeeds and changes nothing. " REPORTS_CHANGE
    " Until raftd has started, an invitation "
    "with other "
    "host names or CAs replaces the certificate and the key.\n\n"
    "With an invitation from invite --renew, it replaces the certificate and the key that [tls] "
    "names, and "
    "a running raftd uses them at once. A member without TLS gets the files and the settings, "
    "with optional = yes. With an invitation from --trust or --trust-only, join changes only the "
    "file of the CAs. --trust-only also sets optional = no. join refuses such a step until "
    "all other members have had the step before it.";

const char join_examples[] = "  raftctl join && systemctl enable --now raftd\n"
                             "  raftctl join -c n2/raftd.conf < invitation.txt\n";

const char new_ca_details[] =
    "Run this on one member. It makes a CA, lets this member trust it, and prints the "
    "commands that bring it to all members. No step needs a restart. The key of the former "
    "CA is not needed; it is kept as ca.key.old1, or with a higher number. If an earlier "
    "new-authority on this host has begun a change that is not finished, the command only prints "
    "the commands again.\n\n"
    "In a cluster without TLS, this member gets its certificate at once. It talks without TLS to "
    "the members that have none, until the last step.";

const char new_ca_examples[] = "  raftctl new-authority\n"
                               "  raftctl new-authority --name prod\n";
