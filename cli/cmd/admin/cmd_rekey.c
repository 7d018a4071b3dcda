/* SPDX-License-Identifier: Apache-2.0 */
/* admin rekey: signs the membership and the revocations with a new system key (proto/trust/key_change.h).
 *
 * The three steps pass JSON documents, so that they can also run on different machines:
 *
 *   plan --{"draft","trust","revoked_admins"}--> sign --{"base_hash","snapshot","resets"}--> publish
 *
 * If nothing needs a new signature, the second document has only `base_hash`. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/cmd/admin/confirm.h"
#include "cli/cmd/admin/sign.h"
#include "cli/commands.h"
#include "cli/local/json_input.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/rpc/errors.h"
#include "proto/trust/key_change.h"

#define DOCUMENT_BYTES_MAX (2 * DRAFT_BYTES_MAX)

/* ---- plan ---- */

static int make_plan(struct cli *c, json_t **ret)
{
	json_t *history = NULL, *current = NULL, *plan = NULL;
	struct trust trust;
	struct view_export exported = {0};
	int code;

	json_decref(reply_try(c, "member.sync", NULL)); /* an outdated plan is refused later */
	code = trust_fetch(c, &trust);
	if (!code)
		code = query_export(c, &current, &exported);
	if (!code)
		code = rpc_call(c, "member.plan", json_pack("{s:s}", "rollback", exported.hash), 0, &plan);
	if (!code)
		code = rpc_call(c, "member.history", json_pack("{s:i}", "limit", 1), 0, &history);
	if (!code)
		*ret = json_pack("{s:O*, s:O, s:O*}", "draft", json_object_get(plan, "draft"), "trust", trust.report,
			"revoked_admins", json_object_get(history, "revoked_admins"));
	json_decref(trust.report);
	json_decref(current);
	json_decref(history);
	json_decref(plan);
	return code;
}

/* ---- sign ---- */

struct signing {
	struct view_trust trust;
	struct draft draft;
	struct peer_id *revoked;
	size_t revoked_count;
	struct key_pair system;
	struct key_public new_key;
	struct admin admin;
};

static bool parse_revoked(const json_t *ids, struct signing *s)
{
	s->revoked_count = json_array_size(ids);
	if (!json_is_array(ids) || s->revoked_count > REVOKED_KEYS_CAPACITY)
		return false;
	s->revoked = xcalloc(s->revoked_count + 1, sizeof(*s->revoked));
	for (size_t i = 0; i < s->revoked_count; i++) {
		const char *id = json_string_value(json_array_get(ids, i));

		if (!id || peer_id_parse(bytes_str(id), &s->revoked[i]))
			return false;
	}
	return true;
}

/* The new key vouches for these members, so the plan must not slip in a change. */
static bool keeps_membership(const struct signing *s)
{
	const struct snapshot_rules rules = {
		.cluster_id = s->draft.cluster_id, .system = &s->trust.current, .source = SNAPSHOT_STORED};
	struct member_diff diff;
	bool is_same;

	if (!s->draft.has_snapshot || snapshot_check(&s->draft.snapshot, &rules, NULL))
		return false;
	member_diff_make(&s->draft.snapshot, &s->draft.members, &diff);
	is_same = diff.added.count + diff.removed.count + diff.promoted.count + diff.demoted.count == 0;
	member_diff_deinit(&diff);
	return is_same;
}

static int parse_plan(struct cli *c, const json_t *plan, struct signing *s)
{
	struct view_error error;
	int code;

	if (view_decode_trust(json_object_get(plan, "trust"), &s->trust, &error) || !s->trust.is_usable ||
		!parse_revoked(json_object_get(plan, "revoked_admins"), s))
		return out_fail(c, CLI_DATAERR, NULL, "this is not the output of admin rekey plan");
	code = draft_from_plan(c, plan, &s->draft);
	if (!code && !keeps_membership(s))
		code = out_fail(c, CLI_DATAERR, NULL,
			"the plan does not match its signed snapshot: it was edited, or the membership has just changed");
	return code;
}

static int read_new_key(struct cli *c, struct signing *s)
{
	char text[KEY_TEXT_SIZE];
	int code = secret_read_system_key(c, &s->system);

	if (code)
		return code;
	key_public_of(&s->system, &s->new_key);
	if (system_keys_allows_change(&s->trust.keys, &s->trust.current, &s->new_key))
		return 0;
	return out_fail(c, CLI_DATAERR, TRUST_HINT_LIST, "nothing was changed: the system key %s %s",
		key_public_text(&s->new_key, text),
		system_keys_has(&s->trust.keys, &s->new_key) ? "has been replaced" : "has not been added on this node");
}

static int read_admin(struct cli *c, struct signing *s)
{
	int code = draft_read_admin(c, &s->draft, &s->admin);

	if (!code)
		code = admin_require_full(c, &s->admin);
	if (code || admin_proof_verify(&s->admin.proof, &s->new_key) == 0)
		return code;
	return out_fail_error(c, RPC_ERR_ADMIN_PROOF_INVALID,
		"create an admin with it: p2posctl admin new --cluster ID --system-key @next/system.key --out next",
		json_pack("{s:s}", "detail", "signature"),
		"nothing was changed: the admin proof is not signed with the new system key");
}

static int confirm_signing(struct cli *c, const struct signing *s)
{
	char text[KEY_TEXT_SIZE];

	if (c->yes)
		return 0;
	out_note(c, "Cluster %s: the system key %s signs %zu members and %zu revoked admins.\n"
		"All admin proofs and bundles from other system keys become invalid.", s->draft.cluster_id,
		key_public_text(&s->new_key, text), s->draft.members.count, s->revoked_count);
	return out_require_consent(c, "Sign? [y/N]");
}

static json_t *sign_revocations(const struct key_change *change, const struct snapshot *next)
{
	json_t *texts = json_array();
	struct buf text = BUF_INIT;
	struct reset reset;

	for (size_t i = 0; key_change_sign_revocations(change, next, i, &reset); i++) {
		buf_reset(&text);
		(void)reset_print(&text, &reset); /* the buffer has no maximum */
		json_array_append_new(texts, json_string(buf_cstr(&text)));
	}
	buf_deinit(&text);
	return texts;
}

static int add_signatures(struct cli *c, struct signing *s, json_t *document)
{
	const struct key_change change = {&s->draft.snapshot, s->trust.current, s->revoked, s->revoked_count, &s->system};
	struct snapshot next;
	int code = read_admin(c, s), err;

	if (!code)
		code = confirm_signing(c, s);
	if (!code)
		code = draft_sign_as(c, &s->draft, &s->admin, &next);
	if (code)
		return code;
	err = key_change_sign_snapshot(&change, &next);
	if (err) {
		code = out_fail(c, CLI_DATAERR, NULL, "cannot sign: %s",
			err == P2P_ERR_FULL ? "the old key has used up the reset numbers" : "the snapshot is too large");
	} else {
		json_object_set_new(document, "snapshot", json_loadb((const char *)next.raw.data, next.raw.len, 0, NULL));
		json_object_set_new(document, "resets", sign_revocations(&change, &next));
	}
	snapshot_deinit(&next);
	return code;
}

static int check_nothing_is_pending(struct cli *c, const struct view_trust *t)
{
	if (system_keys_find(&t->keys, &t->current) + 1 == t->keys.count)
		return 0;
	return out_fail(c, CLI_DATAERR, TRUST_HINT_LIST,
		"nothing was changed: this is the current system key, not the new one");
}

/* The caller owns `*ret`, also after a failure. */
static int sign_plan(struct cli *c, const json_t *plan, json_t **ret)
{
	struct signing s = {0};
	int code = parse_plan(c, plan, &s);

	*ret = json_pack("{s:s}", "base_hash", out_text(json_object_get(plan, "draft"), "base_hash"));
	if (!code)
		code = read_new_key(c, &s);
	if (!code && key_public_eq(&s.new_key, &s.trust.current) && !s.trust.has_old_revocations)
		code = check_nothing_is_pending(c, &s.trust);
	else if (!code)
		code = add_signatures(c, &s, *ret);
	draft_deinit(&s.draft);
	free(s.revoked);
	key_pair_deinit(&s.system);
	admin_deinit(&s.admin);
	return code;
}

/* ---- publish ---- */

static void print_unchanged(struct cli *c, json_t *r)
{
	(void)c;
	(void)r;
	printf("nothing to change: the membership and the revocations are signed with this system key\n");
}

static int add_revocations(struct cli *c, json_t *resets)
{
	return reply_require(c, "member.add_revocations", json_pack("{s:O}", "resets", resets));
}

/* An earlier run may have been interrupted before its confirmation, or before it had added the revocations. */
static int complete_earlier_run(struct cli *c, const char *hash, json_t *resets)
{
	json_t *result = NULL;
	int code = resets ? add_revocations(c, resets) : 0;

	if (!code)
		code = rpc_call(
			c, "member.confirm", json_pack("{s:s}", "expect_hash", hash), CHANGE_PUBLISH_MS, &result);
	return code ? code : out_result(c, result, CLI_OK, print_unchanged);
}

static int publish_snapshot(struct cli *c, json_t *base, json_t *snapshot, json_t *resets)
{
	json_t *result = NULL;
	int code = rpc_call(c, "member.publish",
		json_pack("{s:O, s:O, s:b}", "snapshot", snapshot, "expect_hash", base, "force", cli_given(c, "force")),
		CHANGE_PUBLISH_MS, &result);

	if (!code)
		code = add_revocations(c, resets);
	if (!code)
		code = confirm_require(c, "the new system key", result);
	if (!code)
		return publish_show_result(c, result);
	json_decref(result);
	return code;
}

static int publish_signed(struct cli *c, const json_t *document)
{
	json_t *base = json_object_get(document, "base_hash"), *snapshot = json_object_get(document, "snapshot");
	json_t *resets = json_object_get(document, "resets"), *current = NULL;
	struct view_export exported = {0};
	int code;

	if (!json_is_string(base) || json_is_object(snapshot) != json_is_array(resets) || json_object_get(document, "draft"))
		return out_fail(c, CLI_DATAERR, NULL, "this is not the output of admin rekey sign");
	if (!snapshot)
		return complete_earlier_run(c, json_string_value(base), NULL);
	code = query_export(c, &current, &exported);
	if (!code && json_equal(exported.snapshot, snapshot))
		code = complete_earlier_run(c, exported.hash, resets);
	else if (!code)
		code = publish_snapshot(c, base, snapshot, resets);
	json_decref(current);
	return code;
}

/* ---- the command ---- */

static int read_document(struct cli *c, json_t **ret)
{
	struct buf text = BUF_WITH_MAX(DOCUMENT_BYTES_MAX);
	char flaw[JSON_FLAW_SIZE];
	int code = secret_read(c, "the document", c->argv[1], SECRET_PLAIN, &text);

	if (!code)
		*ret = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, NULL);
	if (!code && !*ret)
		code = out_fail(c, CLI_DATAERR, NULL, "%s is not valid JSON%s", c->argv[1],
			secret_json_flaw(buf_bytes(&text), flaw));
	buf_deinit(&text);
	return code;
}

static bool is_step(const struct cli *c, const char *step, int argc)
{
	return c->argc == argc && strcmp(c->argv[0], step) == 0;
}

int cmd_admin_rekey(struct cli *c)
{
	const bool plans = c->argc == 0 || is_step(c, "plan", 1);
	const bool signs = c->argc == 0 || is_step(c, "sign", 2);
	const bool publishes = c->argc == 0 || is_step(c, "publish", 2);
	json_t *document = NULL;
	int code;

	if (!plans && !signs && !publishes)
		return out_fail(c, CLI_USAGE, c->command->examples[0],
			"admin rekey takes no argument, or plan, sign @FILE or publish @FILE");
	code = plans ? make_plan(c, &document) : read_document(c, &document);
	if (!code && signs) {
		json_t *plan = document;

		code = sign_plan(c, plan, &document);
		json_decref(plan);
	}
	if (!code && publishes) {
		code = publish_signed(c, document);
	} else if (!code) {
		(void)json_dumpf(document, stdout, JSON_INDENT(2));
		putchar('\n');
	}
	json_decref(document);
	return code;
}
