# Alerts about VMs. These tests set `holm:source` directly, and quorum.yml tests how it is chosen.
rule_files: [../rules.yml]

tests:
  - name: failed VMs raise one alert
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_vms{job="holm", instance="a", status="ERROR"}', values: 0x2 1x2 2x2 0x5}
      - {series: 'holm_vms{job="holm", instance="a", status="ACTIVE"}', values: 9x20}
      - {series: 'holm_vms{job="holm", instance="b", status="ERROR"}', values: 5x20}
    alert_rule_test:
      - eval_time: 3m
        alertname: HolmVmFailed
        exp_alerts: []
      - eval_time: 4m
        alertname: HolmVmFailed
        exp_alerts:
          - exp_labels: {job: holm, status: ERROR, severity: critical}
            exp_annotations: &HolmVmFailed
              summary: >-
                1 VM has failed. Run `holm vm list --all-projects --status ERROR`.
      - eval_time: 8m
        alertname: HolmVmFailed
        exp_alerts:
          - exp_labels: {job: holm, status: ERROR, severity: critical}
            exp_annotations:
              summary: >-
                2 VMs have failed. Run `holm vm list --all-projects --status ERROR`.
      - eval_time: 9m
        alertname: HolmVmFailed
        exp_alerts: []

  - name: a failover raises one alert until ten minutes after the node returns
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x30}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x30}
      - {series: 'up{job="holm", instance="c"}', values: 1x2 0x11 1x15}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x30}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 1x2 0x11 1x15}
      - {series: 'holm_vm_info{job="holm", instance="c", node="n3", id="web"}', values: 1x2 stale}
      - {series: 'holm_vm_info{job="holm", instance="c", node="n3", id="db"}', values: 1x2 stale}
      - {series: 'holm_vm_info{job="holm", instance="c", node="n3", id="pinned"}', values: 1x2 stale}
      - {series: 'holm_vm_info{job="holm", instance="a", node="n1", id="web"}', values: _x4 1x26}
      - {series: 'holm_vm_info{job="holm", instance="a", node="n1", id="db"}', values: _x4 1x26}
    alert_rule_test:
      - eval_time: 3m
        alertname: HolmVmFailedOver
        exp_alerts: []
      - eval_time: 4m
        alertname: HolmVmFailedOver
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: info}
            exp_annotations: &HolmVmFailedOver
              summary: >-
                2 VMs were moved away from node n3, because it went down. Run `holm events` for the details.
      - eval_time: 23m
        alertname: HolmVmFailedOver
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: info}
            exp_annotations: *HolmVmFailedOver
      - eval_time: 25m
        alertname: HolmVmFailedOver
        exp_alerts: []

  - name: a node that is cut off and still lists a VM does not hide its failover
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 1x2 0x17}
      - {series: 'holm_vm_info{job="holm", instance="c", node="n3", id="web"}', values: 1x20}
      - {series: 'holm_vm_info{job="holm", instance="a", node="n1", id="web"}', values: _x4 1x16}
    alert_rule_test:
      - eval_time: 4m
        alertname: HolmVmFailedOver
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: info}
            exp_annotations:
              summary: >-
                1 VM was moved away from node n3, because it went down. Run `holm events` for the details.

  - name: a migration before a shutdown is not a failover
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x3 0x16}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 1x3 0x16}
      - {series: 'holm_vm_info{job="holm", instance="c", node="n3", id="web"}', values: 1x2 stale}
      - {series: 'holm_vm_info{job="holm", instance="a", node="n1", id="web"}', values: _x2 1x18}
    alert_rule_test:
      - eval_time: 6m
        alertname: HolmVmFailedOver
        exp_alerts: []

  - name: VMs that wait for ten minutes are reported
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_vms_waiting{job="holm", instance="a"}', values: 2x11 0x5}
      - {series: 'holm_vms_waiting{job="holm", instance="b"}', values: 7x20}
    alert_rule_test:
      - eval_time: 9m
        alertname: HolmVmWaiting
        exp_alerts: []
      - eval_time: 10m
        alertname: HolmVmWaiting
        exp_alerts:
          - exp_labels: {job: holm, severity: warning}
            exp_annotations: &HolmVmWaiting
              summary: >-
                2 VMs are waiting for a node. Run `holm vm list --all-projects`, and then `holm vm explain VM` to see
                why each node was refused.
      - eval_time: 12m
        alertname: HolmVmWaiting
        exp_alerts: []

  - name: a lost copy is reported until it is back
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_vm_survives_failure{job="holm", instance="a", project="shop", vm="db"}', values: 1 0x7 1x11}
      - {series: 'holm_vm_survives_failure{job="holm", instance="b", project="shop", vm="db"}', values: 0x20}
      - {series: 'holm_vm_copy_state{job="holm", instance="a", project="shop", vm="db", node="n2", state="resynchronising"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmVmUnprotected
        exp_alerts: []
      - eval_time: 6m
        alertname: HolmVmUnprotected
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations: &HolmVmUnprotected
              summary: >-
                VM shop/db has no usable second copy, and would not survive the failure of a node. Run `holm vm copies
                show shop/db`.
      - eval_time: 9m
        alertname: HolmVmUnprotected
        exp_alerts: []

  - name: a copy that catches up is reported only after four hours
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x250}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x250}
      - {series: 'holm_vm_survives_failure{job="holm", instance="a", project="shop", vm="db"}', values: 0x250}
      - {series: 'holm_vm_copy_state{job="holm", instance="a", project="shop", vm="db", node="n1", state="resynchronising"}', values: 0x250}
      - {series: 'holm_vm_copy_state{job="holm", instance="a", project="shop", vm="db", node="n2", state="resynchronising"}', values: 1x250}
    alert_rule_test:
      - eval_time: 1h
        alertname: HolmVmUnprotected
        exp_alerts: []
      - eval_time: 239m
        alertname: HolmVmResyncSlow
        exp_alerts: []
      - eval_time: 4h
        alertname: HolmVmResyncSlow
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations:
              summary: >-
                A copy of VM shop/db has been catching up for more than 4 hours. Run `holm vm copies show shop/db` to
                see its progress.

  - name: differences are reported until a verification finds none
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_vm_copies_differing_bytes{job="holm", instance="a", project="shop", vm="db"}', values: 0 4096x3 0x5}
      - {series: 'holm_vm_copies_differing_bytes{job="holm", instance="b", project="shop", vm="db"}', values: 512x20}
    alert_rule_test:
      - eval_time: 0m
        alertname: HolmVmCopiesDiffer
        exp_alerts: []
      - eval_time: 1m
        alertname: HolmVmCopiesDiffer
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations: &HolmVmCopiesDiffer
              summary: >-
                The latest verification found differences between the copies of VM shop/db. After Holm has repaired
                them, run `holm vm copies verify shop/db`.
      - eval_time: 5m
        alertname: HolmVmCopiesDiffer
        exp_alerts: []

  - name: a quorum loss does not resolve alerts
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x30}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x1 stale}
      - {series: 'holm_vms{job="holm", instance="a", status="ERROR"}', values: 1 1 stale}
      - {series: 'holm_vms_waiting{job="holm", instance="a"}', values: 2 2 stale}
      - {series: 'holm_vm_survives_failure{job="holm", instance="a", project="shop", vm="db"}', values: 0 0 stale}
      - {series: 'holm_vm_copies_differing_bytes{job="holm", instance="a", project="shop", vm="db"}', values: 4096 4096 stale}
    alert_rule_test:
      - eval_time: 20m
        alertname: HolmVmFailed
        exp_alerts:
          - exp_labels: {job: holm, status: ERROR, severity: critical}
            exp_annotations: *HolmVmFailed
      - eval_time: 20m
        alertname: HolmVmWaiting
        exp_alerts:
          - exp_labels: {job: holm, severity: warning}
            exp_annotations: *HolmVmWaiting
      - eval_time: 20m
        alertname: HolmVmUnprotected
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations: *HolmVmUnprotected
      - eval_time: 20m
        alertname: HolmVmCopiesDiffer
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations: *HolmVmCopiesDiffer

  - name: a backup becomes too old after two days, until the next one
    interval: 1m
    input_series:
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x30}
      # The tests begin at the time 0, so this backup is two days old after ten minutes.
      - series: 'holm_vm_last_backup_timestamp_seconds{job="holm", instance="a", project="shop", vm="db"}'
        values: -172200x19 1200x10
    alert_rule_test:
      - eval_time: 9m
        alertname: HolmBackupTooOld
        exp_alerts: []
      - eval_time: 12m
        alertname: HolmBackupTooOld
        exp_alerts:
          - exp_labels: {job: holm, project: shop, vm: db, severity: warning}
            exp_annotations:
              summary: >-
                The last backup of VM shop/db is older than 2 days.
                Check the job that makes it, and run `holm vm show shop/db`.
      - eval_time: 22m
        alertname: HolmBackupTooOld
        exp_alerts: []
