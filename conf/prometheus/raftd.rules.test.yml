# For promtool test rules: the most important alerts fire, but not in a healthy cluster.
rule_files:
  - raftd.rules.yml
evaluation_interval: 5s
tests:
  - name: a healthy cluster causes no alert
    interval: 5s
    input_series:
      - series: 'up{job="raftd",instance="a"}'
        values: '1x200'
      - series: 'up{job="raftd",instance="b"}'
        values: '1x200'
      - series: 'up{job="raftd",instance="c"}'
        values: '1x200'
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x200'
      - series: 'raftd_has_leader{job="raftd",instance="b"}'
        values: '1x200'
      - series: 'raftd_is_leader{job="raftd",instance="a"}'
        values: '1x200'
      - series: 'raftd_is_leader{job="raftd",instance="b"}'
        values: '0x200'
      - series: 'raftd_voters{job="raftd",instance="a"}'
        values: '3x200'
      - series: 'raftd_failures_tolerated{job="raftd",instance="a"}'
        values: '1x200'
      - series: 'raftd_health{job="raftd",instance="a",status="healthy"}'
        values: '1x200'
      - series: 'raftd_health{job="raftd",instance="a",status="degraded"}'
        values: '0x200'
      - series: 'raftd_leader_changes_total{job="raftd",instance="a"}'
        values: '1x200'
      - series: 'raftd_disk_state{job="raftd",instance="a",state="low"}'
        values: '0x200'
      - series: 'raftd_disk_stalls_total{job="raftd",instance="a"}'
        values: '0x200'
      - series: 'raftd_state_used_bytes{job="raftd",instance="a"}'
        values: '1800x200'
      - series: 'raftd_state_max_bytes{job="raftd",instance="a"}'
        values: '2000x200'
      - series: 'raftd_build_info{job="raftd",instance="a",version="0.10.0"}'
        values: '1x200'
    alert_rule_test:
      - {eval_time: 15m, alertname: RaftdAllDown}
      - {eval_time: 15m, alertname: RaftdDown}
      - {eval_time: 15m, alertname: RaftdNoLeader}
      - {eval_time: 15m, alertname: RaftdNoQuorum}
      - {eval_time: 15m, alertname: RaftdToleratesNoFailure}
      - {eval_time: 15m, alertname: RaftdNobodyClaims}
      - {eval_time: 15m, alertname: RaftdLeaderChangesOften}
      - {eval_time: 15m, alertname: RaftdDiskLow}
      - {eval_time: 15m, alertname: RaftdDiskStalled}
      - {eval_time: 15m, alertname: RaftdStateNearQuota}

  - name: no leader, no quorum
    interval: 5s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x5 0x50'
      - series: 'raftd_health{job="raftd",instance="a",status="healthy"}'
        values: '1x5 0x50'
      - series: 'raftd_health{job="raftd",instance="a",status="no_quorum"}'
        values: '0x5 1x50'
    alert_rule_test:
      - eval_time: 20s
        alertname: RaftdNoLeader
      - eval_time: 1m
        alertname: RaftdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No raftd node knows a leader"
              description: "Nothing can be written, and no node may act as leader. raftctl health on any node shows the reason."
      - eval_time: 2m
        alertname: RaftdNoQuorum
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "raftd has lost its quorum"
              description: "Start the nodes that are down, or repair the network. If they are lost for good, read man raftd-recovery."

  - name: two followers have no link, and all members report that
    interval: 1m
    input_series:
      - series: 'raftd_member_link_missing{job="raftd",instance="a",id="2",to="3"}'
        values: '1x10'
      - series: 'raftd_member_link_missing{job="raftd",instance="b",id="2",to="3"}'
        values: '1x10'
    alert_rule_test:
      - {eval_time: 30s, alertname: RaftdLinkMissing}
      - eval_time: 2m
        alertname: RaftdLinkMissing
        exp_alerts:
          - exp_labels: {severity: warning, id: "2", to: "3"}
            exp_annotations:
              summary: "raftd's node 2 cannot reach node 3"
              description: "The two nodes need that link when one of them leads. Run raftctl status on the first of them: it says why the link is down."

  - name: one failure more, and the leader changes all the time
    interval: 1m
    input_series:
      - series: 'raftd_voters{job="raftd",instance="a"}'
        values: '3x30'
      - series: 'raftd_failures_tolerated{job="raftd",instance="a"}'
        values: '0x30'
      - series: 'raftd_leader_changes_total{job="raftd",instance="a"}'
        values: '0+1x30'
      - series: 'raftd_disk_state{job="raftd",instance="a",state="low"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftdToleratesNoFailure
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "raftd loses its quorum if one more voter fails"
              description: "A voter is down or cannot write, or a link is missing. raftctl health on any node says which. Repair that before you restart another member."
      - eval_time: 20m
        alertname: RaftdLeaderChangesOften
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "raftd changed its leader 15 times within 15 minutes"
              description: "raftctl history on any node shows the reason of each change."
      - eval_time: 10m
        alertname: RaftdDiskLow
        exp_alerts:
          - exp_labels: {severity: critical, job: raftd, instance: a, state: low}
            exp_annotations:
              summary: "The file system of raftd on a is full"
              description: "raftd now writes into the disk space that it has reserved. When half of that reserve is used, puts are refused with no_space, unless another voter has space. Free some space on the disk, and raftd continues by itself."

  - name: the state nears the quota, by that of the leader
    interval: 1m
    input_series:
      - series: 'raftd_is_leader{job="raftd",instance="a"}'
        values: '1x30'
      - series: 'raftd_is_leader{job="raftd",instance="b"}'
        values: '0x30'
      - series: 'raftd_state_used_bytes{job="raftd",instance="a"}'
        values: '1900x30'
      - series: 'raftd_state_used_bytes{job="raftd",instance="b"}'
        values: '1900x30'
      - series: 'raftd_state_max_bytes{job="raftd",instance="a"}'
        values: '2000x30'
      - series: 'raftd_state_max_bytes{job="raftd",instance="b"}'
        values: '1900x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftdStateNearQuota
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "The state of raftd fills 95% of storage.state_max_bytes of its leader a"
              description: "When the quota is full, new keys are refused with no_space. The room above it is kept for locks and leases. Delete keys or leases, or raise the quota on every node."

  - name: all are down
    interval: 5s
    input_series:
      - series: 'up{job="raftd",instance="a"}'
        values: '0x60'
      - series: 'raftd_build_info{job="raftd",instance="a",version="0.10.0"}'
        values: '1x5 stale _x50'
    alert_rule_test:
      - eval_time: 4m
        alertname: RaftdAllDown
        exp_alerts:
          - exp_labels: {severity: critical, job: raftd}
            exp_annotations:
              summary: "No raftd node answers"
              description: "All nodes are down, or Prometheus cannot reach them. See systemctl status raftd on the hosts."

  - name: certificates that expire
    interval: 1m
    input_series:
      - series: 'raftd_tls_certificate_expiry_timestamp_seconds{job="raftd",instance="a"}'
        values: '1210200x30'
      - series: 'raftd_tls_certificate_start_timestamp_seconds{job="raftd",instance="a"}'
        values: '-6565800x30'
      - series: 'raftd_tls_certificate_expiry_timestamp_seconds{job="raftd",instance="b"}'
        values: '9999999x30'
      - series: 'raftd_tls_ca_expiry_timestamp_seconds{job="raftd",instance="a"}'
        values: '864600x30'
    alert_rule_test:
      - eval_time: 9m
        alertname: RaftdCertificateExpires
        exp_alerts: []
      - eval_time: 15m
        alertname: RaftdCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "The certificate of raftd on a expires in 13d 23h 55m 0s"
              description: "When it has expired, the members refuse this node. Renew it with raftctl invite NAME --renew and raftctl join. If you make certificates yourself, replace [tls] cert and key, and run raftctl reload."
      - eval_time: 10m
        alertname: RaftdAuthorityExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "A CA that raftd on a trusts expires in 10d 0h 0m 0s"
              description: "tls.md in raftd's documentation explains how to replace the CA while the cluster works. If the CA is no longer used, remove it from [tls] ca."

  - name: a service loses its holders, another one restarts, and a job ends; node c is cut off
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x40'
      - series: 'raftd_has_leader{job="raftd",instance="c"}'
        values: '0x40'
      - series: 'raftd_locks_abandoned{job="raftd",instance="a"}'
        values: '0x3 1x10 0x26'
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="mail"}'
        values: '1x3 0x10 1x26'
      - series: 'raftd_lock_abandoned{job="raftd",instance="a",lock="mail"}'
        values: '0x3 1x10 0x26'
      - series: 'raftd_lock_abandoned{job="raftd",instance="c",lock="mail"}'
        values: '0x40'
      - series: 'raftd_lock_abandoned{job="raftd",instance="a",lock="web"}'
        values: '0x7 1 0x32'
      - series: 'raftd_lock_abandoned{job="raftd",instance="c",lock="web"}'
        values: '1x40'
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="nightly"}'
        values: '1x3 0x37'
      - series: 'raftd_lock_abandoned{job="raftd",instance="a",lock="nightly"}'
        values: '0x40'
    alert_rule_test:
      - {eval_time: 2m30s, alertname: RaftdLockWithoutHolder}
      - eval_time: 4m
        alertname: RaftdLockWithoutHolder
        exp_alerts:
          - exp_labels: {severity: critical, lock: mail}
            exp_annotations:
              summary: "The lock mail has no holder"
              description: "Its service runs on no host. raftctl locks shows the hosts that are out, and raftctl history --lock NAME shows how the last holder left. Repair a host, or start the service again. If the service was stopped for good, end this alert with: raftctl forget NAME"
      - {eval_time: 10m, alertname: RaftdLockWithoutHolder}

  - name: a service loses its standby, another one is handed over, and a holder is stuck
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x40'
      - series: 'raftd_has_leader{job="raftd",instance="c"}'
        values: '0x40'
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="db"}'
        values: '1x40'
      - series: 'raftd_locks_no_standby{job="raftd",instance="a"}'
        values: '0x1 1x28 0x10'
      - series: 'raftd_lock_no_standby{job="raftd",instance="a",lock="db"}'
        values: '0x1 1x28 0x10'
      - series: 'raftd_lock_no_standby{job="raftd",instance="a",lock="web"}'
        values: '0x17 1x8 0x14'
      - series: 'raftd_lock_no_standby{job="raftd",instance="c",lock="mail"}'
        values: '1x40'
      - series: 'raftd_locks_stuck{job="raftd",instance="a"}'
        values: '0x1 1x8 0x30'
      - series: 'raftd_lock_stuck{job="raftd",instance="a",lock="db"}'
        values: '0x1 1x8 0x30'
      - series: 'raftd_lock_stuck{job="raftd",instance="a",lock="web"}'
        values: '0x5 1 0x34'
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftdLockWithoutStandby}
      - eval_time: 12m
        alertname: RaftdLockWithoutStandby
        exp_alerts:
          - exp_labels: {severity: warning, lock: db}
            exp_annotations:
              summary: "The lock db has no standby"
              description: "Its holder runs, but no other host could take over. raftctl locks shows the hosts that are out or unfit, and why. Repair one, or start the service on another host."
      - {eval_time: 17m, alertname: RaftdLockWithoutStandby}
      - {eval_time: 1m30s, alertname: RaftdLockStuck}
      - eval_time: 3m
        alertname: RaftdLockStuck
        exp_alerts:
          - exp_labels: {severity: critical, lock: db}
            exp_annotations:
              summary: "The holder of the lock db is stuck"
              description: "The holder cannot stop its work, so it keeps the lock, and no other host starts. raftctl locks shows why. Stop the work on that host. raftctl evict NAME --force moves the lock while that work still runs, so two hosts may then do it."
      - {eval_time: 7m, alertname: RaftdLockStuck}

  - name: a service without a standby and a stuck holder, whose names are hidden
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x30'
      - series: 'raftd_locks_no_standby{job="raftd",instance="a"}'
        values: '1x30'
      - series: 'raftd_locks_stuck{job="raftd",instance="a"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 12m
        alertname: RaftdLockWithoutStandby
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A lock has no standby"
              description: "Its holder runs, but no other host could take over. raftctl locks shows the hosts that are out or unfit, and why. Repair one, or start the service on another host."
      - eval_time: 12m
        alertname: RaftdLockStuck
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The holder of a lock is stuck"
              description: "The holder cannot stop its work, so it keeps the lock, and no other host starts. raftctl locks shows why. Stop the work on that host. raftctl evict NAME --force moves the lock while that work still runs, so two hosts may then do it."

  - name: a host has lost its lock, and still has a unit
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x10'
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="db"}'
        values: '1x10'
      - series: 'raftd_lock_leftover{job="raftd",instance="a",lock="db"}'
        values: '0x1 1x2 0x5'
      - series: 'raftd_locks_leftover{job="raftd",instance="a"}'
        values: '0x1 1x2 0x5'
    alert_rule_test:
      - {eval_time: 30s, alertname: RaftdLockLeftover}
      - eval_time: 1m30s
        alertname: RaftdLockLeftover
        exp_alerts:
          - exp_labels: {severity: critical, lock: db}
            exp_annotations:
              summary: "A host still has a unit of the lock db"
              description: "That host does not hold the lock, and cannot stop the unit. If it is a mount, two hosts may write to one disk. raftctl locks names the host and the unit. Stop the unit there, or turn that host off."
      - {eval_time: 4m, alertname: RaftdLockLeftover}

  - name: a unit is left of a lock whose name is hidden
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x10'
      - series: 'raftd_locks_leftover{job="raftd",instance="a"}'
        values: '0x1 1x2 0x5'
    alert_rule_test:
      - {eval_time: 30s, alertname: RaftdLockLeftover}
      - eval_time: 1m30s
        alertname: RaftdLockLeftover
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "A host still has a unit of a lock"
              description: "That host does not hold the lock, and cannot stop the unit. If it is a mount, two hosts may write to one disk. raftctl locks names the host and the unit. Stop the unit there, or turn that host off."
      - {eval_time: 4m, alertname: RaftdLockLeftover}

  - name: locks that flap, a job in each minute, and a node that catches up
    interval: 30s
    input_series:
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="mail"}'
        values: '1x60'
      - series: 'raftd_locks_flapping{job="raftd",instance="a"}'
        values: '2x60'
      - series: 'raftd_lock_failures_total{job="raftd",instance="a",lock="mail"}'
        values: '0x4 0+1x8 8x47'
      - series: 'raftd_lock_changes_total{job="raftd",instance="a",lock="web"}'
        values: '0x4 60 80x55'
      - series: 'raftd_lock_changes_total{job="raftd",instance="a",lock="minutely"}'
        values: '0+2x60'
      - series: 'raftd_lock_changes_total{job="raftd",instance="b",lock="minutely"}'
        values: '0+2x60'
      - series: 'raftd_lock_changes_total{job="raftd",instance="c",lock="minutely"}'
        values: '0x15 900+2x45'
    alert_rule_test:
      - {eval_time: 2m, alertname: RaftdLockFlaps}
      - eval_time: 10m
        alertname: RaftdLockFlaps
        exp_alerts:
          - exp_labels: {severity: warning, lock: mail}
            exp_annotations:
              summary: "The lock mail changes its holder often"
              description: "In the last 10 minutes, 5 holders have failed, or the lock has got a new holder 60 times. raftctl history --lock NAME shows the reasons."
          - exp_labels: {severity: warning, lock: web}
            exp_annotations:
              summary: "The lock web changes its holder often"
              description: "In the last 10 minutes, 5 holders have failed, or the lock has got a new holder 60 times. raftctl history --lock NAME shows the reasons."
      - {eval_time: 25m, alertname: RaftdLockFlaps}

  - name: a job fails, runs again and succeeds, and a node that is cut off still knows the failure
    interval: 1m
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x15'
      - series: 'raftd_has_leader{job="raftd",instance="b"}'
        values: '1x5 0x9'
      - series: 'raftd_jobs_failed{job="raftd",instance="a"}'
        values: '0x1 1x7 0x5'
      - series: 'raftd_job_failures{job="raftd",instance="a",name="backup"}'
        values: '0x1 1x7 0x5'
      - series: 'raftd_job_failures{job="raftd",instance="b",name="backup"}'
        values: '0x1 1x13'
      - series: 'raftd_job_failures{job="raftd",instance="a",name="report"}'
        values: '0x15'
      - series: 'raftd_job_last_run_info{job="raftd",instance="a",name="backup",state="died",host="db2"}'
        values: '_x2 1x3 stale'
      - series: 'raftd_job_last_run_info{job="raftd",instance="a",name="backup",state="running",host="db1"}'
        values: '_x6 1x3 stale'
    alert_rule_test:
      - {eval_time: 2m, alertname: RaftdJobFailed}
      - eval_time: 4m
        alertname: RaftdJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, name: backup}
            exp_annotations:
              summary: "The job backup has failed on db2"
              description: "raftctl once NAME shows the last run of the job. The next success ends this alert. If the job was removed, end the alert with: raftctl once NAME --forget"
      - eval_time: 8m
        alertname: RaftdJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, name: backup}
            exp_annotations:
              summary: "The job backup has failed"
              description: "raftctl once NAME shows the last run of the job. The next success ends this alert. If the job was removed, end the alert with: raftctl once NAME --forget"
      - {eval_time: 11m, alertname: RaftdJobFailed}

  - name: the names of jobs are hidden
    interval: 1m
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x5'
      - series: 'raftd_jobs_failed{job="raftd",instance="a"}'
        values: '0x1 1x3'
    alert_rule_test:
      - {eval_time: 1m, alertname: RaftdJobFailed}
      - eval_time: 4m
        alertname: RaftdJobFailed
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A job has failed"
              description: "raftctl once NAME shows the last run of the job. The next success ends this alert. If the job was removed, end the alert with: raftctl once NAME --forget"

  - name: the names of locks are hidden
    interval: 30s
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x20'
      - series: 'raftd_locks_abandoned{job="raftd",instance="a"}'
        values: '0x4 1x16'
      - series: 'raftd_locks_flapping{job="raftd",instance="a"}'
        values: '0x4 1x16'
    alert_rule_test:
      - {eval_time: 2m, alertname: RaftdLockWithoutHolder}
      - {eval_time: 2m, alertname: RaftdLockFlaps}
      - eval_time: 5m
        alertname: RaftdLockWithoutHolder
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "A lock has no holder"
              description: "Its service runs on no host. raftctl locks shows the hosts that are out, and raftctl history --lock NAME shows how the last holder left. Repair a host, or start the service again. If the service was stopped for good, end this alert with: raftctl forget NAME"
      - eval_time: 5m
        alertname: RaftdLockFlaps
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A lock changes its holder often"
              description: "In the last 10 minutes, 5 holders have failed, or the lock has got a new holder 60 times. raftctl history --lock NAME shows the reasons."

  - name: a renamed host dies, and its last name outlasts its metrics; the name of c was never scraped
    interval: 1m
    input_series:
      - {series: 'up{job="raftd",instance="a"}', values: '1x30'}
      - {series: 'up{job="raftd",instance="b"}', values: '1x4 0x26'}
      - {series: 'up{job="raftd",instance="c"}', values: '1x4 0x26'}
      - {series: 'raftd_node_info{job="raftd",instance="b",id="512950",member="former"}', values: '1x2 stale'}
      - {series: 'raftd_node_info{job="raftd",instance="b",id="512950",member="web2"}', values: '_x3 1 1 stale'}
      - {series: 'raftd_member_info{job="raftd",instance="a",id="512950",member="web2"}', values: '1x30'}
      - {series: 'raftd_member_answers{job="raftd",instance="a",id="512950"}', values: '1x4 0x26'}
      - {series: 'raftd_member_answers{job="raftd",instance="a",id="7"}', values: '1x4 0x26'}
      - {series: 'raftd_membership_pending{job="raftd",instance="a"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 25m
        alertname: RaftdDown
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: b}
            exp_annotations:
              summary: "raftd on web2 at b does not answer"
              description: &down "The cluster works while a majority runs. See systemctl status raftd on that host."
          - exp_labels: {severity: warning, job: raftd, instance: c}
            exp_annotations: {summary: "raftd on c does not answer", description: *down}
      - eval_time: 25m
        alertname: RaftdMemberSilent
        exp_alerts:
          - exp_labels: {severity: warning, id: "512950"}
            exp_annotations:
              summary: "raftd member web2 does not answer"
              description: &silent "raftctl status on any node shows for how long. The member may be stopped, frozen, or cut off."
          - exp_labels: {severity: warning, id: "7"}
            exp_annotations: {summary: "raftd member 7 does not answer", description: *silent}
      - eval_time: 25m
        alertname: RaftdMembershipPending
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A change of the raftd membership is not committed: no answer from web2"
              description: "The change needs a majority of the voters. raftctl status shows the members that do not answer."

  - name: the names of a leader without a claim, of a member in maintenance, and of the ends of a link
    interval: 1m
    input_series:
      - {series: 'raftd_has_leader{job="raftd",instance="a"}', values: '1x5'}
      - {series: 'raftd_is_leader{job="raftd",instance="a"}', values: '0x5'}
      - {series: 'raftd_leader_id{job="raftd",instance="a"}', values: '1018291370x5'}
      - {series: 'raftd_member_info{job="raftd",instance="a",id="1018291370",member="web1"}', values: '1x5'}
      - {series: 'raftd_member_info{job="raftd",instance="a",id="2",member="web2"}', values: '1x5'}
      - {series: 'raftd_member_link_missing{job="raftd",instance="a",id="2",to="1018291370"}', values: '1x5'}
      - {series: 'raftd_maintenance_seconds{job="raftd",instance="a"}', values: '4000x5'}
      - {series: 'raftd_maintenance_info{job="raftd",instance="a",id="2",member="web2"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 3m
        alertname: RaftdNobodyClaims
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "raftd has the leader web1, but no node may act as leader"
              description: "Perhaps Prometheus cannot reach the leader: see raftd_leader_id. Otherwise raftctl status on the leader shows why it may not act."
      - eval_time: 3m
        alertname: RaftdLinkMissing
        exp_alerts:
          - exp_labels: {severity: warning, id: "2", to: "1018291370"}
            exp_annotations:
              summary: "raftd's web2 cannot reach web1"
              description: "The two nodes need that link when one of them leads. Run raftctl status on the first of them: it says why the link is down."
      - eval_time: 3m
        alertname: RaftdMaintenanceUnfinished
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "web2 has been in maintenance for more than an hour"
              description: "Until that ends, no other member can begin a maintenance. raftctl status names the member. Repair that host and run raftctl undrain there. If it will not return soon, run raftctl maintain --release MEMBER."

  - name: one alert for each critical problem; the lost quorum of c counts only when a and b have stopped, too
    interval: 1m
    input_series:
      - {series: 'raftd_health{job="raftd",instance="a",status="degraded"}', values: '1x4 stale'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="lock_down",subject="db",severity="critical"}', values: '1x4 stale'}
      - {series: 'raftd_problem{job="raftd",instance="b",code="lock_down",subject="db",severity="critical"}', values: '1x4 stale'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="member_silent",subject="c",severity="warning"}', values: '1x4 stale'}
      - {series: 'raftd_problem{job="raftd",instance="c",code="no_quorum",severity="critical"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 15s
        alertname: RaftdCriticalProblem
        exp_alerts:
          - exp_labels: {severity: critical, code: lock_down, subject: db}
            exp_annotations:
              summary: "raftd has the critical problem lock_down: db"
              description: &critical "Clients suffer now, or data is in danger. raftctl status shows the cause, and what to do."
      - eval_time: 6m
        alertname: RaftdCriticalProblem
        exp_alerts:
          - exp_labels: {severity: critical, code: no_quorum}
            exp_annotations: {summary: "raftd has the critical problem no_quorum", description: *critical}

  - name: a warning has one alert, which is the earlier one if there is any
    interval: 1m
    input_series:
      - {series: 'raftd_has_leader{job="raftd",instance="a"}', values: '1x20'}
      - {series: 'raftd_lock_no_standby{job="raftd",instance="a",lock="db"}', values: '1x20'}
      - {series: 'raftd_lock_abandoned{job="raftd",instance="a",lock="mail"}', values: '1x20'}
      - {series: 'raftd_state{job="raftd",instance="c",state="removed"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="lock_no_standby",subject="db",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="lock_no_standby",subject="vip",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="lock_stopped",subject="mail",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="member_silent",subject="web3",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="a",code="backup_failed",subject="web1",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="b",code="backup_failed",subject="web1",severity="warning"}', values: '1x20'}
      - {series: 'raftd_problem{job="raftd",instance="c",code="not_member",subject="web4",severity="warning"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftdWarning}
      - eval_time: 11m
        alertname: RaftdWarning
        exp_alerts:
          - exp_labels: {severity: warning, code: backup_failed, subject: web1}
            exp_annotations:
              summary: "raftd has the warning backup_failed: web1"
              description: &warning "raftctl status shows the cause, and what to do."
          - exp_labels: {severity: warning, code: lock_no_standby, subject: vip}
            exp_annotations: {summary: "raftd has the warning lock_no_standby: vip", description: *warning}
