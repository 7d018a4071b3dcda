# SPDX-License-Identifier: Apache-2.0
"""The fault matrix: maps each row of docs/internals/reliability.md 3.2 to the tests that cover it.

`test_x.Class.test` is a test of real processes, in this folder or in tests/e2e. `unit.FOLDERS.test_x.name` and
`sim.x.name` are C tests, and `bats.file.words_of_the_name` is a test in tests/bats. README.md lists the faults that
are not tested.
"""
from typing import NamedTuple


class Row(NamedTuple):
    fault: str
    tests: tuple[str, ...]


def row(fault: str, tests: str) -> Row:
    return Row(fault, tuple(tests.split()))


ROWS = {
    1: row("killed at any moment", """
        test_durability.KillSweep.test_while_a_list_is_taken
        test_durability.KillSweep.test_while_it_starts_and_while_it_stops
        test_durability.KillSweep.test_while_it_is_pushed_by_another_node
        test_membership.Floor.test_what_was_acknowledged_survives_kill_9
        test_config.Restarts.test_a_member_keeps_its_place_over_twenty_kills
        unit.daemon.store.test_damage.a_kill_at_any_instant_loses_nothing_acknowledged
        unit.daemon.sys.test_secrets.a_killed_first_start_leaves_no_broken_key
        unit.config.test_file.a_kill_leaves_the_old_or_the_new_file
        sim.restart.killed_at_any_store_it_catches_up
        sim.restart.killed_at_random_moments_nothing_is_lost"""),
    2: row("power failure", """
        unit.daemon.store.test_power.no_acknowledged_write_is_lost_in_a_power_failure"""),
    3: row("fsync fails", """
        test_durability.FailedSync.test_one_failure_is_mended_and_nothing_acknowledged_is_lost
        test_durability.FailedSync.test_one_that_lasts_ends_the_node_with_73_and_no_acknowledgement
        unit.daemon.store.test_damage.storage_that_is_gone_for_good_is_fatal"""),
    4: row("disk full or read-only", """
        test_durability.FullDisk.test_no_acknowledgement_while_nothing_can_be_written_and_all_is_well_after
        test_start.Start.test_a_node_starts_on_a_full_disk
        test_disk.IdleVoter.test_a_voter_counts_only_while_its_file_system_takes_writes
        test_disk.SmallDisk.test_snapshots_are_still_accepted_when_another_program_fills_the_disk
        test_disk.SmallDisk.test_a_disk_that_becomes_read_only_ends_the_node_with_73
        test_advice_explain.Machine.test_the_fixes_for_a_full_disk_work
        test_advice_explain.Machine.test_the_fix_for_a_read_only_disk_works"""),
    5: row("corrupt database", """
        test_config.Start.test_a_damaged_database_is_put_aside
        unit.daemon.store.test_damage.any_flipped_byte_is_survived
        unit.daemon.store.test_damage.a_ruined_file_is_moved_aside_and_the_floor_stays
        unit.daemon.store.test_damage.damage_while_running_begins_a_new_database
        unit.daemon.store.test_schema.a_foreign_database_under_our_number_is_moved_aside"""),
    6: row("an old database backup is restored", """
        test_membership.Floor.test_an_older_backup_of_the_database_does_not_bring_old_members_back
        test_membership.Floor.test_the_floor_outlives_the_database
        unit.daemon.store.test_damage.an_older_backup_in_its_place_is_below_the_floor
        sim.restart.without_its_list_it_takes_nothing_below_the_floor"""),
    7: row("database and floor file are lost", """
        test_disk.LostDatabase.test_a_node_without_database_and_floor_fetches_the_membership_again
        unit.daemon.store.test_damage.without_the_side_file_the_database_counts
        sim.restart.without_its_disk_it_joins_anew"""),
    8: row("torn write to the floor file", """
        unit.daemon.store.test_floor.a_torn_slot_costs_only_itself
        unit.daemon.store.test_power.no_acknowledged_write_is_lost_in_a_power_failure"""),
    9: row("another process locks the database", """
        test_config.Start.test_a_second_daemon_on_one_directory_is_73
        test_disk.LockedDatabase.test_the_node_waits_for_the_lock_of_another_process
        unit.daemon.store.test_store.observations_that_the_disk_does_not_take_are_waiting"""),
    10: row("slow disk", """
        test_disk.SlowDisk.test_a_slow_sync_delays_the_acknowledgement_but_not_the_event_loop"""),
    11: row("the clock steps forward by a day", """
        test_wall_clock.Jumps.test_a_node_recovers_from_a_clock_jump_of_a_day_ahead
        test_clock.Clock.test_ten_minutes_ahead_everybody_knows
        test_clock.Clock.test_a_day_ahead_it_is_still_met_over_quic
        sim.convergence.a_wrong_clock_is_noticed_and_costs_nobody_its_place"""),
    12: row("the clock steps back by a day", """
        test_wall_clock.Jumps.test_a_node_recovers_from_a_clock_jump_of_a_day_back
        test_clock.Clock.test_a_day_behind_it_knows_and_keeps_its_place
        test_clock.Clock.test_a_cluster_made_while_the_clock_was_ahead_goes_on"""),
    13: row("the years 1969, 2038 and 9999", """
        test_wall_clock.Years.test_a_cluster_works_in_1970_2038_2106_and_9998
        unit.proto.base.test_rfc3339.everything_else_is_refused
        unit.proto.base.test_rfc3339.an_instant_out_of_range_is_printed_as_the_nearer_end"""),
    14: row("the host was suspended", """
        test_wall_clock.Sleep.test_a_host_suspended_for_two_hours_causes_no_false_deaths
        test_lease.Faults.test_a_suspended_holder_stops_its_command_on_resume
        sim.liveness.a_node_that_slept_accuses_nobody"""),
    15: row("DNS is down, slow or broken", """
        test_dns.Resolve.test_nested_names_are_followed_and_loops_are_cut
        test_dns.Resolve.test_malformed_records_are_skipped_and_named
        test_dns.Resolve.test_hundreds_of_records_are_cut_and_said_so
        test_dns.Resolve.test_nothing_there_and_nobody_there
        test_dns.Join.test_a_cluster_that_knows_itself_by_its_name_only
        test_dns.Join.test_a_name_in_a_multiaddr_entry_and_a_first_server_that_is_dead
        test_doh.Doh.test_doh_resolves_names_when_the_name_servers_are_down_or_silent
        unit.daemon.io.test_ares_dns.each_failure_has_its_name
        unit.daemon.io.test_ares_dns.silence_ends_at_the_time_limit
        unit.daemon.io.test_ares_dns.a_message_cut_anywhere_yields_its_complete_records"""),
    16: row("forged DNS responses", """
        test_dns.Join.test_a_poisoned_name_leads_nowhere
        unit.daemon.net.test_dialer.somebody_else_at_the_address_is_a_mismatch"""),
    17: row("a peer vanishes without closing", """
        test_links.Links.test_a_silently_disconnected_member_is_detected_in_four_seconds
        sim.liveness.a_vanished_machine_is_known_within_seconds"""),
    18: row("asymmetric partition", """
        test_links.Links.test_an_asymmetric_partition_of_any_pair_causes_no_false_deaths
        test_faults.Faults.test_one_way_cut_is_seen_from_both_sides_and_does_not_flap
        sim.partition.a_one_way_cut_is_agreed_on_and_does_not_flap"""),
    19: row("network partition", """
        test_faults.Faults.test_partition_two_and_three_and_heal
        sim.partition.a_split_is_noticed_in_five_seconds_and_healed_in_ten
        sim.partition.a_bridge_node_joins_two_halves
        sim.partition.in_a_ring_answers_come_by_way_of_one_neighbour
        sim.partition.random_partitions_always_heal
        sim.mixed.healthy_is_reported_exactly_with_quorum"""),
    20: row("30 % packet loss", """
        test_faults.Faults.test_thirty_percent_loss_and_nobody_is_declared_dead
        sim.convergence.with_a_third_of_packets_lost_it_takes_ten_seconds
        sim.liveness.nobody_dies_of_lost_packets"""),
    21: row("reordered, duplicated or corrupted packets", """
        test_wire.ImpairedLinks.test_a_cluster_tolerates_reordering_duplication_and_corruption
        test_wire.Seeds.test_the_same_seed_gives_the_same_faults
        unit.proto.conn.test_over_quic.a_changed_datagram_is_as_good_as_lost"""),
    22: row("500 ms of latency, full buffers", """
        test_wire.ImpairedLinks.test_a_cluster_tolerates_high_latency_and_low_bandwidth
        sim.liveness.slow_links_kill_nobody"""),
    23: row("MTU black hole", """
        test_wire.ImpairedLinks.test_a_cluster_tolerates_an_mtu_black_hole
        test_transports.Blocked.test_a_path_that_drops_large_datagrams_still_carries_everything
        unit.daemon.net.test_quic.a_forged_report_only_makes_us_ask"""),
    24: row("UDP is blocked", """
        test_transports.Blocked.test_without_udp_the_cluster_lives_over_tcp
        test_transports.Blocked.test_udp_that_dies_later_is_replaced
        unit.daemon.net.test_quic.udp_that_is_blocked_costs_a_quarter_of_a_second_not_the_connection"""),
    25: row("members change address", """
        test_links.Links.test_a_member_is_reached_after_its_address_changes
        test_address_changes.Renumbered.test_the_mesh_recovers_when_two_of_three_addresses_change
        test_nat.BehindNat.test_members_behind_nat_connect_and_survive_the_loss_of_a_relay
        sim.renumber.three_of_five_machines_are_renumbered"""),
    26: row("no file descriptors left", """
        test_hostile.Descriptors.test_without_descriptors_members_stay_and_control_answers
        unit.daemon.io.test_uv_tcp.out_of_descriptors_newcomers_are_closed_and_the_rest_goes_on"""),
    27: row("out of memory", """
        test_process.Memory.test_a_failed_allocation_ends_the_process_or_one_operation_cleanly"""),
    28: row("little memory and many guests", """
        test_process.Memory.test_a_connection_flood_fits_into_128_mib
        test_hostile.Door.test_memory_and_descriptors_stay_flat
        unit.daemon.net.test_swarm.short_of_memory_guests_go_first"""),
    29: row("slow unauthenticated peers", """
        test_hostile.Door.test_a_hundred_slow_talkers_do_not_keep_a_member_out
        unit.daemon.net.test_swarm.a_silent_stranger_is_closed_at_the_first_byte_deadline
        unit.daemon.net.test_swarm.a_slow_loris_is_closed_after_fifteen_seconds_in_all
        unit.daemon.net.test_ask.half_a_question_is_reset_after_ten_seconds
        unit.proto.conn.test_over_ws.the_upgrade_times_out_after_ten_seconds
        unit.daemon.control.test_server.a_line_that_does_not_end_closes_the_client"""),
    30: row("a peer never reads", """
        test_control.Lines.test_a_client_that_does_not_read_is_dropped
        test_http.Events.test_h06_a_slow_reader_gets_a_gap_event
        unit.proto.yamux.test_session.r30_output_that_waits_ten_seconds_ends_the_session
        unit.daemon.control.test_backlog.one_that_never_reads_is_closed_in_the_end"""),
    31: row("a process is paused and resumed", """
        test_faults.Faults.test_how_soon_the_killed_and_the_frozen_are_known
        test_cluster.Cluster3.test_a_frozen_node_leaves_and_returns
        test_process.Stopped.test_a_repeatedly_paused_node_causes_no_false_deaths
        sim.liveness.a_paused_node_causes_no_false_deaths_among_the_others
        sim.liveness.a_frozen_process_is_known_within_seconds"""),
    32: row("CPU starvation", """
        test_process.Starved.test_a_cpu_starved_node_causes_no_false_deaths"""),
    33: row("no random numbers", """
        test_process.Entropy.test_without_random_numbers_there_is_no_key_and_no_start"""),
    34: row("reload with an invalid file", """
        test_config.Reload.test_a_file_with_errors_changes_nothing
        test_config.Reload.test_another_port_is_taken_without_dropping_the_node
        test_config.Reload.test_a_storm_of_sighup_harms_nobody"""),
    35: row("reload during other work or shutdown", """
        test_process.Reload.test_reloads_are_safe_during_publishing_lookups_and_shutdown"""),
    36: row("older database schema", """
        unit.daemon.store.test_schema.a_database_of_the_original_is_taken_over
        unit.daemon.store.test_schema.older_tables_of_the_original_are_understood
        unit.daemon.store.test_schema.a_migration_may_be_killed_anywhere"""),
    37: row("newer database schema", """
        test_config.Start.test_a_newer_schema_is_73_and_stays_untouched
        unit.daemon.store.test_schema.a_newer_schema_is_refused_and_left_alone"""),
    38: row("two hosts use one key", """
        test_advice_explain.Nodes.test_the_fix_for_a_duplicate_identity_works
        unit.proto.cluster.test_identity_conflict.two_live_instances_are_proof_at_the_first_visit
        sim.flapping.after_any_storm_the_mesh_is_whole_again"""),
    39: row("two admins publish concurrently", """
        test_membership.Equivocation.test_two_admins_at_once_end_with_one_list
        test_chain.TwoAdmins.test_a_lost_change_is_reported_on_every_node_and_can_be_merged
        sim.convergence.two_admins_who_publish_at_once_end_with_one_list"""),
    40: row("two snapshots with one issue time", """
        test_membership.Equivocation.test_two_lists_of_one_instant_have_the_same_winner_everywhere
        sim.equivocation.all_nodes_keep_the_same_one_and_all_tell
        sim.equivocation.in_two_halves_of_a_split_too
        sim.equivocation.a_flood_of_lists_makes_no_storm"""),
    41: row("unusual snapshots and expired proofs", """
        test_membership.Refusals.test_what_is_not_a_valid_snapshot_is_refused_by_name
        test_membership.Refusals.test_a_proof_counts_only_in_its_time_and_role
        test_cluster.Cluster3.test_a_removed_member_is_cut_off_within_a_second_and_knows_who_did_it
        test_large.Size.test_no_request_has_quadratic_cost
        sim.convergence.a_list_with_an_expired_proof_needs_a_majority_that_serves_it"""),
    42: row("all nodes restart", """
        test_cluster.Cluster3.test_all_nodes_restart_at_once
        test_service.Rolling.test_five_nodes_one_after_the_other
        test_service.Rolling.test_two_of_three_at_once
        sim.flapping.all_restart_at_once_and_mesh_in_fifteen_seconds"""),
    43: row("signals", """
        test_config.Shutdown.test_sigterm_twice_and_odd_signals
        test_config.Reload.test_a_storm_of_sighup_harms_nobody
        test_cluster.Signals.test_a_clean_stop_is_exit_0_and_others_know_at_once"""),
    44: row("a control client vanishes or never reads", """
        test_control.Lines.test_clients_that_leave_in_the_middle
        test_control.Lines.test_a_client_that_does_not_read_is_dropped
        test_control.Lines.test_the_193rd_admin_is_told_that_it_is_one_too_many
        test_service.Readers.test_the_group_may_ask_and_nobody_else"""),
    45: row("the log sink blocks", """
        test_process.Log.test_an_unread_log_pipe_does_not_block_the_node
        unit.daemon.sys.test_log.a_full_pipe_loses_lines_and_never_waits
        unit.daemon.sys.test_log.a_stream_socket_that_is_full_loses_lines_too"""),
    46: row("a port in use, a missing address or interface", """
        test_config.Start.test_a_port_in_use_is_69_with_the_address
        test_start.Start.test_a_listen_address_is_used_once_it_appears
        test_links.Links.test_a_member_recovers_after_its_interface_was_down"""),
    47: row("an interrupted or forged update", """
        test_update.PowerCuts.test_a_power_cut_at_any_step_leaves_a_working_node_that_can_update
        test_update.BadReleases.test_untrusted_or_broken_releases_change_nothing
        test_update.BadReleases.test_a_version_that_fails_to_start_is_rolled_back
        bats.install.a_run_cut_short_at_any_file_is_finished_by_the_next_and_removed_whole"""),
    48: row("a library is too old", """
        test_process.Library.test_an_old_ngtcp2_is_refused_with_a_clear_error"""),
}
