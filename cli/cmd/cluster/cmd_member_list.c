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
#include "proto/base/jsontext.h"
#include "proto/p2pos/invite.h"
#include "proto/p2pos/metadata.h"

#define OPTIONS_HINT "see the options: p2posctl member list --help"
#define POLL_MS      25

static bool parse_tag(const char *pair, struct metadata_tag *ret)
{
	const char *equals = strchr(pair, '=');

	if (!equals)
		return false;
	*ret = (struct metadata_tag){bytes_of(pair, (size_t)(equals - pair)), bytes_str(equals + 1)};
	return true;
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
		if (!parse_tag(word, &tag) || !metadata_tag_is_valid(&tag))
			return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--tag: '%s' is not a valid KEY=VALUE pair", word);
	for (int i = 0; (word = cli_value_at(c, "state", i)); i++)
		if (!is_state(word))
			return out_fail(c, CLI_USAGE, OPTIONS_HINT,
				"--state: '%s' is not one of online, offline, drained and away", word);
	return 0;
}

static bool has_tag(const json_t *tags, const struct metadata_tag *tag)
{
	const char *value = json_string_value(jsontext_get(tags, tag->key));

	return value && tag->value.at && bytes_eq(bytes_str(value), tag->value);
}

/* `word` is a list as for `invite`, or one tag whose value contains commas, which only node.tags can assign. */
static bool matches_word(const json_t *tags, const char *word)
{
	struct bytes rest = bytes_str(word);
	struct metadata_tag tag;

	if (parse_tag(word, &tag) && has_tag(tags, &tag))
		return true;
	while (invite_tag_next(&rest, &tag))
		if (!has_tag(tags, &tag))
			return false;
	return true;
}

static bool matches_tags(const struct cli *c, const json_t *member)
{
	const char *word;

	for (int i = 0; (word = cli_value_at(c, "tag", i)); i++)
		if (!matches_word(json_object_get(member, "tags"), word))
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
	json_t *matching;

	if (view_decode_members(r, &members, &error))
		return reply_fail(c, "member.list", &error);
	matching = json_array();
	for (size_t i = 0; i < members.count; i++) {
		json_t *entry = json_array_get(members.json, i);

		if (matches_tags(c, entry) && matches_state(c, &members.at[i]))
			json_array_append(matching, entry);
	}
	json_object_set_new(r, "members", matching);
	view_members_deinit(&members);
	return 0;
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

static void print_list(struct cli *c, json_t *r)
{
	const char *const headings[] = {"MEMBER|NODE", "STATE", "SEEN", "?RTT", "?VIA", "ADDRESS",
		"LAST DIAL|ERROR", OUT_LAST, roles_heading(json_object_get(r, "members")), NULL};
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
			out_place(c, m, place), out_text(m, "error"), out_last(c, m, "peer_id", last), roles_name(m)});
	}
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
