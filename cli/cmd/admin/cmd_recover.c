/* SPDX-License-Identifier: Apache-2.0 */
/* member recover: voids snapshots that are dated in the future (proto/membership/recovery.h). */
#include <stdio.h>
#include <stdlib.h>

#include "cli/admin/bundle_renewal.h"
#include "cli/admin/history.h"
#include "cli/admin/signer.h"
#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/cmd/admin/sign.h"
#include "cli/local/secret.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/membership/recovery.h"

#define MEMBERS_CHECKED_MAX 32 /* a sample of this size is enough to find the majority */

struct recover_command {
	struct key_pair system;
	struct admin admin;
	struct snapshot current, fresh;
	struct recovery recovery;
};

/* Leaves `ret` unchanged if the node knows of no reservation that blocks changes. */
static int fetch_reserved(struct cli *c, bool asks_voters, struct snapshot_stamp *ret)
{
	struct snapshot_stamp stamp = {0};
	struct view_history history;
	char reason[32];
	json_t *r = NULL;
	int code;

	/* Makes the node read the reservation. Whether it can confirm its own snapshot does not matter. */
	if (asks_voters)
		(void)rpc_try(c, "member.confirm", NULL, CHANGE_PUBLISH_MS, &r, reason);
	json_decref(r);
	code = query_history(c, &r, &history);
	if (code)
		return code;
	stamp.reset = history.reserved_reset;
	if (history_parse_stamp(history.reserved, &stamp))
		*ret = stamp;
	json_decref(r);
	return 0;
}

static int check_others(struct cli *c)
{
	json_t *r = NULL;
	char reason[32];
	struct view_members members = {0};
	struct recovery_poll poll = {0};
	size_t asked = 0;
	int code;

	/* Refreshes which snapshot each member has. It fails harmlessly if no member is online. */
	(void)rpc_try(c, "member.sync", NULL, 0, &r, reason);
	json_decref(r);
	code = reply_fetch_members(c, &members);
	for (size_t i = 0; !code && i < members.count; i++) {
		const struct view_member *m = &members.at[i];
		struct view_member_details details = {0};

		if (m->is_self || m->is_non_voting || !m->is_online || asked++ >= MEMBERS_CHECKED_MAX)
			continue;
		code = reply_fetch_member(c, m->peer_id, &details);
		poll.same += details.has_snapshot;
		poll.different += details.has_other_snapshot;
		view_member_details_deinit(&details);
	}
	view_members_deinit(&members);
	if (!code && !recovery_may_start_here(&poll))
		code = out_fail(c, CLI_FAILED,
			"run this on one of those members, so that this node follows them, with --force",
			"%zu members have a different snapshot than this node, and only %zu have the same",
			poll.different, poll.same);
	return code;
}

/* Unreadable entries are skipped. The caller frees `*ret`. */
static int fetch_history(struct cli *c, struct snapshot_stamp **ret, size_t *ret_count)
{
	const json_t *info;
	json_t *r;
	size_t i;
	struct view_history history;
	int code = query_history(c, &r, &history);

	if (code)
		return code;
	*ret = xcalloc(json_array_size(history.snapshots) + 1, sizeof(**ret));
	*ret_count = 0;
	json_array_foreach (history.snapshots, i, info)
		*ret_count += history_parse_stamp(info, &(*ret)[*ret_count]);
	json_decref(r);
	return 0;
}

/* The admin proof may have been issued with the same wrong clock. */
static int ensure_valid_proof(struct cli *c, struct recover_command *y)
{
	const char *key = cli_value(c, "admin-key");
	int code;

	if (admin_proof_period(&y->admin.proof, y->recovery.now, 0) == ADMIN_PROOF_OK)
		return 0;
	code = admin_renew_proof(c, &y->system, y->current.cluster_id, &y->admin);
	return code ? code : bundle_renew(c, key[0] == '@' ? key + 1 : NULL, &y->admin.proof, &y->system);
}

static int sign_snapshot(struct cli *c, struct recover_command *y)
{
	const struct chain link = chain_after(y->current.hash, &y->current.chain);
	struct recovery r = y->recovery;
	struct snapshot_stamp *history;
	enum snapshot_reason why;
	int code = fetch_history(c, &history, &r.history_count);

	if (code)
		return code;
	r.history = history;
	why = recovery_prepare(&r, &y->system, &y->admin.proof, &y->admin.id, &y->fresh);
	free(history);
	if (why != SNAPSHOT_OK)
		return out_fail(c, CLI_DATAERR, NULL, "cannot sign: %s", snapshot_reason_text(why));
	return signer_sign_snapshot(c, &y->admin, &link, &y->fresh);
}

static int confirm_recovery(struct cli *c, const struct recover_command *y)
{
	char at[RFC3339_SIZE];
	wall_t latest = y->current.issued_at;

	if (c->yes)
		return 0;
	if (wall_cmp(y->recovery.reserved.issued_at, latest) > 0)
		latest = y->recovery.reserved.issued_at;
	out_note(c, "Cluster %s: the snapshot dated %s and all other future-dated snapshots become void on all nodes.\n"
		"A new snapshot with the same %zu members is signed with the current time.", y->current.cluster_id,
		rfc3339_text(latest, at), y->current.member_count);
	return out_require_consent(c, "Publish? [y/N]");
}

static void print_nothing_to_do(struct cli *c, json_t *r)
{
	(void)c;
	printf("nothing to recover: the current snapshot is dated %s, which is not in the future\n",
		out_text(r, "issued_at"));
}

static int recover(struct cli *c, struct recover_command *y)
{
	char at[RFC3339_SIZE];
	int code = history_fetch_current(c, &y->current);

	if (!code) {
		code = fetch_reserved(c, !recovery_is_needed(&y->recovery), &y->recovery.reserved);
		snapshot_deinit(&y->current); /* the node may have received a newer one meanwhile */
		if (!code)
			code = history_fetch_current(c, &y->current);
	}
	if (code)
		return code;
	if (!cli_given(c, "force")) {
		if (!recovery_is_needed(&y->recovery))
			return out_result(c, json_pack("{s:b,s:s}", "changed", 0, "issued_at",
							 rfc3339_text(y->current.issued_at, at)), CLI_OK, print_nothing_to_do);
		code = check_others(c);
	}
	if (!code)
		code = trust_check_current(c, &y->system, &y->current.proof);
	if (!code)
		code = admin_read(c, &y->current.proof, &y->admin);
	if (!code)
		code = confirm_recovery(c, y);
	if (!code)
		code = ensure_valid_proof(c, y);
	if (!code)
		code = sign_snapshot(c, y);
	if (!code)
		code = publish_list(c, json_loadb((const char *)y->fresh.raw.data, y->fresh.raw.len, 0, NULL), NULL);
	return code;
}

int cmd_member_recover(struct cli *c)
{
	struct recover_command y = {.recovery = {.current = &y.current, .now = cli_now()}};
	int code;

	code = secret_read_system_key(c, &y.system);
	if (!code)
		code = recover(c, &y);
	key_pair_deinit(&y.system);
	admin_deinit(&y.admin);
	snapshot_deinit(&y.current);
	snapshot_deinit(&y.fresh);
	return code;
}
