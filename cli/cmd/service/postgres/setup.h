/* SPDX-License-Identifier: Apache-2.0 */
/* setup.h: the steps of `service postgres setup`.
 *
 * The steps run twice: first to make the plan, then to apply it. Each one compares the server with its goal, and
 * writes atomically. So a repetition completes an interrupted run. A run that fails is undone.
 *
 * A step that returns false has written the server's error. It refuses during the planning whenever it can. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_SETUP_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_SETUP_H

#include "cli/cmd/service/postgres/command.h"
#include "cli/cmd/service/postgres/login.h"
#include "proto/service/postgres/prerequisites.h"

#define SETUP_AUTO_CONF   "postgresql.auto.conf"
#define SETUP_RELOAD_FILE "setup-reload" /* in DATADIR.p2pos, from before an edit until its reload */

struct setup_setting {
	struct setup_setting *next;
	char *name, *value; /* without a value, it returns to its default */
};

struct setup {
	struct cli *c;
	struct pg_server *server;
	struct pg_site site;
	struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX];
	struct pg_source source;
	struct login login;
	bool changes_user;      /* --user replaces the one of primary_conninfo */
	bool is_managed;        /* only its service may stop or start the server */
	bool has_remote_copies; /* a --network is not loopback */
	bool is_planning, edits_settings;
	bool needs_copy, may_restart;   /* decided by the plan */
	json_t *plan;                   /* a list of sentences */
	struct setup_setting *settings; /* of the primary, or of the command line */
	struct buf rules, maps;         /* of the primary; without rules, this server keeps both files */

	/* What a failure has to undo. */
	struct setup_original *originals;
	struct buf undo_sql, restarted_for;
	bool was_running, has_reloaded, has_restarted, has_copied;
};

/* While planning, adds the change to the plan and returns true. The caller must then not make it. */
bool setup_defer(struct setup *u, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Fails with the problem and the fix of a prerequisite that the operator must decide on. */
bool setup_refuse(struct setup *u, enum pg_need need);
bool setup_start_server(struct pg_server *s);

/* setup_undo.c */
/* Call it before the file changes. */
bool setup_remember_file(struct setup *u, const char *path);
void setup_forget_files(struct setup *u);
/* Appends to `message` what remains. */
void setup_undo(struct setup *u, struct buf *message);

/* setup_import.c */
/* Returns the link to the planned setting, or the one at the end of the list. */
struct setup_setting **setup_find_setting(struct setup *u, const char *name);
void setup_drop_setting(struct setup *u, const char *name);
/* These fill in `settings`, and the first also `rules` and `maps`. */
bool setup_plan_import(struct setup *u);
bool setup_plan_options(struct setup *u);
/* False if the value names a library, a certificate or a key that this server lacks. */
bool setup_has_files_of(const struct pg_server *s, const char *name, const char *value);

/* setup_files.c */
/* Keeps the file's mode, a group other than root, and a symbolic link to it. */
bool setup_replace_file(struct pg_server *s, const char *path, struct bytes content);
/* For an entry of listen_addresses, or a subnet. */
bool setup_is_loopback(const char *text);
bool setup_accepts(const struct setup *u, enum pg_need need, const char *value);
bool setup_store_password(struct setup *u);
bool setup_write_settings(struct setup *u);
bool setup_write_rules(struct setup *u);
bool setup_write_start_mode(struct setup *u);

/* setup_role.c */
bool setup_choose_role(struct setup *u);
bool setup_create_role(struct setup *u);
/* These use credentials that may not be stored yet. */
bool setup_query_source(struct setup *u, const char *options, const char *sql);
/* Checks that this server can replicate from the source and rewind from it, and reads its system identifier. */
bool setup_identify_source(struct setup *u, uint64_t *ret_system);
bool setup_check_copy(struct setup *u);

#endif
