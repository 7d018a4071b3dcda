/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/made_facts.h"

#include <string.h>

#include "tests/lib/people.h"

#define NAMED 8 /* further servers have neither a name nor an ID */

struct peer_id made_id(char server)
{
	static struct peer_id ids[NAMED]; /* deriving a key is slow */
	struct peer_id *id = &ids[server - 'a'];

	if (peer_id_is_none(id))
		*id = person_id((uint8_t)server);
	return *id;
}

static void add_member(struct node_facts *f, char kind)
{
	static const char *const names[NAMED] = {"a", "b", "c", "d", "e", "f", "g", "h"};
	struct server_facts server = {.is_self = f->server_count == 0,
		.is_online = kind != 'x',
		.is_drained = kind == 'd',
		.is_restarting = kind == 'r',
		.votes[ELECTORATE_MEMBERS] = kind != 'n',
		.has_known_paths = kind != 'u'};

	if (f->server_count < NAMED) {
		server.name = names[f->server_count];
		server.peer = made_id(server.name[0]);
	}
	(void)node_facts_add_server(f, &server);
}

void made_add_members(struct node_facts *f, const char *others)
{
	add_member(f, 'o');
	for (const char *m = others; *m; m++)
		add_member(f, *m);
}

struct node_facts made_cluster(const char *others)
{
	struct node_facts f = {0};

	made_add_members(&f, others);
	return f;
}

void made_add_gaps(struct node_facts *f, const char *words)
{
	for (const char *at = words; *at; at += strspn(at, " ")) {
		struct gap_facts gap = {.other = (size_t)(at[1] - 'a')};
		const size_t server = (size_t)(at[0] - 'a');

		for (at += 2; *at && *at != ' '; at++)
			gap.relays[gap.relay_count++] = (size_t)(*at - 'a');
		node_facts_add_gap(f, server, &gap);
	}
}

struct service_facts *made_add_service(struct node_facts *f, const char *name, const char *roles, bool has_tiebreaker)
{
	static const enum report_state states[] = {['H'] = REPORT_RUNNING,
		['s'] = REPORT_STANDBY,
		['l'] = REPORT_STANDBY,
		['c'] = REPORT_STANDBY,
		['n'] = REPORT_NOT_READY,
		['x'] = REPORT_STOPPED};
	struct service_facts *s = node_facts_add_service(f, name);

	s->state = strchr(roles, 'H') ? REGISTRY_STATE_RUNNING : REGISTRY_STATE_NO_HOLDER;
	for (size_t i = 0; roles[i]; i++) {
		struct candidate_facts c = {
			.server = i, .is_holder = roles[i] == 'H', .has_tiebreaker = has_tiebreaker};

		if (roles[i] == '-')
			continue;
		c.state = c.reported = states[(int)roles[i]];
		c.loss[0] = roles[i] == 'l' ? 'x' : '\0';
		c.is_last_choice = roles[i] == 'c';
		node_facts_add_candidate(f, s, &c);
	}
	return s;
}
