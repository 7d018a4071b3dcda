/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/metadata.h"

#include <assert.h>
#include <strings.h>

#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "proto/keys/signed_record.h"
#include "proto/p2pos/gap_report.h"

#define DOMAIN       BYTES_LIT("p2pos-card")
#define PAYLOAD_TYPE BYTES_LIT("/p2pos/card")

enum {
	FIELD_NAME = 3,
	FIELD_TAG,
	FIELD_VERSION,
	FIELD_DRAINED,
	FIELD_LEAVES,
	FIELD_SLOW_SYNC,
	FIELD_SYSTEM_KEYS,
	FIELD_PROTOCOL,
	FIELD_GAPS,
	FIELD_CANNOT_VOTE,
	FIELD_START_OBSTACLE,
	FIELD_DRAINED_BY,
};
enum { TAG_KEY = 1, TAG_VALUE };

static bool is_alnum(uint8_t b)
{
	return (b >= '0' && b <= '9') || (b >= 'A' && b <= 'Z') || (b >= 'a' && b <= 'z');
}

static bool is_identifier(struct bytes text)
{
	if (text.len == 0 || text.len >= NODE_NAME_SIZE || !is_alnum(text.at[0]))
		return false;
	for (size_t i = 1; i < text.len; i++)
		if (!is_alnum(text.at[i]) && text.at[i] != '.' && text.at[i] != '_' && text.at[i] != '-')
			return false;
	return true;
}

static bool is_printable(struct bytes text, size_t max)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.at[i] < ' ' || text.at[i] > '~')
			return false;
	return text.len <= max;
}

bool metadata_name_is_valid(struct bytes name)
{
	struct peer_id id;

	/* Almost every peer id has this prefix, so a name with it would be mistaken for an abbreviated id. */
	return is_identifier(name) && !bytes_starts(name, BYTES_LIT("12D3KooW")) && peer_id_parse(name, &id) != 0;
}

bool metadata_name_eq(struct bytes a, struct bytes b)
{
	return a.len == b.len && (a.len == 0 || strncasecmp((const char *)a.at, (const char *)b.at, a.len) == 0);
}

bool metadata_name_has_short_form(struct bytes name, struct bytes word)
{
	const uint8_t *dot = name.len ? memchr(name.at, '.', name.len) : NULL;

	if (!dot || !metadata_name_eq(bytes_head(name, (size_t)(dot - name.at)), word))
		return false;
	for (size_t i = 0; i < word.len; i++)
		if (word.at[i] < '0' || word.at[i] > '9')
			return true;
	return false;
}

bool metadata_tag_is_valid(const struct metadata_tag *t)
{
	return is_identifier(t->key) && is_printable(t->value, METADATA_VALUE_MAX);
}

bool metadata_can_add_tag(const struct metadata *c, const struct metadata_tag *t)
{
	size_t bytes = t->key.len + t->value.len;

	for (size_t i = 0; i < c->tag_count; i++) {
		if (bytes_eq(c->tags[i].key, t->key))
			return false;
		bytes += c->tags[i].key.len + c->tags[i].value.len;
	}
	return c->tag_count < METADATA_TAGS_MAX && bytes <= METADATA_TAGS_BYTES_MAX;
}

static int put_tag(struct buf *out, const struct metadata_tag *t)
{
	struct buf tag = BUF_WITH_MAX(METADATA_TAGS_BYTES_MAX + 16);
	int err = pb_put_bytes(&tag, TAG_KEY, t->key);

	if (!err)
		err = pb_put_bytes(&tag, TAG_VALUE, t->value);
	if (!err)
		err = pb_put_bytes(out, FIELD_TAG, buf_bytes(&tag));
	buf_deinit(&tag);
	return err;
}

static int put_payload(struct buf *out, const struct metadata *c)
{
	int err = pb_put_bytes(out, SIGNED_RECORD_PEER, peer_id_bytes(&c->peer));

	if (!err)
		err = pb_put_uint(out, SIGNED_RECORD_SEQ, c->seq);
	if (!err && c->name.len)
		err = pb_put_bytes(out, FIELD_NAME, c->name);
	for (size_t i = 0; !err && i < c->tag_count; i++)
		err = put_tag(out, &c->tags[i]);
	if (!err && c->version.len)
		err = pb_put_bytes(out, FIELD_VERSION, c->version);
	if (!err && c->drained_sec > 0)
		err = pb_put_uint(out, FIELD_DRAINED, (uint64_t)c->drained_sec);
	if (!err && c->leaves)
		err = pb_put_uint(out, FIELD_LEAVES, 1);
	if (!err && c->slow_sync_ms > 0)
		err = pb_put_uint(out, FIELD_SLOW_SYNC, (uint64_t)c->slow_sync_ms);
	if (!err && c->system_keys.len)
		err = pb_put_bytes(out, FIELD_SYSTEM_KEYS, c->system_keys);
	if (!err && c->protocol)
		err = pb_put_uint(out, FIELD_PROTOCOL, c->protocol);
	if (!err && c->cannot_vote)
		err = pb_put_uint(out, FIELD_CANNOT_VOTE, 1);
	if (!err && c->start_obstacle)
		err = pb_put_uint(out, FIELD_START_OBSTACLE, c->start_obstacle);
	if (!err && c->drained_by.len)
		err = pb_put_bytes(out, FIELD_DRAINED_BY, c->drained_by);
	return err;
}

int metadata_seal(struct buf *out, const struct key_pair *k, const struct metadata *c)
{
	return metadata_seal_with_gaps(out, k, c, BYTES_NONE);
}

int metadata_seal_with_gaps(struct buf *out, const struct key_pair *k, const struct metadata *c, struct bytes gaps)
{
	struct buf payload = BUF_WITH_MAX(METADATA_BYTES_MAX), sealed = BUF_WITH_MAX(METADATA_BYTES_MAX);
	struct peer_id self;
	int err;

	key_pair_peer_id(k, &self);
	assert(peer_id_eq(&self, &c->peer));
	assert(c->name.len == 0 || metadata_name_is_valid(c->name));
	err = put_payload(&payload, c);
	if (!err && gaps.len)
		err = pb_put_bytes(&payload, FIELD_GAPS, gaps);
	if (!err)
		err = envelope_seal(&sealed, k, DOMAIN, PAYLOAD_TYPE, buf_bytes(&payload));
	if (!err)
		err = buf_put(out, buf_bytes(&sealed));
	buf_deinit(&sealed);
	buf_deinit(&payload);
	return err;
}

static void read_tag(struct bytes in, struct metadata *c)
{
	struct pb_reader r = pb_begin(in);
	struct metadata_tag t = {0};
	struct pb_field f;

	while (pb_next(&r, &f))
		if (pb_is(&f, TAG_KEY, PB_BYTES))
			t.key = f.data;
		else if (pb_is(&f, TAG_VALUE, PB_BYTES))
			t.value = f.data;
	if (!r.err && metadata_tag_is_valid(&t) && metadata_can_add_tag(c, &t))
		c->tags[c->tag_count++] = t;
}

static void read_fields(const struct signed_record *from, struct metadata *ret)
{
	struct metadata c = {.peer = from->peer, .seq = from->seq};
	struct pb_reader r = pb_begin(from->payload);
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, FIELD_NAME, PB_BYTES)) {
			c.name = metadata_name_is_valid(f.data) ? f.data : BYTES_NONE;
		} else if (pb_is(&f, FIELD_TAG, PB_BYTES)) {
			read_tag(f.data, &c);
		} else if (pb_is(&f, FIELD_VERSION, PB_BYTES)) {
			c.version = is_printable(f.data, NODE_NAME_SIZE - 1) ? f.data : BYTES_NONE;
		} else if (pb_is(&f, FIELD_DRAINED, PB_VARINT)) {
			c.drained_sec = f.value <= METADATA_SEC_MAX ? (int64_t)f.value : 0;
		} else if (pb_is(&f, FIELD_LEAVES, PB_VARINT)) {
			c.leaves = f.value != 0;
		} else if (pb_is(&f, FIELD_SLOW_SYNC, PB_VARINT)) {
			c.slow_sync_ms = f.value <= INT32_MAX ? (int64_t)f.value : 0;
		} else if (pb_is(&f, FIELD_SYSTEM_KEYS, PB_BYTES)) {
			c.system_keys = f.data;
		} else if (pb_is(&f, FIELD_PROTOCOL, PB_VARINT)) {
			c.protocol = f.value;
		} else if (pb_is(&f, FIELD_CANNOT_VOTE, PB_VARINT)) {
			c.cannot_vote = f.value != 0;
		} else if (pb_is(&f, FIELD_START_OBSTACLE, PB_VARINT)) {
			c.start_obstacle = f.value;
		} else if (pb_is(&f, FIELD_DRAINED_BY, PB_BYTES)) {
			c.drained_by = f.data;
		}
	}
	*ret = c;
}

int metadata_open(struct bytes sealed, struct metadata *ret)
{
	struct signed_record rec;
	int err = sealed.len > METADATA_BYTES_MAX ? P2P_ERR_TOO_LARGE
						  : signed_record_open(sealed, DOMAIN, PAYLOAD_TYPE, &rec);

	if (!err)
		read_fields(&rec, ret);
	return err;
}

struct bytes metadata_read_gaps(struct bytes sealed)
{
	struct signed_record rec;
	struct pb_reader r;
	struct pb_field f;

	if (signed_record_read(sealed, &rec))
		return BYTES_NONE;
	for (r = pb_begin(rec.payload); pb_next(&r, &f);)
		if (pb_is(&f, FIELD_GAPS, PB_BYTES))
			return f.data;
	return BYTES_NONE;
}

void metadata_read(struct bytes sealed, struct metadata *ret)
{
	struct signed_record rec;

	*ret = (struct metadata){0};
	if (signed_record_read(sealed, &rec) == 0)
		read_fields(&rec, ret);
}
