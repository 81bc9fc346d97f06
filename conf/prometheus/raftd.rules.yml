# Alerts for raftd. Scrape each node's /metrics under the job "raftd":
#
#   scrape_configs:
#     - job_name: raftd
#       static_configs:
#         - targets: [10.0.0.1:7480, 10.0.0.2:7480, 10.0.0.3:7480]
#       # With [http] https = yes; the file is a copy of [tls] ca:
#       scheme: https
#       tls_config: {ca_file: /etc/prometheus/raftd-ca.crt}
#
# [http] listen has to be an address that Prometheus reaches. These rules are for one cluster per job. If a
# job has several, add a label `cluster` to each target, and `by (cluster)` to the aggregations.
groups:
  - name: raftd
    rules:
      # The name of the node at each target, also after that node has died. The value is when it was last seen.
      # The texts below look up their names, so that the labels of an alert do not depend on them. If a name
      # was never scraped, the texts have the node's address or its id.
      - record: instance:raftd_node_info:last
        expr: topk by (instance) (1, timestamp(raftd_node_info{job="raftd"}) or on (instance) last_over_time(instance:raftd_node_info:last{job="raftd"}[1d])) and on (instance) up{job="raftd"}

      - alert: RaftdDown
        expr: up{job="raftd"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'raftd on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} does not answer'
          description: "The cluster works while a majority runs. See systemctl status raftd on that host."

      - alert: RaftdAllDown
        expr: absent(raftd_build_info{job="raftd"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "No raftd node answers"
          description: "All nodes are down, or Prometheus cannot reach them. See systemctl status raftd on the hosts."

      - alert: RaftdNoLeader
        expr: max(raftd_has_leader{job="raftd"}) == 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "No raftd node knows a leader"
          description: "Nothing can be written, and no node may act as leader. raftctl health on any node shows the reason."

      # A node that is cut off reports no quorum although the others work.
      - alert: RaftdNoQuorum
        expr: max(raftd_health{job="raftd",status="no_quorum"}) == 1 unless max(raftd_health{job="raftd",status=~"healthy|fragile|degraded"}) == 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: 'raftd has lost its quorum{{ range $i, $p := query `count by (member) (raftd_member_info{job="raftd"} and on (id) max by (id) (raftd_member_answers{job="raftd"}) == 0)` | sortByLabel "member" }}{{ if $i }},{{ else }}: no answer from{{ end }} {{ .Labels.member }}{{ end }}'
          description: "Start the nodes that are down, or repair the network. If they are lost for good, read man raftd-recovery."

      - alert: RaftdDegraded
        expr: max(raftd_health{job="raftd",status="degraded"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'raftd works, but it has a problem{{ range $i, $p := query `topk(5, count by (subject) (raftd_problem{job="raftd",subject!="",code=~"no_claim|member_silent|member_lags|link_missing|disk_.*|files_lost|files_damaged|tls_refused|application_down|lock_down"} and on (instance) raftd_has_leader{job="raftd"} == 1))` | sortByLabel "subject" }}{{ if $i }},{{ else }} with{{ end }} {{ .Labels.subject }}{{ end }}'
          description: "A member does not answer, a link is missing, a disk has a problem, or another problem is critical. raftctl health on any node says which."

      - alert: RaftdLinkMissing
        expr: max by (id, to) (raftd_member_link_missing{job="raftd"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'raftd''s {{ with printf `raftd_member_info{job="raftd",id=%q}` $labels.id | query }}{{ first . | label "member" }}{{ else }}node {{ $labels.id }}{{ end }} cannot reach {{ with printf `raftd_member_info{job="raftd",id=%q}` $labels.to | query }}{{ first . | label "member" }}{{ else }}node {{ $labels.to }}{{ end }}'
          description: "The two nodes need that link when one of them leads. Run raftctl status on the first of them: it says why the link is down."

      # With one or two voters, this is always true.
      - alert: RaftdToleratesNoFailure
        expr: max(raftd_failures_tolerated{job="raftd"}) == 0 and max(raftd_voters{job="raftd"}) > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'raftd loses its quorum if one more voter fails{{ range $i, $p := query `topk(5, count by (subject) (raftd_problem{job="raftd",subject!="",code=~"member_silent|member_lags|link_missing|disk_low|disk_stalled|files_lost|tls_refused"} and on (instance) raftd_has_leader{job="raftd"} == 1))` | sortByLabel "subject" }}{{ if $i }},{{ else }}, because of{{ end }} {{ .Labels.subject }}{{ end }}'
          description: "A voter is down or cannot write, or a link is missing. raftctl health on any node says which. Repair that before you restart another member."

      - alert: RaftdNobodyClaims
        expr: max(raftd_is_leader{job="raftd"}) == 0 and max(raftd_has_leader{job="raftd"}) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'raftd has {{ with query `raftd_member_info{job="raftd"} and on (id) count_values("id", raftd_leader_id{job="raftd"})` }}the leader {{ first . | label "member" }}{{ else }}a leader{{ end }}, but no node may act as leader'
          description: "Perhaps Prometheus cannot reach the leader: see raftd_leader_id. Otherwise raftctl status on the leader shows why it may not act."

      - alert: RaftdLeaderChangesOften
        expr: max(increase(raftd_leader_changes_total{job="raftd"}[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "raftd changed its leader {{ $value | humanize }} times within 15 minutes"
          description: "raftctl history on any node shows the reason of each change."

      # The average, because a program that keeps failing may run long enough to count as up now and then.
      - alert: RaftdApplicationDown
        expr: avg by (application) (avg_over_time(raftd_application_faulty{job="raftd"}[1m])) >= 0.5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The application {{ $labels.application }} runs nowhere, or keeps failing"
          description: "raftctl status shows where it has failed, where it waits, and why the leadership does not move there. Start or repair it on the leader, or use raftctl transfer."

      - alert: RaftdApplicationFailed
        expr: min by (application, id, member) (raftd_application_failure_age_seconds{job="raftd"}) < 600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The application {{ $labels.application }} has failed on {{ with $labels.member }}{{ . }}{{ else }}node {{ $labels.id }}{{ end }}"
          description: "The leadership avoids that member. See the application's log there, repair it, and restart it."

      # raftd tells a service's lock from a job's: see monitoring.md. A node that was cut off or absent may know
      # less than the others, so half of those with a leader have to agree. If [http] show_locks is no, there are
      # no names, and the second part of each of these rules applies.
      - alert: RaftdLockWithoutHolder
        expr: avg by (lock) (raftd_lock_abandoned{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5 or (quantile(0.5, raftd_locks_abandoned{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 unless on () raftd_lock_held{job="raftd"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.lock }}The lock {{ . }}{{ else }}A lock{{ end }} has no holder"
          description: "Its service runs on no host. raftctl locks shows the hosts that are out, and raftctl history --lock NAME shows how the last holder left. Repair a host, or start the service again. If the service was stopped for good, end this alert with: raftctl forget NAME"

      # The time outlasts a hand-over, and the reboot of a standby.
      - alert: RaftdLockWithoutStandby
        expr: avg by (lock) (raftd_lock_no_standby{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5 or (quantile(0.5, raftd_locks_no_standby{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 unless on () raftd_lock_held{job="raftd"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.lock }}The lock {{ . }}{{ else }}A lock{{ end }} has no standby"
          description: "Its holder runs, but no other host could take over. raftctl locks shows the hosts that are out or unfit, and why. Repair one, or start the service on another host."

      - alert: RaftdLockStuck
        expr: avg by (lock) (raftd_lock_stuck{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5 or (quantile(0.5, raftd_locks_stuck{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 unless on () raftd_lock_held{job="raftd"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The holder of {{ with $labels.lock }}the lock {{ . }}{{ else }}a lock{{ end }} is stuck"
          description: "The holder cannot stop its work, so it keeps the lock, and no other host starts. raftctl locks shows why. Stop the work on that host. raftctl evict NAME --force moves the lock while that work still runs, so two hosts may then do it."

      # It does not wait, because the next holder is running already.
      - alert: RaftdLockLeftover
        expr: avg by (lock) (raftd_lock_leftover{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5 or (quantile(0.5, raftd_locks_leftover{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 unless on () raftd_lock_held{job="raftd"})
        labels:
          severity: critical
        annotations:
          summary: "A host still has a unit of {{ with $labels.lock }}the lock {{ . }}{{ else }}a lock{{ end }}"
          description: "That host does not hold the lock, and cannot stop the unit. If it is a mount, two hosts may write to one disk. raftctl locks names the host and the unit. Stop the unit there, or turn that host off."

      # A pause does not expire, so it may have been forgotten.
      - alert: RaftdLockPaused
        expr: avg by (lock) (raftd_lock_paused{job="raftd"}) >= 0.5 or (quantile(0.5, raftd_locks_paused{job="raftd"}) > 0 unless on () raftd_lock_held{job="raftd"})
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.lock }}The lock {{ . }}{{ else }}A lock{{ end }} has been paused for 4 hours"
          description: "Its service may be down, and no other host takes over. raftctl locks shows where and since when. When the work is done, run raftctl resume NAME."

      # A service is often stopped on purpose in a pause, so this only warns, and late. It needs [http] show_locks.
      # Any other outage of a lock fires RaftdCriticalProblem.
      - alert: RaftdLockDown
        expr: avg by (lock) (raftd_lock_down{job="raftd"} and raftd_lock_paused{job="raftd"} == 1 and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The service of the paused lock {{ $labels.lock }} has been down for an hour"
          description: "The lock has no holder, or a unit of its holder does not run. No host starts the service during the pause. raftctl locks shows the reason. When the work is done, run raftctl resume NAME."

      # If a check fails on all hosts, one of them keeps the address, so the lock does not flap. It needs [http] show_locks.
      - alert: RaftdLockNotReady
        expr: avg by (lock) (raftd_lock_starting{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) >= 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The holder of the lock {{ $labels.lock }} has not been ready for 10 minutes"
          description: "Its check fails on all hosts, or its service is still starting. raftctl locks shows the reason."

      # A lock that scripts take often on purpose needs an exception, as in raftd_lock_changes_total{lock!="queue"}.
      - alert: RaftdLockFlaps
        expr: quantile by (lock) (0.5, increase(raftd_lock_failures_total{job="raftd"}[10m])) >= 5 or quantile by (lock) (0.5, increase(raftd_lock_changes_total{job="raftd"}[10m])) >= 60 or (quantile(0.5, raftd_locks_flapping{job="raftd"}) > 0 unless on () raftd_lock_held{job="raftd"})
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.lock }}The lock {{ . }}{{ else }}A lock{{ end }} changes its holder often"
          description: "In the last 10 minutes, 5 holders have failed, or the lock has got a new holder 60 times. raftctl history --lock NAME shows the reasons."

      # The time outlasts a usual maintenance. A node that is down has an alert of its own.
      - alert: RaftdMemberDrained
        expr: raftd_drained{job="raftd"} == 1
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: '{{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} has been drained for more than 4 hours'
          description: "It takes no locks and runs no jobs. If its maintenance is over, run raftctl undrain on that host."

      # Each node reports the permit. One without a leader may not know that it was returned.
      - alert: RaftdMaintenanceUnfinished
        expr: max(raftd_maintenance_seconds{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 3600
        labels:
          severity: warning
        annotations:
          summary: '{{ with query `raftd_maintenance_info{job="raftd"}` }}{{ first . | label "member" }}{{ else }}A member{{ end }} has been in maintenance for more than an hour'
          description: "Until that ends, no other member can begin a maintenance. raftctl status names the member. Repair that host and run raftctl undrain there. If it will not return soon, run raftctl maintain --release MEMBER."

      # The host is no label of this alert, so that it stays one alert if the job fails on each host in turn.
      - alert: RaftdJobFailed
        expr: quantile by (name) (0.5, raftd_job_failures{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 or (quantile(0.5, raftd_jobs_failed{job="raftd"} and on (instance) raftd_has_leader{job="raftd"} == 1) > 0 unless on () raftd_job_failures{job="raftd"})
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ with $labels.name }}The job {{ . }} has failed{{ with printf `topk(1, count by (host) (raftd_job_last_run_info{job="raftd",name=%q,state=~"failed|died|not_started"}))` . | query }} on {{ first . | label "host" }}{{ end }}{{ else }}A job has failed{{ end }}'
          description: "raftctl once NAME shows the last run of the job. The next success ends this alert. If the job was removed, end the alert with: raftctl once NAME --forget"

      - alert: RaftdHandOverFails
        expr: increase(raftd_handovers_failed_total{job="raftd"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'A hand-over of {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} has failed'
          description: "This node tried to pass the leadership to another voter, which did not take over. See raftctl history and the log of raftd on that host."

      - alert: RaftdMemberLags
        expr: max by (id) (raftd_member_lag_entries{job="raftd"}) > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'raftd member {{ with printf `raftd_member_info{job="raftd",id=%q}` $labels.id | query }}{{ first . | label "member" }}{{ else }}{{ $labels.id }}{{ end }} lags {{ $value | humanize }} entries behind'
          description: "The member lacks that many entries of the leader's log. It may be down, or its disk or its link may be slow. raftctl status shows its lag and its disk."

      - alert: RaftdMemberSilent
        expr: max by (id) (raftd_member_answers{job="raftd"}) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'raftd member {{ with printf `raftd_member_info{job="raftd",id=%q}` $labels.id | query }}{{ first . | label "member" }}{{ else }}{{ $labels.id }}{{ end }} does not answer'
          description: "raftctl status on any node shows for how long. The member may be stopped, frozen, or cut off."

      - alert: RaftdMembershipPending
        expr: max(raftd_membership_pending{job="raftd"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'A change of the raftd membership is not committed{{ range $i, $p := query `count by (member) (raftd_member_info{job="raftd"} and on (id) max by (id) (raftd_member_answers{job="raftd"}) == 0)` | sortByLabel "member" }}{{ if $i }},{{ else }}: no answer from{{ end }} {{ .Labels.member }}{{ end }}'
          description: "The change needs a majority of the voters. raftctl status shows the members that do not answer."

      - alert: RaftdRemovedNodeRuns
        expr: raftd_state{job="raftd",state="removed"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} was removed from its cluster and still runs'
          description: "The node is no longer a member. To stop it and delete its data, run there: raftctl reset"

      - alert: RaftdDiskStalled
        expr: raftd_disk_state{job="raftd",state="stalled"} == 1 or increase(raftd_disk_stalls_total{job="raftd"}[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: 'The disk of raftd on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} hangs, or has hung in the last 15 minutes'
          description: "A write took longer than storage.stall_timeout. While its disk hangs, this member cannot store writes. Look for disk errors in the kernel's log on that host."

      - alert: RaftdDiskLow
        expr: raftd_disk_state{job="raftd",state="low"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The file system of raftd on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} is full'
          description: "raftd now writes into the disk space that it has reserved. When half of that reserve is used, puts are refused with no_space, unless another voter has space. Free some space on the disk, and raftd continues by itself."

      - alert: RaftdStateNearQuota
        expr: raftd_state_used_bytes{job="raftd"} / raftd_state_max_bytes{job="raftd"} > 0.9 and raftd_is_leader{job="raftd"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The state of raftd fills {{ $value | humanizePercentage }} of storage.state_max_bytes of its leader {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }}'
          description: "When the quota is full, new keys are refused with no_space. The room above it is kept for locks and leases. Delete keys or leases, or raise the quota on every node."

      - alert: RaftdSlowDisk
        expr: raftd_log_commit_p99_seconds{job="raftd"} > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Log commits on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)'
          description: "A write waits for the disks of a majority. With three voters, writes become slow if a second disk is slow."

      - alert: RaftdRefusesHTTP
        expr: increase(raftd_http_refused_total{job="raftd"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} has refused HTTP clients because of a limit'
          description: "There were more watchers than [http] max_watchers allows, or one connection sent more than it may."

      # These two alerts wait for the last quarter of the lifetime, because an agent renews a short-lived
      # certificate before that.
      - alert: RaftdCertificateExpires
        expr: >-
          raftd_tls_certificate_expiry_timestamp_seconds{job="raftd"} - time() < 14 * 86400
          unless 4 * (raftd_tls_certificate_expiry_timestamp_seconds{job="raftd"} - time()) >= (
            raftd_tls_certificate_expiry_timestamp_seconds{job="raftd"} - raftd_tls_certificate_start_timestamp_seconds{job="raftd"})
        labels:
          severity: warning
        annotations:
          summary: 'The certificate of raftd on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: "When it has expired, the members refuse this node. Renew it with raftctl invite NAME --renew and raftctl join. If you make certificates yourself, replace [tls] cert and key, and run raftctl reload."

      - alert: RaftdAuthorityExpires
        expr: >-
          raftd_tls_ca_expiry_timestamp_seconds{job="raftd"} - time() < 30 * 86400
          unless 4 * (raftd_tls_ca_expiry_timestamp_seconds{job="raftd"} - time()) >= (
            raftd_tls_ca_expiry_timestamp_seconds{job="raftd"} - raftd_tls_ca_start_timestamp_seconds{job="raftd"})
        labels:
          severity: warning
        annotations:
          summary: 'A CA that raftd on {{ range printf `instance:raftd_node_info:last{instance=%q}` $labels.instance | query }}{{ .Labels.member }} at {{ end }}{{ $labels.instance }} trusts expires in {{ $value | humanizeDuration }}'
          description: "tls.md in raftd's documentation explains how to replace the CA while the cluster works. If the CA is no longer used, remove it from [tls] ca."

      # raftd has already waited for the delay of the problem. A node that is cut off has problems that the
      # cluster does not have, so those count only if no node works.
      - alert: RaftdCriticalProblem
        expr: >-
          max by (code, subject) (raftd_problem{job="raftd",severity="critical"})
          unless on (code) (raftd_problem{job="raftd",code=~"no_quorum|no_leader|member_cut_off|member_behind"} and on () raftd_health{job="raftd",status=~"healthy|fragile|degraded"} == 1)
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "raftd has the critical problem {{ $labels.code }}{{ with $labels.subject }}: {{ . }}{{ end }}"
          description: "Clients suffer now, or data is in danger. raftctl status shows the cause, and what to do."

      # The warnings that no alert above covers. The time outlasts the reboot of a standby.
      - alert: RaftdWarning
        expr: >-
          max by (code, subject) (
            raftd_problem{job="raftd",severity="warning",code!~"no_quorum|no_leader|no_claim|member_silent|member_lags|member_behind|member_cut_off|member_drained|link_missing|disk_.*|quota_full|tls_refused|certificate_expires|authority_expires|application_down|lock_paused|lock_flaps|job_failed"}
            unless on (instance) raftd_state{job="raftd",state="removed"} == 1)
          unless on (code, subject) label_replace(label_replace(ALERTS{alertname="RaftdLockWithoutStandby"}, "code", "lock_no_standby", "", ""), "subject", "$1", "lock", "(.*)")
          unless on (code, subject) label_replace(label_replace(ALERTS{alertname="RaftdLockWithoutHolder"}, "code", "lock_stopped", "", ""), "subject", "$1", "lock", "(.*)")
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "raftd has the warning {{ $labels.code }}{{ with $labels.subject }}: {{ . }}{{ end }}"
          description: "raftctl status shows the cause, and what to do."
