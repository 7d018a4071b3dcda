/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/draft.h"

#include <assert.h>

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define VERSION 1

static const struct enum_label reasons[] = {DRAFT_REASONS(ENUM_LABEL)};

const char *draft_reason_name(enum draft_reason reason)
{
	return ENUM_GET(reasons, reason).name;
}

const char *draft_reason_text(enum draft_reason reason)
{
	return ENUM_GET(reasons, reason).text;
}

void draft_deinit(struct draft *d)
{
	snapshot_deinit(&d->snapshot);
	member_list_deinit(&d->members);
	json_decref(d->description);
	*d = (struct draft){0};
}

json_t *draft_get_description(const struct draft *d)
{
	return d->description ? d->description : d->snapshot.granted;
}

static enum draft_reason reason_of_add(int err)
{
	if (err == P2P_ERR_FULL)
		return DRAFT_MEMBERS_TOO_MANY;
	return err == P2P_ERR_EXISTS ? DRAFT_MEMBER_TWICE : DRAFT_MEMBER_INVALID;
}

static enum draft_reason read_members(const json_t *list, struct member_list *l, size_t *index)
{
	const json_t *v;
	size_t i;

	if (!json_is_array(list))
		return DRAFT_FIELD_INVALID;
	json_array_foreach(list, i, v) {
		struct bytes text = bytes_of(json_string_value(v), json_string_length(v));
		int err = json_is_string(v) ? member_list_add_text(l, text) : P2P_ERR_INVALID;

		if (err) {
			*index = i;
			return reason_of_add(err);
		}
	}
	return l->count ? DRAFT_OK : DRAFT_MEMBERS_EMPTY;
}

static int read_hash(const json_t *o, struct draft *d)
{
	struct buf hash = BUF_WITH_MAX(SNAPSHOT_HASH_BYTES);
	struct bytes text;
	int err = message_text(o, "base_hash", JSON_TEXT_MAX, &text);

	d->has_base = text.len != 0;
	if (!err && d->has_base)
		err = text_unhex(&hash, text);
	if (!err && d->has_base && hash.len != SNAPSHOT_HASH_BYTES)
		err = P2P_ERR_INVALID;
	if (!err && d->has_base)
		memcpy(d->base.hash, hash.data, hash.len);
	buf_deinit(&hash);
	return err;
}

static enum draft_reason read_base(const json_t *o, struct draft *d, const char **field)
{
	const json_t *snapshot = json_object_get(o, "base");

	*field = "base_hash";
	if (read_hash(o, d))
		return DRAFT_FIELD_INVALID;
	*field = "base_issued_at";
	if (message_time(o, "base_issued_at", &d->base.issued_at))
		return DRAFT_FIELD_INVALID;
	*field = d->has_base ? "base_issued_at" : "base_hash"; /* one requires the other */
	if (d->has_base == wall_is_zero(d->base.issued_at))
		return DRAFT_FIELD_INVALID;
	*field = "base";
	if (!snapshot || json_is_null(snapshot))
		return DRAFT_OK;
	if (snapshot_from_json(snapshot, &d->snapshot, NULL))
		return DRAFT_FIELD_INVALID;
	d->has_snapshot = true;
	(void)snapshot_check_chain(&d->snapshot); /* what follows is built on it */
	(void)snapshot_check_description(&d->snapshot);
	if (!d->has_base || wall_cmp(d->snapshot.issued_at, d->base.issued_at) != 0 ||
		memcmp(d->snapshot.hash, d->base.hash, sizeof(d->base.hash)) != 0 ||
		strcmp(d->snapshot.cluster_id, d->cluster_id) != 0)
		return DRAFT_BASE_MISMATCH;
	d->base.reset = d->snapshot.reset.number; /* the document has no field of its own for it */
	return DRAFT_OK;
}

/* `field` names the field that was read last. */
static enum draft_reason from_json(const json_t *o, struct draft *d, size_t *index, const char **field)
{
	const json_t *version = json_object_get(o, "draft");
	enum draft_reason reason;

	*field = "draft";
	if (!json_is_integer(version) || json_integer_value(version) != VERSION)
		return DRAFT_FIELD_INVALID;
	*field = "cluster_id";
	if (message_cluster_id(o, d->cluster_id) || !d->cluster_id[0])
		return DRAFT_FIELD_INVALID;
	*field = "issuer_peer_id";
	if (message_peer(o, "issuer_peer_id", &d->issuer))
		return DRAFT_FIELD_INVALID;
	reason = read_base(o, d, field);
	if (reason != DRAFT_OK)
		return reason;
	*field = "description";
	d->description = json_incref(json_object_get(o, "description"));
	if (d->description && !description_is_valid(d->description))
		return DRAFT_FIELD_INVALID;
	*field = "members";
	return read_members(json_object_get(o, "members"), &d->members, index);
}

int draft_parse(struct bytes json, struct draft *ret, enum draft_reason *ret_reason,
	size_t *ret_index)
{
	enum draft_reason reason = DRAFT_MALFORMED;
	struct draft d = {0};
	const char *field;
	size_t index = 0;
	json_t *o;
	int err = message_load(json, &DRAFT_LIMITS, &o);

	if (!err) {
		reason = from_json(o, &d, &index, &field);
		json_decref(o);
		if (reason != DRAFT_OK) {
			draft_deinit(&d);
			err = P2P_ERR_INVALID;
		} else {
			*ret = d;
		}
	}
	if (ret_reason)
		*ret_reason = reason;
	if (ret_index && (reason == DRAFT_MEMBER_INVALID || reason == DRAFT_MEMBER_TWICE ||
				 reason == DRAFT_MEMBERS_TOO_MANY))
		*ret_index = index;
	return err;
}

const char *draft_invalid_field(struct bytes json)
{
	struct draft d = {0};
	const char *field = NULL;
	size_t index;
	json_t *o;

	if (message_load(json, &DRAFT_LIMITS, &o))
		return NULL;
	if (from_json(o, &d, &index, &field) != DRAFT_FIELD_INVALID)
		field = NULL;
	draft_deinit(&d);
	json_decref(o);
	return field;
}

static int print_members(struct buf *out, const struct member_list *l)
{
	int err = buf_put_str(out, " \"members\":[");

	for (size_t i = 0; !err && i < l->count; i++) {
		err = buf_put_str(out, i ? ",\n  \"" : "\n  \"");
		if (!err)
			err = member_list_print_entry(out, l, i);
		if (!err)
			err = buf_put_u8(out, '"');
	}
	return err ? err : buf_put_str(out, "\n ]");
}

static int print_base(struct buf *out, const struct draft *d)
{
	wall_t issued_at = d->has_base ? d->base.issued_at : WALL_ZERO;

	if (buf_put_str(out, " \"base_issued_at\":") || message_put_time_or_empty(out, issued_at) ||
		buf_put_str(out, ",\n \"base_hash\":\"") ||
		(d->has_base && text_hex(out, bytes_of(d->base.hash, SNAPSHOT_HASH_BYTES))) ||
		buf_put_str(out, "\",\n"))
		return P2P_ERR_TOO_LARGE;
	return 0;
}

int draft_print(struct buf *out, const struct draft *d)
{
	size_t start = out->len;

	if (!buf_printf(out, "{\"draft\":%d,\n \"cluster_id\":", VERSION) &&
		!message_put_string(out, bytes_str(d->cluster_id)) && !buf_put_str(out, ",\n") &&
		!print_base(out, d) && !buf_put_str(out, " \"issuer_peer_id\":") &&
		!message_put_peer(out, &d->issuer) && !buf_put_str(out, ",\n") &&
		!print_members(out, &d->members) &&
		(!d->description ||
			(!buf_put_str(out, ",\n \"description\":") && !description_print(out, d->description))) &&
		(!d->has_snapshot || (!buf_put_str(out, ",\n \"base\":") &&
					     !snapshot_print(out, &d->snapshot))) &&
		!buf_put_str(out, "\n}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

void member_diff_deinit(struct member_diff *d)
{
	member_list_deinit(&d->added);
	member_list_deinit(&d->removed);
	member_list_deinit(&d->promoted);
	member_list_deinit(&d->demoted);
}

static void copy_entry(const struct member_list *from, size_t i, struct member_list *to)
{
	if (member_list_add(to, &from->peers[i]) == 0)
		(void)member_list_set_voting(to, &from->peers[i], !from->is_non_voting[i]); /* it was just added */
}

static void find_new_roles(const struct member_list *before, const struct member_list *after, struct member_diff *d)
{
	for (size_t i = 0; i < after->count; i++) {
		bool is_voter = !after->is_non_voting[i];

		if (!member_list_has(before, &after->peers[i]))
			continue;
		if (member_list_is_voter(before, &after->peers[i]) != is_voter)
			copy_entry(after, i, is_voter ? &d->promoted : &d->demoted);
	}
}

/* What is in `from` and not in `in`. */
static void difference(const struct member_list *from, const struct member_list *in,
	struct member_list *ret)
{
	for (size_t i = 0; i < from->count; i++)
		if (!member_list_has(in, &from->peers[i]))
			copy_entry(from, i, ret);
}

void member_diff_make(const struct snapshot *base, const struct member_list *after,
	struct member_diff *ret)
{
	struct member_diff d = {.after = after->count, .voters_after = member_list_voter_count(after)};
	struct member_list before = {0};

	if (base) {
		member_list_from_snapshot(&before, base, &d.odd_removed);
		d.before = base->member_count;
		d.voters_before = snapshot_voter_count(base);
	}
	difference(after, &before, &d.added);
	difference(&before, after, &d.removed);
	find_new_roles(&before, after, &d);
	assert(before.count + d.added.count == after->count + d.removed.count);
	d.quorum_before = d.voters_before ? members_quorum(d.voters_before) : 0;
	d.quorum_after = d.voters_after ? members_quorum(d.voters_after) : 0;
	member_list_deinit(&before);
	*ret = d;
}

static size_t beyond(size_t quorum, size_t others)
{
	return quorum > others ? quorum - others : 0;
}

bool member_diff_may_split(const struct member_diff *d)
{
	size_t leaving = member_list_voter_count(&d->removed) + d->demoted.count;
	size_t joining = member_list_voter_count(&d->added) + d->promoted.count;
	size_t stay = beyond(d->voters_before, leaving + d->odd_removed);

	/* Each majority takes those first whom the other list does not have. */
	return d->before && d->after && beyond(d->quorum_before, leaving) + beyond(d->quorum_after, joining) <= stay;
}

void member_diff_missing(const struct snapshot *base, const struct snapshot *one, const struct snapshot *other,
	struct member_diff *ret)
{
	struct member_list changed, merged;
	struct member_diff d;

	member_list_from_snapshot(&changed, one, NULL);
	member_list_from_snapshot(&merged, other, NULL);
	member_diff_make(base, &changed, &d);
	member_list_remove_all(&merged, d.removed.peers, d.removed.count);
	for (size_t i = 0; i < d.added.count; i++)
		copy_entry(&d.added, i, &merged);
	for (size_t i = 0; i < d.promoted.count; i++)
		(void)member_list_set_voting(&merged, &d.promoted.peers[i], true); /* `other` may have removed it */
	for (size_t i = 0; i < d.demoted.count; i++)
		(void)member_list_set_voting(&merged, &d.demoted.peers[i], false);
	member_diff_make(other, &merged, ret);
	ret->odd_removed = 0;
	member_diff_deinit(&d);
	member_list_deinit(&changed);
	member_list_deinit(&merged);
}

int draft_diff(const struct draft *d, struct member_diff *ret)
{
	if (d->has_base && !d->has_snapshot)
		return P2P_ERR_NOT_FOUND;
	member_diff_make(d->has_snapshot ? &d->snapshot : NULL, &d->members, ret);
	return 0;
}
