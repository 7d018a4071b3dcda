/* SPDX-License-Identifier: Apache-2.0 */
/* cmd.h: the commands behind the table; each returns the exit code. */
#ifndef P2POS_CLI_CMD_H
#define P2POS_CLI_CMD_H

#include <jansson.h>
#include <stdio.h>

#include "cli/cli.h"

/* cmd_status.c */
int cmd_status(struct cli *c);
/* The parts of `status` that a pipe and a terminal have in common. */
void status_print_node(struct cli *c, const json_t *status);
/* Asks the daemon for its verdict and prints it, unless that fails. */
void status_print_verdict(struct cli *c);
void status_print_members(struct cli *c, const json_t *members);
void status_print_pending(const json_t *status, const char *before);
/* cmd_status_terminal.c */
/* Print the terminal layouts from the result of node.status or node.explain. They ask the daemon for the rest. */
void status_print_terminal(struct cli *c, json_t *status);
void explain_print_terminal(struct cli *c, json_t *explain);
/* cmd_status_cluster.c */
int status_show_cluster(struct cli *c);
int cmd_health(struct cli *c);
int cmd_can(struct cli *c);
int cmd_node_reboot(struct cli *c);
/* preview.c */
/* Carries out --dry-run for an `operation` of node.check. The command's arguments, if any, are a service and its
 * target. Returns the exit code. */
int preview_show(struct cli *c, const char *operation);

/* cmd_drain.c */
int cmd_node_drain(struct cli *c);
int cmd_node_undrain(struct cli *c);
/* The parameter `force`. It is NULL without --force, because the previous release refuses the parameter. */
json_t *drain_encode_force(const struct cli *c);
/* Calls node.drain with `safe`, and shows what it waits for. A timeout of 0 means no limit. Returns 0 with the result,
 * or the exit code. SIGINT, SIGTERM and SIGHUP undo the drain and end the process. */
int drain_safely(struct cli *c, bool is_permanent, int64_t timeout_ms, json_t **ret_result);
/* Returns 0, or prints an error and returns its code if this process is part of a `once` or `lease run` on the node. */
int drain_refuse_own_lease(struct cli *c);
int cmd_lease_run(struct cli *c);
int cmd_lease_list(struct cli *c);
int cmd_lease_show(struct cli *c);
int cmd_lease_value(struct cli *c);
int cmd_lease_release(struct cli *c); /* and transfer */
int cmd_once(struct cli *c);
int once_list(struct cli *c);
struct peer_id;
/* Like out_who(); asks the daemon for the name. `to` has OUT_WHO_SIZE bytes. */
const char *once_describe_node(struct cli *c, const struct peer_id *node, char *to);
int lease_health(struct cli *c, const char *lease);
int cmd_explain(struct cli *c);
int cmd_version(struct cli *c);
/* cmd_top.c */
int cmd_top(struct cli *c);
/* Can the live view be shown? Then it asks the daemon so often, or when something happens. */
bool top_is_possible(const struct cli *c);
int top_run(struct cli *c, int64_t interval_ms);
/* cmd_supervisor.c: replaces this process with p2pos-supervisor. It returns only after an error. */
int cmd_supervisor(struct cli *c);

/* cmd_service.c */
int cmd_service_list(struct cli *c);
int cmd_service_show(struct cli *c);
int cmd_service_move(struct cli *c);
int cmd_service_pause(struct cli *c);
int cmd_service_resume(struct cli *c);
int cmd_service_clear(struct cli *c);
int cmd_service_order(struct cli *c); /* stop, start and restart */
/* cmd_service_test.c */
int cmd_service_test(struct cli *c);

/* cmd_release.c, cmd_update.c */
int cmd_release_sign(struct cli *c);
int cmd_release_verify(struct cli *c);
int cmd_update(struct cli *c);
/* cmd_web.c */
int cmd_web(struct cli *c);
/* cmd_events_notify.c */
int events_notify(struct cli *c);

/* cmd_events.c */
int cmd_events(struct cli *c);
int cmd_timeline(struct cli *c);
/* cmd_init.c, cmd_join.c, cmd_migrate.c */
int cmd_init(struct cli *c);
int cmd_join(struct cli *c);
/* After a repeated `init` or `join` has changed the addresses. Prints whether a running daemon has reloaded them. */
struct place;
void join_reload_node(struct cli *c, const struct place *p);
int cmd_migrate(struct cli *c);
/* cmd_contact.c */
int cmd_contact_add(struct cli *c);
int cmd_contact_list(struct cli *c);
int cmd_contact_find(struct cli *c);
int cmd_contact_show(struct cli *c);
int cmd_contact_block(struct cli *c); /* and unblock */
int cmd_contact_rename(struct cli *c);
int cmd_contact_verify(struct cli *c);
int cmd_contact_remove(struct cli *c);

/* cmd_contact_invite.c */
int cmd_contact_invite(struct cli *c);
int cmd_contact_accept(struct cli *c);
int cmd_contact_requests(struct cli *c);

/* cmd_http.c */
int cmd_http_token(struct cli *c);

/* cmd_msg.c, cmd_msg_send.c, cmd_msg_watch.c, cmd_msg_chat.c */
int cmd_msg_send(struct cli *c);
int cmd_msg_list(struct cli *c);
int cmd_msg_show(struct cli *c);
int cmd_msg_read(struct cli *c);
int cmd_msg_delete(struct cli *c);
int cmd_msg_cancel(struct cli *c);
int cmd_msg_watch(struct cli *c);
int cmd_msg_chat(struct cli *c);

/* cmd_file.c */
int cmd_file_send(struct cli *c);
int cmd_file_list(struct cli *c);
/* cmd_file_receive.c */
int cmd_file_accept(struct cli *c);
int cmd_file_get(struct cli *c);
int cmd_file_cancel(struct cli *c);
int cmd_msg_queue(struct cli *c);
int cmd_group_list(struct cli *c);
int cmd_group_create(struct cli *c);
int cmd_group_add(struct cli *c);
int cmd_group_remove(struct cli *c);
int cmd_group_leave(struct cli *c);
int cmd_msg_dead(struct cli *c);
/* cmd_invite.c */
int cmd_invite(struct cli *c);
int cmd_invite_list(struct cli *c);
int cmd_invite_revoke(struct cli *c);
int cmd_invite_reissue(struct cli *c);
/* cmd_node.c */
int cmd_node_id(struct cli *c);
int cmd_node_addresses(struct cli *c);
int cmd_node_join_string(struct cli *c);
int cmd_node_stop(struct cli *c);
int cmd_node_backup(struct cli *c);
int cmd_node_restore(struct cli *c);
int cmd_node_confirm(struct cli *c);
int cmd_node_reload(struct cli *c);
int cmd_log_level(struct cli *c);
int cmd_metrics(struct cli *c);
/* cmd_member.c: asks */
int cmd_member_list(struct cli *c);
int cmd_member_show(struct cli *c);
int cmd_member_replace(struct cli *c);
int cmd_member_accept_name(struct cli *c);
int cmd_member_pending(struct cli *c);
int cmd_member_reject(struct cli *c);
int cmd_member_leave(struct cli *c);
int cmd_member_history(struct cli *c);
int cmd_member_export(struct cli *c);
int cmd_member_evidence(struct cli *c);
int cmd_member_verify(struct cli *c);
/* cmd_change.c: changes */
int cmd_member_approve(struct cli *c);
int cmd_member_add(struct cli *c);
int cmd_member_remove(struct cli *c);
int cmd_member_role(struct cli *c);
int cmd_member_tag(struct cli *c);
int cmd_cluster_export(struct cli *c);
int cmd_cluster_diff(struct cli *c);
int cmd_cluster_apply(struct cli *c);
int cmd_member_set(struct cli *c);
int cmd_member_rollback(struct cli *c);
int cmd_member_re_sign(struct cli *c);
int cmd_member_plan(struct cli *c);
int cmd_member_publish(struct cli *c);
/* cmd_member_log.c */
int cmd_member_log(struct cli *c);
/* cmd_merge.c */
int cmd_member_merge(struct cli *c);
/* cmd_recover.c */
int cmd_member_recover(struct cli *c);
/* cmd_sign.c: drafts, without a daemon */
int cmd_member_diff(struct cli *c);
int cmd_member_sign(struct cli *c);
/* cmd_peer.c */
int cmd_peer_list(struct cli *c);
int cmd_peer_show(struct cli *c);
int cmd_peer_ping(struct cli *c);
int cmd_peer_perf(struct cli *c);
int cmd_peer_connect(struct cli *c);
int cmd_peer_disconnect(struct cli *c);
int cmd_peer_identify(struct cli *c);
int cmd_peer_trace(struct cli *c);
int cmd_bootstrap_list(struct cli *c);
int cmd_bootstrap_add(struct cli *c);
int cmd_bootstrap_disable(struct cli *c);
int cmd_bootstrap_resolve(struct cli *c);
int cmd_bootstrap_records(struct cli *c);
int cmd_bootstrap_run(struct cli *c);
/* cmd_revoke.c */
int cmd_admin_list(struct cli *c);
int cmd_admin_revoke(struct cli *c);

/* cmd_trust.c, cmd_rekey.c */
int cmd_admin_trust(struct cli *c);
int cmd_admin_rekey(struct cli *c);

/* cmd_admin.c */
int cmd_admin_new(struct cli *c);
int cmd_admin_proof(struct cli *c);
int cmd_admin_bundle(struct cli *c);
/* cmd_key.c */
int cmd_key_generate(struct cli *c);
int cmd_key_show_id(struct cli *c);
int cmd_keygen(struct cli *c);
/* cmd_config.c */
int cmd_config_check(struct cli *c);
/* cmd_configure.c */
int cmd_config_show(struct cli *c);
int cmd_config_get(struct cli *c);
int cmd_config_set(struct cli *c);
/* Sets a key of the running node for another command, and prints only errors. Returns 0 or the exit code.
 * `expect` may be NULL. It is the effective value on which `value` depends, for a file that cannot be locked here. */
int config_set_silently(struct cli *c, const char *key, const char *value, const char *expect);
/* Locks the file before that call, if the value depends on the current one. Returns 0 or the exit code. */
int config_lock(struct cli *c);
/* The same for an optional change. Returns false unless the node responds and its file is visible. */
bool config_try_lock(struct cli *c);
/* Returns whether the node responds, but its file is not visible from here, as with a node in a container. */
bool config_is_elsewhere(struct cli *c);
int cmd_config_diff(struct cli *c);
int cmd_config_apply(struct cli *c);
int cmd_config_schema(struct cli *c);
/* The file that a command is about: the one given (may be NULL), else that of the node that answers or
 * would answer at the socket, else the system's. 0 with `ret`, or the exit code; to be freed either way. */
int config_locate(struct cli *c, const char *given, char **ret, bool *ret_of_node);
/* The faults of a configuration as JSON: its errors, or its warnings; and a line for each. */
/* Appends multiaddrs of members to init_connections in the node's file, if it has few entries. The first server of a
 * cluster has none, so its restored backup could not find the others. Does nothing if the file cannot be written. */
#define CONFIG_BOOTSTRAP_WANTED 3 /* no entry is added beyond this many */
void config_add_bootstrap(struct cli *c, const json_t *addrs);

struct config_report;
json_t *config_faults(const struct config_report *r, bool errors);
void config_print_faults(FILE *to, const char *word, const json_t *list);
/* cmd_log.c, cmd_convert.c, cmd_handover.c, cmd_completion.c */
int cmd_log_tail(struct cli *c);
int cmd_key_convert(struct cli *c);
struct bytes;
struct key_pair;
/* Parses a PKCS#8 PEM as `key convert` writes it. P2P_ERR_INVALID, P2P_ERR_UNSUPPORTED. */
int convert_parse_pem(struct bytes text, struct key_pair *ret);
int cmd_admin_import(struct cli *c);
int cmd_admin_rotate(struct cli *c);
int cmd_completion(struct cli *c);
/* cmd_doctor.c */
int cmd_doctor(struct cli *c);
/* cmd_autotls.c */
int cmd_autotls_status(struct cli *c);
int cmd_autotls_renew(struct cli *c);
int cmd_autotls_dns(struct cli *c);
int cmd_autotls_test(struct cli *c);
void autotls_print_line(const json_t *r); /* of `status`; nothing while it is off */
/* cmd_db.c */
int cmd_db_check(struct cli *c);
int cmd_db_backup(struct cli *c);
int cmd_db_compact(struct cli *c);
/* cmd_debug.c, cmd_bundle.c */
int cmd_debug_memory(struct cli *c);
int cmd_debug_streams(struct cli *c);
int cmd_debug_timers(struct cli *c);
int cmd_debug_bundle(struct cli *c);
/* cmd_bridge.c */
int cmd_rpc_bridge(struct cli *c);

/* cmd_rpc.c */
int cmd_rpc_list(struct cli *c);
int cmd_rpc_call(struct cli *c);
int cmd_help(struct cli *c);

#endif
