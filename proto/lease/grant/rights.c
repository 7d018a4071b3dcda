/* SPDX-License-Identifier: Apache-2.0 */
/* rights.c: which non-voting members may use the lease of a service (L-31). */
#include "proto/base/text.h"
#include "proto/lease/internal.h"

struct lease_service {
	char name[LEASE_NAME_SIZE];
	size_t count;
	struct peer_id *candidates; /* owned */
};

static struct lease_service *find_service(const struct leases *l, const char *name)
{
	for (size_t i = 0; i < l->service_count; i++)
		if (strcmp(l->services[i].name, name) == 0)
			return &l->services[i];
	return NULL;
}

static bool is_candidate(const struct lease_service *s, const struct peer_id *peer)
{
	for (size_t i = 0; i < s->count; i++)
		if (peer_id_eq(&s->candidates[i], peer))
			return true;
	return false;
}

void leases_set_candidates(struct leases *l, const char *name, const struct peer_id *peers, size_t count)
{
	struct lease_service *s = find_service(l, name);

	if (s) {
		free(s->candidates);
		*s = l->services[--l->service_count];
	}
	if (!peers || l->service_count == LEASES_NAMES_MAX)
		return;
	l->services = xrealloc(l->services, (l->service_count + 1) * sizeof(*s));
	s = &l->services[l->service_count++];
	*s = (struct lease_service){.count = count, .candidates = xcalloc(count + 1, sizeof(*peers))};
	memcpy(s->candidates, peers, count * sizeof(*peers));
	(void)text_copy(s->name, sizeof(s->name), bytes_str(name));
}

bool lease_is_barred(const struct leases *l, const char *name, const struct peer_id *peer)
{
	const struct lease_service *s = lease_is_non_voting(l, peer) ? find_service(l, name) : NULL;

	return s && !is_candidate(s, peer);
}

bool lease_runs_service(const struct leases *l)
{
	for (size_t i = 0; i < l->service_count; i++)
		if (is_candidate(&l->services[i], &l->self))
			return true;
	return false;
}

void lease_free_services(struct leases *l)
{
	for (size_t i = 0; i < l->service_count; i++)
		free(l->services[i].candidates);
	free(l->services);
}
