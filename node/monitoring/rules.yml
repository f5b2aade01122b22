# Prometheus rules for Holm. Scrape all nodes of a cluster in one job, named `holm` or `holm-NAME`.
#
# Each node serves its own copy of the cluster state, and a node that is cut off serves an old copy. The recording rules
# therefore select one node per cluster as the source. The alerts and the dashboard read the state from that node.
groups:
  # The rules of a group run in order, so each rule sees the results of the rules above it.
  - name: holm
    interval: 15s
    rules:
      # The members that a leader has contact with, including itself.
      - record: holm:leader_contacts
        expr: |
          (
            count by (job, instance) (holm_raft_silent_seconds < 10) + 1
            or group by (job, instance) (holm_raft_leading)
          )
          and on (job, instance) holm_raft_leading == 1

      # A leader that is cut off still reports that it leads, so it must have contact with a majority.
      # The metrics do not show which contacts are learners. If the result depends on that, the leader must also have
      # recorded each silent node as down, which it can do only with a quorum.
      - record: holm:leader_with_quorum
        expr: |
          (holm:leader_contacts > on (job, instance) holm_raft_voters / 2)
          and on (job, instance) (
            holm:leader_contacts - on (job, instance) holm_raft_learners > on (job, instance) holm_raft_voters / 2
            or holm:leader_contacts >= on (job, instance) sum by (job, instance) (holm_node_up)
          )

      # The nodes that follow a leader in the latest term, if Prometheus cannot scrape that leader.
      - record: holm:follower_of_unscraped_leader
        expr: |
          (holm_raft_term == on (job) group_left max by (job) (holm_raft_term))
          and on (job, instance) holm_raft_leader != 0
          unless on (job) (
            (holm_raft_term == on (job) group_left max by (job) (holm_raft_term))
            and on (job, instance) holm_raft_leading == 1
          )

      # The source is the leader. If a majority of the voters follows a leader that Prometheus cannot scrape, it is the
      # follower with the newest state, because that majority would have replaced a failed leader.
      - record: holm:source
        expr: |
          group by (job, instance) (
            topk by (job) (1, holm_raft_applied_index and on (job, instance) holm:leader_with_quorum)
            or on (job) topk by (job) (
              1,
              holm_raft_applied_index
              and on (job, instance) holm:follower_of_unscraped_leader
              and on (job, instance) (
                count by (job) (holm:follower_of_unscraped_leader) - on (job) group_right holm_raft_learners
                > on (job, instance) holm_raft_voters / 2
              )
            )
          )

      - record: holm:quorum
        expr: group by (job) (holm:source) or 0 * group by (job) (up{job=~"holm(-.+)?"})

      # The cluster state. Without a source, each series keeps its last value. Otherwise an election or an outage would
      # resolve alerts whose cause still exists.
      - record: holm:node_up
        expr: |
          max by (job, node) (holm_node_up and on (job, instance) holm:source)
          or (holm:node_up and on (job) holm:quorum == 0)
      - record: holm:node_conditions
        expr: |
          max by (job, node) (holm_node_conditions and on (job, instance) holm:source)
          or (holm:node_conditions and on (job) holm:quorum == 0)
      - record: holm:vms
        expr: |
          max by (job, status) (holm_vms and on (job, instance) holm:source)
          or (holm:vms and on (job) holm:quorum == 0)
      - record: holm:vms_waiting
        expr: |
          max by (job) (holm_vms_waiting and on (job, instance) holm:source)
          or (holm:vms_waiting and on (job) holm:quorum == 0)
      - record: holm:vm_survives_failure
        expr: |
          max by (job, project, vm) (holm_vm_survives_failure and on (job, instance) holm:source)
          or (holm:vm_survives_failure and on (job) holm:quorum == 0)
      - record: holm:vm_resynchronising
        expr: |
          max by (job, project, vm) (holm_vm_copy_state{state="resynchronising"} and on (job, instance) holm:source)
          or (holm:vm_resynchronising and on (job) holm:quorum == 0)
      - record: holm:vm_copies_differing_bytes
        expr: |
          max by (job, project, vm) (holm_vm_copies_differing_bytes and on (job, instance) holm:source)
          or (holm:vm_copies_differing_bytes and on (job) holm:quorum == 0)
      - record: holm:vm_last_backup_timestamp_seconds
        expr: |
          max by (job, project, vm) (holm_vm_last_backup_timestamp_seconds and on (job, instance) holm:source)
          or (holm:vm_last_backup_timestamp_seconds and on (job) holm:quorum == 0)

      # The VMs that each member listed in its last successful scrape.
      - record: holm:vm_last_listed
        expr: |
          group by (job, instance, node, id) (holm_vm_info)
          or (holm:vm_last_listed and on (job, instance) up == 0 and on (job, node) holm:node_up)

      # No metric counts failovers. A VM has failed over if it was on a node that is down, and is now on one that is up.
      - record: holm:vms_failed_over
        expr: |
          count by (job, node) (
            (holm:vm_last_listed and on (job, node) holm:node_up == 0)
            and on (job, id) (holm:vm_last_listed and on (job, node) holm:node_up == 1)
          )

      - alert: HolmNotScraped
        expr: max by (job) (up{job=~"holm(-.+)?"}) == 0 or absent(up{job=~"holm(-.+)?"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            Prometheus cannot scrape any node. The cluster is unreachable, or the scrape job is missing or wrong.
            Run `holm check`. If it succeeds, check the job's name, targets and token.

      - alert: HolmNoQuorum
        expr: holm:quorum == 0 and on (job) up == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Prometheus finds no leader that has contact with a majority of the voters. Without one, the cluster accepts
            no changes and failover VMs stop. Run `holm cluster status --stale`, and start the missing nodes.

      - alert: HolmNodeDown
        expr: holm:node_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            Node {{ $labels.node }} is down, because the leader has no contact with it. Check its power and network.
            Run `holm node show {{ $labels.node }}`.

      # Each node reports `holm_node_cpus` only for itself. A hung disk also removes it, but is reported as a condition.
      - alert: HolmNodeNotScraped
        expr: |
          holm:node_up == 1
          and on (job) holm:quorum == 1
          unless on (job, node) (holm_node_cpus or holm:node_conditions > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.node }} is up, but Prometheus receives no usage metrics from it.
            Run `holm node show {{ $labels.node }}`, and compare its address with the scrape targets.

      # The conditions of a node that is down are those of its last report.
      - alert: HolmNodeCondition
        expr: holm:node_conditions > 0 and on (job, node) holm:node_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.node }} reports a problem with its host.
            Run `holm node show {{ $labels.node }}` to see its conditions.

      - alert: HolmDiskFillingUp
        expr: |
          max by (job, node) (
            holm_node_disk_used_bytes / holm_node_disk_size_bytes > 0.85
            or (
              holm_node_disk_used_bytes / holm_node_disk_size_bytes > 0.6
              and predict_linear(holm_node_disk_used_bytes[1h], 4 * 3600) > holm_node_disk_size_bytes
            )
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            The file system that stores the VMs of node {{ $labels.node }} is filling up, and is
            {{ $value | humanizePercentage }} full.
            Run `holm vm top --node {{ $labels.node }} --all-projects --sort disk` to find the largest VMs.

      - alert: HolmVmFailed
        expr: holm:vms{status="ERROR"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} {{ if eq $value 1.0 }}VM has{{ else }}VMs have{{ end }} failed.
            Run `holm vm list --all-projects --status ERROR`.

      # The window keeps the alert visible if the node returns quickly.
      - alert: HolmVmFailedOver
        expr: max_over_time(holm:vms_failed_over[10m])
        labels:
          severity: info
        annotations:
          summary: >-
            {{ $value }} {{ if eq $value 1.0 }}VM was{{ else }}VMs were{{ end }} moved away from node
            {{ $labels.node }}, because it went down. Run `holm events` for the details.

      - alert: HolmVmWaiting
        expr: holm:vms_waiting > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} {{ if eq $value 1.0 }}VM is{{ else }}VMs are{{ end }} waiting for a node.
            Run `holm vm list --all-projects`, and then `holm vm explain VM` to see why each node was refused.

      - alert: HolmVmUnprotected
        expr: holm:vm_survives_failure == 0 unless holm:vm_resynchronising == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            VM {{ $labels.project }}/{{ $labels.vm }} has no usable second copy, and would not survive the failure of a
            node. Run `holm vm copies show {{ $labels.project }}/{{ $labels.vm }}`.

      - alert: HolmVmResyncSlow
        expr: holm:vm_resynchronising == 1
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: >-
            A copy of VM {{ $labels.project }}/{{ $labels.vm }} has been catching up for more than 4 hours.
            Run `holm vm copies show {{ $labels.project }}/{{ $labels.vm }}` to see its progress.

      - alert: HolmVmCopiesDiffer
        expr: holm:vm_copies_differing_bytes > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            The latest verification found differences between the copies of VM {{ $labels.project }}/{{ $labels.vm }}.
            After Holm has repaired them, run `holm vm copies verify {{ $labels.project }}/{{ $labels.vm }}`.

      - alert: HolmBackupTooOld
        expr: time() - holm:vm_last_backup_timestamp_seconds > 2 * 86400
        labels:
          severity: warning
        annotations:
          summary: >-
            The last backup of VM {{ $labels.project }}/{{ $labels.vm }} is older than 2 days.
            Check the job that makes it, and run `holm vm show {{ $labels.project }}/{{ $labels.vm }}`.
