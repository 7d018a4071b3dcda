/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/sources.h"

#include "proto/base/mem.h"
#include <assert.h>
#include <stdlib.h>

void sources_deinit(struct sources *s)
{
	free(s->known);
	free(s->checked);
	*s = (struct sources){0};
}

static int order(uint8_t family, const uint8_t ip[16], const struct maddr_ip *b)
{
	return family != b->family ? (int)family - b->family : memcmp(ip, b->ip, 16);
}

/* The place of `ip` in the sorted table, or where it belongs. */
static size_t place_of(const struct sources *s, const struct maddr_ip *ip)
{
	size_t lo = 0, hi = s->known_count;

	while (lo < hi) {
		size_t mid = (lo + hi) / 2;

		if (order(s->known[mid].family, s->known[mid].ip, ip) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static struct source_known *find_known(const struct sources *s, const struct maddr_ip *ip)
{
	size_t i = place_of(s, ip);

	if (i < s->known_count && order(s->known[i].family, s->known[i].ip, ip) == 0)
		return &s->known[i];
	return NULL;
}

/* Drops the one seen longest ago; false when all are fixed. */
static bool forget_one(struct sources *s)
{
	struct source_known *oldest = NULL;
	size_t i;

	for (i = 0; i < s->known_count; i++)
		if (!s->known[i].fixed && (!oldest || wall_cmp(s->known[i].seen, oldest->seen) < 0))
			oldest = &s->known[i];
	if (!oldest)
		return false;
	i = (size_t)(oldest - s->known);
	memmove(oldest, oldest + 1, (--s->known_count - i) * sizeof(*oldest));
	return true;
}

void sources_note(struct sources *s, const struct maddr *a, bool fixed, wall_t seen)
{
	struct source_known *k;
	struct maddr_ip ip;
	size_t i;

	if (maddr_to_ip(a, &ip))
		return;
	k = find_known(s, &ip);
	if (!k) {
		if (s->known_count >= SOURCES_KNOWN_MAX && !forget_one(s))
			return;
		assert(s->known_count < SOURCES_KNOWN_MAX);
		s->known = xrealloc(s->known, (s->known_count + 1) * sizeof(*s->known));
		i = place_of(s, &ip);
		k = &s->known[i];
		memmove(k + 1, k, (s->known_count++ - i) * sizeof(*k));
		*k = (struct source_known){.family = ip.family, .seen = seen};
		memcpy(k->ip, ip.ip, sizeof(k->ip));
	}
	k->fixed |= fixed;
	if (wall_cmp(seen, k->seen) > 0)
		k->seen = seen;
}

bool sources_is_known(const struct sources *s, const struct maddr_ip *ip, wall_t wall)
{
	const struct source_known *k = find_known(s, ip);

	return k && (k->fixed || wall_cmp(wall, wall_add_sec(k->seen, SOURCES_KNOWN_SEC)) <= 0);
}

/* The addresses that one host or site may choose from freely count as one. */
static struct source_checked source_of(const struct maddr *a)
{
	struct source_checked of = {0}; /* all that have no IP address are one too */
	struct maddr_ip ip;

	if (maddr_to_ip(a, &ip))
		return of;
	of.family = ip.family;
	memcpy(of.ip, ip.ip, ip.family == 6 ? SOURCES_IP6_BYTES : sizeof(of.ip));
	return of;
}

static struct source_checked *get_checked(struct sources *s, const struct maddr *a)
{
	struct source_checked of = source_of(a), *fullest;

	if (!s->checked)
		s->checked = xcalloc(SOURCES_CHECKED_MAX, sizeof(*s->checked));
	fullest = &s->checked[0];
	for (size_t i = 0; i < SOURCES_CHECKED_MAX; i++) {
		struct source_checked *one = &s->checked[i];

		if (one->family == of.family && memcmp(one->ip, of.ip, sizeof(of.ip)) == 0)
			return one;
		if (mono_before(one->rate.full_at, fullest->rate.full_at))
			fullest = one;
	}
	*fullest = of;
	return fullest;
}

int64_t sources_check(struct sources *s, const struct maddr *a, mono_t now)
{
	struct source_checked *of = get_checked(s, a);
	mono_t at = mono_max(bucket_ready(&of->rate, SOURCES_CHECK_BURST, SOURCES_CHECK_MS),
		bucket_ready(&s->checks, SOURCES_CHECKS_BURST, SOURCES_CHECKS_MS));
	bool taken;

	if (mono_before(now, at))
		return mono_since_ms(at, now) + 1;
	taken = bucket_take(&of->rate, SOURCES_CHECK_BURST, SOURCES_CHECK_MS, now) &&
		bucket_take(&s->checks, SOURCES_CHECKS_BURST, SOURCES_CHECKS_MS, now);
	assert(taken);
	(void)taken; /* without asserts */
	return 0;
}
