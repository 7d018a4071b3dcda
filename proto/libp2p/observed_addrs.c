/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/observed_addrs.h"

#include "proto/multi/subnet.h"

static void drop_at(struct observed_addrs *o, size_t i)
{
	o->count--;
	memmove(&o->at[i], &o->at[i + 1], (o->count - i) * sizeof(o->at[0]));
}

static void drop_ip(struct observed_addrs *o, struct maddr_ip ip)
{
	o->former = ip;
	for (size_t i = o->count; i-- > 0;)
		if (subnet_is_same_ip(&o->at[i].ip, &ip))
			drop_at(o, i);
}

/* Returns the index of the newest report of this IP address, or `count`. */
static size_t find_ip(const struct observed_addrs *o, const struct maddr_ip *ip)
{
	size_t i = 0;

	while (i < o->count && !subnet_is_same_ip(&o->at[i].ip, ip))
		i++;
	return i;
}

bool observed_addrs_is_repeated(const struct observed_addrs *o, size_t i)
{
	return find_ip(o, &o->at[i].ip) < i;
}

/* Many peers in one address family must not displace the only report from the other. */
static size_t choose_eviction(const struct observed_addrs *o)
{
	for (size_t i = o->count; i-- > 0;)
		if (observed_addrs_is_repeated(o, i))
			return i;
	return o->count - 1;
}

/* Drops what `fresh` replaces, and returns whether it contradicts its peer's previous report. */
static bool replace_report(struct observed_addrs *o, struct observed_addr *fresh)
{
	for (size_t i = 0; i < o->count; i++) {
		const struct maddr_ip old = o->at[i].ip;

		if (old.family != fresh->ip.family || !peer_id_eq(&o->at[i].by, &fresh->by))
			continue;
		if (!subnet_is_same_ip(&old, &fresh->ip)) {
			drop_ip(o, old);
			return true;
		}
		drop_at(o, i);
		if (!fresh->ip.port)
			fresh->ip.port = old.port;
		return old.port != fresh->ip.port;
	}
	return false;
}

bool observed_addrs_note(struct observed_addrs *o, const struct peer_id *by, const struct maddr *addr)
{
	struct observed_addr fresh = {.by = *by};
	bool has_changed;

	if (maddr_reach(addr) != MADDR_REACH_PUBLIC || maddr_to_ip(addr, &fresh.ip))
		return false;
	if (maddr_kind(addr) != MADDR_QUIC)
		fresh.ip.port = 0;
	if (subnet_is_same_ip(&o->former, &fresh.ip))
		o->former = (struct maddr_ip){0};
	has_changed = find_ip(o, &fresh.ip) == o->count;
	has_changed |= replace_report(o, &fresh);
	if (o->count == OBSERVED_ADDRS_MAX)
		drop_at(o, choose_eviction(o));
	memmove(&o->at[1], &o->at[0], o->count++ * sizeof(o->at[0]));
	o->at[0] = fresh;
	return has_changed;
}
