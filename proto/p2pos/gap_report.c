/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/gap_report.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/keys/pb.h"

enum { FIELD_ENTRIES = 1, FIELD_RELAY, FIELD_SPLIT };

_Static_assert(sizeof(struct gap_entry) == 8, "the struct is the wire format");

static void abbreviate_id(const struct peer_id *id, uint8_t ret[GAP_ENTRY_ID_BYTES])
{
	size_t len = id->len < GAP_ENTRY_ID_BYTES ? id->len : GAP_ENTRY_ID_BYTES;

	memset(ret, 0, GAP_ENTRY_ID_BYTES);
	memcpy(ret, id->at + id->len - len, len);
}

int gap_report_add(struct gap_report *r, const struct peer_id *voter, const struct peer_id *relays, size_t relay_count)
{
	struct gap_entry entry = {0};

	assert(relay_count <= GAP_ENTRY_RELAYS_MAX);
	if (r->entry_count == GAP_REPORT_ENTRIES_MAX)
		return P2P_ERR_FULL;
	abbreviate_id(voter, entry.voter);
	for (size_t i = 0; i < relay_count; i++) {
		size_t at = 0;

		while (at < r->relay_count && !peer_id_eq(&r->relays[at], &relays[i]))
			at++;
		if (at == GAP_REPORT_RELAYS_MAX)
			return P2P_ERR_FULL;
		if (at == r->relay_count)
			r->relays[r->relay_count++] = relays[i];
		entry.relays[i] = (uint8_t)(at + 1);
	}
	r->entries[r->entry_count++] = entry;
	return 0;
}

bool gap_report_find(
	const struct gap_report *r, const struct peer_id *voter, struct peer_id *ret_relays, size_t *ret_count)
{
	uint8_t key[GAP_ENTRY_ID_BYTES];

	abbreviate_id(voter, key);
	for (const struct gap_entry *e = r->entries; e < r->entries + r->entry_count; e++) {
		if (memcmp(e->voter, key, sizeof(key)) != 0)
			continue;
		*ret_count = 0;
		for (size_t i = 0; i < GAP_ENTRY_RELAYS_MAX; i++)
			if (e->relays[i] >= 1 && e->relays[i] <= r->relay_count)
				ret_relays[(*ret_count)++] = r->relays[e->relays[i] - 1];
		return true;
	}
	return false;
}

void gap_report_encode(struct buf *out, const struct gap_report *r)
{
	(void)pb_put_bytes(out, FIELD_ENTRIES, bytes_of(r->entries, r->entry_count * sizeof(r->entries[0])));
	for (size_t i = 0; i < r->relay_count; i++)
		(void)pb_put_bytes(out, FIELD_RELAY, peer_id_bytes(&r->relays[i]));
	if (r->is_split)
		(void)pb_put_uint(out, FIELD_SPLIT, 1);
}

int gap_report_decode(struct bytes in, struct gap_report *r)
{
	struct pb_reader reader = pb_begin(in);
	bool has_entries = false;
	struct pb_field f;

	r->is_split = false;
	r->relay_count = r->entry_count = 0;
	while (pb_next(&reader, &f)) {
		if (pb_is(&f, FIELD_ENTRIES, PB_BYTES)) {
			if (f.data.len > sizeof(r->entries) || f.data.len % sizeof(r->entries[0]) != 0)
				return P2P_ERR_INVALID;
			if (f.data.len > 0)
				memcpy(r->entries, f.data.at, f.data.len);
			r->entry_count = f.data.len / sizeof(r->entries[0]);
			has_entries = true;
		} else if (pb_is(&f, FIELD_RELAY, PB_BYTES)) {
			if (r->relay_count == GAP_REPORT_RELAYS_MAX)
				return P2P_ERR_INVALID;
			if (peer_id_from_bytes(f.data, &r->relays[r->relay_count++]))
				return P2P_ERR_INVALID;
		} else if (pb_is(&f, FIELD_SPLIT, PB_VARINT)) {
			r->is_split = f.value != 0;
		}
	}
	return has_entries && !reader.err ? 0 : P2P_ERR_INVALID;
}
