/* SPDX-License-Identifier: Apache-2.0 */
/* member list: prints the members. */
#include <stdio.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"

static void print_list(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"MEMBER|NODE", "STATE", "SEEN", "?RTT", "?VIA", "ADDRESS",
		"LAST DIAL|ERROR", OUT_LAST, NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *m;
	size_t i;

	json_array_foreach(json_object_get(r, "members"), i, m) {
		char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], place[OUT_WHO_SIZE], age[32], rtt[32];
		out_table_row(t, (const char *const[]){out_first(c, m, "peer_id", first),
			out_member_state(m),
			out_age(json_string_value(json_object_get(m, "last_seen_at")), age),
			out_ms(json_object_get(m, "rtt_ms"), rtt), out_text(m, "transport"),
			out_place(c, m, place), out_text(m, "error"), out_last(c, m, "peer_id", last)});
	}
	out_table_print(t);
	out_contested(json_object_get(r, "members"));
	printf("\n%lld of %zu online, need %lld\n", out_number(r, "online"),
		json_array_size(json_object_get(r, "members")), out_number(r, "quorum"));
}

int cmd_member_list(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.list", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_list);
}
