/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/chain.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#include <assert.h>

struct chain chain_after(const uint8_t prev[CHAIN_HASH_BYTES], const struct chain *of_prev)
{
	struct chain ch = {.is_given = true, .is_first = !prev};

	if (!prev)
		return ch;
	memcpy(ch.prev, prev, sizeof(ch.prev));
	if (!of_prev->is_given || of_prev->is_first)
		return ch;
	memcpy(ch.before[ch.before_count++], of_prev->prev, CHAIN_BEFORE_BYTES);
	for (size_t i = 0; i < of_prev->before_count && ch.before_count < CHAIN_BEFORE_MAX; i++)
		memcpy(ch.before[ch.before_count++], of_prev->before[i], CHAIN_BEFORE_BYTES);
	return ch;
}

static int put_prev(struct buf *out, const struct chain *ch)
{
	return ch->is_first ? 0 : text_hex(out, bytes_of(ch->prev, sizeof(ch->prev)));
}

static int put_before(struct buf *out, const struct chain *ch)
{
	return text_hex(out, bytes_of(ch->before, ch->before_count * CHAIN_BEFORE_BYTES));
}

void chain_signed_text(
	struct buf *out, const struct chain *ch, const char *cluster_id, const uint8_t hash[CHAIN_HASH_BYTES])
{
	assert(ch->is_given);
	/* Appending cannot fail, because the buffer has no size limit. */
	(void)buf_printf(out, "p2pos/chain|%s|", cluster_id);
	(void)text_hex(out, bytes_of(hash, CHAIN_HASH_BYTES));
	(void)buf_put_u8(out, '|');
	(void)put_prev(out, ch);
	(void)buf_put_u8(out, '|');
	(void)put_before(out, ch);
}

/* Decodes a hex field of at most `max` bytes. */
static int read_hex(const json_t *o, const char *key, size_t max, uint8_t *to, size_t *ret_len)
{
	struct buf bytes = BUF_WITH_MAX(max);
	struct bytes text;
	int err = message_text(o, key, 2 * max, &text);

	if (!err)
		err = text_unhex(&bytes, text);
	if (!err && bytes.len)
		memcpy(to, bytes.data, bytes.len);
	*ret_len = bytes.len;
	buf_deinit(&bytes);
	return err;
}

int chain_from_json(const struct json_t *o, struct chain *ret)
{
	struct chain ch = {.is_given = true};
	size_t prev, before;

	if (!json_is_object(o) || read_hex(o, "prev", sizeof(ch.prev), ch.prev, &prev) ||
		read_hex(o, "before", sizeof(ch.before), ch.before[0], &before) || message_signature(o, &ch.sig) ||
		(prev && prev != sizeof(ch.prev)) || before % CHAIN_BEFORE_BYTES || (before && !prev))
		return P2P_ERR_INVALID;
	ch.is_first = !prev;
	ch.before_count = before / CHAIN_BEFORE_BYTES;
	*ret = ch;
	return 0;
}

int chain_print(struct buf *out, const struct chain *ch)
{
	if (!buf_put_str(out, "{\"prev\":\"") && !put_prev(out, ch) && !buf_put_str(out, "\",\"before\":\"") &&
		!put_before(out, ch) && !buf_put_str(out, "\",\"sig\":") && !message_put_signature(out, &ch->sig) &&
		!buf_put_u8(out, '}'))
		return 0;
	return P2P_ERR_TOO_LARGE;
}

/* Returns whether the hash of one of the ancestors starts with these bytes. */
static bool has_ancestor_prefix(const struct chain *ch, const uint8_t beginning[CHAIN_BEFORE_BYTES])
{
	if (!ch->is_given || ch->is_first)
		return false;
	if (memcmp(ch->prev, beginning, CHAIN_BEFORE_BYTES) == 0)
		return true;
	for (size_t i = 0; i < ch->before_count; i++)
		if (memcmp(ch->before[i], beginning, CHAIN_BEFORE_BYTES) == 0)
			return true;
	return false;
}

bool chain_has_ancestor(const struct chain *ch, const uint8_t hash[CHAIN_HASH_BYTES])
{
	return has_ancestor_prefix(ch, hash);
}

bool chain_shares_ancestor(const struct chain *a, const struct chain *b)
{
	if (!a->is_given || a->is_first)
		return false;
	if (has_ancestor_prefix(b, a->prev))
		return true;
	for (size_t i = 0; i < a->before_count; i++)
		if (has_ancestor_prefix(b, a->before[i]))
			return true;
	return false;
}
