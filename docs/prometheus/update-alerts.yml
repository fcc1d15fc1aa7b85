# Prometheus alert rules for updated. Set METRICS_LISTEN on the nodes, scrape them, and list
# this file under rule_files. `promtool test rules update-alerts-test.yml` tests it.
groups:
  - name: corebox-updates
    rules:
      # Raise the threshold if a whole lock group needs longer than this to reboot.
      - alert: CoreboxRolloutStalled
        expr: corebox_update_waiting_seconds{reason=~"lock|permit|hook|retry|boot"} > 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: "An update on {{ $labels.instance }} has waited over 6 hours ({{ $labels.reason }}); see 'updatectl status'"

      # The nodes that wait report the holder, which may be down. A drain may take 30 minutes.
      - alert: CoreboxRebootLockStuck
        expr: max by (job, holder) (corebox_update_lock_age_seconds) > 2 * 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.holder }} has held the reboot lock for over 2 hours; repair it, or run 'updatectl unlock {{ $labels.holder }}'"

      # A weekly reboot window never takes this long.
      - alert: CoreboxUpdateOverdue
        expr: corebox_update_pending_seconds > 8 * 86400
        labels: {severity: warning}
        annotations:
          summary: "An update on {{ $labels.instance }} began over 8 days ago; see 'updatectl status'"

      - alert: CoreboxReleaseRejected
        expr: corebox_update_rejected_versions > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gave up a release; 'updatectl status' says why"

      - alert: CoreboxUpdaterFailing
        expr: corebox_update_error == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "updated on {{ $labels.instance }} has shown an error for 2 hours; see 'updatectl status'"

      - alert: CoreboxUpdateCheckMissing
        expr: time() - corebox_update_last_check_timestamp_seconds > 86400 and corebox_update_automatic == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not checked for updates for a day"

      # Debian has a fix for the kernel in most months. A job that only renews the metadata hides that no release has it.
      - alert: CoreboxReleaseOld
        expr: time() - corebox_update_release_timestamp_seconds > 60 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs a release that is over 60 days old; check its pin, and that the publisher still builds releases"

      - alert: CoreboxBootMirrorDegraded
        expr: corebox_boot_mirror_degraded == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} would not survive the loss of a disk; see 'nodectl mirror' there"
