# SPDX-License-Identifier: Apache-2.0
# Alert rules for p2posd, for Prometheus 2.26 or later. Add this file to rule_files in prometheus.yml.
# If a target has a label such as `service` or `name`, Prometheus renames that of a metric to `exported_service` or
# `exported_name`. The rules change it back.
groups:
  - name: p2pos
    rules:
      # A file of the textfile collector that nobody renews. Its content must not count.
      - record: p2pos:stale
        expr: max by (job, instance) ((time() - node_textfile_mtime_seconds{file=~".*p2pos[^/]*"} > 300) or (node_time_seconds - p2pos_status_timestamp_seconds > 150) or (p2pos_status_timestamp_seconds == p2pos_status_timestamp_seconds offset 5m))
      # A target is one of p2posd if its job has p2pos in its name, or if it has returned p2posd's metrics within a day.
      - record: p2pos:up
        expr: up{job=~".*p2pos.*"} or (up and on (job, instance) last_over_time(p2pos_members[1d]))
      - record: p2pos:silent
        expr: max by (job, instance) (p2pos:up == 0 or p2pos:stale or (p2pos:up unless on (job, instance) p2pos_members))
      - record: p2pos:healthy
        expr: (p2pos_node_state{state="healthy",exported_state=""} or p2pos_node_state{exported_state="healthy"}) == 1 unless on (job, instance) p2pos:stale
      - record: p2pos:voters_with_quorum
        expr: count by (job) (p2pos:healthy and on (job, instance) p2pos_node_voting == 1)
      - record: p2pos:actionable
        expr: label_replace(label_replace(label_replace(label_replace(p2pos_actionable_problems, "code", "$1", "exported_code", "(.+)"), "level", "$1", "exported_level", "(.+)"), "scope", "$1", "exported_scope", "(.+)"), "subject", "$1", "exported_subject", "(.+)") unless on (job, instance) p2pos:stale
      # p2posd decides which problems need an operator. One of the cluster counts once, with the number of servers that
      # report it. A non-voting member without quorum may only be waking up.
      - record: p2pos:problems
        expr: count by (job, code, level, subject) (p2pos:actionable{scope="cluster"} unless (p2pos:actionable{code="no_quorum"} and on (job, instance) p2pos_node_voting == 0 and on (job) p2pos:voters_with_quorum)) or p2pos:actionable{scope="server"}
      # A server without quorum may have missed the end of a pause. A service without a holder has its own rule.
      - record: p2pos:paused
        expr: label_replace(p2pos_service_paused == 1 and p2pos_service_stopped == 0 and p2pos_service_has_holder == 1, "service", "$1", "exported_service", "(.+)") and on (job, instance) p2pos:healthy

      # `make generated` writes the first list of codes in each rule, from the table of problems.
      - alert: P2posAllTargetsDown
        expr: max by (job) (p2pos:up) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "no p2posd of job {{ $labels.job }} has answered for 1 minute"
          description: "The whole cluster may be down. To find the cause, run on a server: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posalltargetsdown"
      - alert: P2posTargetDown
        expr: ((p2pos:silent unless on (job, instance) last_over_time(p2pos_node_voting[1d]) == 0) and on (job) count by (job) (p2pos:silent unless on (job, instance) last_over_time(p2pos_node_voting[1d]) == 0) > max by (job) (p2pos_voting_members - p2pos_voting_members_online unless on (job, instance) p2pos:stale)) or ((p2pos:silent and on (job, instance) last_over_time(p2pos_node_voting[1d]) == 0) and on (job) count by (job) (p2pos:silent and on (job, instance) last_over_time(p2pos_node_voting[1d]) == 0) > max by (job) (p2pos_members - p2pos_members_online - p2pos_voting_members + p2pos_voting_members_online unless on (job, instance) p2pos:stale))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus has had no metrics from {{ $labels.instance }} for 10 minutes, although it is online"
          description: "To find the cause, run there: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2postargetdown"
      - alert: P2posMetricsMissing
        expr: absent(p2pos_status_timestamp_seconds unless on (job, instance) p2pos:stale) unless on () p2pos:up == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus has had no current metrics of p2posd for 5 minutes"
          description: "Check the scrape configuration and the version of p2posd, and run on a server: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmetricsmissing"
      - alert: P2posNoQuorum
        expr: max by (job) (p2pos:problems{code=~"no_quorum|without_quorum"}) unless on (job) p2pos:problems{code=~"member_offline|membership_outdated"}
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} servers have had no quorum for 2 minutes"
          description: "Services that require quorum are stopped on them. To find the cause, run on a server: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnoquorum"
      - alert: P2posLeasesUnavailable
        expr: max by (job) (p2pos:problems{code=~"leases_unavailable"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} servers have been unable to get leases for 1 minute"
          description: "To find the cause and the fix: p2posctl explain"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasesunavailable"
      - alert: P2posNetworkDown
        expr: max by (job, network) (label_replace(p2pos:problems{code=~"network_down"}, "network", "$1", "subject", "(.*)"))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "network {{ $labels.network }} has not reached every member for 1 minute"
          description: "To find the members: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnetworkdown"
      - alert: P2posLeaseWithoutHolder
        expr: max by (job, lease) (label_replace(p2pos:problems{code=~"lease_vacant"}, "lease", "$1", "subject", "(.*)")) and on (job) (p2pos_leases_without_holder > 0 unless on (job, instance) p2pos:stale)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "the wanted lease {{ $labels.lease }} has had no known holder for 1 minute"
          description: "To find the cause: p2posctl lease list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasewithoutholder"
      - alert: P2posLeaseHolderLost
        expr: max by (job, lease) (label_replace(p2pos:problems{code=~"lease_vacant"}, "lease", "$1", "subject", "(.*)")) unless on (job) (p2pos_leases_without_holder > 0 unless on (job, instance) p2pos:stale) unless on (job, lease) (label_replace(p2pos_lease_has_holder, "lease", "$1", "exported_lease", "(.+)") == 1 unless on (job, instance) p2pos:stale)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "lease {{ $labels.lease }} has had no holder for 1 minute"
          description: "To find its last holder: p2posctl lease list; if it is no longer needed: p2posctl lease release NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleaseholderlost"
      - alert: P2posLeaseTermTooShort
        expr: label_replace(p2pos:problems{code=~"lease_lost_repeatedly|lease_network_slow"}, "type", "$1", "code", "(.*)")
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "a lease on {{ $labels.instance }} has a term that is too short ({{ $labels.type }})"
          description: "To find the lease and a term that would hold, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posleasetermtooshort"
      - alert: P2posServiceOutage
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"service_down"}, "service", "$1", "subject", "(.*)"))
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has been down for 10 seconds or more"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posserviceoutage"
      - alert: P2posServiceWithoutHolder
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"no_holder|no_candidate"} >= on (job) group_left () p2pos:voters_with_quorum, "service", "$1", "subject", "(.*)"))
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has had no holder for 30 seconds"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicewithoutholder"
      - alert: P2posServiceDown
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"service_failing|service_starting"} >= on (job) group_left () p2pos:voters_with_quorum, "service", "$1", "subject", "(.*)"))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "service {{ $labels.service }} has a holder, but has not been running for 2 minutes"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicedown"
      - alert: P2posServiceWithoutStandby
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"no_standby"} >= on (job) group_left () p2pos:voters_with_quorum, "service", "$1", "subject", "(.*)"))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} has had no ready standby for 10 minutes"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicewithoutstandby"
      - alert: P2posServiceFlapping
        expr: max by (job, service) (label_replace(p2pos_service_recent_failures, "service", "$1", "exported_service", "(.+)") unless on (job, instance) p2pos:stale) >= 4 unless on (job, service) label_replace(p2pos_service_down_seconds, "service", "$1", "exported_service", "(.+)") > 0
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} has failed over 4 times or more in 15 minutes"
          description: "To list the failovers and their causes: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posserviceflapping"
      - alert: P2posPausedServiceDown
        expr: max by (job, service) (label_replace(p2pos_service_up, "service", "$1", "exported_service", "(.+)") and p2pos:paused) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} is paused, and has not been running for 30 minutes"
          description: "If its maintenance is over: p2posctl service resume NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospausedservicedown"
      - alert: P2posServicePausedLong
        expr: max by (job, service) (p2pos:paused) unless on (job, service) ALERTS{alertname="P2posPausedServiceDown",alertstate="firing"}
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "service {{ $labels.service }} has been paused for 4 hours, so its health is not checked"
          description: "If its maintenance is over: p2posctl service resume NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicepausedlong"
      - alert: P2posServiceDefinitionsDiffer
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"definitions_differ"}, "service", "$1", "subject", "(.*)"))
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "the definition of service {{ $labels.service }} has differed between the nodes for 1 hour"
          description: "To compare them: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicedefinitionsdiffer"
      - alert: P2posServiceHookBehind
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"hook_failed|hook_pending"}, "service", "$1", "subject", "(.*)"))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the --on-change command of service {{ $labels.service }} has not succeeded on a server for 5 minutes"
          description: "To see the server and the error: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posservicehookbehind"
      - alert: P2posPostgresCommitsBlocked
        expr: max by (job, service) (label_replace(p2pos:problems{code=~"commits_blocked"}, "service", "$1", "subject", "(.*)"))
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "commits of {{ $labels.service }} wait for a synchronous standby"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgrescommitsblocked"
      - alert: P2posPostgresCopyStuck
        expr: (label_replace(p2pos_postgres_replay_stopped + p2pos_postgres_needs_rebuild, "service", "$1", "exported_service", "(.+)") > 0 unless on (job, instance) p2pos:stale) and on (job) p2pos:problems{code=~"copy_problem"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the copy of {{ $labels.service }} on {{ $labels.instance }} does not catch up"
          description: "To find the cause: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgrescopystuck"
      - alert: P2posPostgresPrerequisiteUnmet
        expr: (label_replace(p2pos_postgres_unmet_prerequisites > 0 unless (p2pos_postgres_replay_stopped + p2pos_postgres_needs_rebuild > 0), "service", "$1", "exported_service", "(.+)") unless on (job, instance) p2pos:stale) and on (job) p2pos:problems{code=~"copy_problem"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the copy of {{ $labels.service }} on {{ $labels.instance }} does not meet a prerequisite"
          description: "To see the fix: p2posctl service show NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2pospostgresprerequisiteunmet"
      - alert: P2posMessageQueueFull
        expr: p2pos:problems{code=~"message_queue_full"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a message queue on {{ $labels.instance }} has been full for 5 minutes"
          description: "To find the queue, run there: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmessagequeuefull"
      - alert: P2posJobFailed
        expr: max by (job, name) (label_replace(p2pos_job_last_failure_timestamp_seconds, "name", "$1", "exported_name", "(.+)")) > max by (job, name) (label_replace(p2pos_job_last_success_timestamp_seconds, "name", "$1", "exported_name", "(.+)"))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "the last run of job {{ $labels.name }} failed"
          description: "To see its node and exit code: p2posctl once --list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posjobfailed"
      - alert: P2posJobOverdue
        expr: max by (job, name) (label_replace(p2pos:problems{code=~"job_overdue"}, "name", "$1", "subject", "(.*)"))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "job {{ $labels.name }} has missed a run"
          description: "To see its last run: p2posctl once --list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posjoboverdue"
      - alert: P2posMemberDown
        expr: max by (job, member) (label_replace(p2pos:problems{code=~"member_offline"}, "member", "$1", "subject", "(.*)"))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "voter {{ $labels.member }} has been offline for 2 minutes"
          description: "To find the cause: p2posctl explain NAME"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posmemberdown"
      - alert: P2posNoSpareMember
        expr: max by (job) (p2pos:problems{code=~"no_tolerance"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "one more failure can end the quorum or a service"
          description: "To find the servers that must not fail: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posnosparemember"
      - alert: P2posProblem
        expr: p2pos:problems{code!~"no_quorum|leases_unavailable|no_holder|service_failing|commits_blocked|no_candidate|service_down|lease_vacant|without_quorum|service_starting|no_standby|definitions_differ|hook_failed|job_failed|network_down|lease_lost_repeatedly|lease_network_slow|no_tolerance|hook_pending|disk_full|storage_failed|membership_outdated|member_outdated|admin_proof_expired|admin_proof_ends|certificate|message_queue_full|member_behind|job_overdue|member_offline|keeps_ending"} unless (p2pos:problems{code="copy_problem"} and on (job) (p2pos_postgres_replay_stopped + p2pos_postgres_needs_rebuild > 0 or p2pos_postgres_unmet_prerequisites > 0)) unless (p2pos:problems{code="voter_unusable"} and on (job) p2pos:problems{code="disk_full"}) unless (p2pos:problems{code=~"member_cannot_restart|service_unconfirmed"} unless p2pos:problems offset 10m) unless (p2pos:problems{code=~"system_key_missing|system_key_old|tolerance_unknown"} unless p2pos:problems offset 55m)
        for: 5m
        labels:
          severity: "{{ $labels.level }}"
        annotations:
          summary: "{{ or $labels.instance $labels.job }} has had the problem {{ $labels.code }} for 5 minutes"
          description: "To see the problem and its remedy: p2posctl status"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posproblem"
      - alert: P2posAdminProofEnds
        expr: max by (job) (p2pos:problems{code=~"admin_proof_expired|admin_proof_ends"}) and on (job) (p2pos_admin_proof_expiry_timestamp_seconds > 0 and p2pos_admin_proof_expiry_timestamp_seconds - time() < 14 * 86400)
        labels:
          severity: warning
        annotations:
          summary: "the admin proof expires in less than 14 days"
          description: "An expired proof cannot sign membership changes. To renew it: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof; then: p2posctl member re-sign --admin-key @admin.key"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posadminproofends"
      - alert: P2posOtherAdminProofEnds
        expr: max by (job) (p2pos:problems{code=~"admin_proof_ends"}) unless on (job) (p2pos_admin_proof_expiry_timestamp_seconds > 0 and p2pos_admin_proof_expiry_timestamp_seconds - time() < 14 * 86400)
        labels:
          severity: warning
        annotations:
          summary: "the proof of an admin or an approver expires soon"
          description: "To see which one: p2posctl admin list"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2posotheradminproofends"
      - alert: P2posCertificateEnds
        expr: p2pos:problems{code=~"certificate"}
        labels:
          severity: warning
        annotations:
          summary: "the certificate of {{ $labels.instance }} is unusable, or expires soon"
          runbook_url: "file:///usr/share/doc/p2pos/docs/guides/runbook.md#p2poscertificateends"
      - alert: P2posListsDiffer
        expr: max by (job) (p2pos:problems{code=~"membership_outdated|member_outdated|member_behind"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a server does not accept the current membership"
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
        expr: max by (job, instance, reason) (label_replace(increase(p2pos_db_errors_total[15m]), "reason", "$1", "exported_reason", "(.+)") > 0) unless on (job, instance) p2pos:problems{code="disk_full"} or label_replace(p2pos:problems{code=~"disk_full|storage_failed"}, "reason", "$1", "code", "(.*)")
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
