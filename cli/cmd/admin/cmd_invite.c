/* SPDX-License-Identifier: Apache-2.0 */
/* invite, invite list, invite revoke and invite reissue. An invitation is a join string that identifies its issuer. */
#include "cli/cmd/admin/invite.h"

#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/local/node_paths.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/buf.h"
#include "proto/base/jsontext.h"

static void print_created(struct cli *c, json_t *r)
{
	const json_t *i = json_object_get(r, "invite");
	long long uses = out_number(i, "uses");
	char until[32];

	printf("Invitation  %s, for %lld node%s, valid until %s\n", out_text(i, "id"), uses, uses == 1 ? "" : "s",
		out_time(c, out_text(i, "until"), until));
	if (json_is_string(json_object_get(i, "tags")))
		printf("Tags        %s\n", out_text(i, "tags"));
	if (!roles_is_voting(i))
		printf("Role        %s\n", roles_name(i));
	hint_printf("\nRun this on the new server (the string contains a one-time secret):\n"
		"  p2posctl join '%s'\n\n"
		"Then approve the new server on any member:\n"
		"  p2posctl member approve --invite %s --admin-key @admin.key\n",
		out_text(r, "join"), out_text(i, "id"));
	place_say_left_out(c, r);
}

/* Converts the options to parameters. Those that were not given are omitted. */
static int read_options(struct cli *c, json_t *params)
{
	const char *ttl = cli_value(c, "ttl"), *uses = cli_value(c, "uses"), *tag;
	struct buf tags = BUF_INIT;
	int64_t ms = 0;

	if (ttl && (cli_duration_ms(ttl, &ms) || ms < 1000))
		return out_fail(c, CLI_USAGE, "use a duration such as 7d", "--ttl: '%s' is not a valid duration", ttl);
	if (ttl)
		json_object_set_new(params, "ttl_s", json_integer(ms / 1000));
	if (uses && uses[strspn(uses, "+-0123456789")])
		return out_fail(c, CLI_USAGE, NULL, "--uses: '%s' is not a whole number", uses);
	if (uses)
		json_object_set_new(params, "uses", jsontext_from_word(uses));
	for (int n = 0; (tag = cli_value_at(c, "tag", n)); n++)
		(void)buf_printf(&tags, "%s%s", n ? "," : "", tag);
	if (cli_given(c, "non-voting"))
		json_object_set_new(params, "non_voting", json_true());
	if (tags.len)
		json_object_set_new(params, "tags", json_string(buf_cstr(&tags)));
	buf_deinit(&tags);
	return 0;
}

static int create_invite(struct cli *c, const char *replaced)
{
	json_t *params = json_pack("{s:s*}", "instead", replaced), *r, *revoked = NULL;
	int code = read_options(c, params);

	if (code) {
		json_decref(params);
		return code;
	}
	code = rpc_call(c, "invite.make", params, 0, &r);
	if (code)
		return code;
	if (replaced) /* it is revoked already, and this waits for a quorum */
		code = rpc_call(c, "invite.revoke", json_pack("{s:s}", "id", replaced), 0, &revoked);
	json_decref(revoked);
	if (!code)
		return out_result(c, r, CLI_OK, print_created);
	/* Its secret is never printed, so this revocation needs no quorum. */
	json_decref(reply_try(c, "invite.revoke", json_pack("{s:s*}", "id", view_read_invite_id(r))));
	json_decref(r);
	return code;
}

int cmd_invite(struct cli *c)
{
	return create_invite(c, NULL);
}

int cmd_invite_reissue(struct cli *c)
{
	return create_invite(c, c->argv[0]);
}

static void print_revoked(struct cli *c, json_t *r)
{
	const json_t *i = json_object_get(r, "invite");

	(void)c;
	if (json_is_true(json_object_get(r, "changed")))
		printf("%s is revoked; offline members will be updated when they reconnect\n", out_text(i, "id"));
	else
		printf("%s was already revoked\n", out_text(i, "id"));
}

int cmd_invite_revoke(struct cli *c)
{
	return reply_print(c, "invite.revoke", json_pack("{s:s}", "id", c->argv[0]), print_revoked);
}

static void print_list(struct cli *c, json_t *r)
{
	const json_t *list = json_object_get(r, "invites"), *i;
	const char *const headings[] = {"ID", "STATE", "USED", "ASK", "UNTIL", "TAGS", "?BY", roles_heading(list), NULL};
	struct out_table *t;
	size_t n;

	if (!json_array_size(list)) {
		printf("no invitations\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, n, i) {
		char used[32], pending[24], until[32], peer[OUT_WHO_SIZE];

		(void)snprintf(used, sizeof(used), "%lld of %lld", out_number(i, "used"), out_number(i, "uses"));
		(void)snprintf(pending, sizeof(pending), "%zu", json_array_size(json_object_get(i, "pending")));
		out_table_row(t, (const char *const[]){out_text(i, "id"), out_text(i, "state"), used, pending,
					 out_time(c, out_text(i, "until"), until), out_text(i, "tags"),
					 out_first(c, i, "made_by", peer), roles_name(i)});
	}
	out_table_print(t);
}

int cmd_invite_list(struct cli *c)
{
	return reply_print(c, "invite.list", NULL, print_list);
}

/* ---- for member approve ---- */

#define SYNC_WAIT_MS 10000
#define SYNC_POLL_MS 100

int invite_fetch(struct cli *c, struct view_invite *ret)
{
	const char *id = cli_value(c, "invite");
	struct view_error error;
	int code;

	*ret = (struct view_invite){.id = "", .state = ""};
	code = rpc_call(c, "invite.list", NULL, 0, &ret->json);
	if (code)
		return code;
	if (view_decode_invite(ret->json, id, ret, &error))
		return reply_fail(c, "invite.list", &error);
	if (ret->match_count == 0)
		return out_fail_error(c, RPC_ERR_NOT_FOUND, "list the invitations: p2posctl invite list", NULL,
			"invitation %s is not known to this node", id);
	if (ret->match_count > 1)
		return out_fail_reason(c, CLI_USAGE, 0, "ambiguous", "give a longer prefix, or the full ID", NULL,
			"several invitation IDs start with %s", id);
	ret->is_non_voting |= cli_given(c, "non-voting");
	return 0;
}

void invite_view_deinit(struct view_invite *v)
{
	json_decref(v->json);
	v->json = NULL;
}

bool invite_has_too_many(const struct view_invite *v)
{
	return json_array_size(v->pending) > v->uses_left;
}

int invite_fail_too_many(struct cli *c, const struct view_invite *v)
{
	return out_fail_reason(c, CLI_FAILED, 0, "too_many",
		"compare the peer IDs with those shown on the new servers, and approve them by ID: p2posctl member pending",
		json_pack("{s:O}", "pending", v->pending),
		"%zu nodes request to join with invitation %s, but it allows only %zu more", json_array_size(v->pending),
		v->id, v->uses_left);
}

static int check_requests(struct cli *c, const struct view_invite *v)
{
	bool has_requests = json_array_size(v->pending) > 0;

	if (strcmp(v->state, "revoked") == 0)
		return out_fail_reason(c, CLI_FAILED, 0, "revoked", "list the join requests: p2posctl member pending",
			NULL, "invitation %s was revoked", v->id);
	if (!has_requests && v->members > 0) { /* the command has succeeded before */
		out_note(c, "Invitation %s has no open request. Members that used it: %zu. Uses left: %zu.", v->id,
			v->members, v->uses_left);
		return 0;
	}
	if (strcmp(v->state, "used_up") == 0)
		return out_fail_reason(c, CLI_FAILED, 0, "used_up", "create a replacement: p2posctl invite reissue ID",
			NULL, "invitation %s is used up", v->id);
	if (!has_requests && strcmp(v->state, "expired") == 0)
		return out_fail_reason(c, CLI_FAILED, 0, "expired", "create a replacement: p2posctl invite reissue ID",
			NULL, "invitation %s has expired, and no join request used it", v->id);
	if (!has_requests)
		return out_fail_reason(c, CLI_TEMPFAIL, 0, "nobody", "list the join requests: p2posctl member pending",
			NULL, "no join request has used invitation %s yet", v->id);
	return invite_has_too_many(v) ? invite_fail_too_many(c, v) : 0;
}

int invite_choose_requests(struct cli *c, json_t **ret_params)
{
	int64_t gives_up_at = cli_clock_ms() + SYNC_WAIT_MS;
	struct view_invite v;
	int code = invite_fetch(c, &v);

	while (!code && v.is_syncing && cli_clock_ms() < gives_up_at) {
		invite_view_deinit(&v);
		cli_pause_ms(SYNC_POLL_MS);
		code = invite_fetch(c, &v);
	}
	if (!code && v.is_syncing)
		code = out_fail_error(c, RPC_ERR_NOT_READY, NULL, NULL, "this node is still fetching the join requests");
	if (!code)
		code = check_requests(c, &v);
	if (!code)
		*ret_params = json_pack("{s:O}", change_name_add_param(v.is_non_voting), v.pending);
	invite_view_deinit(&v);
	return code;
}
