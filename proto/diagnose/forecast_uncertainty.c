/* SPDX-License-Identifier: Apache-2.0 */
/* forecast_uncertainty.c: repeats a negative forecast with the facts that this node may have wrong. */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/diagnose/forecast.h"

/* An indirect probe passes one voter, so a node with a missing connection may take running members as offline. */
static bool may_miss_members(const struct node_facts *f)
{
	const size_t self = node_facts_find_self(f);

	return self != NO_SERVER && server_facts_lacks_connection(&f->servers[self]);
}

static bool survives_with_offline(const struct node_facts *f, const enum presence *presence, struct service_facts *s)
{
	struct node_facts assumed = *f;
	enum forecast_answer answer;

	assumed.servers = xcalloc(f->server_count, sizeof(*f->servers));
	for (size_t i = 0; i < f->server_count; i++) {
		assumed.servers[i] = f->servers[i];
		assumed.servers[i].is_online = true;
	}
	for (size_t i = 0; s && i < s->candidate_count; i++) {
		struct candidate_facts *c = &s->candidates[i];

		if (f->servers[c->server].is_online)
			continue;
		s->has_copies = false; /* the status of its copy is missing */
		c->state = c->reported;
		c->is_holder = c->state == REPORT_RUNNING && s->state == REGISTRY_STATE_NO_HOLDER;
	}
	answer = s ? forecast_service(&assumed, presence, s).answer : forecast_quorum(&assumed, presence).answer;
	free(assumed.servers);
	return answer != FORECAST_NO;
}

/* Such a candidate takes a free lease. Either its port is dead, or only the tiebreaker is. */
static bool survives_with_last_resort(
	const struct node_facts *f, const enum presence *presence, struct service_facts *s)
{
	bool has_last_resort = false;

	for (size_t i = 0; i < s->candidate_count; i++) {
		struct candidate_facts *c = &s->candidates[i];

		if (!c->misses_tiebreaker || c->state != REPORT_NOT_READY || f->servers[c->server].is_drained)
			continue;
		c->state = REPORT_STANDBY;
		has_last_resort = true;
	}
	return has_last_resort && forecast_service(f, presence, s).answer != FORECAST_NO;
}

const char *forecast_find_uncertainty(
	const struct node_facts *f, const enum presence *presence, const struct service_facts *s)
{
	struct service_facts assumed = {0};
	const char *text = NULL;

	if (s) {
		assumed = *s;
		assumed.candidates = xcalloc(s->candidate_count + 1, sizeof(*s->candidates));
		for (size_t i = 0; i < s->candidate_count; i++)
			assumed.candidates[i] = s->candidates[i];
	}
	if (s && survives_with_last_resort(f, presence, &assumed))
		text = "would depend on a standby that does not reach the tiebreaker";
	else if (may_miss_members(f) && survives_with_offline(f, presence, s ? &assumed : NULL))
		text = "would depend on members that this node does not reach";
	free(assumed.candidates);
	return text;
}
