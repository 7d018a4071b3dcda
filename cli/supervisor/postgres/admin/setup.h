/* SPDX-License-Identifier: Apache-2.0 */
/* setup.h: the steps of `service postgres setup`.
 *
 * The steps run twice: first to make the plan, then to apply it. Each one compares the server with its goal, and
 * writes atomically. So a repetition completes an interrupted run.
 *
 * A step that returns false has written the server's error. It refuses during the planning whenever it can. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_SETUP_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_SETUP_H

#include "cli/supervisor/postgres/admin/command.h"
#include "proto/service/postgres/prerequisites.h"

#define SETUP_ROLE_SIZE   64
#define SETUP_RELOAD_FILE "setup-reload" /* in DATADIR.p2pos, from before an edit until its reload */

struct setup {
	struct cli *c;
	struct pg_server *server;
	struct pg_site site;
	struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX];
	struct pg_source source;
	char role[SETUP_ROLE_SIZE];
	struct buf password; /* of --password, or else of .pgpass; may be empty */
	bool has_conninfo;
	bool is_managed; /* only its service may stop or start the server */
	bool has_remote_copies; /* a --network is not loopback */
	bool is_planning, edits_settings;
	bool needs_copy, may_restart; /* decided by the plan */
	json_t *plan;                 /* a list of sentences */
};

/* While planning, adds the change to the plan and returns true. The caller must then not make it. */
bool setup_defer(struct setup *u, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Fails with the problem and the fix of a prerequisite that the operator must decide on. */
bool setup_refuse(struct setup *u, enum pg_need need);

/* setup_files.c */
/* For an entry of listen_addresses, or a subnet. */
bool setup_is_loopback(const char *text);
bool setup_accepts(const struct setup *u, enum pg_need need, const char *value);
bool setup_store_password(struct setup *u);
bool setup_write_settings(struct setup *u);
bool setup_write_rules(struct setup *u);
bool setup_write_start_mode(struct setup *u);

/* setup_role.c */
/* Sets `role` and `has_conninfo`. */
bool setup_choose_role(struct setup *u);
bool setup_create_role(struct setup *u);
/* Reads the system identifier of the source, with credentials that may not be stored yet. */
bool setup_identify_source(struct setup *u, uint64_t *ret_system);

#endif
