/* SPDX-License-Identifier: Apache-2.0 */
/* A message of the service registry: whatever one node stores of it must load again, and whatever it passes on must be
 * accepted by the next. */
#include <string.h>

#include "proto/service/registry/registry.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const wall_t wall = {1800000000, 0};
static const mono_t later = {10 * NS_PER_SEC};

static void read_views(const struct registry *r)
{
	struct registry_candidate c;
	struct registry_view v;

	for (const char *name = ""; (name = registry_after(r, name)) != NULL;) {
		CHECK(registry_get(r, name, later, &v) && v.state == REGISTRY_STATE_NO_HOLDER);
		CHECK(!v.outage.is_down || !strchr(v.outage.reason, '\033'));
		for (size_t i = 0; registry_candidate_at(r, name, i, later, &c); i++)
			CHECK(c.state != REPORT_RUNNING && !strchr(c.reason, '\033'));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const ids[] = {"12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq",
		"12D3KooWKVmRkFTnhSeji3dNdDccMyucxQpy7rBDaVFc45Y1LTSv",
		"12D3KooWKED2JnR6uJbw4ragpjC3AiESVoMLYJxNKA9dAYxkuNSn"};
	struct registry_member members[3] = {0};
	struct registry *first, *next;
	struct registry_decision d;

	for (size_t i = 0; i < 3; i++) {
		members[i] = (struct registry_member){.is_online = true, .conn = i};
		CHECK(peer_id_parse(bytes_str(ids[i]), &members[i].peer) == 0);
	}
	first = registry_new(&members[0].peer);
	next = registry_new(&members[2].peer);
	registry_set_members(first, members, 3, MONO_ZERO);
	registry_set_members(next, members, 3, MONO_ZERO);
	(void)registry_receive(first, &members[1].peer, 1, bytes_of(data, size), wall, MONO_ZERO);
	registry_tick(first, wall, later);
	while (registry_next(first, later, &d))
		if (d.kind == REGISTRY_SEND) {
			CHECK(registry_receive(next, &members[0].peer, 1, d.text, wall, later) == 0);
			registry_sent(first, d.conn, true, later);
		} else if (d.kind == REGISTRY_STORE && d.text.len > 0) {
			CHECK(registry_load(next, d.text, wall, later) == 0);
		}
	read_views(first);
	read_views(next);
	registry_free(first);
	registry_free(next);
	return 0;
}
