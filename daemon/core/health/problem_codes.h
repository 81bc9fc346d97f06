/* problem_codes.h - the table of all that can be wrong with a cluster.
 *
 * The list of problems, the manual and the peer protocol read it. Scripts depend on each word.
 *
 * X(symbol, word, kind of subject, severity, delay in seconds, flags, meaning, advice)
 * NAME in an advice stands for the subject, and {NAME} for the subject as the operand of a raftctl
 * command. problem.h explains the flags. */
#ifndef RAFTD_CORE_HEALTH_PROBLEM_CODES_H
#define RAFTD_CORE_HEALTH_PROBLEM_CODES_H

/* clang-format off */
#define PROBLEM_LOCK_REPAIR \
    "Find the cause by raftctl history --lock NAME, and in the journal of the service. Repair a host, or start the service again. With the unit raftd-lock@, a failed host tries again by itself, at least once a minute."

#define PROBLEM_CODES(X) \
    X(NO_QUORUM, "no_quorum", CLUSTER, CRITICAL, 5, PROBLEM_HEADLINE, \
      "Too few voters answer or can write, so no write is possible and services stop.", \
      "Start the voters that are missing, or repair the network. If they are lost for good, see man raftd-recovery.") \
    X(NO_LEADER, "no_leader", CLUSTER, CRITICAL, 10, PROBLEM_HEADLINE, \
      "Enough voters answer, but they elect no leader.", \
      "Run raftctl status on each voter, and repair the disk or the link that it names. If the hosts are slow, raise election_timeout on all members, and restart them.") \
    X(NO_CLAIM, "no_claim", MEMBER, CRITICAL, 10, PROBLEM_DEGRADES, \
      "The leader may not act, because the other voters do not answer in time.", \
      "Repair the disks and the links of the voters. If the hosts or the links are slow, raise election_timeout on all members, and restart them.") \
    X(TWO_CLUSTERS, "two_clusters", CLUSTER, CRITICAL, 0, PROBLEM_DEGRADES | PROBLEM_LOCAL, \
      "The hosts form two clusters, so each service can run twice.", \
      "Stop the clients, and keep one of the two clusters: see man raftd-recovery.") \
    X(LOST_MEMBERS_RUN, "lost_members_run", CLUSTER, WARNING, 10, 0, \
      "Members that a recovery has left out are running again, without a leader.", \
      "Rebuild them, or they may form a second cluster: on each of those hosts, stop raftd and run raftctl reset --force. Then add them again: see man raftd-recovery.") \
    X(QUOTA_FULL, "quota_full", CLUSTER, CRITICAL, 0, PROBLEM_DEGRADES | PROBLEM_LOCAL, \
      "The data has reached storage.state_max_bytes, so new keys are refused.", \
      "Delete keys or leases, or raise storage.state_max_bytes on all members and restart them.") \
    X(SETTINGS_DIFFER, "settings_differ", CLUSTER, WARNING, 0, PROBLEM_IN_LINE, \
      "A setting that has to be the same on all members is not.", \
      "Give it the same value in each raftd.conf, and reload or restart those members.") \
    X(SITE_HOLDS_QUORUM, "site_holds_quorum", SITE, WARNING, 10, 0, \
      "The loss of one site would end the quorum.", \
      "If the setting site is wrong on a member, correct it and reload. Otherwise move voters from NAME to a third site with raftctl replace-server, until each site has fewer than half of them. To accept the risk, remove the setting site, and reload.") \
    \
    X(APPLICATION_DOWN, "application_down", APPLICATION, CRITICAL, 10, PROBLEM_DEGRADES, \
      "An application that follows the leader runs nowhere, keeps failing, or has not passed its check since a failure.", \
      "Find the cause in the journal of the application's unit. Repair or roll back the application, and start it on each voter.") \
    X(APPLICATION_STOPPED, "application_stopped", APPLICATION, WARNING, 10, 0, \
      "An application was stopped on all hosts.", \
      "Start NAME again. If it was stopped for good, this warning ends after 10 minutes.") \
    X(APPLICATION_NO_STANDBY, "application_no_standby", APPLICATION, WARNING, 5, PROBLEM_PLANNED, \
      "An application runs, but no other voter has it, or it has failed on each of them.", \
      "Start NAME on another voter. If it has failed there and the cause is gone, restart it " \
      "there. A failed start counts until then.") \
    X(APPLICATION_NAME_SHARED, "application_name_shared", MEMBER, WARNING, 5, 0, \
      "Two users run an application with the same name on one host, and only one of them counts.", \
      "On NAME, stop the program that should not have that name, or give it another one. If the instance that does not count is the right one, restart it afterwards.") \
    X(APPLICATION_UNLISTED, "application_unlisted", APPLICATION, WARNING, 5, 0, \
      "A sidecar, or an unprivileged user's program with a name, has no failover, because the cluster has no list of applications.", \
      "Add NAME and all other applications to [cluster] applications in each raftd.conf, and reload.") \
    X(LOCK_DOWN, "lock_down", LOCK, CRITICAL, 10, 0, \
      "The service under a lock has no holder, or has not passed its check since a failure.", \
      PROBLEM_LOCK_REPAIR " If it was stopped for good, run raftctl forget {NAME}.") \
    X(LOCK_UNCONFIRMED, "lock_unconfirmed", LOCK, WARNING, 10, PROBLEM_DEGRADES, \
      "The holder of a lock has not been heard from since the cluster had no leader.", \
      "Wait for its next renewal. If the holder has stopped, the lock moves when its TTL has passed.") \
    X(LOCK_STUCK, "lock_stuck", LOCK, CRITICAL, 0, 0, \
      "The holder of a lock cannot stop its work, so no other host starts.", \
      "End the process that raftctl locks names, or turn that host off.") \
    X(LOCK_LEFTOVER, "lock_leftover", LOCK, CRITICAL, 0, 0, \
      "A host has lost a lock, and cannot stop a unit. Two hosts may write to one disk.", \
      "Stop the unit that raftctl locks names on that host, or turn the host off.") \
    X(LOCK_STOPPED, "lock_stopped", LOCK, WARNING, 10, 0, \
      "The service under a lock was stopped or drained on all hosts.", \
      "Start the service again, or undrain a host. If it was stopped for good, run raftctl forget {NAME}.") \
    X(LOCK_PAUSED, "lock_paused", LOCK, WARNING, 0, 0, \
      "A lock is paused, so no other host takes over.", \
      "When the work is done, run raftctl resume {NAME}.") \
    X(LOCK_NO_STANDBY, "lock_no_standby", LOCK, WARNING, 5, PROBLEM_PLANNED, \
      "The service under a lock runs, but no other host could take it over.", \
      "Start the service on another host, or repair a host that raftctl locks shows as out or unfit. If its start has failed on a standby and the cause is gone, restart it there.") \
    X(LOCK_FLAPS, "lock_flaps", LOCK, WARNING, 0, 0, \
      "In the last 10 minutes, 5 holders of a lock have failed, or the lock has had 60 holders.", \
      "Repair the cause that raftctl history --lock NAME shows. This warning ends within 10 minutes after that.") \
    X(JOB_FAILED, "job_failed", JOB, WARNING, 0, 0, \
      "The last run of a job of raftctl once has failed.", \
      "Repair the job: its next success ends this warning. If the job was removed, run raftctl once {NAME} --forget.") \
    X(JOB_WAITS, "job_waits", MEMBER, WARNING, 0, 0, \
      "A job exited over a minute ago, but its background processes still run, so it keeps its lock or claim.", \
      "On NAME, run pstree -ap with that pid to see the processes. End those that hang, and let the job end its helpers before it exits.") \
    \
    X(NOT_MEMBER, "not_member", MEMBER, WARNING, 10, PROBLEM_HEADLINE, \
      "This node is in no cluster: not yet, or no longer.", \
      "Form a cluster with raftctl init, or add this node to one with raftctl invite or add-server. If the node was removed, stop raftd, and run raftctl reset there.") \
    X(MEMBER_CUT_OFF, "member_cut_off", MEMBER, CRITICAL, 10, PROBLEM_HEADLINE, \
      "This member cannot reach the leader or the voters, so it cannot serve its clients.", \
      "Let the firewall pass the connections from NAME to the other members.") \
    X(MEMBER_BEHIND, "member_behind", MEMBER, CRITICAL, 10, PROBLEM_HEADLINE, \
      "This member hears the leader, but does not apply its changes in time.", \
      "Repair the disk of NAME, or wait until that member has received its snapshot.") \
    X(NO_REPORT, "no_report", MEMBER, WARNING, 10, PROBLEM_HEADLINE, \
      "This member knows a leader, but has no report from it. So this member cannot judge the other members and the services.", \
      "Ask the leader for the list. Repair the link between NAME and the leader if its round trip takes over half a second.") \
    X(MEMBER_SILENT, "member_silent", MEMBER, WARNING, 1, PROBLEM_DEGRADES | PROBLEM_PLANNED, \
      "A member does not answer.", \
      "Start raftd on NAME, or repair the network. If that host is lost for good, run raftctl remove-server {NAME}.") \
    X(MEMBER_LAGS, "member_lags", MEMBER, WARNING, 5, PROBLEM_DEGRADES | PROBLEM_PLANNED, \
      "A voter is far behind the leader, or needs a snapshot.", \
      "Wait until NAME has caught up. If it does not, repair its disk or its link.") \
    X(MEMBER_DRAINED, "member_drained", MEMBER, WARNING, 10, PROBLEM_PLANNED, \
      "A member is drained, so it takes no locks and runs no jobs.", \
      "When the work on NAME is done, run raftctl undrain there.") \
    X(VOTER_UNSTEADY, "voter_unsteady", MEMBER, WARNING, 0, 0, \
      "A voter has dropped out three times in 10 minutes.", \
      "Repair the network or the host of NAME. This warning ends within 10 minutes after that. If no repair helps, replace that voter with raftctl replace-server.") \
    X(LEARNER_CAN_VOTE, "learner_can_vote", MEMBER, WARNING, 0, 0, \
      "A voter is down, and a learner that has caught up could replace it.", \
      "If NAME will not return soon, run raftctl replace-server {NAME} LEARNER.") \
    X(PROMOTION_PENDING, "promotion_pending", MEMBER, WARNING, 5, 0, \
      "A learner is to become a voter, for example in the place of a dead one, but does not vote yet.", \
      "Run raftctl promote {NAME}, which says what prevents the promotion. If NAME is lost, run raftctl demote {NAME}, and promote another learner.") \
    X(LIMIT_REACHED, "limit_reached", MEMBER, WARNING, 0, 0, \
      "In the last minute, a member has refused clients because of a limit.", \
      "Run raftctl status on NAME, which says how to raise that limit, or stop some clients.") \
    X(LINK_MISSING, "link_missing", MEMBER, WARNING, 1, PROBLEM_DEGRADES | PROBLEM_PLANNED, \
      "A member cannot reach another one, although both run.", \
      "Run raftctl status on NAME, which says why. Let the firewall pass the members' port in both directions.") \
    X(ADDRESS_MISSING, "address_missing", MEMBER, CRITICAL, 5, PROBLEM_IN_LINE, \
      "A host no longer has the address that the other members dial.", \
      "Give NAME its address back. Or correct advertise and listen in [node], and restart raftd there. Then give the host a fixed address.") \
    X(URI_MISSING, "uri_missing", MEMBER, WARNING, 5, 0, \
      "A voter has no uri, although another voter has one. While it leads, clients get no address of the leader.", \
      "Set uri in [node] of raftd.conf on NAME, and run raftctl reload there. If no client needs it, remove it on all members.") \
    X(PEER_PORT_OPEN, "peer_port_open", MEMBER, WARNING, 0, 0, \
      "Other hosts reach the members' port without mandatory TLS, and raftd.conf does not say that this is intended.", \
      "Switch TLS on: see tls.md. Or, if a firewall protects the port, write open = yes in [node] and the same name in [cluster] on all members, and restart raftd on NAME.") \
    \
    X(DISK_STALLED, "disk_stalled", MEMBER, WARNING, 0, PROBLEM_DEGRADES, \
      "A write to a member's disk is overdue, so that member cannot store writes.", \
      "Look for disk errors in the kernel's log on NAME, and repair that disk.") \
    X(DISK_LOW, "disk_low", MEMBER, WARNING, 0, PROBLEM_DEGRADES, \
      "A member's disk has only the space left that raftd has reserved.", \
      "Free space on the file system of data_dir on NAME.") \
    X(DISK_SLOW, "disk_slow", MEMBER, WARNING, 0, PROBLEM_DEGRADES, \
      "A member's disk is so slow that elections may fail.", \
      "Take other load off the disk of NAME, or raise election_timeout on all members and restart them. This warning ends 10 s after the last slow write.") \
    X(MEMORY_LOW, "memory_low", MEMBER, WARNING, 0, 0, \
      "The data comes close to the memory of a member's host or control group, so that member may soon be unable to start or to catch up.", \
      "Give NAME more memory, or raise the limit of its unit or container. Or delete keys, and lower storage.state_max_bytes on all members.") \
    X(SNAPSHOT_INTERRUPTED, "snapshot_interrupted", MEMBER, WARNING, 0, 0, \
      "A member has died repeatedly while it received a snapshot, so the leader waits longer before each attempt.", \
      "NAME probably lacks memory: look for \"out of memory\" in its kernel's log. Give it more memory, or raise the limit of its unit or container. Otherwise see the log of its raftd.") \
    X(FILES_LOST, "files_lost", MEMBER, CRITICAL, 0, PROBLEM_DEGRADES, \
      "The files of a running member were deleted, moved, replaced or cut short.", \
      "Do not restart raftd on NAME yet. If the files were only moved or hidden, put them back. Otherwise run raftctl backup FILE, on the leader if there is one. Then rebuild NAME, or restore that backup if no majority has its files: see \"Lost or damaged files\" in man raftd-recovery.") \
    X(FILES_DAMAGED, "files_damaged", MEMBER, CRITICAL, 0, PROBLEM_DEGRADES, \
      "The disk of a member has returned wrong data or repeated read errors for its log or its state.", \
      "Do not restart raftd on NAME, because it may not start again. Check its disk, and rebuild that member. If no majority has intact files, first run raftctl backup FILE, and restore that: see \"Lost or damaged files\" in man raftd-recovery.") \
    X(FILES_UNCHECKED, "files_unchecked", MEMBER, WARNING, 5, 0, \
      "A member could not check its files, or not in time.", \
      "Check the disk of NAME, its kernel log, and the permissions of data_dir. This warning ends with the next check that succeeds.") \
    X(BACKUP_FAILED, "backup_failed", MEMBER, WARNING, 0, 0, \
      "The last raftctl backup --keep on a member has failed.", \
      "Repair the cause, and run the backup on NAME again, for example by systemctl start raftd-backup. If NAME no longer makes backups, run raftctl backup --forget there.") \
    \
    X(TLS_REFUSED, "tls_refused", MEMBER, WARNING, 0, PROBLEM_DEGRADES, \
      "A member could make no new connection, because of a certificate's dates or its clock.", \
      "Correct the clock of NAME, or renew the certificate or the CA that has expired.") \
    X(CERTIFICATE_LAST_DAY, "certificate_last_day", MEMBER, CRITICAL, 0, 0, \
      "The certificate of a member, or its CA, has expired, or has less than a day and less than a twelfth of its lifetime left.", \
      "If NAME has a new certificate, run raftctl reload there. Otherwise run raftctl invite {NAME} --renew where the CA's key is, and give its output to raftctl join on NAME. If the CA expires, change that first.") \
    X(CERTIFICATE_EXPIRES, "certificate_expires", MEMBER, WARNING, 0, 0, \
      "The certificate of a member has less than 14 days and less than a quarter of its lifetime left.", \
      "Run raftctl invite {NAME} --renew where the CA's key is, and give its output to raftctl join on NAME. If you make certificates yourself, replace the files, and run raftctl reload there.") \
    X(CERTIFICATE_NOT_LOADED, "certificate_not_loaded", MEMBER, WARNING, 10, 0, \
      "The files of [tls] on a member are not the ones that raftd has loaded.", \
      "Run raftctl reload on NAME. If it refuses the files, correct what it names before raftd restarts.") \
    X(CA_EXPIRES, "authority_expires", MEMBER, WARNING, 0, 0, \
      "A CA that a member trusts has less than 30 days and less than a quarter of its lifetime left.", \
      "Run raftctl new-authority on one member. Then give raftctl join on each member the output of raftctl invite with --trust, then with --renew, then with --trust-only: see \"Changing the authority\" in tls.md. If that CA is no longer used, remove it from tls.ca on NAME, and reload.")
/* clang-format on */

#endif
