/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_digest.c: any text as a heartbeat digest, a roll call, a list of peer records and a suspicion.
 * What is read is written again and read alike. */
#include "proto/p2pos/digest.h"

#include <assert.h>

#include "proto/p2pos/peers.h"
#include "proto/p2pos/heartbeat_sync.h"
#include "proto/p2pos/suspect.h"

#define MEMBERS 64

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static void check_digest(struct bytes text)
{
	struct buf out = BUF_INIT;
	struct digest d, again;
	size_t fit = 0;

	if (digest_parse(text, MEMBERS, &d))
		return;
	assert(digest_begin(&out) == 0);
	while (fit < d.count && !digest_add(&out, &d.beats[fit], MEMBERS))
		fit++;
	assert(digest_end(&out) == 0);
	assert(digest_parse(buf_bytes(&out), MEMBERS, &again) == 0);
	assert(again.count == fit && again.skipped == 0);
	digest_deinit(&again);
	digest_deinit(&d);
	buf_deinit(&out);
}

static void check_roll(struct bytes text)
{
	struct buf out = BUF_INIT;
	struct heartbeat_sync r, again;
	struct heartbeat h;

	if (heartbeat_sync_parse(text, &r))
		return;
	for (size_t i = 0; i < heartbeat_sync_count(&r); i++) {
		(void)heartbeat_sync_get(&r, i, &h);
		assert(heartbeat_sync_stamp(h.ts, r.step_ms ? r.step_ms : 1) != HEARTBEAT_SYNC_NONE);
	}
	assert(heartbeat_sync_encode(&out, &r) == 0 && heartbeat_sync_parse(buf_bytes(&out), &again) == 0);
	assert(again.step_ms == r.step_ms && bytes_eq(buf_bytes(&again.bytes), buf_bytes(&r.bytes)));
	assert(again.has_roster == r.has_roster && again.roster_ms == r.roster_ms);
	for (size_t i = 0; i < MEMBERS; i++)
		assert(heartbeat_sync_is_exception(&again, i) == heartbeat_sync_is_exception(&r, i));
	heartbeat_sync_deinit(&again);
	heartbeat_sync_deinit(&r);
	buf_deinit(&out);
}

static void check_peers(struct bytes text)
{
	struct buf out = BUF_INIT;
	struct peers p, again;
	size_t kept = 0;

	if (peers_parse(text, &p))
		return;
	assert(peers_begin(&out) == 0);
	for (size_t i = 0; i < p.count; i++)
		kept += peers_add(&out, peers_at(&p, i)) == 0;
	assert(peers_end(&out) == 0);
	assert(peers_parse(buf_bytes(&out), &again) == 0);
	assert(again.count == kept && again.skipped == 0);
	peers_deinit(&again);
	peers_deinit(&p);
	buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct bytes text = bytes_of(at, len);
	struct peer_id suspect;
	struct maddr duplicate;
	bool is_proven;

	check_digest(text);
	check_roll(text);
	check_peers(text);
	if (!suspect_parse(text, &suspect, &duplicate, &is_proven))
		assert(!peer_id_is_none(&suspect));
	return 0;
}
