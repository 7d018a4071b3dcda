/* SPDX-License-Identifier: Apache-2.0 */
/* member list: prints the members that match the filters, as a table or as IP addresses. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/member_state.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/p2pos/description.h"
#include "proto/p2pos/invite.h"
#include "proto/rpc/errors.h"

#define OPTIONS_HINT "see the options: p2posctl member list --help"
#define POLL_MS      25
#define NAMES_BYTES  300 /* an error names no further members */

static const char *skip_granted(const char *word)
{
	return word + (bytes_starts(bytes_str(word), BYTES_LIT(DESCRIPTION_GRANTED)) ? strlen(DESCRIPTION_GRANTED) : 0);
}

static bool is_state(const char *word)
{
	static const char *const states[] = {"online", "offline", "drained", "away"};

	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
		if (strcasecmp(word, states[i]) == 0)
			return true;
	return false;
}

static int check_filters(struct cli *c)
{
	struct metadata_tag tag;
	const char *word;

	for (int i = 0; (word = cli_value_at(c, "tag", i)); i++)
		if (!description_parse_tag(skip_granted(word), &tag))
			return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--tag: '%s' is not a valid KEY=VALUE pair", word);
	for (int i = 0; (word = cli_value_at(c, "state", i)); i++)
		if (!is_state(word))
			return out_fail(c, CLI_USAGE, OPTIONS_HINT,
				"--state: '%s' is not one of online, offline, drained and away", word);
	return 0;
}

static bool has_tag(const json_t *member, bool with_claims, struct metadata_tag tag)
{
	return description_has_tag(json_object_get(member, "tags"), tag) ||
	       (with_claims && description_has_tag(json_object_get(member, "claimed_tags"), tag));
}

/* `word` is a list as for `invite`, or one tag whose value contains commas. */
static bool matches_word(const json_t *member, bool with_claims, const char *word)
{
	struct bytes rest = bytes_str(word);
	struct metadata_tag tag;

	if (description_parse_tag(word, &tag) && has_tag(member, with_claims, tag))
		return true;
	while (invite_tag_next(&rest, &tag))
		if (!has_tag(member, with_claims, tag))
			return false;
	return true;
}

static bool matches_tags(const struct cli *c, const json_t *member, bool with_claims)
{
	const char *word;

	for (int i = 0; (word = cli_value_at(c, "tag", i)); i++)
		if (!matches_word(member, with_claims && skip_granted(word) == word, skip_granted(word)))
			return false;
	return true;
}

static bool matches_state(const struct cli *c, const struct view_member *member)
{
	const char *state;

	for (int i = 0; (state = cli_value_at(c, "state", i)); i++)
		if (strcasecmp(state, member_state_get(member)) == 0)
			return true;
	return !cli_given(c, "state");
}

static bool has_filter(const struct cli *c)
{
	return cli_given(c, "tag") || cli_given(c, "state");
}

static int filter_members(struct cli *c, json_t *r)
{
	struct view_members members;
	struct view_error error;
	struct buf claimants = BUF_INIT;
	char who[OUT_WHO_SIZE];
	json_t *matching;
	int code = 0;

	if (view_decode_members(r, &members, &error))
		return reply_fail(c, "member.list", &error);
	matching = json_array();
	for (size_t i = 0; i < members.count; i++) {
		json_t *entry = json_array_get(members.json, i);

		if (!matches_state(c, &members.at[i]))
			continue;
		if (matches_tags(c, entry, false))
			json_array_append(matching, entry);
		else if (matches_tags(c, entry, true) && claimants.len < NAMES_BYTES)
			(void)buf_printf(
				&claimants, "%s%s", claimants.len ? ", " : "", out_who(c, entry, "peer_id", who));
	}
	if (claimants.len > 0)
		code = out_fail_error(c, RPC_ERR_NOT_FOUND, DESCRIPTION_CLAIM_HINT,
			json_pack("{s:s}", "detail", "tag_not_granted"), "no admin has granted that tag to %s%s",
			buf_cstr(&claimants), claimants.len < NAMES_BYTES ? "" : ", and perhaps others");
	buf_deinit(&claimants);
	json_object_set_new(r, "members", matching);
	view_members_deinit(&members);
	return code;
}

static void print_ips(struct cli *c, json_t *r)
{
	char who[OUT_WHO_SIZE];
	const json_t *m;
	size_t i;

	json_array_foreach (json_object_get(r, "members"), i, m) {
		if (json_is_string(json_object_get(m, "ip")))
			puts(out_text(m, "ip"));
		else
			out_note(c, "%s is omitted: it has no known IP address", out_who(c, m, "peer_id", who));
	}
}

static const char *show_tags(const json_t *member, struct buf *out)
{
	const char *key;
	json_t *value;

	buf_reset(out);
	json_object_foreach (json_object_get(member, "tags"), key, value)
		(void)buf_printf(out, "%s%s=%s", out->len ? " " : "", key, json_string_value(value));
	return out->len ? buf_cstr(out) : NULL;
}

/* Piped tables keep their released columns. */
static const char *show_tags_heading(const struct cli *c, const json_t *members)
{
	for (size_t i = 0; c->tty && i < json_array_size(members); i++)
		if (json_object_size(json_object_get(json_array_get(members, i), "tags")) > 0)
			return "TAGS";
	return NULL;
}

static void print_list(struct cli *c, json_t *r)
{
	const char *role = roles_heading(json_object_get(r, "members"));
	const char *tags = show_tags_heading(c, json_object_get(r, "members"));
	const char *const headings[] = {"MEMBER|NODE", "STATE", "SEEN", "?RTT", "?VIA", "ADDRESS",
		"LAST DIAL|ERROR", OUT_LAST, role ? role : tags, role ? tags : NULL, NULL};
	struct buf text = BUF_INIT;
	char online[ROLES_TEXT_SIZE];
	struct out_table *t = out_table_new(c, headings);
	const json_t *m;
	size_t i;

	json_array_foreach(json_object_get(r, "members"), i, m) {
		char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], place[OUT_WHO_SIZE], age[32], rtt[32];
		out_table_row(t, (const char *const[]){out_first(c, m, "peer_id", first),
			out_member_state(m),
			out_age(json_string_value(json_object_get(m, "last_seen_at")), age),
			out_ms(json_object_get(m, "rtt_ms"), rtt), out_text(m, "transport"),
			out_place(c, m, place), out_text(m, "error"), out_last(c, m, "peer_id", last),
			role ? roles_name(m) : show_tags(m, &text), role ? show_tags(m, &text) : NULL});
	}
	buf_deinit(&text);
	out_table_print(t);
	out_contested(json_object_get(r, "members"));
	if (has_filter(c)) /* the totals describe the whole cluster */
		return;
	printf("\n%s, need %lld\n", roles_describe_online(r, "", online), out_number(r, "quorum"));
	if (roles_are_used(r))
		puts(roles_describe_non_voting(r, online));
}

/* A non-voting member reports `current`. Its list is complete once the voters have confirmed it during this command. */
static int fetch_members(struct cli *c, json_t **ret)
{
	const int64_t limit_ms = c->timeout_ms ? c->timeout_ms : RPC_TIMEOUT_MS_DEFAULT;
	int code = rpc_call(c, "member.list", NULL, 0, ret);
	const int64_t began = cli_clock_ms();

	while (!code && cli_given(c, "ips") && json_is_false(json_object_get(*ret, "current"))) {
		json_decref(*ret);
		if (cli_clock_ms() - began >= limit_ms)
			return out_fail(c, CLI_TEMPFAIL, "see which voters are offline: p2posctl member list",
				"--ips: timed out waiting for the voters to send the complete list of members");
		cli_pause_ms(POLL_MS);
		code = rpc_call(c, "member.list",
			json_pack("{s:I}", "max_age_ms", (json_int_t)(cli_clock_ms() - began)), 0, ret);
	}
	return code;
}

int cmd_member_list(struct cli *c)
{
	const json_t *first;
	json_t *r;
	int code = check_filters(c);

	if (!code)
		code = fetch_members(c, &r);
	if (code)
		return code;
	first = json_array_get(json_object_get(r, "members"), 0);
	if (cli_given(c, "ips") && first && !json_object_get(first, "ip")) {
		json_decref(r);
		return out_fail(c, CLI_PROTOCOL, NULL, "--ips: the running p2posd is too old to report IP addresses");
	}
	code = filter_members(c, r);
	if (code) {
		json_decref(r);
		return code;
	}
	return out_result(c, r, CLI_OK, cli_given(c, "ips") ? print_ips : print_list);
}
