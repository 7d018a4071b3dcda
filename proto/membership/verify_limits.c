/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/verify_limits.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

/* The entry with the fullest bucket is evicted. The overall rate lets fewer addresses than this be in use at once, so
 * that bucket is always full, and an eviction loses nothing. */
#define SOURCES_MAX      128
#define IP6_PREFIX_BYTES 7 /* a /56 */

struct verify_source {
	uint8_t family, ip[16];
	struct bucket rate;
};

void verify_limits_deinit(struct verify_limits *v)
{
	free(v->sources);
	*v = (struct verify_limits){0};
}

/* The addresses from which one host or site can choose freely count as one source. So do all addresses without
 * an IP address. */
static struct verify_source source_of(const struct maddr *a)
{
	struct verify_source of = {0};
	struct maddr_ip ip;

	if (maddr_to_ip(a, &ip))
		return of;
	of.family = ip.family;
	memcpy(of.ip, ip.ip, ip.family == 6 ? IP6_PREFIX_BYTES : sizeof(of.ip));
	return of;
}

static struct verify_source *get_source(struct verify_limits *v, const struct maddr *a)
{
	struct verify_source of = source_of(a), *fullest;

	if (!v->sources)
		v->sources = xcalloc(SOURCES_MAX, sizeof(*v->sources));
	fullest = &v->sources[0];
	for (size_t i = 0; i < SOURCES_MAX; i++) {
		struct verify_source *one = &v->sources[i];

		if (one->family == of.family && memcmp(one->ip, of.ip, sizeof(of.ip)) == 0)
			return one;
		if (mono_before(one->rate.full_at, fullest->rate.full_at))
			fullest = one;
	}
	*fullest = of;
	return fullest;
}

int64_t verify_take_check(
	struct verify_limits *v, const struct verify_conn *conn, const struct maddr *remote, mono_t now)
{
	mono_t at = bucket_ready(&conn->forged, VERIFY_FORGED_BURST, VERIFY_FORGED_MS);
	struct verify_source *of;
	bool taken;

	if (mono_before(now, at))
		return mono_since_ms(at, now) + 1;
	of = get_source(v, remote);
	at = mono_max(bucket_ready(&of->rate, VERIFY_SOURCE_BURST, VERIFY_SOURCE_MS),
		bucket_ready(&v->all, VERIFY_ALL_BURST, VERIFY_ALL_MS));
	if (mono_before(now, at))
		return mono_since_ms(at, now) + 1;
	taken = bucket_take(&of->rate, VERIFY_SOURCE_BURST, VERIFY_SOURCE_MS, now) &&
		bucket_take(&v->all, VERIFY_ALL_BURST, VERIFY_ALL_MS, now);
	assert(taken);
	(void)taken; /* without asserts */
	return 0;
}

int64_t verify_take_read(struct verify_conn *conn, size_t bytes, mono_t now)
{
	unsigned kib = 1 + (unsigned)(bytes / 1024);

	/* A text that is larger than the bucket costs nothing, because the parser rejects it unread. */
	if (kib > VERIFY_READ_KIB || bucket_take_many(&conn->read, kib, VERIFY_READ_KIB, VERIFY_READ_MS, now))
		return 0;
	return mono_since_ms(bucket_has(&conn->read, kib, VERIFY_READ_KIB, VERIFY_READ_MS), now) + 1;
}

bool verify_take_claim(struct verify_conn *conn)
{
	bool is_first = !conn->has_claimed;

	conn->has_claimed = true;
	return is_first;
}

void verify_note_forged(struct verify_conn *conn, mono_t now)
{
	(void)bucket_take(&conn->forged, VERIFY_FORGED_BURST, VERIFY_FORGED_MS, now); /* may be empty */
}
