/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/prekeys.h"

enum prekey_choice prekey_choose(const struct prekey_supply *s)
{
	if (s->count > 0)
		return PREKEY_ONE_TIME;
	if (!s->is_exhausted)
		return PREKEY_WAIT;
	return s->has_fallback ? PREKEY_FALLBACK : PREKEY_IDENTITY;
}

bool prekey_must_request(const struct prekey_supply *s, mono_t now)
{
	return s->count <= PREKEY_LENT_LOW && mono_reached(s->request_due, now);
}

bool prekey_has_expired(enum prekey_kind kind, int64_t since_ms, int64_t now_ms)
{
	switch (kind) {
	case PREKEY_KIND_ONE_TIME: return now_ms - since_ms >= PREKEY_UNUSED_MS;
	case PREKEY_KIND_RETIRED: return now_ms - since_ms >= PREKEY_RETIRED_MS;
	case PREKEY_KIND_FALLBACK: break;
	}
	/* A key that was created while the clock was far ahead must not stay in use until that date. */
	return now_ms - since_ms >= PREKEY_ROTATE_MS || since_ms - now_ms >= PREKEY_ROTATE_MS;
}
