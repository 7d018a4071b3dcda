# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for p2posd. Add this file to rule_files in prometheus.yml.
groups:
  - name: p2pos
    rules:
      # The other rules are silent without data. A target is one of p2posd if its job has p2pos in its name, or if it
      # has returned the metrics of p2posd within the last day.
      - alert: P2posAllTargetsDown
        expr: max by (job) (up{job=~".*p2pos.*"} or (up and on (job, instance) last_over_time(p2pos_members[1d]))) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "no p2posd of job {{ $labels.job }} has answered for 1 minute"
          description: "The whole cluster may be down. To find the cause, run on a server: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posalltargetsdown"
      - alert: P2posTargetDown
        expr: (up{job=~".*p2pos.*"} or (up and on (job, instance) last_over_time(p2pos_members[1d]))) == 0 and on (job) p2pos_members
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "p2posd on {{ $labels.instance }} has not answered for 10 minutes"
          description: "To find the cause, run there: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2postargetdown"
      # For targets that have left the service discovery, and for the textfile collector.
      - alert: P2posMetricsMissing
        expr: absent(p2pos_members) unless on () (up{job=~".*p2pos.*"} or (up and on (job, instance) last_over_time(p2pos_members[1d]))) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus has had no metrics of p2posd for 5 minutes"
          description: "Check the scrape configuration, and run on a server: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmetricsmissing"
      - alert: P2posNoQuorum
        expr: p2pos_node_state{state="healthy"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has had no quorum for 2 minutes"
          description: "Services that require quorum are stopped on this node. To find the cause, run there: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnoquorum"
      - alert: P2posLeasesUnavailable
        expr: p2pos_leases_available == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has been unable to get leases for 1 minute"
          description: "To find the cause and the fix, run there: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasesunavailable"
      - alert: P2posNetworkDown
        expr: p2pos_network_paths_down > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Network {{ $labels.network }} has not reached every member from {{ $labels.instance }} for 1 minute"
          description: "To find the members, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnetworkdown"
      - alert: P2posLeaseWithoutHolder
        expr: p2pos_leases_without_holder > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has known no holder of a wanted lease for 1 minute"
          description: "To find the lease and the cause, run there: p2posctl lease list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasewithoutholder"
      - alert: P2posLeaseHolderLost
        expr: max without (instance) (p2pos_lease_has_holder) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "lease {{ $labels.lease }} has had no holder for 1 minute"
          description: "To find its last holder: p2posctl lease list; if it is no longer needed: p2posctl lease release NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleaseholderlost"
      - alert: P2posLeaseTermTooShort
        expr: p2pos_alerts{type=~"lease_lost_repeatedly|lease_network_slow"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "a lease on {{ $labels.instance }} has a term that is too short ({{ $labels.type }})"
          description: "To find the lease and a term that would hold, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasetermtooshort"
      - alert: P2posServiceOutage
        expr: max without (instance) (p2pos_service_down_seconds) > 0
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has been down for {{ $value | humanizeDuration }}"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posserviceoutage"
      - alert: P2posServiceWithoutHolder
        expr: max without (instance) (p2pos_service_has_holder) == 0 unless max without (instance) (p2pos_service_stopped) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has had no holder for 30 seconds"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicewithoutholder"
      - alert: P2posServiceDown
        expr: max without (instance) (p2pos_service_up) == 0 unless max without (instance) (p2pos_service_has_holder) == 0 unless max without (instance) (p2pos_service_paused) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has a holder, but has not been running for 2 minutes"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicedown"
      - alert: P2posServiceWithoutStandby
        expr: max without (instance) (p2pos_service_standbys) == 0 and max without (instance) (p2pos_service_up) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} has had no ready standby for 10 minutes"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicewithoutstandby"
      - alert: P2posServiceFlapping
        expr: max without (instance) (increase(p2pos_service_failovers_total[15m])) > 3.5
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} changed its holder 4 times or more in 15 minutes"
          description: "To list the failovers and their causes: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posserviceflapping"
      - alert: P2posServiceDefinitionsDiffer
        expr: max without (instance) (p2pos_service_definitions_differ) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "the definition of service {{ $labels.service }} has differed between the nodes for 1 hour"
          description: "To compare them: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicedefinitionsdiffer"
      - alert: P2posServiceHookBehind
        expr: max without (instance) (p2pos_service_hooks_behind) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the --on-change command of service {{ $labels.service }} has not succeeded on a server for 5 minutes"
          description: "To see the server and the error: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicehookbehind"
      - alert: P2posPostgresCommitsBlocked
        expr: p2pos_postgres_commits_blocked == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "commits of {{ $labels.service }} wait for a synchronous standby"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgrescommitsblocked"
      - alert: P2posPostgresCopyStuck
        expr: p2pos_postgres_replay_stopped + p2pos_postgres_needs_rebuild > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the copy of {{ $labels.service }} on {{ $labels.instance }} does not catch up"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgrescopystuck"
      - alert: P2posPostgresPrerequisiteUnmet
        expr: p2pos_postgres_unmet_prerequisites > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the copy of {{ $labels.service }} on {{ $labels.instance }} does not meet a prerequisite"
          description: "To see the fix: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgresprerequisiteunmet"
      - alert: P2posMessageQueueFull
        expr: p2pos_message_queues_full > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a message queue on {{ $labels.instance }} has been full for 5 minutes"
          description: "To find the queue, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmessagequeuefull"
      - alert: P2posJobFailed
        expr: max without (instance) (p2pos_job_last_failure_timestamp_seconds) > max without (instance) (p2pos_job_last_success_timestamp_seconds)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "the last run of job {{ $labels.name }} failed"
          description: "To see its node and exit code: p2posctl once --list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posjobfailed"
      - alert: P2posJobOverdue
        expr: time() - max without (instance) (p2pos_job_last_success_timestamp_seconds) > 1.5 * max without (instance) (p2pos_job_longest_interval_seconds)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "job {{ $labels.name }} has not succeeded for longer than usual"
          description: "To see its last run: p2posctl once --list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posjoboverdue"
      # Only voters count in these two rules. The terms with p2pos_members are for earlier releases, in which all members vote.
      - alert: P2posMemberDown
        expr: p2pos_voting_members_online + p2pos_voting_members_drained < p2pos_voting_members or (p2pos_members_online + p2pos_members_drained < p2pos_members unless p2pos_voting_members)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has reported a member offline for 10 minutes"
          description: "To find the member: p2posctl member list; to find the cause: p2posctl explain PEER"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmemberdown"
      # The last term adds the forecast, unless another rule reports the cause.
      - alert: P2posNoSpareMember
        expr: (p2pos_voting_members > 2 and p2pos_voting_members_online <= floor(p2pos_voting_members / 2) + 1) or (p2pos_members > 2 and p2pos_members_online <= floor(p2pos_members / 2) + 1 unless p2pos_voting_members) or (p2pos_tolerated_failures == 0 and p2pos_voting_members > 2 unless ignoring (code, level) (p2pos_problems{level="critical"} or p2pos_problems{code=~"unconfigured|no_standby|tolerance_unknown"}))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot tolerate another member failure without losing quorum or a service"
          description: "To find the servers that must not fail, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnosparemember"
      # The excluded problems have their own rules, or are intended. Those with an offset must last longer.
      # `make generated` writes the expression.
      - alert: P2posProblem
        expr: p2pos_problems{level!="note",code!~"unconfigured|no_quorum|leases_unavailable|no_holder|service_failing|commits_blocked|no_candidate|service_down|lease_vacant|without_quorum|service_starting|no_standby|service_stopped|service_paused|definitions_differ|hook_failed|job_failed|network_down|lease_lost_repeatedly|lease_network_slow|no_tolerance|hook_pending|membership_outdated|admin_proof_expired|admin_proof_ends|message_queue_full"} > 0 unless (p2pos_problems{code=~"service_unconfirmed"} unless p2pos_problems offset 10m) unless (p2pos_problems{code=~"system_key_missing|system_key_old|tolerance_unknown"} unless p2pos_problems offset 55m)
        for: 5m
        labels:
          severity: "{{ $labels.level }}"
        annotations:
          summary: "{{ $labels.instance }} has reported the problem {{ $labels.code }} for 5 minutes"
          description: "To see the problem and its remedy, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posproblem"
      - alert: P2posAdminProofEnds
        expr: p2pos_admin_proof_expiry_timestamp_seconds > 0 and p2pos_admin_proof_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "the admin proof expires in less than 14 days"
          description: "An expired proof cannot sign membership changes. To renew it: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof; then: p2posctl member rollback 0 --admin-key @admin.key"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posadminproofends"
      - alert: P2posOtherAdminProofEnds
        expr: p2pos_admin_proofs_expiring > 0
        labels:
          severity: warning
        annotations:
          summary: "the proof of an admin or an approver expires soon"
          description: "To see which one: p2posctl admin list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posotheradminproofends"
      # The second half is for earlier releases.
      - alert: P2posCertificateEnds
        expr: p2pos_certificate_expiring == 1 or (p2pos_autotls_certificate_expiry_timestamp_seconds > 0 and p2pos_autotls_certificate_expiry_timestamp_seconds - time() < 14 * 86400 unless p2pos_certificate_expiring)
        labels:
          severity: warning
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires soon, or has expired"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2poscertificateends"
      - alert: P2posListsDiffer
        expr: max(p2pos_membership_issued_timestamp_seconds) - min(p2pos_membership_issued_timestamp_seconds > 0) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "nodes have different membership snapshots"
          description: "To find the node that is behind, run on each node: p2posctl member history"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2poslistsdiffer"
      - alert: P2posRestarted
        expr: changes(process_start_time_seconds{job=~".*p2pos.*"}[15m]) > 2 or resets(p2pos_event_loop_lag_seconds_count[15m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "p2posd on {{ $labels.instance }} restarted more than twice in 15 minutes"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posrestarted"
      - alert: P2posLoopLag
        expr: histogram_quantile(0.99, rate(p2pos_event_loop_lag_seconds_bucket[5m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the event loop of p2posd on {{ $labels.instance }} lags by more than 100 ms; the host may be overloaded"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2poslooplag"
      - alert: P2posStorageFails
        expr: increase(p2pos_db_errors_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "database errors on {{ $labels.instance }} ({{ $labels.reason }})"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posstoragefails"
      - alert: P2posUdpBufferSmall
        expr: p2pos_udp_receive_buffer_bytes > 0 and p2pos_udp_receive_buffer_bytes < 7340032
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "the UDP receive buffer of {{ $labels.instance }} is smaller than the 7 MiB that p2posd requests for QUIC"
          description: "To see the sysctl setting that fixes this: p2posctl doctor"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posudpbuffersmall"
      - alert: P2posUpdatesStopped
        expr: p2pos_update_last_check_timestamp_seconds > 0 and time() - p2pos_update_last_check_timestamp_seconds > 3 * 86400
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not fetched a valid release manifest for 3 days"
          description: "To find the cause: journalctl -u p2pos-update"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posupdatesstopped"
