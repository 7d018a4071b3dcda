/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/heartbeat_sync.h"

#include <assert.h>
#include <inttypes.h>

#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/multi/multibase.h"
#include "proto/p2pos/json.h"

#define STEPS 255

uint8_t heartbeat_sync_stamp(wall_t ts, int64_t step_ms)
{
	uint64_t ms = (uint64_t)wall_to_ms(ts);

	assert(step_ms > 0);
	return (uint8_t)(1 + ms / (uint64_t)step_ms % STEPS);
}

bool heartbeat_sync_is_newer(uint8_t age, uint8_t than)
{
	int ahead = (age - than + STEPS) % STEPS;

	return than == HEARTBEAT_SYNC_NONE || (ahead > 0 && ahead <= STEPS / 2);
}

void heartbeat_sync_add(struct heartbeat_sync *r, size_t member_index, const struct heartbeat *h)
{
	assert(member_index <= UINT16_MAX && heartbeat_sync_count(r) < HEARTBEAT_SYNC_ENTRIES_MAX);
	(void)buf_put_u16be(&r->bytes, (uint16_t)member_index); /* the buffer has no size limit */
	(void)buf_put_u8(&r->bytes, (uint8_t)(h->ts.sec >> 32));
	(void)buf_put_u32be(&r->bytes, (uint32_t)h->ts.sec);
	(void)buf_put_u32be(&r->bytes, (uint32_t)h->ts.nsec);
	(void)buf_put(&r->bytes, bytes_of(h->sig.at, sizeof(h->sig.at)));
}

size_t heartbeat_sync_count(const struct heartbeat_sync *r)
{
	return r->bytes.len / HEARTBEAT_SYNC_ENTRY_BYTES;
}

size_t heartbeat_sync_get(const struct heartbeat_sync *r, size_t i, struct heartbeat *ret)
{
	struct cursor c = cursor_of(bytes_from(buf_bytes(&r->bytes), i * HEARTBEAT_SYNC_ENTRY_BYTES));
	size_t member_index = cursor_u16be(&c);

	assert(i < heartbeat_sync_count(r));
	ret->ts.sec = (int64_t)cursor_u8(&c) << 32;
	ret->ts.sec |= cursor_u32be(&c);
	ret->ts.nsec = (int32_t)(cursor_u32be(&c) % NS_PER_SEC);
	ret->sig.form = SIGNATURE_GIVEN;
	memcpy(ret->sig.at, cursor_take(&c, sizeof(ret->sig.at)).at, sizeof(ret->sig.at));
	return member_index;
}

static void set_bit(struct buf *bitmap, size_t index)
{
	while (bitmap->len <= index / 8)
		(void)buf_put_u8(bitmap, 0); /* the buffer has no size limit */
	bitmap->data[index / 8] |= (uint8_t)(1u << index % 8);
}

static bool has_bit(const struct buf *bitmap, size_t index)
{
	return index / 8 < bitmap->len && (bitmap->data[index / 8] >> index % 8 & 1);
}

void heartbeat_sync_add_exception(struct heartbeat_sync *r, size_t member_index)
{
	set_bit(&r->except, member_index);
}

bool heartbeat_sync_is_exception(const struct heartbeat_sync *r, size_t member_index)
{
	return has_bit(&r->except, member_index);
}

void heartbeat_sync_add_failure(struct heartbeat_sync *r, size_t member_index)
{
	set_bit(&r->failed, member_index);
}

bool heartbeat_sync_is_failure(const struct heartbeat_sync *r, size_t member_index)
{
	return has_bit(&r->failed, member_index);
}

/* Begins and ends inside a string. */
static int encode_roster(struct buf *out, const struct heartbeat_sync *r)
{
	int err = buf_printf(out, "\",\"roster_ms\":%" PRId64 ",\"except\":\"", r->roster_ms);

	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64_PAD, buf_bytes(&r->except), out);
	if (!err && r->failed.len)
		err = buf_put_str(out, "\",\"failed\":\"");
	return err ? err : multibase_encode_bare(MULTIBASE_BASE64_PAD, buf_bytes(&r->failed), out);
}

int heartbeat_sync_encode(struct buf *out, const struct heartbeat_sync *r)
{
	size_t start = out->len;

	if (!buf_put_str(out, "{\"list\":\"") &&
		!multibase_encode_bare(MULTIBASE_BASE64_PAD, bytes_of(r->list, sizeof(r->list)), out) &&
		(!r->has_roster || !encode_roster(out, r)) &&
		!(r->step_ms ? buf_printf(out, "\",\"step_ms\":%" PRId64 ",\"have\":\"", r->step_ms)
			     : buf_put_str(out, "\",\"beats\":\"")) &&
		!multibase_encode_bare(MULTIBASE_BASE64_PAD, buf_bytes(&r->bytes), out) && !buf_put_str(out, "\"}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

static int read_bytes(const json_t *o, const char *key, struct buf *to)
{
	struct bytes text;
	int err = message_text(o, key, HEARTBEAT_SYNC_TEXT_MAX, &text);

	buf_reset(to);
	return err || text.len == 0 ? err : multibase_decode_bare(MULTIBASE_BASE64_PAD, text, to);
}

static int read_roster(const json_t *o, struct heartbeat_sync *r)
{
	const json_t *ms = json_object_get(o, "roster_ms");

	if (!ms)
		return 0;
	r->has_roster = true;
	r->roster_ms = json_integer_value(ms);
	if (r->roster_ms < -HEARTBEAT_SYNC_ROSTER_MS_MAX || r->roster_ms > HEARTBEAT_SYNC_ROSTER_MS_MAX)
		return P2P_ERR_INVALID;
	if (read_bytes(o, "except", &r->except) || read_bytes(o, "failed", &r->failed))
		return P2P_ERR_INVALID;
	return json_is_integer(ms) ? 0 : P2P_ERR_INVALID;
}

static int from_json(const json_t *o, struct heartbeat_sync *r)
{
	r->step_ms = json_integer_value(json_object_get(o, "step_ms"));
	if (r->step_ms < 0 || read_bytes(o, "list", &r->bytes) || r->bytes.len != sizeof(r->list))
		return P2P_ERR_INVALID;
	memcpy(r->list, r->bytes.data, sizeof(r->list));
	if (read_bytes(o, r->step_ms ? "have" : "beats", &r->bytes) ||
		(!r->step_ms && r->bytes.len % HEARTBEAT_SYNC_ENTRY_BYTES))
		return P2P_ERR_INVALID;
	return read_roster(o, r);
}

int heartbeat_sync_parse(struct bytes json, struct heartbeat_sync *ret)
{
	static const struct json_limits limits = HEARTBEAT_SYNC_LIMITS;
	struct heartbeat_sync r = {0};
	json_t *o;
	int err = message_load(json, &limits, &o);

	if (err)
		return err;
	err = from_json(o, &r);
	json_decref(o);
	if (err)
		heartbeat_sync_deinit(&r);
	else
		*ret = r;
	return err;
}

void heartbeat_sync_deinit(struct heartbeat_sync *r)
{
	buf_deinit(&r->bytes);
	buf_deinit(&r->except);
	buf_deinit(&r->failed);
}
