/* SPDX-License-Identifier: Apache-2.0 */
/* cluster export, diff and apply, and member tag. The daemon interprets the file, and change.c signs the result. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/local/json_input.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ssh.h"
#include "cli/ui/description.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/description/file.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/view/operation.h"

#define FILE_BYTES_MAX   ((size_t)4 << 20) /* the largest description, generously indented */
#define CLAIMS_SHOWN_MAX 10                /* further ones are counted */

/* ---- export ---- */

static void print_export(struct cli *c, json_t *r)
{
	(void)json_dumpf(
		json_object_get(r, "description"), stdout, JSON_INDENT(2) | JSON_SORT_KEYS); /* checked at exit */
	putchar('\n');
	if (c->quiet || json_array_size(json_object_get(r, "claimed")) == 0)
		return;
	out_note(c, "The file includes tags that only their members claim, and `apply` grants them:");
	description_show_changes(stderr, r, "claimed");
	out_note(c, "To deny one, run this and export again: p2posctl member tag ID --remove KEY=VALUE --admin-key "
		    "@admin.key");
}

int cmd_cluster_export(struct cli *c)
{
	return reply_print(c, "cluster.export", NULL, print_export);
}

/* ---- the file ---- */

struct file {
	const char *name;
	struct buf text;
	json_t *doc;
};

static int refuse_line(struct cli *c, const struct file *f, size_t line, const char *cause)
{
	return out_fail_reason(c, CLI_DATAERR, 0, "data_invalid", "see a valid file: p2posctl cluster export",
		json_pack("{s:I}", "line", (json_int_t)line), "%s: line %zu: %s", f->name, line, cause);
}

static int read_file(struct cli *c, struct file *f)
{
	const char *where = c->argv[0];
	json_error_t error;
	int code;

	*f = (struct file){strcmp(where, "-") == 0 ? "standard input" : where + (where[0] == '@'),
		BUF_WITH_MAX(FILE_BYTES_MAX), NULL};
	code = secret_read(c, "the description", where, SECRET_PLAIN, &f->text);
	if (code)
		return code;
	f->doc = json_input_parse(buf_bytes(&f->text), JSON_REJECT_DUPLICATES, &error);
	if (!f->doc)
		jsontext_explain_error(buf_bytes(&f->text), &error);
	if (!f->doc)
		return refuse_line(c, f, error.line > 0 ? (size_t)error.line : 1, error.text);
	return json_is_object(f->doc) ? 0 : refuse_line(c, f, 1, "a description is a JSON object");
}

/* Returns 0 with the plan for the file, whatever it is based on, or `if_differs` if it lists a former member. */
static int compare_file(struct cli *c, const struct file *f, int if_differs, json_t **ret_plan)
{
	struct rpc_reply reply;
	const json_t *path;
	int code = rpc_call_for_reply(c, "member.plan", json_pack("{s:O, s:b}", "description", f->doc, "overwrite", 1),
		RPC_TIMEOUT_MS_DEFAULT, &reply);

	if (code)
		return code;
	path = json_object_get(reply.data, "path");
	if (reply.kind == RPC_REPLY_RESULT)
		*ret_plan = json_incref(reply.result);
	else if (json_is_true(json_object_get(reply.data, "differs")) && if_differs == CLI_FAILED)
		code = out_fail(c, CLI_FAILED, "see a valid file: p2posctl cluster export",
			"the members differ: %s: line %zu: %s", f->name,
			description_find_line(buf_bytes(&f->text), path), reply.message);
	else if (path)
		code = refuse_line(c, f, description_find_line(buf_bytes(&f->text), path), reply.message);
	else
		code = rpc_fail(c, &reply);
	rpc_reply_deinit(&reply);
	return code;
}

static void close_file(struct file *f)
{
	buf_deinit(&f->text);
	json_decref(f->doc);
}

static void warn_of_claim(const struct cli *c, const json_t *member, const char *key, const char *value)
{
	/* The key alone would also withdraw a granted value. The member has chosen its value, so that is quoted. */
	const bool is_granted = json_object_get(json_object_get(member, "tags"), key) != NULL;
	json_t *word = is_granted ? json_sprintf("%s=%s", key, value) : json_string(key);
	struct buf quoted = BUF_INIT;

	ssh_put_word(&quoted, json_string_value(word));
	out_note(c, "warning: %s still claims %s=%s, so commands that select by this tag refuse",
		out_who(c, member, "peer_id", (char[OUT_WHO_SIZE]){0}), key, value);
	out_note(c, "  to deny the claim: p2posctl member tag %s --remove%s --admin-key @admin.key",
		out_text(member, "peer_id"), buf_cstr(&quoted));
	buf_deinit(&quoted);
	json_decref(word);
}

/* A file cannot deny a claim that it omits, because that claim may be newer than the file. */
static void warn_of_claims(struct cli *c)
{
	json_t *list = reply_try(c, "member.list", NULL), *member, *value;
	size_t i, count = 0;
	const char *key;

	json_array_foreach (json_object_get(list, "members"), i, member)
		json_object_foreach (json_object_get(member, "claimed_tags"), key, value)
			if (json_is_string(value) && count++ < CLAIMS_SHOWN_MAX)
				warn_of_claim(c, member, key, json_string_value(value));
	if (count > CLAIMS_SHOWN_MAX)
		out_note(c, "warning: %zu more not shown", count - CLAIMS_SHOWN_MAX);
	json_decref(list);
}

/* ---- diff ---- */

static void print_diff(struct cli *c, json_t *r)
{
	(void)c;
	description_show_changes(stdout, r, "changes");
}

/* An equal content does not show this, because a change may have been undone. */
static bool is_stale(struct cli *c, const struct file *f)
{
	const char *revision = view_read_revision(f->doc);
	json_t *r = revision ? reply_try(c, "cluster.export", NULL) : NULL;
	const bool differs = r && !view_is_same(revision, view_read_revision(r));

	json_decref(r);
	return differs;
}

int cmd_cluster_diff(struct cli *c)
{
	json_t *plan = NULL, *changes, *change;
	struct file f;
	bool has_stale_revision;
	size_t i;
	int code = read_file(c, &f);

	if (!code)
		code = compare_file(c, &f, CLI_FAILED, &plan);
	has_stale_revision = !code && is_stale(c, &f);
	close_file(&f);
	if (code)
		return code;
	if (has_stale_revision)
		out_note(c, "The revision in the file is stale: the description has changed since its export. Make "
			    "further changes in a new export.");
	if (change_find_warning(plan, "description_pending"))
		out_note(c, "warning: %s", out_text(change_find_warning(plan, "description_pending"), "text"));
	changes = json_array();
	json_array_foreach (json_object_get(plan, "description_changes"), i, change)
		if (!json_is_true(json_object_get(change, "in_effect")))
			json_array_append(changes, change);
	json_decref(plan);
	code = json_array_size(changes) > 0 ? CLI_FAILED : CLI_OK;
	if (code == CLI_OK)
		warn_of_claims(c);
	return out_result(c,
		json_pack("{s:b, s:b, s:o}", "differs", code != CLI_OK, "stale_revision", has_stale_revision, "changes",
			changes),
		code, print_diff);
}

/* ---- apply ---- */

/* Changes only those bytes, so the file keeps its layout, its owner and its links. */
static bool replace_revision(const char *path, const char *old, const char *next)
{
	const size_t len = strlen(next);
	const int fd = old && strlen(old) == len ? open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK) : -1;
	uint8_t *text = xcalloc(FILE_BYTES_MAX, 1);
	const ssize_t size = fd >= 0 ? pread(fd, text, FILE_BYTES_MAX, 0) : -1; /* a pipe refuses that */
	const uint8_t *key = size > 0 ? memmem(text, (size_t)size, "\"revision\"", strlen("\"revision\"")) : NULL;
	const uint8_t *at = key ? memmem(key, (size_t)(text + size - key), old, len) : NULL;
	const bool is_done = at && pwrite(fd, next, len, at - text) == (ssize_t)len;

	free(text);
	if (fd >= 0)
		(void)close(fd); /* a lost write only makes the next `apply` refuse the file */
	return is_done;
}

/* The file now has every change, so it can be edited and applied again, also in another copy. */
static void update_revision(struct cli *c, const struct file *f, const json_t *plan)
{
	const char *old = view_read_revision(f->doc);
	const char *next = view_read_revision(plan);

	if (!next || view_is_same(old, next))
		return;
	if (strcmp(c->argv[0], "-") != 0 && replace_revision(f->name, old, next))
		out_note(c, "%s now has the revision %s", f->name, next);
	else
		out_note(c, "before the next change, set \"revision\" in the file to \"%s\"", next);
}

int cmd_cluster_apply(struct cli *c)
{
	json_t *plan = NULL;
	struct change change = {.needs_full_admin = true, .ret_plan = &plan};
	struct file f;
	int code = read_file(c, &f);

	if (!code)
		code = compare_file(c, &f, CLI_DATAERR, &plan);
	if (!code) {
		change.params = json_pack("{s:O, s:b}", "description", f.doc, "overwrite", cli_given(c, "overwrite"));
		code = change_run(c, &change);
	}
	if (change.is_published) {
		update_revision(c, &f, plan);
		warn_of_claims(c);
	}
	json_decref(plan);
	close_file(&f);
	return code;
}

/* ---- member tag ---- */

/* As in `invite --tag`, commas separate tags. */
static void add_tags(json_t *list, const char *text)
{
	do {
		const size_t len = strcspn(text, ",");
		json_t *tag = json_stringn(text, len);

		json_array_append_new(list, tag ? tag : json_string("")); /* the daemon refuses that */
		text += len;
	} while (*text++);
}

int cmd_member_tag(struct cli *c)
{
	json_t *set, *removed, *plan = NULL;
	const char *word;
	int code;

	if (c->argc == 1 && !cli_given(c, "remove"))
		return out_fail(c, CLI_USAGE, NULL, "give a tag to grant, such as role=web, or --remove KEY");
	set = json_array();
	removed = json_array();
	for (int i = 1; i < c->argc; i++)
		add_tags(set, c->argv[i]);
	for (int i = 0; (word = cli_value_at(c, "remove", i)); i++)
		add_tags(removed, word);
	code = change_run(c, &(struct change){.needs_full_admin = true,
				     .ret_plan = &plan,
				     .params = json_pack("{s:s, s:o, s:O}", "tag", c->argv[0], "set_tags", set,
					     "remove_tags", removed)});
	/* A repetition must succeed, and looks the same as a typo. */
	for (size_t i = 0; !code && (word = json_string_value(json_array_get(removed, i))); i++)
		if (!description_changes_tag(plan, word))
			out_note(c, "warning: %s had no tag '%s' to remove", c->argv[0], word);
	json_decref(removed);
	json_decref(plan);
	return code;
}
