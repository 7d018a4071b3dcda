/* SPDX-License-Identifier: Apache-2.0 */
/* config show, get, set, diff, apply, schema: the file of a node is read, compared and changed.
 *
 * The service may read its file and not write it, so whoever runs p2posctl writes it and asks the
 * daemon to read it again. A file that the daemon does not take is put back as it was. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/local/edit.h"
#include "cli/local/identity.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/view/operation.h"

#define FILE_MODE 0600 /* of a file that was not there */

/* A file before and after a change. */
struct edit {
	char *path;
	bool of_node; /* it is the running node's, which has to read it again */
	struct buf before, after;
};

static void edit_deinit(struct edit *e)
{
	edit_unlock();
	free(e->path);
	buf_deinit(&e->before);
	buf_deinit(&e->after);
}

static int edit_open(struct cli *c, struct edit *e, bool will_write)
{
	int err, code;

	*e = (struct edit){.before = BUF_SECRET(CONFIG_BYTES_MAX), .after = BUF_SECRET(CONFIG_BYTES_MAX)};
	code = config_locate(c, cli_value(c, "file"), &e->path, &e->of_node);
	if (!code && will_write)
		code = edit_lock(c, e->path);
	if (code)
		return code;
	err = file_read(e->path, &e->before, NULL);
	if (err == P2P_ERR_NOT_FOUND)
		return out_fail(c, CLI_NOINPUT,
			"create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING",
			"%s does not exist", e->path);
	if (err)
		return out_fail(c, err == P2P_ERR_DENIED ? CLI_NOPERM : CLI_IOERR,
			"use sudo: the configuration is owned by root", "cannot read %s: %s", e->path, err_text(err));
	return 0;
}

/* ---- faults ---- */

static int fail_faults(struct cli *c, const char *what, const struct config_report *r)
{
	const struct config_fault *f = config_first_error(r);

	return out_fail_error(c, RPC_ERR_CONFIG_INVALID, "show the allowed values: p2posctl config schema",
		json_pack("{s:o}", "errors", config_faults(r, true)), "%s: %s%s%s", what, f ? f->pointer : "",
		f && f->pointer[0] ? ": " : "", f ? f->message : "invalid");
}

static int parse(struct cli *c, const char *what, struct bytes text, struct config *ret)
{
	struct config_report *r = xcalloc(1, sizeof(*r));
	int err = config_parse(text, ret, r), code = err ? fail_faults(c, what, r) : 0;

	free(r);
	return code;
}

/* ---- what differs ---- */

static json_t *value_of(const struct config *cfg, const char *key)
{
	struct buf text = BUF_INIT;
	json_t *v = NULL;

	if (config_get(cfg, key, &text) == 0)
		v = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY, NULL);
	buf_deinit(&text);
	return v ? v : json_null();
}

/* [{"key","before","after","needs_restart"}]; secrets read "(set)" on both sides. */
static json_t *changes_of(const struct config *before, const struct config *after)
{
	struct config_change list[CONFIG_CHANGES_MAX];
	size_t count = config_diff(before, after, list);
	json_t *a = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(a, json_pack("{s:s,s:o,s:o,s:b}", "key", list[i].path, "before",
			value_of(before, list[i].path), "after", value_of(after, list[i].path),
			"needs_restart", list[i].needs_restart));
	return a;
}

static void print_json(FILE *to, const json_t *v)
{
	char *text = json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);

	fputs(text ? text : "-", to);
	free(text);
}

static void show_changes(FILE *to, const json_t *changes)
{
	const json_t *x;
	size_t i;

	json_array_foreach(changes, i, x) {
		fprintf(to, "%s: ", out_text(x, "key"));
		print_json(to, json_object_get(x, "before"));
		fputs(" -> ", to);
		print_json(to, json_object_get(x, "after"));
		fputs(json_is_true(json_object_get(x, "needs_restart")) ? "   (needs a restart)\n" : "\n", to);
	}
}

static void print_edited(struct cli *c, json_t *r)
{
	const json_t *changes = json_object_get(r, "changes"), *x;
	size_t i;

	show_changes(stdout, changes);
	json_array_foreach (changes, i, x)
		if (strcmp(out_text(x, "key"), "node.tags") == 0)
			out_note(c, "node.tags is only a claim. An admin grants a tag with: p2posctl member tag ID "
				    "KEY=VALUE --admin-key @admin.key");
	config_print_faults(stdout, "WARNING", json_object_get(r, "warnings"));
	if (!json_array_size(changes))
		printf("nothing to change in %s\n", out_text(r, "file"));
	else if (json_is_true(json_object_get(r, "dry_run")))
		printf("%s was not changed (dry run)\n", out_text(r, "file"));
	else
		printf("%s written%s\n", out_text(r, "file"),
			json_is_true(json_object_get(r, "reloaded")) ? " and reloaded by the node"
								    : "; no node has loaded it yet");
}

/* ---- writing ---- */

static int write_back(struct cli *c, const struct edit *e, struct bytes text)
{
	int err = edit_replace(e->path, text, FILE_MODE);

	if (!err)
		return 0;
	return out_fail(c, err == P2P_ERR_DENIED ? CLI_NOPERM : CLI_CANTCREAT,
		err == P2P_ERR_DENIED ? "use sudo: the configuration is owned by root"
				      : "check that the directory exists, is writable and has free space",
		"cannot write %s: %s", e->path, err_text(err));
}

/* p2posd reads the file again for this. */
static json_t *check_next_start(struct cli *c)
{
	return reply_try(c, "node.check", json_pack("{s:s}", "operation", "upgrade"));
}

/* Only the node can tell, for example, that it cannot open the port in `metrics.listen`. */
static void warn_of_next_start(struct cli *c)
{
	json_t *check = check_next_start(c), *entry;
	size_t i;

	json_array_foreach (view_read_consequences(check), i, entry)
		if (view_is_same(view_read_warning(entry).type, "restart_would_fail"))
			out_note(c, "warning: %s", view_read_warning(entry).text);
	json_decref(check);
}

/* Writes and lets the node read it; when the node refuses, the old text is put back. */
static int commit(struct cli *c, const struct edit *e, bool *ret_reloaded)
{
	json_t *r = NULL;
	int code = write_back(c, e, buf_bytes(&e->after));

	if (code || !e->of_node)
		return code;
	code = rpc_call(c, "config.reload", NULL, 0, &r);
	json_decref(r);
	*ret_reloaded = code == 0;
	if (!code)
		return 0;
	(void)write_back(c, e, buf_bytes(&e->before)); /* the refusal has been told already */
	json_decref(check_next_start(c)); /* otherwise the verdict would warn of the refused file for a while */
	return code;
}

/* What the changed keys are warned of; what was so before has been told. */
static json_t *warnings_of(const json_t *changes, const struct config_report *r)
{
	json_t *list = config_faults(r, false), *change;
	size_t i, k;

	for (i = json_array_size(list); i > 0; i--) {
		const char *pointer = out_text(json_array_get(list, i - 1), "pointer");
		const char *key = *pointer ? pointer + 1 : pointer;
		size_t len = strcspn(key, "/");
		bool changed = !*pointer; /* it is about the whole file */

		json_array_foreach(changes, k, change) {
			const char *path = out_text(change, "key");

			changed = changed || (strcspn(path, ".") == len && strncmp(path, key, len) == 0);
		}
		if (!changed)
			json_array_remove(list, i - 1);
	}
	return list;
}

/* The file may have the only copy of the node key. */
static int keep_node_key(struct cli *c, const struct edit *e, const struct config *old, const struct config *new)
{
	struct place p;
	int code = 0;

	if (!old->node_private_key[0] || strcmp(old->node_private_key, new->node_private_key) == 0)
		return 0;
	if (place_init_from_config(&p, e->path) && !new->node_private_key[0])
		code = identity_move_key(c, &p, old->node_private_key);
	else if (p.dir || e->of_node)
		code = out_fail(c, CLI_CANTCREAT, "keep that key in the new configuration",
			"nothing was changed: the node would lose its key, which is node_private_key in %s", e->path);
	place_deinit(&p);
	return code;
}

/* From e->before to e->after: shown, asked about where `asks` is set, written. */
static int apply(struct cli *c, struct edit *e, bool asks)
{
	struct config *old = xcalloc(1, sizeof(*old)), *new = xcalloc(1, sizeof(*new));
	struct config_report *report = xcalloc(1, sizeof(*report)), ignored = {0};
	bool reloaded = false, asked = true, has_old, dry = cli_given(c, "dry-run");
	json_t *changes = NULL, *warnings = NULL;
	int code;

	config_init(old);
	config_init(new);
	/* A broken file may be replaced by a good one: everything differs from the defaults then. */
	has_old = config_parse(buf_bytes(&e->before), old, &ignored) == 0;
	code = config_parse(buf_bytes(&e->after), new, report) ? fail_faults(c, "the new configuration", report) : 0;
	if (!code && !has_old && !e->of_node && cli_given(c, "file"))
		code = secret_check_output(c, e->path, BYTES_NONE, BYTES_NONE);
	if (!code) {
		changes = changes_of(old, new);
		warnings = warnings_of(changes, report);
	}
	if (!code && !dry && (json_array_size(changes) || !has_old)) {
		if (asks && !c->yes) {
			if (!c->json && !c->quiet) {
				show_changes(stderr, changes);
				config_print_faults(stderr, "WARNING", warnings);
			}
			if (!out_confirm(c, "Write the configuration? [y/N]", &asked))
				code = asked ? out_fail(c, CLI_FAILED, NULL, "nothing was changed")
					     : out_fail(c, CLI_USAGE, "run it on a terminal, or add --yes",
						       "confirmation is required, but prompting is not possible");
		}
		if (!code)
			code = keep_node_key(c, e, old, new);
		if (!code)
			code = commit(c, e, &reloaded);
		if (reloaded)
			warn_of_next_start(c);
	}
	config_deinit(old);
	config_deinit(new);
	free(old);
	free(new);
	free(report);
	if (code) {
		json_decref(changes);
		json_decref(warnings);
		return code;
	}
	return out_result(c, json_pack("{s:b,s:s,s:b,s:b,s:o,s:o}", "changed", !dry && json_array_size(changes) > 0,
		"file", e->path, "reloaded", reloaded, "dry_run", dry, "changes", changes, "warnings", warnings), CLI_OK, print_edited);
}

/* ---- set ---- */

static int read_value(struct cli *c, const char *key, const char *word, struct buf *ret)
{
	if (config_is_secret(key) && *word)
		return secret_read(c, key, word, SECRET_MARKED, ret);
	(void)buf_put_str(ret, word);
	return 0;
}

/* An unknown key leaves `ret` empty, and config_set() then reports it. */
static void read_default(const char *key, struct buf *ret)
{
	struct config *defaults = xcalloc(1, sizeof(*defaults));

	config_init(defaults);
	(void)config_get(defaults, key, ret);
	config_deinit(defaults);
	free(defaults);
}

/* The node writes its file itself. */
static int set_through_node(struct cli *c, const char *key, const struct buf *value)
{
	json_t *before = NULL, *after = NULL, *r = NULL, *changes = json_array();
	int code;

	if (cli_given(c, "dry-run"))
		code = out_fail(c, CLI_USAGE, "run the command where the node runs",
			"--dry-run needs access to the node's configuration file");
	else if (!(code = rpc_call(c, "config.effective", json_pack("{s:s}", "key", key), 0, &before)))
		code = rpc_call(c, "config.set", json_pack("{s:s,s:s%}", "key", key, "value",
			value->len ? (const char *)value->data : "", value->len), 0, &r);
	if (!code)
		code = rpc_call(c, "config.effective", json_pack("{s:s}", "key", key), 0, &after);
	if (!code)
		warn_of_next_start(c);
	if (!code && json_is_true(json_object_get(r, "changed")))
		json_array_append_new(changes, json_pack("{s:s,s:O,s:O,s:b}", "key", key, "before",
			json_object_get(before, "value"), "after", json_object_get(after, "value"), "needs_restart",
			json_array_size(json_object_get(r, "needs_restart")) > 0));
	if (!code)
		code = out_result(c, json_pack("{s:O,s:O,s:b,s:b,s:O,s:O*}", "changed", json_object_get(r, "changed"), "file",
			json_object_get(after, "file"), "reloaded", 1, "dry_run", 0, "changes", changes, "warnings",
			json_object_get(r, "warnings")), CLI_OK, print_edited);
	json_decref(before);
	json_decref(after);
	json_decref(r);
	json_decref(changes);
	return code;
}

static int set_in_file(struct cli *c, const char *key, const struct buf *value)
{
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct edit e;
	int code = edit_open(c, &e, true);

	if (!code && config_set(buf_bytes(&e.before), key, buf_bytes(value), &e.after, report))
		code = fail_faults(c, key, report);
	if (!code)
		code = apply(c, &e, false);
	edit_deinit(&e);
	free(report);
	return code;
}

int cmd_config_set(struct cli *c)
{
	struct buf value = BUF_SECRET(CONFIG_BYTES_MAX);
	int code = 0;

	if (c->argc == 1) /* config unset */
		read_default(c->argv[0], &value);
	else
		code = read_value(c, c->argv[0], c->argv[1], &value);
	if (!code)
		code = config_is_elsewhere(c) ? set_through_node(c, c->argv[0], &value)
					      : set_in_file(c, c->argv[0], &value);
	buf_deinit(&value);
	return code;
}

int config_set_silently(struct cli *c, const char *key, const char *value, const char *expect)
{
	struct config_report *report;
	bool reloaded;
	struct edit e;
	json_t *r = NULL;
	int code;

	if (config_is_elsewhere(c)) {
		code = rpc_call(c, "config.set",
			json_pack("{s:s,s:s,s:s*}", "key", key, "value", value, "expect", expect), 0, &r);
		json_decref(r);
		return code;
	}
	report = xcalloc(1, sizeof(*report));
	code = edit_open(c, &e, true);
	if (!code && config_set(buf_bytes(&e.before), key, bytes_str(value), &e.after, report))
		code = fail_faults(c, key, report);
	if (!code)
		code = commit(c, &e, &reloaded);
	edit_deinit(&e);
	free(report);
	return code;
}

/* ---- apply ---- */

int cmd_config_apply(struct cli *c)
{
	const char *path = c->argv[0][0] == '@' ? c->argv[0] + 1 : c->argv[0];
	struct edit e = {.before = BUF_SECRET(CONFIG_BYTES_MAX), .after = BUF_SECRET(CONFIG_BYTES_MAX)};
	int code = secret_read(c, "the configuration", c->argv[0], SECRET_PLAIN, &e.after), err;

	if (!code)
		code = config_locate(c, cli_value(c, "file"), &e.path, &e.of_node);
	if (!code)
		code = edit_lock(c, e.path);
	if (code) {
		edit_deinit(&e);
		return code;
	}
	err = file_read(e.path, &e.before, NULL);
	if (err && err != P2P_ERR_NOT_FOUND)
		code = out_fail(c, CLI_NOPERM, "use sudo: the configuration is owned by root", "cannot read %s: %s",
			e.path, err_text(err));
	else if (strcmp(path, e.path) == 0)
		code = out_fail(c, CLI_USAGE, "to reload it: p2posctl node reload",
			"%s is already the node's configuration file", path);
	else
		code = apply(c, &e, true);
	edit_deinit(&e);
	return code;
}

/* ---- get, diff, schema ---- */

static void print_bare(struct cli *c, json_t *r)
{
	const json_t *v = json_object_get(r, "value");

	(void)c;
	if (json_is_string(v))
		puts(json_string_value(v));
	else {
		print_json(stdout, v);
		putchar('\n');
	}
}

static void print_value(struct cli *c, json_t *r)
{
	(void)c;
	json_dumpf(json_object_get(r, "value"), stdout, JSON_INDENT(2) | JSON_ENCODE_ANY);
	putchar('\n');
}

/* The daemon gives away no secret, so this is the file itself: for whoever may read it. */
static int show_with_secrets(struct cli *c)
{
	struct plain_error flaw;
	struct bytes text;
	struct edit e;
	json_t *value = NULL;
	int code = edit_open(c, &e, false);

	if (!code) {
		if (plain_text(buf_bytes(&e.before), &text, &flaw) == 0)
			value = json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, NULL);
		code = value ? 0 : place_refuse_json(c, e.path);
	}
	if (!code)
		code = out_result(c, json_pack("{s:s,s:n,s:o}", "file", e.path, "key", "value", value), CLI_OK,
			print_value);
	edit_deinit(&e);
	return code;
}

int cmd_config_show(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "show-secrets") && cli_given(c, "effective"))
		return out_fail(c, CLI_USAGE, "use only one of the two options",
			"--show-secrets cannot be combined with --effective");
	if (cli_given(c, "show-secrets") && !c->tty && !cli_given(c, "force"))
		return out_fail(c, CLI_USAGE, "to print them anyway, add --force",
			"--show-secrets would print keys, and the output is not a terminal");
	if (cli_given(c, "show-secrets")) {
		secret_protect_stdout();
		return show_with_secrets(c);
	}
	code = rpc_call(c, cli_given(c, "effective") ? "config.effective" : "config.get", NULL, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_value);
}

int cmd_config_get(struct cli *c)
{
	struct config *cfg;
	struct edit e;
	json_t *r = NULL, *v;
	int code;

	if (!cli_given(c, "file")) {
		code = rpc_call(c, "config.effective", json_pack("{s:s}", "key", c->argv[0]), 0, &r);
		return code ? code : out_result(c, r, CLI_OK, print_bare);
	}
	code = edit_open(c, &e, false);
	cfg = xcalloc(1, sizeof(*cfg));
	config_init(cfg);
	if (!code)
		code = parse(c, e.path, buf_bytes(&e.before), cfg);
	if (!code) {
		v = value_of(cfg, c->argv[0]);
		if (json_is_null(v))
			code = out_fail_error(c, RPC_ERR_NOT_FOUND, "list all keys: p2posctl config schema",
				NULL, "unknown configuration key %s", c->argv[0]);
		else
			r = json_pack("{s:s,s:s,s:O}", "file", e.path, "key", c->argv[0], "value", v);
		json_decref(v);
	}
	config_deinit(cfg);
	free(cfg);
	edit_deinit(&e);
	return code ? code : out_result(c, r, CLI_OK, print_bare);
}

static void print_diff(struct cli *c, json_t *r)
{
	(void)c;
	show_changes(stdout, json_object_get(r, "changes"));
	if (!json_array_size(json_object_get(r, "changes")))
		printf("no difference\n");
}

/* The changes from the answer to config.effective to `file`. */
static json_t *changes_since_load(const json_t *effective, const struct config *file)
{
	struct config *force = xcalloc(1, sizeof(*force));
	json_t *value = json_object_get(effective, "value"), *changes;
	struct config_report ignored = {0};
	char *text;

	config_init(force);
	/* "(set)" is no key: the file's own stands in, so that it does not differ. */
	json_object_del(value, "node_private_key");
	text = json_dumps(value, JSON_COMPACT);
	(void)config_parse(bytes_str(text ? text : ""), force, &ignored);
	memcpy(force->node_private_key, file->node_private_key, sizeof(force->node_private_key));
	memcpy(force->auto_tls.forge_auth, file->auto_tls.forge_auth, sizeof(force->auto_tls.forge_auth));
	changes = changes_of(force, file);
	free(text);
	config_deinit(force);
	free(force);
	return changes;
}

/* In force against the file: what a reload or a restart would change. A secret that differs from
 * another one cannot be seen this way: neither side shows it. */
int cmd_config_diff(struct cli *c)
{
	struct config *file = xcalloc(1, sizeof(*file));
	struct edit e;
	json_t *r = NULL, *result = NULL;
	int code = edit_open(c, &e, false);

	config_init(file);
	if (!code)
		code = rpc_call(c, "config.effective", NULL, 0, &r);
	if (!code)
		code = parse(c, e.path, buf_bytes(&e.before), file);
	if (!code)
		result = json_pack("{s:s,s:o}", "file", e.path, "changes", changes_since_load(r, file));
	json_decref(r);
	config_deinit(file);
	free(file);
	edit_deinit(&e);
	return code ? code : out_result(c, result, CLI_OK, print_diff);
}

/* ---- bootstrap entries for a restore ---- */

/* The entries of `cfg` followed by `addrs`, as JSON text. NULL if `cfg` has a DNS entry or enough entries. */
static char *extend_bootstrap(const struct config *cfg, const json_t *addrs)
{
	json_t *entries;
	char *text;

	for (size_t i = 0; i < cfg->bootstrap_count; i++)
		if (cfg->bootstrap[i].type != BOOTSTRAP_MULTIADDR)
			return NULL;
	if (cfg->bootstrap_count >= CONFIG_BOOTSTRAP_WANTED)
		return NULL;
	entries = value_of(cfg, "init_connections");
	for (size_t i = 0; i < json_array_size(addrs) && cfg->bootstrap_count + i < CONFIG_BOOTSTRAP_WANTED; i++)
		json_array_append_new(entries,
			json_pack("{s:s,s:O}", "type", "multiaddr", "address", json_array_get(addrs, i)));
	text = json_dumps(entries, JSON_COMPACT);
	json_decref(entries);
	return text;
}

static bool is_loaded(const json_t *effective, const struct config *file)
{
	json_t *changes = changes_since_load(effective, file);
	bool is_same = json_array_size(changes) == 0;

	json_decref(changes);
	return is_same;
}

void config_add_bootstrap(struct cli *c, const json_t *addrs)
{
	struct edit e = {.before = BUF_SECRET(CONFIG_BYTES_MAX), .after = BUF_SECRET(CONFIG_BYTES_MAX)};
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	json_t *r = NULL, *reloaded = NULL;
	char reason[32], *entries = NULL;

	config_init(cfg);
	/* With --host, the path in the response names a file on another machine. */
	if (!c->host && json_array_size(addrs) && config_try_lock(c) &&
		rpc_try(c, "config.effective", NULL, 0, &r, reason) == 0 &&
		file_read(out_text(r, "file"), &e.before, NULL) == 0 &&
		config_parse(buf_bytes(&e.before), cfg, report) == 0)
		entries = extend_bootstrap(cfg, addrs);
	if (entries && config_set(buf_bytes(&e.before), "init_connections", bytes_str(entries), &e.after, report) == 0 &&
		edit_replace(out_text(r, "file"), buf_bytes(&e.after), FILE_MODE) == 0) {
		out_note(c, "Added the new members to init_connections in %s, so that a restored backup of this "
			"node finds the cluster.", out_text(r, "file"));
		/* A reload would also apply edits that the operator has not loaded yet. */
		if (is_loaded(r, cfg))
			(void)rpc_try(c, "config.reload", NULL, 0, &reloaded, reason); /* only a restore needs them */
	}
	json_decref(reloaded);
	json_decref(r);
	free(entries);
	config_deinit(cfg);
	free(cfg);
	free(report);
	edit_deinit(&e);
}

static void print_schema(struct cli *c, json_t *r)
{
	(void)c;
	json_dumpf(json_object_get(r, "schema"), stdout, JSON_INDENT(2));
	putchar('\n');
}

int cmd_config_schema(struct cli *c)
{
	struct buf text = BUF_INIT;
	json_t *schema = NULL;

	if (config_schema(&text) == 0)
		schema = json_loadb((const char *)text.data, text.len, 0, NULL);
	buf_deinit(&text);
	if (!schema)
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot parse the built-in configuration schema");
	return out_result(c, json_pack("{s:o}", "schema", schema), CLI_OK, print_schema);
}
