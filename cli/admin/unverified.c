/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/unverified.h"

#include <string.h>

#include "cli/commands.h"
#include "cli/reply.h"
#include "cli/ui/out.h"
#include "proto/base/buf.h"
#include "proto/base/normalize.h"
#include "proto/p2pos/member_list.h"
#include "proto/p2pos/short_id.h"
#include "proto/view/membership.h"

/* Removes the peer that `word` identifies from `peers`, an object with peer IDs as keys. */
static void drop_identified(json_t *peers, struct bytes word)
{
	char text[PEER_ID_TEXT_SIZE];
	struct peer_id peer;
	const char *id;
	json_t *value;
	void *next;

	if (bytes_starts(word, BYTES_LIT(MEMBER_NON_VOTING)))
		word = bytes_from(word, strlen(MEMBER_NON_VOTING));
	if (plain_word(word, &word) == 0 && peer_id_parse(word, &peer) == 0) {
		json_object_del(peers, peer_id_text(&peer, text));
		return;
	}
	json_object_foreach_safe(peers, next, id, value) if (short_id_identifies(word, id)) json_object_del(peers, id);
}

/* After an error, no peer counts as invited. */
static void drop_invited(struct cli *c, json_t *peers)
{
	json_t *reply = reply_try(c, "invite.list", NULL), *invited = view_list_invited(reply), *id;
	size_t i;

	json_array_foreach (invited, i, id)
		json_object_del(peers, json_string_value(id));
	json_decref(invited);
	json_decref(reply);
}

static void put_ids(struct buf *to, const json_t *ids)
{
	for (size_t i = 0; i < json_array_size(ids); i++)
		(void)buf_printf(to, " %s", json_string_value(json_array_get(ids, i)));
}

static int refuse(struct cli *c, json_t *peers, const json_t *plan)
{
	const struct view_plan p = view_read_plan(plan);
	const char *command = c->command->words, *id;
	struct buf hint = BUF_INIT, rest = BUF_INIT; /* unbounded */
	json_t *ids = json_array(), *value;
	int code;

	json_object_foreach (peers, id, value)
		json_array_append(ids, value);
	if (strcmp(command, "member set") == 0 || strcmp(command, "member plan") == 0) {
		(void)buf_put_str(&hint, "give the full peer ID that the new server has printed");
	} else {
		put_ids(&rest, p.removed);
		put_ids(&rest, p.added);
		if (strcmp(command, "member replace") != 0 && cli_given(c, "non-voting"))
			(void)buf_put_str(&rest, " --non-voting");
		if (cli_given(c, "force"))
			(void)buf_put_str(&rest, " --force");
		(void)buf_printf(&hint,
			"if each new server has printed the ID shown here: p2posctl %s --yes%s --admin-key @admin.key",
			command, buf_cstr(&rest));
	}
	code = out_fail_reason(c, CLI_USAGE, 0, "unverified", buf_cstr(&hint), json_pack("{s:O}", "peers", ids),
		"unattended approval needs a peer ID or an invitation, because any host can claim a name or a short "
		"prefix; %s has no valid invitation, or one with more requests than uses",
		json_string_value(json_array_get(ids, 0)));
	buf_deinit(&hint);
	buf_deinit(&rest);
	json_decref(ids);
	return code;
}

int unverified_refuse(struct cli *c, const json_t *typed, const json_t *plan)
{
	const json_t *added = view_read_plan(plan).added;
	json_t *peers, *word;
	size_t i;
	int code = 0;

	if (!c->yes && !c->no_input && !c->quiet) /* the operator sees the plan, and is asked */
		return 0;
	peers = json_object();
	json_array_foreach (added, i, word)
		json_object_set(peers, json_string_value(word), word);
	json_array_foreach (typed, i, word)
		drop_identified(peers, bytes_of(json_string_value(word), json_string_length(word)));
	if (json_object_size(peers) > 0)
		drop_invited(c, peers);
	if (json_object_size(peers) > 0)
		code = refuse(c, peers, plan);
	json_decref(peers);
	return code;
}
