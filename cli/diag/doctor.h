/* SPDX-License-Identifier: Apache-2.0 */
/* doctor.h: checks of a node and its machine, one line each, with the line that cures it
 * (operator.md; features.md P-138). */
#ifndef P2POS_CLI_DIAG_DOCTOR_H
#define P2POS_CLI_DIAG_DOCTOR_H

#include <jansson.h>

#include "cli/cli.h"
#include "config/config.h"
#include "proto/view/node.h"

enum doctor_result { DOCTOR_OK, DOCTOR_WARN, DOCTOR_FAIL };

struct doctor {
	struct cli *c;
	bool is_first;       /* --first-node: what others will rely on has to be there */
	bool has_daemon;
	bool is_isolated;             /* there are other members, and none is online */
	char *config_path, *data_dir; /* owned */
	bool has_config;
	struct config *config; /* owned; valid when has_config */
	json_t *checks;        /* owned: [{"name","result","text","fix"}] */
	unsigned failures, warnings;
};

/* Appends one line. `fix` may be NULL; `fmt` is the text. */
void doctor_say(struct doctor *d, enum doctor_result result, const char *name, const char *fix,
	const char *fmt, ...) __attribute__((format(printf, 5, 6)));

/* Returns true if one of the first `count` checks has `value` under `key`, and has this name unless `name` is NULL. */
bool doctor_is_repeated(const json_t *checks, size_t count, const char *name, const char *key, const char *value);

/* What can be seen without the daemon: files, clock, kernel, disk. */
void doctor_look_at_machine(struct doctor *d);
/* What the daemon tells: state, descriptors, DNS, ports. */
void doctor_ask_node(struct doctor *d);
/* The problems in the result of node.status, of which `view` is the decoded form. */
void doctor_list_problems(struct doctor *d, const json_t *status, const struct view_status *view);
/* Services, their files, and the systemd units of services and leases (service/doctor.c). */
void doctor_check_services(struct doctor *d);
/* Processes of this installation whose program an upgrade has replaced. Only root sees all of them. */
void doctor_check_programs(struct doctor *d);
/* Running handlers that need no signature, outdated copies of the shell handler, and a shell that was enabled unasked.
 * Only root sees all of them. */
void doctor_check_handlers(struct doctor *d);
/* `hello` is the daemon's result of rpc.hello. */
void doctor_check_daemon_version(struct doctor *d, const json_t *hello);
/* Online members that run an earlier version than this program. */
void doctor_check_member_versions(struct doctor *d, const struct view_members *members);
/* Shipped alert rules that a Prometheus on this server lacks. */
void doctor_check_alert_rules(struct doctor *d);
/* --peer ADDR: each step of a dial. */
void doctor_try_peer(struct doctor *d, const char *address);

#endif
