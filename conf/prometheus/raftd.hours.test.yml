# Alerts that take hours. With the interval of raftd.rules.test.yml, this test would be slow.
rule_files:
  - raftd.rules.yml
evaluation_interval: 5m
tests:
  - name: a drained member is forgotten, and another one returns after its maintenance
    interval: 2m
    input_series:
      - series: 'raftd_drained{job="raftd",instance="a"}'
        values: '0x4 1x130 0x10'
      - series: 'raftd_drained{job="raftd",instance="b"}'
        values: '1x90 0x55'
    alert_rule_test:
      - {eval_time: 4h5m, alertname: RaftdMemberDrained}
      - eval_time: 4h15m
        alertname: RaftdMemberDrained
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "a has been drained for more than 4 hours"
              description: "It takes no locks and runs no jobs. If its maintenance is over, run raftctl undrain on that host."
      - {eval_time: 4h35m, alertname: RaftdMemberDrained}

  - name: a host does not return from its reboot, and a node that is cut off misses the release
    interval: 1m
    input_series:
      - series: 'raftd_maintenance_seconds{job="raftd",instance="a"}'
        values: '0+60x80 0x20'
      - series: 'raftd_maintenance_seconds{job="raftd",instance="b"}'
        values: '0+60x100'
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x100'
      - series: 'raftd_has_leader{job="raftd",instance="b"}'
        values: '1x75 0x25'
    alert_rule_test:
      - {eval_time: 1h, alertname: RaftdMaintenanceUnfinished}
      - eval_time: 1h5m
        alertname: RaftdMaintenanceUnfinished
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A member has been in maintenance for more than an hour"
              description: "Until that ends, no other member can begin a maintenance. raftctl status names the member. Repair that host and run raftctl undrain there. If it will not return soon, run raftctl maintain --release MEMBER."
      - {eval_time: 1h30m, alertname: RaftdMaintenanceUnfinished}

  - name: a pause is forgotten
    interval: 5m
    input_series:
      - series: 'raftd_lock_paused{job="raftd",instance="a",lock="db"}'
        values: '1x50 0x10'
      - series: 'raftd_lock_paused{job="raftd",instance="a",lock="web"}'
        values: '1x20 0 1x39'
      - series: 'raftd_lock_held{job="raftd",instance="a",lock="db"}'
        values: '1x60'
      - series: 'raftd_locks_paused{job="raftd",instance="a"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 3h55m
        alertname: RaftdLockPaused
        exp_alerts: []
      - eval_time: 4h5m
        alertname: RaftdLockPaused
        exp_alerts:
          - exp_labels: {severity: warning, lock: db}
            exp_annotations:
              summary: "The lock db has been paused for 4 hours"
              description: "Its service may be down, and no other host takes over. raftctl locks shows where and since when. When the work is done, run raftctl resume NAME."
      - eval_time: 4h30m
        alertname: RaftdLockPaused
        exp_alerts: []

  - name: a paused service stays down
    interval: 5m
    input_series:
      - series: 'raftd_has_leader{job="raftd",instance="a"}'
        values: '1x20'
      - series: 'raftd_lock_down{job="raftd",instance="a",lock="db"}'
        values: '1x20'
      - series: 'raftd_lock_down{job="raftd",instance="a",lock="web"}'
        values: '1x6 0x13'
      - series: 'raftd_lock_down{job="raftd",instance="a",lock="mail"}'
        values: '1x20'
      - series: 'raftd_lock_paused{job="raftd",instance="a",lock="db"}'
        values: '1x20'
      - series: 'raftd_lock_paused{job="raftd",instance="a",lock="web"}'
        values: '1x20'
      - series: 'raftd_lock_paused{job="raftd",instance="a",lock="mail"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 55m
        alertname: RaftdLockDown
        exp_alerts: []
      - eval_time: 1h5m
        alertname: RaftdLockDown
        exp_alerts:
          - exp_labels: {severity: warning, lock: db}
            exp_annotations:
              summary: "The service of the paused lock db has been down for an hour"
              description: "The lock has no holder, or a unit of its holder does not run. No host starts the service during the pause. raftctl locks shows the reason. When the work is done, run raftctl resume NAME."

  - name: a pause is forgotten, and the locks are hidden
    interval: 5m
    input_series:
      - series: 'raftd_locks_paused{job="raftd",instance="a"}'
        values: '1x50 0x10'
    alert_rule_test:
      - eval_time: 3h55m
        alertname: RaftdLockPaused
        exp_alerts: []
      - eval_time: 4h5m
        alertname: RaftdLockPaused
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A lock has been paused for 4 hours"
              description: "Its service may be down, and no other host takes over. raftctl locks shows where and since when. When the work is done, run raftctl resume NAME."
      - eval_time: 4h30m
        alertname: RaftdLockPaused
        exp_alerts: []

  - name: certificates and CAs for one day are renewed after 16 hours, and then no more
    interval: 5m
    input_series:
      - series: 'raftd_tls_certificate_start_timestamp_seconds{job="raftd",instance="a"}'
        values: '0x191 57600x300'
      - series: 'raftd_tls_certificate_expiry_timestamp_seconds{job="raftd",instance="a"}'
        values: '86400x191 144000x300'
      - series: 'raftd_tls_ca_start_timestamp_seconds{job="raftd",instance="a"}'
        values: '0x191 57600x300'
      - series: 'raftd_tls_ca_expiry_timestamp_seconds{job="raftd",instance="a"}'
        values: '86400x191 144000x300'
    alert_rule_test:
      - eval_time: 15h
        alertname: RaftdCertificateExpires
        exp_alerts: []
      - eval_time: 34h
        alertname: RaftdCertificateExpires
        exp_alerts: []
      - eval_time: 35h
        alertname: RaftdCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "The certificate of raftd on a expires in 5h 0m 0s"
              description: "When it has expired, the members refuse this node. Renew it with raftctl invite NAME --renew and raftctl join. If you make certificates yourself, replace [tls] cert and key, and run raftctl reload."
      - eval_time: 15h
        alertname: RaftdAuthorityExpires
        exp_alerts: []
      - eval_time: 34h
        alertname: RaftdAuthorityExpires
        exp_alerts: []
      - eval_time: 35h
        alertname: RaftdAuthorityExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: raftd, instance: a}
            exp_annotations:
              summary: "A CA that raftd on a trusts expires in 5h 0m 0s"
              description: "tls.md in raftd's documentation explains how to replace the CA while the cluster works. If the CA is no longer used, remove it from [tls] ca."
