/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a node metadata envelope. A mutation almost never has a valid signature, so the input is also signed as
 * the payload of a malicious member. All accepted strings must be safe to print. */
#include <stdlib.h>

#include "proto/keys/pb.h"
#include "proto/p2pos/gap_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
	if (!holds)
		abort();
}

static void require_printable(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++)
		require(text.at[i] >= ' ' && text.at[i] <= '~');
}

static void check(const struct metadata *c, const struct key_pair *k)
{
	struct metadata so_far = {0}, again;
	struct buf sealed = BUF_INIT;

	require(c->name.len == 0 || metadata_name_is_valid(c->name));
	require_printable(c->name);
	require_printable(c->version);
	for (size_t i = 0; i < c->tag_count; i++) {
		require_printable(c->tags[i].key);
		require_printable(c->tags[i].value);
		require(metadata_can_add_tag(&so_far, &c->tags[i]));
		so_far.tags[so_far.tag_count++] = c->tags[i];
	}
	if (k) {
		require(metadata_seal(&sealed, k, c) == 0); /* all valid metadata fits into an envelope */
		require(metadata_open(buf_bytes(&sealed), &again) == 0);
		require(again.seq == c->seq && again.tag_count == c->tag_count);
	}
	buf_deinit(&sealed);
}

static void check_gaps(struct bytes in)
{
	struct peer_id voter = {.len = GAP_ENTRY_ID_BYTES}, relays[GAP_ENTRY_RELAYS_MAX];
	struct gap_report report, again;
	struct buf encoded = BUF_INIT;
	size_t count;

	if (gap_report_decode(in, &report))
		return;
	gap_report_encode(&encoded, &report);
	require(gap_report_decode(buf_bytes(&encoded), &again) == 0);
	require(again.entry_count == report.entry_count && again.relay_count == report.relay_count);
	for (size_t i = 0; i < report.entry_count; i++) {
		memcpy(voter.at, report.entries[i].voter, voter.len);
		require(gap_report_find(&again, &voter, relays, &count));
		while (count > 0)
			require(!peer_id_is_none(&relays[--count]));
	}
	buf_deinit(&encoded);
}

static void as_signed_payload(struct bytes in)
{
	static const uint8_t seed[32] = {1};
	struct buf payload = BUF_INIT, sealed = BUF_INIT;
	struct peer_id self;
	struct key_pair k;
	struct metadata meta;

	key_from_seed(seed, &k);
	key_pair_peer_id(&k, &self);
	require(pb_put_bytes(&payload, 1, peer_id_bytes(&self)) == 0);
	require(buf_put(&payload, in) == 0);
	if (envelope_seal(&sealed, &k, BYTES_LIT("p2pos-card"), BYTES_LIT("/p2pos/card"), buf_bytes(&payload)) == 0 &&
		metadata_open(buf_bytes(&sealed), &meta) == 0)
		check(&meta, &k);
	check_gaps(metadata_read_gaps(buf_bytes(&sealed)));
	buf_deinit(&payload);
	buf_deinit(&sealed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size);
	struct metadata meta;

	if (metadata_open(in, &meta) == 0)
		check(&meta, NULL);
	metadata_read(in, &meta);
	check(&meta, NULL);
	as_signed_payload(in);
	return 0;
}
