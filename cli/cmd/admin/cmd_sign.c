/* SPDX-License-Identifier: Apache-2.0 */
/* member diff and member sign: review and signature of a draft, on any machine (p2pos.md section 10,
 * features.md N-01). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/admin/history.h"
#include "cli/admin/signer.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/sign.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/description/diff.h"
#include "proto/diagnose/problem.h"
#include "proto/rpc/errors.h"

#define CLOCK_BEHIND_MS_MAX 300000 /* of the base snapshot; beyond, the clock here is wrong */

static int parse_draft(struct cli *c, const char *name, struct bytes text, struct draft *ret)
{
	char flaw[JSON_FLAW_SIZE];
	char field[64] = "";
	enum draft_reason why;
	size_t index = 0;

	if (draft_parse(text, ret, &why, &index) == 0)
		return 0;
	if (why == DRAFT_FIELD_INVALID)
		(void)snprintf(field, sizeof(field), ": \"%s\"", draft_invalid_field(text));
	else if (why == DRAFT_MEMBER_INVALID || why == DRAFT_MEMBER_TWICE)
		(void)snprintf(field, sizeof(field), ": \"members\", entry %zu", index + 1);
	return out_fail_error(c, RPC_ERR_SNAPSHOT_REJECTED, "create a new draft: p2posctl member plan",
		json_pack("{s:s,s:I}", "detail", draft_reason_name(why), "index", (json_int_t)index),
		"%s is not a valid draft: %s%s%s", name, draft_reason_text(why), field, secret_json_flaw(text, flaw));
}

int draft_read(struct cli *c, const char *where, struct draft *ret)
{
	struct buf text = BUF_WITH_MAX(DRAFT_BYTES_MAX);
	int code = secret_read(c, "the draft", where, SECRET_PLAIN, &text);

	if (!code)
		code = parse_draft(c, where, buf_bytes(&text), ret);
	buf_deinit(&text);
	return code;
}

int draft_from_plan(struct cli *c, const json_t *plan, struct draft *ret)
{
	char *text = json_dumps(json_object_get(plan, "draft"), JSON_COMPACT);
	int code = text ? parse_draft(c, "the plan", bytes_str(text), ret)
			: out_fail(c, CLI_PROTOCOL, NULL, "the daemon's response contains no draft");

	free(text);
	return code;
}

/* Later than the base, so that it prevails; and not by a clock that is plainly wrong. */
static int choose_time(struct cli *c, const struct draft *d, wall_t *ret)
{
	wall_t now = cli_now();
	int64_t behind = d->has_base ? wall_diff_ms(d->base.issued_at, now) : 0;

	if (behind > CLOCK_BEHIND_MS_MAX)
		return out_fail(c, CLI_FAILED, RPC_HINT_AHEAD,
			"this machine's clock is %lld s behind the snapshot that the draft is based on",
			(long long)(behind / 1000));
	*ret = d->has_base && wall_cmp(now, d->base.issued_at) <= 0 ? wall_add_ns(d->base.issued_at, 1) : now;
	return 0;
}

static int sign_draft(struct cli *c, const struct draft *d, const struct admin *a, wall_t at, struct snapshot *ret)
{
	const struct chain link = chain_after(d->has_base ? d->base.hash : NULL, &d->snapshot.chain);
	enum snapshot_reason why;
	int code;

	if (snapshot_prepare(ret, d->cluster_id, at, &d->members, &a->proof, &a->id, &why))
		return signer_refuse_snapshot(c, why);
	why = snapshot_put_basis(ret, d->has_snapshot ? &d->snapshot : NULL);
	if (why == SNAPSHOT_OK)
		snapshot_put_description(ret, draft_get_description(d));
	if (why == SNAPSHOT_OK)
		code = signer_sign_snapshot(c, a, &link, ret);
	else
		code = signer_refuse_snapshot(c, why);
	if (code)
		snapshot_deinit(ret);
	return code;
}

int draft_read_admin(struct cli *c, const struct draft *d, struct admin *a)
{
	const struct admin_proof *fallback = d->has_snapshot ? &d->snapshot.proof : NULL;

	if (a->has_proof)
		return 0;
	if (!cli_given(c, "signer"))
		return admin_read_any(c, fallback, a);
	if (cli_given(c, "admin-key"))
		return out_fail(c, CLI_USAGE, "use only one of the two",
			"--signer cannot be combined with --admin-key");
	return admin_read_proof(c, fallback, a);
}

int draft_sign_as(struct cli *c, const struct draft *d, struct admin *a, struct snapshot *ret)
{
	int code = draft_read_admin(c, d, a);
	wall_t at;

	if (code)
		return code;
	code = choose_time(c, d, &at);
	if (!code && !peer_id_is_none(&d->issuer) && !peer_id_eq(&d->issuer, &a->proof.peer))
		code = out_fail(c, CLI_DATAERR, "use the key of the admin named in the draft",
			"the draft must be signed by a different admin");
	if (!code && admin_proof_period(&a->proof, at, 0) != ADMIN_PROOF_OK)
		code = out_fail_error(c, RPC_ERR_ADMIN_PROOF_INVALID,
			"renew it: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof",
			json_pack("{s:s}", "detail",
				admin_proof_period(&a->proof, at, 0) == ADMIN_PROOF_EXPIRED ? "expired" : "not_yet_valid"),
			"the admin proof has expired or is not valid yet");
	if (!code && d->has_snapshot && reset_is_revoked(&d->snapshot.reset, &a->proof.peer))
		code = out_fail_error(c, RPC_ERR_SNAPSHOT_REJECTED,
			admin_proof_is_limited(&a->proof) ? problem_get(PROBLEM_APPROVER_NEEDS_KEY)->remedy
							  : RPC_HINT_REVOKED,
			json_pack("{s:s}", "detail", snapshot_reason_name(SNAPSHOT_ISSUER_REVOKED)),
			"this admin has been revoked: all nodes would reject the snapshot");
	if (!code)
		code = sign_draft(c, d, a, at, ret);
	if (!code && d->has_snapshot && d->snapshot.reset.number)
		(void)snapshot_put_reset(ret, &d->snapshot.reset); /* without room for it a node adds it */
	return code;
}

int draft_sign(struct cli *c, const struct draft *d, struct snapshot *ret)
{
	struct admin a = {0};
	int code = draft_sign_as(c, d, &a, ret);

	admin_deinit(&a);
	return code;
}

int cmd_member_sign(struct cli *c)
{
	struct draft d;
	struct snapshot s;
	int code = draft_read(c, c->argv[0], &d);

	if (code)
		return code;
	code = draft_sign(c, &d, &s);
	draft_deinit(&d);
	if (code)
		return code;
	/* The document itself, also with --json: it is what `member publish` takes. */
	printf("%s\n", buf_cstr(&s.raw));
	snapshot_deinit(&s);
	return CLI_OK;
}

/* ---- diff ---- */

static void print_diff(struct cli *c, json_t *r)
{
	(void)c;
	change_show_difference(stdout, r);
	putchar('\n');
}

static json_t *encode_change(size_t before, size_t after)
{
	return json_pack("{s:I,s:I}", "before", (json_int_t)before, "after", (json_int_t)after);
}

static int show_diff(struct cli *c, struct member_diff *diff, json_t *take_changes)
{
	const size_t count = diff->added.count + diff->removed.count + diff->promoted.count + diff->demoted.count;
	json_t *r = json_pack("{s:b}", "changed", count + json_array_size(take_changes) > 0);

	if (json_array_size(take_changes) > 0)
		json_object_set(r, "description_changes", take_changes);
	json_decref(take_changes);
	history_put_diff(r, diff, NULL);
	json_object_set_new(r, "members", encode_change(diff->before, diff->after));
	json_object_set_new(r, "voters", encode_change(diff->voters_before, diff->voters_after));
	json_object_set_new(r, "quorum", encode_change(diff->quorum_before, diff->quorum_after));
	member_diff_deinit(diff);
	return out_result(c, r, CLI_OK, print_diff);
}

static int diff_draft(struct cli *c, const char *where)
{
	struct member_diff diff;
	struct draft d;
	int code = draft_read(c, where, &d);

	if (code)
		return code;
	if (draft_diff(&d, &diff)) {
		draft_deinit(&d);
		return out_fail(c, CLI_DATAERR, "create a draft that includes it: p2posctl member plan",
			"the draft does not include the snapshot that it is based on");
	}
	code = show_diff(c, &diff, description_diff(d.snapshot.granted, draft_get_description(&d)));
	draft_deinit(&d);
	return code;
}

static int diff_history(struct cli *c, const char *from, const char *to)
{
	struct snapshot a, b;
	struct member_list after;
	struct member_diff diff;
	int code = history_fetch(c, from, &a);

	if (code)
		return code;
	code = history_fetch(c, to, &b);
	if (!code) {
		member_list_from_snapshot(&after, &b, NULL);
		member_diff_make(&a, &after, &diff);
		member_list_deinit(&after);
		code = show_diff(c, &diff, description_diff(a.granted, b.granted));
		snapshot_deinit(&b);
	}
	snapshot_deinit(&a);
	return code;
}

int cmd_member_diff(struct cli *c)
{
	const char *first = c->argc ? c->argv[0] : "1";
	bool is_file = first[0] == '@' || strcmp(first, "-") == 0 || access(first, R_OK) == 0;

	if (c->argc == 1 && is_file)
		return diff_draft(c, first);
	return diff_history(c, first, c->argc > 1 ? c->argv[1] : "0");
}
