#include "raftctl/data/callers.h"
#include "raftctl/setup/commands.h"

#define REPORTS_CHANGE "With --json, the field `changed` says whether anything changed."
#define STOPS_IDLE "If an empty raftd runs here as a service, the command stops it first."

const char init_details[] =
    "The command creates the data directory, a CA and this node's certificate (in tls/ beside the "
    "configuration file), and adds the missing settings to that file. The node leads as soon as "
    "raftd starts. Add the other hosts with invite.\n\n"
    "Your own settings and comments are kept, and the RAFTD_ variables that the command uses are "
    "written to the file. Nothing changes if a setting contradicts the command, or if the host "
    "already has a certificate or data. You can repeat the command after an interruption, and it "
    "succeeds if the host is already this node. " REPORTS_CHANGE "\n\n" STOPS_IDLE
    " " CALLERS_DETAILS "\n\n"
    "The CA is valid for 20 years, and only you can read its key. You can store the key "
    "elsewhere, because invite needs it but raftd does not.\n\n"
    "Unless root sets up /etc/raftd/raftd.conf, the data directory and the socket are placed "
    "beside the configuration, and [http] uses the node's port plus 80. This lets a normal user "
    "run several nodes on one host, each in its own directory.";

const char init_examples[] =
    "  raftctl init --name prod --advertise 10.0.0.1 && systemctl enable --now raftd\n"
    "  raftctl init --name test --advertise 127.0.0.1:7401 -c n1/raftd.conf\n";

const char bootstrap_details[] =
    "Use this only on the first node of a new cluster, if its raftd.conf has no member list. Do "
    "not bootstrap the other nodes, but add them with add-server. For a cluster with TLS, use "
    "init instead.\n\n" CALLERS_DETAILS;

const char invite_details[] =
    "The command adds NAME as a learner with a new id, and prints one line for join to read on "
    "the new host. Keep this invitation secret, because it contains the new node's certificate "
    "and key. Only one host can join with it, and becomes a voter when it has caught up. HOST is "
    "the address that the members connect to (default port 7400). NAME must not look like an id "
    "or an address.\n\n"
    "The command needs the CA's key, which is on the host that ran init. status shows open "
    "invitations, and remove-server withdraws one. Repeating the command prints a new invitation "
    "for the same member, even after it has joined. " REPORTS_CHANGE
    " `silent` means that the member does not answer, and `learner` that it gets no vote.\n\n"
    "--replace removes the member OLD once it has been silent for 10s, or for 5m if it is in "
    "maintenance. The new host gets the role of OLD, unless you add --learner. To invite a host "
    "again after it has lost its data, give its own name as OLD.\n\n"
    "With --renew, --trust or --trust-only, NAME is the name or id of an existing member. --renew "
    "issues a new certificate, and needs neither a leader nor a restart. The other two are steps "
    "that new-authority prints.";

const char invite_examples[] =
    "  raftctl invite web2 10.0.0.2 | ssh web2 'raftctl join && systemctl enable --now raftd'\n"
    "  raftctl invite web4 10.0.0.4 --replace web3\n"
    "  raftctl invite web2 --renew | ssh web2 raftctl join\n";

const char join_details[] =
    "Run this on the invited host, and pipe or paste the invitation into it (a terminal does not "
    "echo it). The command asks a member whether the invitation is still open, and writes the "
    "certificate and the missing settings of raftd.conf. The node gets the cluster's "
    "election_timeout, heartbeat_interval, state_max_bytes, applications, locks and "
    "replace_voter_after, unless you have set them. Copy the file of [api] users yourself. When "
    "you "
    "start raftd, the leader connects to it. " STOPS_IDLE "\n\n"
    "Nothing changes if the invitation is used, withdrawn or meant for another host, or if this "
    "host has a cluster's data. You can repeat the command after an interruption, and it succeeds "
    "without changes if the host is already this node. " REPORTS_CHANGE
    " Until raftd has started, an invitation with other host names or CAs replaces the "
    "certificate and key.\n\n"
    "An invitation from invite --renew replaces the certificate and key named in [tls], and a "
    "running raftd uses them at once. A member without TLS gets the files and the settings, with "
    "optional = yes. An invitation from --trust or --trust-only changes only the CA file, and "
    "--trust-only also sets optional = no. join refuses each of these steps until all other "
    "members have completed the previous step.";

const char join_examples[] = "  raftctl join && systemctl enable --now raftd\n"
                             "  raftctl join -c n2/raftd.conf < invitation.txt\n";

const char new_ca_details[] =
    "Run this on one member. It creates a CA, makes this member trust it, and prints the commands "
    "that roll it out to all members without a restart. The old CA's key is not needed, and is "
    "kept as ca.key.old1 (or a higher number). If a change begun on this host is still "
    "unfinished, the command only prints the commands again.\n\n"
    "In a cluster without TLS, this member gets its certificate at once. Until the last step, it "
    "still talks without TLS to members that have no certificate.";

const char new_ca_examples[] = "  raftctl new-authority\n"
                               "  raftctl new-authority --name prod\n";
