# SPDX-License-Identifier: Apache-2.0
# Unit tests of the alert rules for leases, services and jobs, for `promtool test rules`. Node b is cut off, so its view alone
# must raise no service alert.
rule_files:
  - ../../packaging/grafana/alerts.yml
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'p2pos_members{instance="a"}'
        values: 1x70
      - series: 'p2pos_service_has_holder{instance="a",service="fine"}'
        values: 1x70
      - series: 'p2pos_service_up{instance="a",service="fine"}'
        values: 1x70
      - series: 'p2pos_service_standbys{instance="a",service="fine"}'
        values: 1x70
      - series: 'p2pos_service_failovers_total{instance="a",service="fine"}'
        values: 0x60 1 2 3x8
      - series: 'p2pos_service_has_holder{instance="b",service="fine"}'
        values: 0x70
      - series: 'p2pos_service_up{instance="b",service="fine"}'
        values: 0x70
      - series: 'p2pos_service_standbys{instance="b",service="fine"}'
        values: 0x70
      - series: 'p2pos_leases_available{instance="a"}'
        values: 1x70
      - series: 'p2pos_leases_available{instance="b"}'
        values: 0x70
      - series: 'p2pos_service_has_holder{instance="a",service="vacant"}'
        values: 0x70
      - series: 'p2pos_service_up{instance="a",service="vacant"}'
        values: 0x70
      - series: 'p2pos_service_standbys{instance="a",service="vacant"}'
        values: 0x70
      - series: 'p2pos_service_has_holder{instance="a",service="failing"}'
        values: 1x70
      - series: 'p2pos_service_up{instance="a",service="failing"}'
        values: 0x70
      - series: 'p2pos_service_up{instance="a",service="paused"}'
        values: 0x70
      - series: 'p2pos_service_has_holder{instance="a",service="stopped"}'
        values: 0x70
      - series: 'p2pos_service_stopped{instance="a",service="stopped"}'
        values: 1x70
      - series: 'p2pos_service_paused{instance="a",service="paused"}'
        values: 1x70
      - series: 'p2pos_service_up{instance="a",service="alone"}'
        values: 1x70
      - series: 'p2pos_service_standbys{instance="a",service="alone"}'
        values: 0x70
      - series: 'p2pos_service_failovers_total{instance="a",service="flapping"}'
        values: 0x60 1 2 3 4x7
      - series: 'p2pos_service_definitions_differ{instance="a",service="mixed"}'
        values: 1x70
      - series: 'p2pos_service_hooks_behind{instance="a",service="cache"}'
        values: 1x70
      - series: 'p2pos_postgres_commits_blocked{instance="a",service="db"}'
        values: 1x70
      - series: 'p2pos_postgres_commits_blocked{instance="b",service="db"}'
        values: 0x70
      - series: 'p2pos_postgres_replay_stopped{instance="b",service="db"}'
        values: 0x70
      - series: 'p2pos_postgres_needs_rebuild{instance="b",service="db"}'
        values: 1x70
      - series: 'p2pos_lease_has_holder{instance="a",lease="orphan"}'
        values: 0x70
      - series: 'p2pos_lease_has_holder{instance="a",lease="held"}'
        values: 1x70
      - series: 'p2pos_lease_has_holder{instance="b",lease="held"}'
        values: 0x70
    promql_expr_test:
      - expr: count by (alertname, instance, service, lease) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posLeasesUnavailable",instance="b"}'
            value: 1
          - labels: '{alertname="P2posLeaseHolderLost",lease="orphan"}'
            value: 1
          - labels: '{alertname="P2posServiceWithoutHolder",service="vacant"}'
            value: 1
          - labels: '{alertname="P2posServiceDown",service="failing"}'
            value: 1
          - labels: '{alertname="P2posServiceWithoutStandby",service="alone"}'
            value: 1
          - labels: '{alertname="P2posPostgresCommitsBlocked",instance="a",service="db"}'
            value: 1
          - labels: '{alertname="P2posPostgresCopyStuck",instance="b",service="db"}'
            value: 1
          - labels: '{alertname="P2posServiceFlapping",service="flapping"}'
            value: 1
          - labels: '{alertname="P2posServiceDefinitionsDiffer",service="mixed"}'
            value: 1
          - labels: '{alertname="P2posServiceHookBehind",service="cache"}'
            value: 1
  - interval: 1m
    input_series:
      - series: 'p2pos_members{instance="a"}'
        values: 1x70
      - series: 'p2pos_job_last_success_timestamp_seconds{instance="a",name="fine"}'
        values: 3000x70
      - series: 'p2pos_job_last_failure_timestamp_seconds{instance="a",name="fine"}'
        values: 1000x70
      - series: 'p2pos_job_longest_interval_seconds{instance="a",name="fine"}'
        values: 1000x70
      - series: 'p2pos_job_last_success_timestamp_seconds{instance="b",name="fine"}'
        values: 500x70
      - series: 'p2pos_job_last_failure_timestamp_seconds{instance="b",name="fine"}'
        values: 1000x70
      - series: 'p2pos_job_longest_interval_seconds{instance="b",name="fine"}'
        values: 1000x70
      - series: 'p2pos_job_last_success_timestamp_seconds{instance="a",name="failed"}'
        values: 3000x70
      - series: 'p2pos_job_last_failure_timestamp_seconds{instance="a",name="failed"}'
        values: 3600x70
      - series: 'p2pos_job_longest_interval_seconds{instance="a",name="failed"}'
        values: 1000x70
      - series: 'p2pos_job_last_success_timestamp_seconds{instance="a",name="late"}'
        values: 2000x70
      - series: 'p2pos_job_last_failure_timestamp_seconds{instance="a",name="late"}'
        values: 0x70
      - series: 'p2pos_job_longest_interval_seconds{instance="a",name="late"}'
        values: 1000x70
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posJobFailed",name="failed"}'
            value: 1
          - labels: '{alertname="P2posJobOverdue",name="late"}'
            value: 1
  - name: an outage is reported whatever the holders do, and a failover is not
    interval: 1m
    input_series:
      - series: 'p2pos_members{instance="a"}'
        values: 1x70
      - series: 'p2pos_service_down_seconds{instance="a",service="looping"}'
        values: 0x63 15 75 135
      - series: 'p2pos_service_has_holder{instance="a",service="looping"}'
        values: 1x63 0 1 0
      - series: 'p2pos_service_down_seconds{instance="b",service="looping"}'
        values: 0x70
      - series: 'p2pos_service_down_seconds{instance="a",service="fine"}'
        values: 0x70
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posServiceOutage",service="looping"}'
            value: 1
  - name: one target is down, then all, in a job of any name
    interval: 1m
    input_series:
      - series: 'up{job="ha",instance="a"}'
        values: 1x10 0x60
      - series: 'p2pos_members{job="ha",instance="a"}'
        values: 2x10 stale
      - series: 'up{job="ha",instance="b"}'
        values: 1x30 0x40
      - series: 'p2pos_members{job="ha",instance="b"}'
        values: 2x30 stale
      - series: 'up{job="other",instance="a"}'
        values: 1x20 0x50
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="P2posTargetDown",job="ha",instance="a"}'
            value: 1
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posAllTargetsDown",job="ha"}'
            value: 1
  - name: the targets have never answered
    interval: 1m
    input_series:
      - series: 'up{job="p2pos",instance="a"}'
        values: 0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posAllTargetsDown"}'
            value: 1
  - name: the targets have left the service discovery
    interval: 1m
    input_series:
      - series: 'up{job="p2pos",instance="a"}'
        values: 1x10 stale
      - series: 'p2pos_members{job="p2pos",instance="a"}'
        values: 1x10 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="P2posMetricsMissing"}'
            value: 1
  - name: only offline voters raise an alert
    interval: 1m
    input_series:
      - {series: 'p2pos_members{instance="workers"}', values: 9x20}
      - {series: 'p2pos_members_online{instance="workers"}', values: 3x20}
      - {series: 'p2pos_members_drained{instance="workers"}', values: 0x20}
      - {series: 'p2pos_voting_members{instance="workers"}', values: 3x20}
      - {series: 'p2pos_voting_members_online{instance="workers"}', values: 3x20}
      - {series: 'p2pos_voting_members_drained{instance="workers"}', values: 0x20}
      - {series: 'p2pos_members{instance="voter"}', values: 9x20}
      - {series: 'p2pos_members_online{instance="voter"}', values: 8x20}
      - {series: 'p2pos_members_drained{instance="voter"}', values: 0x20}
      - {series: 'p2pos_voting_members{instance="voter"}', values: 3x20}
      - {series: 'p2pos_voting_members_online{instance="voter"}', values: 2x20}
      - {series: 'p2pos_voting_members_drained{instance="voter"}', values: 0x20}
      - {series: 'p2pos_members{instance="older"}', values: 3x20}
      - {series: 'p2pos_members_online{instance="older"}', values: 2x20}
      - {series: 'p2pos_members_drained{instance="older"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="P2posMemberDown",instance="voter"}', value: 1}
          - {labels: '{alertname="P2posMemberDown",instance="older"}', value: 1}
          - {labels: '{alertname="P2posNoSpareMember",instance="voter"}', value: 1}
          - {labels: '{alertname="P2posNoSpareMember",instance="older"}', value: 1}
  - name: a short-lived certificate is reported only when its node says so
    interval: 1m
    input_series:
      - series: 'p2pos_autotls_certificate_expiry_timestamp_seconds{instance="fresh"}'
        values: 500000x5
      - series: 'p2pos_certificate_expiring{instance="fresh"}'
        values: 0x5
      - series: 'p2pos_certificate_expiring{instance="expiring"}'
        values: 1x5
      - series: 'p2pos_autotls_certificate_expiry_timestamp_seconds{instance="earlier-release"}'
        values: 500000x5
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="P2posCertificateEnds"})
        eval_time: 2m
        exp_samples:
          - labels: '{instance="expiring"}'
            value: 1
          - labels: '{instance="earlier-release"}'
            value: 1
  - name: an unmet prerequisite and a full queue are reported only if they last
    interval: 1m
    input_series:
      - series: 'p2pos_members{instance="a"}'
        values: 1x10
      - series: 'p2pos_postgres_unmet_prerequisites{instance="a",service="db"}'
        values: 2x10
      - series: 'p2pos_postgres_unmet_prerequisites{instance="b",service="db"}'
        values: 0x7 1x2
      - series: 'p2pos_message_queues_full{instance="a"}'
        values: 0x7 1x2
      - series: 'p2pos_message_queues_full{instance="b"}'
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="P2posPostgresPrerequisiteUnmet",instance="a"}'
            value: 1
          - labels: '{alertname="P2posMessageQueueFull",instance="b"}'
            value: 1
  - name: a term that is too short is reported, but not one slow minute or another alert
    interval: 1m
    input_series:
      - {series: 'p2pos_members{instance="a"}', values: 1x10}
      - {series: 'p2pos_alerts{instance="a",type="lease_lost_repeatedly"}', values: 1x10}
      - {series: 'p2pos_alerts{instance="b",type="lease_network_slow"}', values: 1x10}
      - {series: 'p2pos_alerts{instance="c",type="lease_network_slow"}', values: _x9 1 1}
      - {series: 'p2pos_alerts{instance="d",type="clock_skew"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="P2posLeaseTermTooShort",instance="a"}', value: 1}
          - {labels: '{alertname="P2posLeaseTermTooShort",instance="b"}', value: 1}
  - name: a problem is reported at its level, unless it is a note, is intended or has its own rule
    interval: 1m
    input_series:
      - {series: 'p2pos_members{instance="a"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="service_stuck",level="critical"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="of_a_later_release",level="warning"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="candidate_broken",level="warning"}', values: _x8 1 1 1}
      - {series: 'p2pos_problems{instance="a",code="change_lost",level="note"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="service_paused",level="warning"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="job_failed",level="warning"}', values: 1x10}
      - {series: 'p2pos_problems{instance="a",code="system_key_old",level="warning"}', values: 1x70}
    promql_expr_test:
      - expr: count by (alertname, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="P2posProblem",code="service_stuck",severity="critical"}', value: 1}
          - {labels: '{alertname="P2posProblem",code="of_a_later_release",severity="warning"}', value: 1}
      - expr: count by (code) (ALERTS{alertname="P2posProblem",alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{code="system_key_old"}', value: 1}
  - name: a server that must not fail is reported, unless another rule has the cause
    interval: 1m
    input_series:
      - {series: 'p2pos_voting_members{instance="relay"}', values: 3x5}
      - {series: 'p2pos_tolerated_failures{instance="relay"}', values: 0x5}
      - {series: 'p2pos_voting_members{instance="well"}', values: 3x5}
      - {series: 'p2pos_tolerated_failures{instance="well"}', values: 1x5}
      - {series: 'p2pos_voting_members{instance="pair"}', values: 2x5}
      - {series: 'p2pos_tolerated_failures{instance="pair"}', values: 0x5}
      - {series: 'p2pos_voting_members{instance="drain"}', values: 3x5}
      - {series: 'p2pos_tolerated_failures{instance="drain"}', values: 0x5}
      - {series: 'p2pos_problems{instance="drain",code="no_standby",level="warning"}', values: 1x5}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="P2posNoSpareMember",instance="relay"}', value: 1}
