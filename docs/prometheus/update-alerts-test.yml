rule_files: [update-alerts.yml]
evaluation_interval: 5m
tests:
  - name: a node does not come back, and the rollout stalls
    interval: 5m
    input_series:
      - {series: 'corebox_update_waiting_seconds{job="nodes",instance="n2",reason="lock"}', values: 0+300x100}
      - {series: 'corebox_update_lock_age_seconds{job="nodes",instance="n2",holder="n1"}', values: 0+300x100}
      - {series: 'corebox_update_lock_age_seconds{job="nodes",instance="n3",holder="n1"}', values: 0+300x100}
    alert_rule_test:
      - {eval_time: 1h, alertname: CoreboxRebootLockStuck}
      - eval_time: 3h
        alertname: CoreboxRebootLockStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: nodes, holder: n1}
            exp_annotations: {summary: "n1 has held the reboot lock for over 2 hours; repair it, or run 'updatectl unlock n1'"}
      - {eval_time: 5h, alertname: CoreboxRolloutStalled}
      - eval_time: 7h
        alertname: CoreboxRolloutStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: nodes, instance: n2, reason: lock}
            exp_annotations: {summary: "An update on n2 has waited over 6 hours (lock); see 'updatectl status'"}

  - name: waiting for a window is no stall, until the window is missed
    interval: 5m
    input_series:
      - {series: 'corebox_update_waiting_seconds{instance="n1",reason="window"}', values: 604800+300x400}
      - {series: 'corebox_update_pending_seconds{instance="n1"}', values: 604800+300x400}
    alert_rule_test:
      - {eval_time: 12h, alertname: CoreboxRolloutStalled}
      - {eval_time: 12h, alertname: CoreboxUpdateOverdue}
      - eval_time: 25h
        alertname: CoreboxUpdateOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "An update on n1 began over 8 days ago; see 'updatectl status'"}

  - name: a rejection, a brief error and a lasting one
    interval: 5m
    input_series:
      - {series: 'corebox_update_rejected_versions{instance="n1"}', values: 0 0 1x40}
      - {series: 'corebox_update_error{instance="n1"}', values: 1x12 0x30}
      - {series: 'corebox_update_error{instance="n2"}', values: 1x42}
    alert_rule_test:
      - {eval_time: 5m, alertname: CoreboxReleaseRejected}
      - eval_time: 15m
        alertname: CoreboxReleaseRejected
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "n1 gave up a release; 'updatectl status' says why"}
      - {eval_time: 30m, alertname: CoreboxUpdaterFailing}
      - eval_time: 3h
        alertname: CoreboxUpdaterFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations: {summary: "updated on n2 has shown an error for 2 hours; see 'updatectl status'"}

  - name: only a node with automatic updates has to check
    interval: 5m
    input_series:
      - {series: 'corebox_update_last_check_timestamp_seconds{instance="checks"}', values: 0+300x320}
      - {series: 'corebox_update_last_check_timestamp_seconds{instance="silent"}', values: 0x320}
      - {series: 'corebox_update_last_check_timestamp_seconds{instance="off"}', values: 0x320}
      - {series: 'corebox_update_automatic{instance="checks"}', values: 1x320}
      - {series: 'corebox_update_automatic{instance="silent"}', values: 1x320}
      - {series: 'corebox_update_automatic{instance="off"}', values: 0x320}
    alert_rule_test:
      - eval_time: 26h
        alertname: CoreboxUpdateCheckMissing
        exp_alerts:
          - exp_labels: {severity: warning, instance: silent}
            exp_annotations: {summary: "silent has not checked for updates for a day"}

  - name: an old release is reported although checks succeed
    interval: 5m
    input_series:
      - {series: 'corebox_update_release_timestamp_seconds{instance="old"}', values: -5200000x30}
      - {series: 'corebox_update_release_timestamp_seconds{instance="new"}', values: 0x30}
    alert_rule_test:
      - eval_time: 2h
        alertname: CoreboxReleaseOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: old}
            exp_annotations: {summary: "old runs a release that is over 60 days old; check its pin, and that the publisher still builds releases"}

  - name: a degraded mirror is reported
    interval: 5m
    input_series:
      - {series: 'corebox_boot_mirror_degraded{instance="degraded"}', values: 1x10}
      - {series: 'corebox_boot_mirror_degraded{instance="rebuilt"}', values: 1 1 0x8}
    alert_rule_test:
      - eval_time: 20m
        alertname: CoreboxBootMirrorDegraded
        exp_alerts:
          - exp_labels: {severity: warning, instance: degraded}
            exp_annotations: {summary: "degraded would not survive the loss of a disk; see 'nodectl mirror' there"}
