/* SPDX-License-Identifier: Apache-2.0 */
/* receipt.c: the receipts for promises. They let a voter recognise its promise after an upgrade, when the record lacks
 * the holder, and show which end of the promise the holder has seen (L-15). */
#include <sodium.h>

#include "proto/lease/grant/voter_private.h"

#define RECEIPT_TIMES_BYTES 16
#define RECEIPT_MAC_BYTES   (LEASE_PROMISE_BYTES - RECEIPT_TIMES_BYTES)

static void authenticate(const struct leases *l, const char *name, const struct peer_id *to, uint64_t token,
	const uint8_t times[RECEIPT_TIMES_BYTES], uint8_t ret[RECEIPT_MAC_BYTES])
{
	crypto_generichash_state h;

	crypto_generichash_init(&h, l->secret, sizeof(l->secret), RECEIPT_MAC_BYTES);
	crypto_generichash_update(&h, (const uint8_t *)name, strlen(name) + 1);
	crypto_generichash_update(&h, (const uint8_t *)to, sizeof(*to));
	crypto_generichash_update(&h, (const uint8_t *)&token, sizeof(token));
	crypto_generichash_update(&h, times, RECEIPT_TIMES_BYTES);
	crypto_generichash_final(&h, ret, RECEIPT_MAC_BYTES);
}

struct lease_promise receipt_issue(const struct leases *l, const struct lease_name *n)
{
	struct lease_promise r;

	memcpy(r.at, &n->promise.end.ns, 8);
	memcpy(r.at + 8, &l->offset_ns, 8);
	authenticate(l, n->name, &n->promise.holder, n->promise.token, r.at, r.at + RECEIPT_TIMES_BYTES);
	return r;
}

bool receipt_is_valid(const struct leases *l, const struct peer_id *from, const struct lease_ask *a)
{
	uint8_t expected[RECEIPT_MAC_BYTES];

	authenticate(l, a->name, from, a->token, a->promise.at, expected);
	return sodium_memcmp(expected, a->promise.at + RECEIPT_TIMES_BYTES, RECEIPT_MAC_BYTES) == 0;
}

bool receipt_names_end(const struct lease_promise *receipt, mono_t end)
{
	return memcmp(receipt->at, &end.ns, sizeof(end.ns)) == 0;
}

mono_t receipt_find_end(const struct leases *l, const struct lease_promise *receipt)
{
	int64_t offset, apart;
	mono_t end;

	memcpy(&end.ns, receipt->at, 8);
	memcpy(&offset, receipt->at + 8, 8);
	if (__builtin_sub_overflow(offset, l->offset_ns, &apart))
		return MONO_ZERO;
	if (apart > CLOCK_STEP_NS)
		return MONO_ZERO;
	if (apart < -CLOCK_STEP_NS)
		return MONO_ZERO;
	return end;
}
