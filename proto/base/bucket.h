/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.h: a token bucket: so many at once, then so many a second. */
#ifndef P2POS_BASE_BUCKET_H
#define P2POS_BASE_BUCKET_H

#include <assert.h>

#include "proto/base/clock.h"

/* Zero is a full bucket. */
struct bucket {
	mono_t full_at; /* when it will be full again, had nothing more been taken */
};

/* When there are `count` to take of a bucket that holds `burst` and gains one each `each_ms`. */
static inline mono_t bucket_has(const struct bucket *b, unsigned count, unsigned burst, int64_t each_ms)
{
	return mono_add_ns(b->full_at, -((int64_t)(burst - count) * each_ms * NS_PER_MS));
}

/* Takes so many, all or none; false when there are fewer. */
static inline bool bucket_take_many(struct bucket *b, unsigned count, unsigned burst, int64_t each_ms, mono_t now)
{
	assert(count > 0 && count <= burst && each_ms > 0);
	if (mono_before(now, bucket_has(b, count, burst, each_ms)))
		return false;
	b->full_at = mono_add_ms(mono_max(b->full_at, now), count * each_ms);
	return true;
}

/* The same of one. */
static inline bool bucket_take(struct bucket *b, unsigned burst, int64_t each_ms, mono_t now)
{
	return bucket_take_many(b, 1, burst, each_ms, now);
}
static inline mono_t bucket_ready(const struct bucket *b, unsigned burst, int64_t each_ms)
{
	return bucket_has(b, 1, burst, each_ms);
}

#endif
