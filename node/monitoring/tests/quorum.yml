# Quorum, and the choice of the node that the cluster state is read from. Instances a to d are the nodes n1 to n4.
rule_files: [../rules.yml]

tests:
  - name: a leader with one of two followers has a quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 600x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []
      - eval_time: 5m
        alertname: HolmNotScraped
        exp_alerts: []

  - name: a single node has a quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []

  - name: a leader without followers has no quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 0 0 60+60x18}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 0 0 60+60x18}
    alert_rule_test:
      - eval_time: 2m
        alertname: HolmNoQuorum
        exp_alerts: []
      - eval_time: 3m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: &HolmNoQuorum
              summary: >-
                Prometheus finds no leader that has contact with a majority of the voters. Without one, the cluster
                accepts no changes and failover VMs stop. Run `holm cluster status --stale`, and start the missing
                nodes.
      - eval_time: 5m
        alertname: HolmNotScraped
        exp_alerts: []

  - name: a lone follower that still names its leader has no quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum

  - name: nodes that cannot elect a leader raise one alert
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_raft_term{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="b"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="b"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="b"}', values: 0x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum

  - name: nodes that are all cut off from each other have no quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 600x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 600x20}
      - {series: 'up{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="b"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="b"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="b"}', values: 0x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum

  - name: a learner does not replace a voter
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 600x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 600x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="4"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n4"}', values: 1x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum

  - name: the loss of a learner and one voter keeps the quorum
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 600x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="4"}', values: 600x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n4"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []

  - name: a former leader that is cut off neither raises nor hides an alert
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 600x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="3"}', values: 600x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 0x20}
      - {series: 'up{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm", instance="b"}', values: 2x20}
      - {series: 'holm_raft_term{job="holm", instance="b"}', values: 2x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="b"}', values: 60x20}
      - {series: 'holm_raft_voters{job="holm", instance="b"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="b", node_id="3"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="b", node="n1"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="b", node="n3"}', values: 1x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 2x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 2x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 60x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="c", node="n1"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="c", node="n3"}', values: 1x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []
      - eval_time: 5m
        alertname: HolmNodeDown
        exp_alerts:
          - exp_labels: {job: holm, node: n1, severity: critical}
            exp_annotations:
              summary: >-
                Node n1 is down, because the leader has no contact with it. Check its power and network. Run `holm node
                show n1`.

  - name: the newest follower replaces a leader that cannot be scraped
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 0x20}
      - {series: 'up{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="b"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="b"}', values: 40x20}
      - {series: 'holm_raft_voters{job="holm", instance="b"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="b"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="b", node="n1"}', values: 0x20}
      - {series: 'holm_vms_waiting{job="holm", instance="b"}', values: 0x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="c", node="n1"}', values: 1x20}
      - {series: 'holm_vms_waiting{job="holm", instance="c"}', values: 1x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []
      - eval_time: 5m
        alertname: HolmNodeDown
        exp_alerts: []
      - eval_time: 10m
        alertname: HolmVmWaiting
        exp_alerts:
          - exp_labels: {job: holm, severity: warning}
            exp_annotations:
              summary: >-
                1 VM is waiting for a node. Run `holm vm list --all-projects`, and then `holm vm explain VM` to see why
                each node was refused.

  - name: an outdated survivor does not resolve an alert
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x4 0x20}
      - {series: 'holm_raft_leading{job="holm", instance="a"}', values: 1x4 stale}
      - {series: 'holm_raft_leader{job="holm", instance="a"}', values: 1x4 stale}
      - {series: 'holm_raft_term{job="holm", instance="a"}', values: 1x4 stale}
      - {series: 'holm_raft_applied_index{job="holm", instance="a"}', values: 50x4 stale}
      - {series: 'holm_raft_voters{job="holm", instance="a"}', values: 3x4 stale}
      - {series: 'holm_raft_learners{job="holm", instance="a"}', values: 0x4 stale}
      - {series: 'holm_raft_silent_seconds{job="holm", instance="a", node_id="2"}', values: 0x4 stale}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x4 stale}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 0x4 stale}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 10x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="c", node="n2"}', values: 0x20}
      - {series: 'holm_node_up{job="holm", instance="c", node="n3"}', values: 1x20}
    alert_rule_test:
      - eval_time: 15m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum
      - eval_time: 15m
        alertname: HolmNodeDown
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: critical}
            exp_annotations:
              summary: >-
                Node n3 is down, because the leader has no contact with it. Check its power and network. Run `holm node
                show n3`.

  - name: a healthy cluster does not hide the quorum loss of another
    interval: 1m
    input_series:
      - {series: 'up{job="holm-shop", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm-shop", instance="a"}', values: 1x20}
      - {series: 'holm_raft_leader{job="holm-shop", instance="a"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm-shop", instance="a"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm-shop", instance="a"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm-shop", instance="a"}', values: 1x20}
      - {series: 'holm_raft_learners{job="holm-shop", instance="a"}', values: 0x20}
      - {series: 'up{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_leading{job="holm", instance="c"}', values: 0x20}
      - {series: 'holm_raft_leader{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_term{job="holm", instance="c"}', values: 1x20}
      - {series: 'holm_raft_applied_index{job="holm", instance="c"}', values: 50x20}
      - {series: 'holm_raft_voters{job="holm", instance="c"}', values: 3x20}
      - {series: 'holm_raft_learners{job="holm", instance="c"}', values: 0x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: *HolmNoQuorum

  - name: an unreachable cluster is not reported as a quorum loss
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 0x20}
      - {series: 'up{job="holm", instance="b"}', values: 0x20}
      - {series: 'up{job="other", instance="x"}', values: 0x20}
    alert_rule_test:
      - eval_time: 1m
        alertname: HolmNotScraped
        exp_alerts: []
      - eval_time: 2m
        alertname: HolmNotScraped
        exp_alerts:
          - exp_labels: {job: holm, severity: critical}
            exp_annotations: &HolmNotScraped
              summary: >-
                Prometheus cannot scrape any node. The cluster is unreachable, or the scrape job is missing or wrong.
                Run `holm check`. If it succeeds, check the job's name, targets and token.
      - eval_time: 5m
        alertname: HolmNoQuorum
        exp_alerts: []

  - name: a missing scrape job is reported
    interval: 1m
    input_series:
      - {series: 'up{job="other", instance="x"}', values: 1x20}
    alert_rule_test:
      - eval_time: 2m
        alertname: HolmNotScraped
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: *HolmNotScraped
