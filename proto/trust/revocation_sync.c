/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/revocation_sync.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

static void begin_message(struct buf *out, const struct revoked_keys *set)
{
	(void)buf_put_str(out, "{\"digest\":\"");
	(void)text_hex(out, bytes_of(set->digest.at, sizeof(set->digest.at)));
	(void)buf_put_str(out, "\",");
}

static bool read_digest(const json_t *o, struct revoked_digest *ret)
{
	return message_hex(o, "digest", ret->at, sizeof(ret->at)) == 0;
}

static bool read_number(const json_t *o, const char *key, uint32_t *ret)
{
	const json_t *v = json_object_get(o, key);

	if (!json_is_integer(v) || json_integer_value(v) < 0 || json_integer_value(v) > UINT32_MAX)
		return false;
	*ret = (uint32_t)json_integer_value(v);
	return true;
}

/* Returns whether the peer's set with this digest contains nothing that this node could add. */
static bool is_merged(const struct revocation_sync *s, const struct revoked_keys *set, const struct revoked_digest *d)
{
	if (revoked_digest_eq(d, &set->digest))
		return true;
	return !s->is_partial && revoked_digest_eq(d, &s->theirs);
}

/* ---- the client ---- */

bool revocation_sync_is_due(const struct revocation_sync *s, const struct revoked_keys *set)
{
	if (s->state != REVOCATION_SYNC_IDLE)
		return false;
	return s->is_wanted || !revoked_digest_eq(&s->shown, &set->digest);
}

void revocation_sync_request(struct revocation_sync *s, const struct revoked_keys *set, struct buf *out)
{
	assert(s->state == REVOCATION_SYNC_IDLE || s->state == REVOCATION_SYNC_FETCHING);
	if (s->state == REVOCATION_SYNC_IDLE) {
		s->state = REVOCATION_SYNC_COMPARING;
		s->offset = s->pages = 0;
	}
	s->is_wanted = false;
	s->shown = set->digest;
	begin_message(out, set);
	(void)buf_printf(out, "\"offset\":%u}\n", (unsigned)s->offset);
}

static bool merge_page(struct revoked_keys *set, const struct trust_anchor *anchor, const json_t *resets)
{
	struct reset r;

	if (!json_is_array(resets) || json_array_size(resets) > REVOCATION_SYNC_PAGE)
		return false;
	for (size_t i = 0; i < json_array_size(resets); i++) {
		if (reset_from_json(json_array_get(resets, i), &r))
			return false;
		/* The peer may have kept a reset of a former system key. That must not hide the others. */
		(void)revoked_keys_merge(set, &r, anchor);
	}
	return true;
}

static enum revocation_sync_state read_response(
	struct revocation_sync *s, struct revoked_keys *set, const struct trust_anchor *anchor, const json_t *o)
{
	const json_t *resets = json_object_get(o, "resets");
	struct revoked_digest theirs;
	bool has_shifted;

	if (!read_digest(o, &theirs) || !read_number(o, "list", &s->snapshot_mark) || !merge_page(set, anchor, resets))
		return REVOCATION_SYNC_FAILED;
	has_shifted = s->offset > 0 && !revoked_digest_eq(&theirs, &s->theirs);
	s->is_partial = !is_merged(s, set, &theirs);
	s->theirs = theirs;
	if (!s->is_partial)
		return REVOCATION_SYNC_IDLE;
	if (++s->pages == REVOCATION_SYNC_PAGES_MAX)
		return REVOCATION_SYNC_FAILED;
	if (has_shifted) {
		s->offset = 0;
		return REVOCATION_SYNC_FETCHING;
	}
	if (json_array_size(resets) < REVOCATION_SYNC_PAGE) {
		s->is_partial = false;
		return REVOCATION_SYNC_IDLE;
	}
	s->offset += REVOCATION_SYNC_PAGE;
	return REVOCATION_SYNC_FETCHING;
}

void revocation_sync_receive(
	struct revocation_sync *s, struct revoked_keys *set, const struct trust_anchor *anchor, struct bytes response)
{
	static const struct json_limits limits = REVOCATION_RESPONSE_LIMITS;
	json_t *o;

	assert(s->state == REVOCATION_SYNC_COMPARING || s->state == REVOCATION_SYNC_FETCHING);
	if (message_load(response, &limits, &o)) {
		s->state = REVOCATION_SYNC_FAILED;
		return;
	}
	s->state = read_response(s, set, anchor, o);
	json_decref(o);
}

void revocation_sync_retry(struct revocation_sync *s)
{
	if (s->state != REVOCATION_SYNC_FAILED)
		return;
	s->state = REVOCATION_SYNC_IDLE;
	s->is_wanted = true;
}

void revocation_sync_restart(struct revocation_sync *s)
{
	s->theirs = (struct revoked_digest){0}; /* an exchange in progress takes that for a change of the set */
	s->is_wanted = true;
}

/* ---- the server ---- */

static bool parse_request(struct bytes request, struct revoked_digest *ret_digest, uint32_t *ret_offset)
{
	static const struct json_limits limits = REVOCATION_REQUEST_LIMITS;
	bool is_valid;
	json_t *o;

	if (message_load(request, &limits, &o))
		return false;
	is_valid = read_digest(o, ret_digest) && read_number(o, "offset", ret_offset);
	json_decref(o);
	return is_valid;
}

static void put_page(struct buf *out, const struct revoked_keys *set, size_t offset)
{
	for (size_t i = offset; i < set->reset_count && i - offset < REVOCATION_SYNC_PAGE; i++) {
		if (i > offset)
			(void)buf_put_u8(out, ',');
		(void)reset_print(out, revoked_keys_get_reset(set, i));
	}
}

int revocation_sync_respond(struct revocation_sync *s, const struct revoked_keys *set, uint32_t snapshot_mark,
	struct bytes request, struct buf *out)
{
	struct revoked_digest theirs;
	uint32_t offset;

	if (!parse_request(request, &theirs, &offset))
		return P2P_ERR_INVALID;
	if (!is_merged(s, set, &theirs))
		s->is_wanted = true;
	begin_message(out, set);
	(void)buf_printf(out, "\"list\":%lu,\"resets\":[", (unsigned long)snapshot_mark);
	if (!revoked_digest_eq(&theirs, &set->digest))
		put_page(out, set, offset);
	(void)buf_put_str(out, "]}\n");
	return 0;
}
