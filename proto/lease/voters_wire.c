/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/voters_wire.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/lease/fields.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *const kind_names[] = {[VOTERS_STATE] = "state",
	[VOTERS_POLL] = "poll",
	[VOTERS_PREPARE] = "prepare",
	[VOTERS_ACCEPT] = "accept",
	[VOTERS_FETCH] = "fetch",
	[VOTERS_WATCH] = "watch",
	[VOTERS_CHANGED] = "changed"};

static const char *const standing_names[] = {[VOTER_KNOWN] = "known", [VOTER_NEW] = "new", [VOTER_LOST] = "lost"};

bool voter_set_has(const struct voter_set *set, const struct peer_id *id)
{
	for (size_t i = 0; i < set->count; i++)
		if (peer_id_eq(&set->ids[i], id))
			return true;
	return false;
}

struct voters_message *voters_message_new(enum voters_kind kind)
{
	struct voters_message *m = xcalloc(1, sizeof(*m));

	m->kind = kind;
	return m;
}

void voters_message_free(struct voters_message *m)
{
	if (!m)
		return;
	free(m->exports);
	free(m->values);
	free(m->waiters);
	free(m);
}

/* ---- encoding ---- */

static int put_set(struct buf *out, const char *key, const struct voter_set *set)
{
	if (set->count == 0)
		return 0;
	if (buf_printf(out, ",\"%s\":[", key))
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < set->count; i++)
		if ((i > 0 && buf_put_str(out, ",")) || message_put_peer(out, &set->ids[i]))
			return P2P_ERR_TOO_LARGE;
	return buf_put_str(out, "]");
}

static int put_config(struct buf *out, const char *key, const struct voter_config *c)
{
	if (c->epoch == 0)
		return 0;
	return buf_printf(out, ",\"%s\":{\"epoch\":%llu", key, (unsigned long long)c->epoch) ||
	       put_set(out, "voters", &c->voters) || put_set(out, "previous", &c->previous) ||
	       field_put_number(out, "previous_epoch", c->previous_epoch) || buf_put_str(out, "}");
}

static int put_stamp(struct buf *out, const struct snapshot_stamp *stamp)
{
	struct lease_list list = {.issued_at = stamp->issued_at};

	memcpy(list.hash, stamp->hash, sizeof(list.hash));
	return field_put_list(out, &list) || field_put_number(out, "reset", (uint64_t)stamp->reset);
}

static int put_exports(struct buf *out, const struct voters_message *m)
{
	for (size_t i = 0; i < m->export_count; i++) {
		const struct lease_export *e = &m->exports[i];

		if (buf_printf(out, "%s{\"name\":\"%s\"", i == 0 ? ",\"leases\":[" : ",", e->name) ||
			field_put_number(out, "token", e->token) || field_put_number(out, "granted", e->granted) ||
			field_put_number(out, "released", e->released) || field_put_peer(out, "holder", &e->holder) ||
			field_put_number(out, "client", e->client) ||
			field_put_number(out, "promised_token", e->promised_token) ||
			field_put_number(out, "left_ms", (uint64_t)e->left_ms) ||
			field_put_number(out, "term_ms", (uint64_t)e->term_ms) || buf_put_str(out, "}"))
			return P2P_ERR_TOO_LARGE;
	}
	return m->export_count ? buf_put_str(out, "]") : 0;
}

static int put_values(struct buf *out, const struct voters_message *m)
{
	if (field_put_number(out, "values_epoch", m->values_epoch) || field_put_flag(out, "amnesia", m->has_amnesia) ||
		field_put_flag(out, "copy_blocked", m->is_copy_blocked))
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < m->value_count; i++)
		if (buf_put_str(out, i == 0 ? ",\"values\":[{" : ",{") || value_record_put_fields(out, &m->values[i]) ||
			buf_put_str(out, "}"))
			return P2P_ERR_TOO_LARGE;
	return m->value_count ? buf_put_str(out, "]") : 0;
}

static int put_watch(struct buf *out, const struct voters_message *m)
{
	if (field_put_number(out, "run", m->run) || field_put_number(out, "cursor", m->cursor) ||
		field_put_flag(out, "candidate", m->is_candidate))
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < m->waiter_count; i++) {
		const struct waiter_export *w = &m->waiters[i];

		if (buf_printf(out, "%s{\"why\":\"%s\"", i == 0 ? ",\"waiters\":[" : ",", leases_why_name(w->why)) ||
			field_put_number(out, "lease", w->lease) || field_put_peer(out, "peer", &w->peer) ||
			field_put_number(out, "waited_ms", (uint64_t)w->waited_ms) ||
			field_put_number(out, "priority", (uint64_t)w->priority) ||
			field_put_flag(out, "prefer", w->prefer) || buf_put_str(out, "}"))
			return P2P_ERR_TOO_LARGE;
	}
	return m->waiter_count ? buf_put_str(out, "]") : 0;
}

int voters_message_print(struct buf *out, const struct voters_message *m)
{
	size_t start = out->len;

	if (buf_printf(out, "{\"kind\":\"%s\",\"standing\":\"%s\"", kind_names[m->kind], standing_names[m->standing]) ||
		field_put_number(out, "epoch", m->epoch) || put_config(out, "config", &m->config) ||
		put_stamp(out, &m->stamp) || field_put_number(out, "ballot", m->ballot) ||
		field_put_number(out, "accepted_ballot", m->accepted_ballot) || put_config(out, "value", &m->value) ||
		field_put_number(out, "imported", m->imported) ||
		field_put_number(out, "highest_token", m->highest_token) ||
		field_put_flag(out, "founder", m->is_founder) ||
		field_put_flag(out, "forced", m->is_forced) || field_put_flag(out, "ok", m->is_ok) ||
		field_put_flag(out, "ready", m->is_ready) || field_put_flag(out, "recovered", m->is_recovered) ||
		field_put_number(out, "longest_ms", (uint64_t)m->longest_ms) || put_exports(out, m) ||
		field_put_number(out, "basis_ms", m->basis_ms) || field_put_flag(out, "settled", m->is_settled) ||
		field_put_flag(out, "stored", m->is_stored) || put_values(out, m) || put_watch(out, m) ||
		buf_put_str(out, "}\n")) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	return 0;
}

/* ---- decoding ---- */

static int get_set(const json_t *o, const char *key, struct voter_set *ret)
{
	const json_t *ids = json_object_get(o, key);

	if (!ids)
		return 0;
	if (!json_is_array(ids) || json_array_size(ids) > LEASES_VOTERS_MAX)
		return P2P_ERR_INVALID;
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const json_t *id = json_array_get(ids, i);

		/* The order also rules out a voter that would count twice. */
		if (!json_is_string(id) || peer_id_parse(bytes_str(json_string_value(id)), &ret->ids[i]) ||
			(i > 0 && peer_id_cmp(&ret->ids[i - 1], &ret->ids[i]) >= 0))
			return P2P_ERR_INVALID;
	}
	ret->count = json_array_size(ids);
	return 0;
}

static int get_config(const json_t *o, const char *key, struct voter_config *ret)
{
	const json_t *c = json_object_get(o, key);

	if (!c)
		return 0;
	return !json_is_object(c) || field_get_number(c, "epoch", &ret->epoch) || get_set(c, "voters", &ret->voters) ||
	       get_set(c, "previous", &ret->previous) || field_get_number(c, "previous_epoch", &ret->previous_epoch) ||
	       ret->previous_epoch >= ret->epoch;
}

static int get_stamp(const json_t *o, struct snapshot_stamp *ret)
{
	struct lease_list list;

	if (field_get_list(o, &list) || field_get_ms(o, "reset", RESET_NUMBER_MAX, &ret->reset))
		return P2P_ERR_INVALID;
	ret->issued_at = list.issued_at;
	memcpy(ret->hash, list.hash, sizeof(ret->hash));
	return 0;
}

static int get_exports(const json_t *o, struct voters_message *m)
{
	const json_t *all = json_object_get(o, "leases");

	if (!all)
		return 0;
	if (!json_is_array(all) || json_array_size(all) > LEASES_NAMES_MAX)
		return P2P_ERR_INVALID;
	m->export_count = json_array_size(all);
	m->exports = xcalloc(m->export_count + 1, sizeof(*m->exports));
	for (size_t i = 0; i < m->export_count; i++) {
		const json_t *one = json_array_get(all, i);
		struct lease_export *e = &m->exports[i];

		if (!json_is_object(one) || field_get_name(one, e->name) || field_get_number(one, "token", &e->token) ||
			field_get_number(one, "granted", &e->granted) ||
			field_get_number(one, "released", &e->released) || message_peer(one, "holder", &e->holder) ||
			field_get_number(one, "client", &e->client) ||
			field_get_number(one, "promised_token", &e->promised_token) ||
			field_get_ms(one, "left_ms", LEASE_TERM_MS_MAX, &e->left_ms) ||
			field_get_ms(one, "term_ms", LEASE_TERM_MS_MAX, &e->term_ms))
			return P2P_ERR_INVALID;
	}
	return 0;
}

static int get_values(const json_t *o, struct voters_message *m)
{
	const json_t *all = json_object_get(o, "values");

	if (field_get_number(o, "values_epoch", &m->values_epoch) || message_bool(o, "amnesia", false, &m->has_amnesia) ||
		message_bool(o, "copy_blocked", false, &m->is_copy_blocked))
		return P2P_ERR_INVALID;
	if (!all)
		return 0;
	if (!json_is_array(all) || json_array_size(all) > LEASES_COPIES_MAX)
		return P2P_ERR_INVALID;
	m->value_count = json_array_size(all);
	m->values = xcalloc(m->value_count + 1, sizeof(*m->values));
	for (size_t i = 0; i < m->value_count; i++)
		if (value_record_get_fields(json_array_get(all, i), &m->values[i]))
			return P2P_ERR_INVALID;
	return 0;
}

static int get_watch(const json_t *o, struct voters_message *m)
{
	const json_t *all = json_object_get(o, "waiters");

	if (field_get_number(o, "run", &m->run) || field_get_number(o, "cursor", &m->cursor) ||
		message_bool(o, "candidate", false, &m->is_candidate))
		return P2P_ERR_INVALID;
	if (!all)
		return 0;
	if (!json_is_array(all) || json_array_size(all) > VOTERS_WAITERS_MAX)
		return P2P_ERR_INVALID;
	m->waiter_count = json_array_size(all);
	m->waiters = xcalloc(m->waiter_count + 1, sizeof(*m->waiters));
	for (size_t i = 0; i < m->waiter_count; i++) {
		const json_t *one = json_array_get(all, i);
		struct waiter_export *w = &m->waiters[i];

		if (!json_is_object(one) || field_get_number(one, "lease", &w->lease) || w->lease >= m->export_count ||
			message_peer(one, "peer", &w->peer) || message_bool(one, "prefer", false, &w->prefer) ||
			field_get_ms(one, "waited_ms", VOTERS_WAITED_MS_MAX, &w->waited_ms) ||
			field_get_ms(one, "priority", LEASE_PRIORITY_MAX, &w->priority))
			return P2P_ERR_INVALID;
		w->why = field_get_why(one);
	}
	return 0;
}

static int read_message(const json_t *o, struct voters_message *m)
{
	unsigned kind, standing;

	if (field_get_word(o, "kind", kind_names, COUNT(kind_names), &kind) ||
		field_get_word(o, "standing", standing_names, COUNT(standing_names), &standing) ||
		field_get_number(o, "epoch", &m->epoch) || get_config(o, "config", &m->config) ||
		get_stamp(o, &m->stamp) || field_get_number(o, "ballot", &m->ballot) ||
		field_get_number(o, "accepted_ballot", &m->accepted_ballot) || get_config(o, "value", &m->value) ||
		field_get_number(o, "imported", &m->imported) ||
		field_get_number(o, "highest_token", &m->highest_token) ||
		message_bool(o, "founder", false, &m->is_founder) ||
		message_bool(o, "forced", false, &m->is_forced) || message_bool(o, "ok", false, &m->is_ok) ||
		message_bool(o, "ready", false, &m->is_ready) ||
		message_bool(o, "recovered", false, &m->is_recovered) ||
		field_get_ms(o, "longest_ms", LEASE_TERM_MS_MAX, &m->longest_ms) || get_exports(o, m) ||
		field_get_number(o, "basis_ms", &m->basis_ms) || message_bool(o, "settled", false, &m->is_settled) ||
		message_bool(o, "stored", false, &m->is_stored) || get_values(o, m) || get_watch(o, m))
		return P2P_ERR_INVALID;
	m->kind = (enum voters_kind)kind;
	m->standing = (enum voter_standing)standing;
	if (m->config.epoch != 0 && m->config.epoch != m->epoch)
		return P2P_ERR_INVALID;
	/* A proposal is for a later epoch. */
	return (m->kind == VOTERS_ACCEPT || m->accepted_ballot) && m->value.epoch <= m->epoch ? P2P_ERR_INVALID : 0;
}

int voters_message_parse(struct bytes json, struct voters_message **ret)
{
	struct voters_message *m;
	json_t *o;
	int err = message_load(json, &VOTERS_REPLY_LIMITS, &o);

	if (err)
		return err;
	m = voters_message_new(VOTERS_STATE);
	err = read_message(o, m);
	json_decref(o);
	if (err)
		voters_message_free(m);
	else
		*ret = m;
	return err;
}
