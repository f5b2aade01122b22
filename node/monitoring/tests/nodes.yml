# Alerts about nodes. These tests set `holm:source` directly, and quorum.yml tests how it is chosen.
rule_files: [../rules.yml]

tests:
  - name: a node that is down raises one alert until it returns
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 1 0x9 1x9}
      - {series: 'holm_node_up{job="holm", instance="b", node="n3"}', values: 1 0x9 1x9}
    alert_rule_test:
      - eval_time: 2m
        alertname: HolmNodeDown
        exp_alerts: []
      - eval_time: 3m
        alertname: HolmNodeDown
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: critical}
            exp_annotations: &HolmNodeDown
              summary: >-
                Node n3 is down, because the leader has no contact with it. Check its power and network. Run `holm node
                show n3`.
      - eval_time: 10m
        alertname: HolmNodeNotScraped
        exp_alerts: []
      - eval_time: 11m
        alertname: HolmNodeDown
        exp_alerts: []

  - name: the removal of a node resolves its alert
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 0x4 stale}
    alert_rule_test:
      - eval_time: 4m
        alertname: HolmNodeDown
        exp_alerts:
          - exp_labels: {job: holm, node: n3, severity: critical}
            exp_annotations: *HolmNodeDown
      - eval_time: 5m
        alertname: HolmNodeDown
        exp_alerts: []

  - name: a node that is up must be scraped
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x20}
      - {series: 'holm_node_cpus{job="holm", instance="a", node="n1"}', values: 4x20}
    alert_rule_test:
      - eval_time: 4m
        alertname: HolmNodeNotScraped
        exp_alerts: []
      - eval_time: 5m
        alertname: HolmNodeNotScraped
        exp_alerts:
          - exp_labels: {job: holm, node: n2, severity: warning}
            exp_annotations:
              summary: >-
                Node n2 is up, but Prometheus receives no usage metrics from it. Run `holm node show n2`, and compare
                its address with the scrape targets.

  - name: a quorum loss is not also reported for each node
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x30}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x1 stale}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x20}
    alert_rule_test:
      - eval_time: 10m
        alertname: HolmNodeNotScraped
        exp_alerts: []

  - name: only the conditions of nodes that are up count
    interval: 1m
    input_series:
      - {series: 'up{job="holm", instance="a"}', values: 1x30}
      - {series: 'holm:source{job="holm", instance="a"}', values: 1x6 stale}
      - {series: 'holm_node_up{job="holm", instance="a", node="n1"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n2"}', values: 1x20}
      - {series: 'holm_node_up{job="holm", instance="a", node="n3"}', values: 0x20}
      - {series: 'holm_node_conditions{job="holm", instance="a", node="n1"}', values: 2x20}
      - {series: 'holm_node_conditions{job="holm", instance="a", node="n2"}', values: 0x20}
      - {series: 'holm_node_conditions{job="holm", instance="a", node="n3"}', values: 1x20}
      - {series: 'holm_node_conditions{job="holm", instance="b", node="n2"}', values: 1x20}
      - {series: 'holm_node_cpus{job="holm", instance="b", node="n2"}', values: 4x20}
    alert_rule_test:
      - eval_time: 4m
        alertname: HolmNodeCondition
        exp_alerts: []
      - eval_time: 5m
        alertname: HolmNodeCondition
        exp_alerts:
          - exp_labels: {job: holm, node: n1, severity: warning}
            exp_annotations: &HolmNodeCondition
              summary: >-
                Node n1 reports a problem with its host. Run `holm node show n1` to see its conditions.
      - eval_time: 5m
        alertname: HolmNodeNotScraped
        exp_alerts: []
      - eval_time: 15m
        alertname: HolmNodeCondition
        exp_alerts:
          - exp_labels: {job: holm, node: n1, severity: warning}
            exp_annotations: *HolmNodeCondition

  - name: a disk above 85% is reported
    interval: 1m
    input_series:
      - {series: 'holm_node_disk_used_bytes{job="holm", instance="a", node="n1"}', values: 860x60}
      - {series: 'holm_node_disk_size_bytes{job="holm", instance="a", node="n1"}', values: 1000x60}
      - {series: 'holm_node_disk_used_bytes{job="holm", instance="b", node="n2"}', values: 840x60}
      - {series: 'holm_node_disk_size_bytes{job="holm", instance="b", node="n2"}', values: 1000x60}
    alert_rule_test:
      - eval_time: 14m
        alertname: HolmDiskFillingUp
        exp_alerts: []
      - eval_time: 15m
        alertname: HolmDiskFillingUp
        exp_alerts:
          - exp_labels: {job: holm, node: n1, severity: warning}
            exp_annotations:
              summary: >-
                The file system that stores the VMs of node n1 is filling up, and is 86% full. Run `holm vm top --node
                n1 --all-projects --sort disk` to find the largest VMs.

  - name: a disk above 60% is reported if it will be full within four hours
    interval: 1m
    input_series:
      - {series: 'holm_node_disk_used_bytes{job="holm", instance="a", node="n1"}', values: 600+2x60}
      - {series: 'holm_node_disk_size_bytes{job="holm", instance="a", node="n1"}', values: 1000x60}
      - {series: 'holm_node_disk_used_bytes{job="holm", instance="b", node="n2"}', values: 600+1x60}
      - {series: 'holm_node_disk_size_bytes{job="holm", instance="b", node="n2"}', values: 1000x60}
      - {series: 'holm_node_disk_used_bytes{job="holm", instance="c", node="n3"}', values: 100+5x60}
      - {series: 'holm_node_disk_size_bytes{job="holm", instance="c", node="n3"}', values: 1000x60}
    alert_rule_test:
      - eval_time: 60m
        alertname: HolmDiskFillingUp
        exp_alerts:
          - exp_labels: {job: holm, node: n1, severity: warning}
            exp_annotations:
              summary: >-
                The file system that stores the VMs of node n1 is filling up, and is 72% full. Run `holm vm top --node
                n1 --all-projects --sort disk` to find the largest VMs.
