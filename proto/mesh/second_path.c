/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/second_path.h"

#include <assert.h>

/* The minimum age of a connection before a second one is dialled. Two younger connections look like a simultaneous
 * dial, and each side might keep a different one. */
#define SETTLED_MS 6000
/* The interval between upgrade attempts is SETTLED_MS times 4, 16, 64 and then always 256. */
#define BACKOFF_STEPS 4
/* A relayed connection is retried after half of its age, within SETTLED_MS and this limit. */
#define DIRECT_RETRY_MS_MAX 120000

static struct addr *find_quic_address(const struct addrs *as, const struct maddr *remote)
{
	struct maddr a;

	if (maddr_kind(remote) == MADDR_QUIC)
		return NULL;
	for (size_t i = 0; i < as->count; i++) {
		addr_copy(as->list[i], &a);
		if (maddr_kind(&a) == MADDR_QUIC && maddr_is_same_host(&a, remote))
			return as->list[i];
	}
	return NULL;
}

static bool is_direct(const struct addr *a)
{
	struct maddr to;

	addr_copy(a, &to);
	return maddr_kind(&to) != MADDR_CIRCUIT;
}

/* The backoff of the addresses does not apply. It may date from before the peer restarted. */
static mono_t plan_direct(const struct upgrade *u, const struct addrs *as, mono_t up)
{
	int64_t wait_ms = mono_since_ms(u->tried_at, up) / 2;

	if (wait_ms < SETTLED_MS)
		wait_ms = SETTLED_MS;
	if (wait_ms > DIRECT_RETRY_MS_MAX)
		wait_ms = DIRECT_RETRY_MS_MAX;
	for (size_t i = 0; i < as->count; i++)
		if (is_direct(as->list[i]))
			return mono_add_ms(u->tried_at, wait_ms);
	return MONO_NEVER;
}

/* The addresses take turns. The best ones may be those that a proxy cannot dial at all. */
static size_t take_direct(struct upgrade *u, struct addrs *as, uint8_t dial, struct maddr *ret)
{
	size_t count = 0;

	for (size_t i = 0; i < as->count && count < CORE_DIAL_ADDRS_MAX; i++) {
		struct addr *a = as->list[u->next % as->count];

		u->next = (uint8_t)((u->next + 1) % as->count);
		if (!is_direct(a))
			continue;
		a->busy = dial;
		addr_copy(a, &ret[count++]);
	}
	return count;
}

mono_t upgrade_due_at(
	const struct upgrade *u, const struct addrs *as, const struct maddr *remote, mono_t up, bool goes_first)
{
	const struct addr *a = find_quic_address(as, remote);
	mono_t settled = mono_add_ms(up, goes_first ? SETTLED_MS : 2 * SETTLED_MS);

	assert(u->tries <= BACKOFF_STEPS);
	if (maddr_kind(remote) == MADDR_CIRCUIT)
		return mono_max(settled, plan_direct(u, as, up));
	if (!a)
		return MONO_NEVER;
	return mono_max(a->free_at, mono_max(settled, mono_add_ms(u->tried_at, SETTLED_MS << (2 * u->tries))));
}

size_t upgrade_take(
	struct upgrade *u, struct addrs *as, const struct maddr *remote, uint8_t dial, struct maddr *ret, mono_t now)
{
	struct addr *a = find_quic_address(as, remote);

	u->tried_at = now;
	if (maddr_kind(remote) == MADDR_CIRCUIT)
		return take_direct(u, as, dial, ret);
	assert(a && !a->busy);
	u->tries += u->tries < BACKOFF_STEPS;
	a->busy = dial;
	addr_copy(a, ret);
	return 1;
}

void upgrade_note_success(struct upgrade *u)
{
	u->tries = 0;
}

static bool is_backup(const struct addr *a, const struct maddr *remote)
{
	struct maddr to;

	addr_copy(a, &to);
	return !a->busy && (maddr_kind(&to) != maddr_kind(remote) || !maddr_is_same_host(&to, remote));
}

mono_t backup_due_at(const struct addrs *as, const struct maddr *remote, mono_t up)
{
	mono_t at = MONO_NEVER;

	for (size_t i = 0; i < as->count; i++)
		if (is_backup(as->list[i], remote))
			at = mono_min(at, as->list[i]->free_at);
	return mono_max(at, mono_add_ms(up, SETTLED_MS));
}

size_t backup_take(
	struct addrs *as, const struct maddr *remote, uint8_t dial, struct maddr *ret, size_t max, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < as->count && count < max; i++) {
		struct addr *a = (struct addr *)addrs_best(as, i);

		if (!is_backup(a, remote) || !mono_reached(a->free_at, now))
			continue;
		a->busy = dial;
		addr_copy(a, &ret[count++]);
	}
	return count;
}
