/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/peers.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define BEGINNING "{\"records\":["
#define ENDING    "]}\n"
#define CARDS     "{\"records\":[],\"cards\":["
#define ENDING_BYTES_MAX 40 /* of any kind */

int peers_begin(struct buf *out)
{
	return buf_put_str(out, BEGINNING);
}

int peers_add(struct buf *out, struct bytes envelope)
{
	size_t start = out->len;
	bool first;

	assert(out->len >= strlen(BEGINNING)); /* begun */
	first = out->data[start - 1] == '[';
	if (envelope.len > PEER_RECORD_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	if (envelope.len < PEERS_ENVELOPE_BYTES_MIN)
		return P2P_ERR_INVALID;
	if ((first || !buf_put_u8(out, ',')) && !buf_put_u8(out, '"') &&
		!text_base64(out, envelope) && !buf_put_u8(out, '"') &&
		out->len + ENDING_BYTES_MAX <= PEERS_BYTES_MAX)
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_FULL;
}

int peers_end(struct buf *out)
{
	assert(out->len >= strlen(BEGINNING));
	return buf_put_str(out, ENDING);
}

int peers_begin_metadata(struct buf *out)
{
	return buf_put_str(out, CARDS);
}

int peers_end_metadata(struct buf *out, uint64_t held)
{
	return buf_printf(out, "],\"held\":\"%016llx\"}\n", (unsigned long long)held);
}

int peers_end_unsolicited(struct buf *out, uint64_t held)
{
	return buf_printf(out, "],\"cards\":[],\"held\":\"%016llx\"}\n", (unsigned long long)held);
}

void peers_deinit(struct peers *p)
{
	free(p->ends);
	buf_deinit(&p->bytes);
	*p = (struct peers){0};
}

/* Takes the envelopes of a list in; returns how many those were. */
static size_t take(struct peers *p, const json_t *list)
{
	size_t before = p->count + p->metadata_count, at = before, i;
	const json_t *v;

	json_array_foreach(list, i, v) {
		struct bytes text = bytes_of(json_string_value(v), json_string_length(v));

		if (!text.len || text_unbase64(&p->bytes, text))
			p->skipped++;
		else
			p->ends[at++] = p->bytes.len;
	}
	return at - before;
}

static int from_json(const json_t *o, struct peers *ret)
{
	const json_t *records = json_object_get(o, "records"), *cards = json_object_get(o, "cards");
	struct peers p = {.bytes = BUF_WITH_MAX(PEERS_BYTES_MAX), .has_metadata = json_is_array(cards)};
	const char *held = json_string_value(json_object_get(o, "held"));
	size_t most = json_array_size(records) + json_array_size(cards);

	if (!json_is_array(records))
		return P2P_ERR_INVALID;
	if (most)
		p.ends = xcalloc(most, sizeof(*p.ends));
	p.count = take(&p, records);
	p.metadata_count = take(&p, cards);
	p.held = number_first_unsigned(held, 16); /* anything else is another sum than ours */
	*ret = p;
	return 0;
}

int peers_parse(struct bytes json, struct peers *ret)
{
	json_t *o;
	int err = message_load(json, &PEERS_LIMITS, &o);

	if (err)
		return err;
	err = from_json(o, ret);
	json_decref(o);
	return err;
}

struct bytes peers_at(const struct peers *p, size_t i)
{
	size_t from = i ? p->ends[i - 1] : 0;

	assert(i < p->count + p->metadata_count && from <= p->ends[i]);
	return bytes_of(p->bytes.data + from, p->ends[i] - from);
}

/* An envelope begins with its author's key (multiformats.md section 8); one that does not is looked
 * at in full. */
bool peers_envelope_author(struct bytes sealed, struct peer_id *ret)
{
	struct bytes key = bytes_head(bytes_from(sealed, 2), KEY_PUBLIC_PB_BYTES);

	return key.len == KEY_PUBLIC_PB_BYTES && sealed.at[1] == KEY_PUBLIC_PB_BYTES &&
	       peer_id_from_key(key, ret) == 0;
}
