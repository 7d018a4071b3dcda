/* SPDX-License-Identifier: Apache-2.0 */
/* values.c: a voter's table of stored values, and its answers to reads and writes. */
#include "proto/lease/value/values_private.h"

/* ---- the table ---- */

struct value_slot *values_find(const struct leases *l, const char *name)
{
	list_each (node, &l->values->slots) {
		struct value_slot *s = list_entry(node, struct value_slot, node);

		if (strcmp(s->record.name, name) == 0)
			return s;
	}
	return NULL;
}

static struct value_slot *find_or_add(struct leases *l, const char *name, size_t limit)
{
	struct value_slot *s = values_find(l, name);

	if (s)
		return s;
	if (l->values->slot_count >= limit)
		return NULL;
	s = xcalloc(1, sizeof(*s));
	memcpy(s->record.name, name, strlen(name) + 1);
	list_append(&l->values->slots, &s->node);
	l->values->slot_count++;
	return s;
}

bool values_merge(struct leases *l, const struct value_record *r)
{
	struct value_slot *s = find_or_add(l, r->name, LEASES_COPIES_MAX);

	if (!s)
		return false;
	if (value_ballot_cmp(r->promised, s->record.promised) > 0) {
		s->record.promised = r->promised;
		s->is_dirty = true;
	}
	if (value_ballot_cmp(r->accepted, s->record.accepted) > 0) {
		s->record.accepted = r->accepted;
		s->record.value = r->value;
		s->is_dirty = true;
	}
	return true;
}

static bool load_record(struct leases *l, struct bytes line)
{
	struct value_message m;

	if (value_message_parse(line, &m) != 0)
		return false;
	return values_merge(l, &m.record);
}

void values_load(struct leases *l, struct bytes lines)
{
	while (lines.len > 0) {
		const uint8_t *end = memchr(lines.at, '\n', lines.len);
		size_t len = end ? (size_t)(end - lines.at) + 1 : lines.len;

		if (!load_record(l, bytes_of(lines.at, len)))
			l->values->has_amnesia = true;
		lines = bytes_from(lines, len);
	}
	list_each (node, &l->values->slots)
		list_entry(node, struct value_slot, node)->is_dirty = false;
}

struct values *values_new(void)
{
	struct values *v = xcalloc(1, sizeof(*v));

	list_init(&v->slots);
	list_init(&v->deferred);
	list_init(&v->ops);
	return v;
}

void values_free(struct leases *l)
{
	value_ops_free(l);
	list_each (node, &l->values->slots)
		free(list_entry(node, struct value_slot, node));
	list_each (node, &l->values->deferred)
		free(list_entry(node, struct value_reply, node));
	free(l->values);
}

/* ---- views ---- */

const struct value_record *leases_value_at(const struct leases *l, size_t i)
{
	list_each (node, &l->values->slots)
		if (i-- == 0)
			return &list_entry(node, struct value_slot, node)->record;
	return NULL;
}

static bool is_shown(const struct value_slot *s)
{
	return strcmp(s->record.name, LEASE_VALUE_MEMBERSHIP) != 0;
}

uint64_t values_find_last_change(const struct leases *l)
{
	uint64_t last = 0;

	list_each (node, &l->values->slots) {
		const struct value_slot *s = list_entry(node, struct value_slot, node);

		if (is_shown(s))
			last = max_u64(last, s->change);
	}
	return last;
}

void values_export_changes(const struct leases *l, uint64_t cursor, struct voters_message *m)
{
	m->values = xcalloc(l->values->slot_count + 1, sizeof(*m->values));
	list_each (node, &l->values->slots) {
		const struct value_slot *s = list_entry(node, struct value_slot, node);

		if (is_shown(s) && s->change >= cursor)
			m->values[m->value_count++] = s->record;
	}
}

/* ---- the disk ---- */

static void store_slot(struct leases *l, struct value_slot *s)
{
	struct leases_decision *d;

	if (!s->is_dirty)
		return;
	/* The parser refuses any other record, from a peer as from the disk. */
	assert(value_ballot_cmp(s->record.accepted, s->record.promised) <= 0);
	d = queue_event(l, LEASES_STORE_VALUE);
	d->id = s->store_id = s->change = ++l->last_id;
	memcpy(d->name, s->record.name, sizeof(d->name));
	decision_set_value_message(d, &(struct value_message){.kind = VALUE_OK, .record = s->record});
	s->is_dirty = false;
}

void values_store(struct leases *l)
{
	list_each (node, &l->values->slots)
		store_slot(l, list_entry(node, struct value_slot, node));
}

static bool is_on_disk(const struct value_slot *s)
{
	if (s->is_dirty)
		return false;
	return s->store_id == 0;
}

bool values_are_stored(const struct leases *l)
{
	list_each (node, &l->values->slots)
		if (!is_on_disk(list_entry(node, struct value_slot, node)))
			return false;
	return true;
}

void values_handle_stored(struct leases *l, uint64_t id, bool ok)
{
	list_each (node, &l->values->slots) {
		struct value_slot *s = list_entry(node, struct value_slot, node);

		if (s->store_id == id) {
			s->store_id = 0;
			s->is_dirty |= !ok;
		}
	}
	list_each (node, &l->values->deferred) {
		struct value_reply *r = list_entry(node, struct value_reply, node);

		if (r->store_id != id)
			continue;
		if (!ok)
			r->message.kind = VALUE_BUSY;
		decision_set_value_message(queue_answer(l, LEASES_VALUE_ANSWER, r->ref), &r->message);
		list_remove(node);
		l->values->deferred_count--;
		free(r);
	}
}

/* ---- requests ---- */

static bool may_answer(const struct leases *l, uint64_t epoch)
{
	const struct voter_config *c = voters_get_config(l);

	if (epoch != c->epoch) /* L-08 */
		return false;
	if (voters_get_standing(l) != VOTER_KNOWN) /* L-10 */
		return false;
	if (!voter_set_has(&c->voters, &l->self))
		return false;
	if (voters_must_import(l)) /* L-09: the promises fence former holders */
		return false;
	if (value_copy_is_missing(l)) /* L-14 */
		return false;
	return l->values->deferred_count < VALUES_DEFERRED_MAX;
}

/* This stops a former holder even if its successors have not touched the value. */
static bool is_fenced(const struct leases *l, const struct value_message *m)
{
	const struct lease_name *n = table_find(l, m->record.name);
	uint64_t token = m->record.promised.token;

	if (!m->is_write)
		return false;
	if (!n)
		return false;
	if (n->promise.token > token)
		return true;
	if (n->granted > token)
		return true;
	return n->released >= token;
}

static size_t find_slot_limit(const struct leases *l, const char *name)
{
	if (strcmp(name, LEASE_VALUE_MEMBERSHIP) == 0)
		return LEASES_COPIES_MAX;
	return LEASES_VALUES_MAX + (values_find(l, LEASE_VALUE_MEMBERSHIP) ? 1 : 0);
}

static enum value_kind promise_ballot(struct value_slot *s, struct value_ballot ballot)
{
	/* Two proposers may choose the same ballot. Only one of them can get a quorum of promises for it. */
	if (value_ballot_cmp(ballot, s->record.promised) <= 0)
		return VALUE_OUTBID;
	s->record.promised = ballot;
	s->is_dirty = true;
	return VALUE_OK;
}

static enum value_kind accept_value(struct value_slot *s, struct value_ballot ballot, const struct lease_value *value)
{
	if (value_ballot_cmp(ballot, s->record.promised) < 0)
		return VALUE_OUTBID;
	assert(ballot.token >= s->record.accepted.token); /* L-13: no later holder has used the value */
	s->record.promised = ballot;
	s->record.accepted = ballot;
	s->record.value = *value;
	s->is_dirty = true;
	return VALUE_OK;
}

static enum value_kind carry_out(struct leases *l, const struct value_message *m)
{
	struct value_slot *s;

	assert(voters_get_imported_epoch(l) == m->epoch); /* L-09 */
	assert(l->values->epoch == m->epoch);   /* L-14 */
	if (m->kind == VALUE_READ)
		return VALUE_OK;
	if (is_fenced(l, m))
		return VALUE_FENCED;
	s = find_or_add(l, m->record.name, find_slot_limit(l, m->record.name));
	if (!s)
		return VALUE_FULL;
	if (m->kind == VALUE_PREPARE)
		return promise_ballot(s, m->record.promised);
	assert(m->kind == VALUE_ACCEPT); /* leases_value_asked() refuses the kinds of replies */
	return accept_value(s, m->record.promised, &m->record.value);
}

static void send_reply(struct leases *l, uint64_t ref, const struct value_message *reply)
{
	decision_set_value_message(queue_answer(l, LEASES_VALUE_ANSWER, ref), reply);
}

/* Even a read waits for the disk: a reader must not return a value that a crash could take back. */
static void reply_when_stored(struct leases *l, struct value_slot *s, uint64_t ref, const struct value_message *reply)
{
	struct value_reply *r;

	store_slot(l, s);
	if (is_on_disk(s)) {
		send_reply(l, ref, reply);
		return;
	}
	assert(s->store_id != 0);
	assert(l->values->deferred_count < VALUES_DEFERRED_MAX);
	r = xmalloc(sizeof(*r));
	*r = (struct value_reply){.ref = ref, .store_id = s->store_id, .message = *reply};
	list_append(&l->values->deferred, &r->node);
	l->values->deferred_count++;
}

void values_handle_request(struct leases *l, uint64_t ref, const struct value_message *m)
{
	struct value_message reply = {.kind = VALUE_BUSY, .epoch = voters_get_config(l)->epoch};
	struct value_slot *s;

	memcpy(reply.record.name, m->record.name, sizeof(m->record.name));
	if (!may_answer(l, m->epoch)) {
		send_reply(l, ref, &reply);
		return;
	}
	reply.kind = carry_out(l, m);
	s = values_find(l, m->record.name);
	if (!s) {
		send_reply(l, ref, &reply);
		return;
	}
	reply.record = s->record;
	if (reply.kind == VALUE_OK)
		reply_when_stored(l, s, ref, &reply);
	else
		send_reply(l, ref, &reply);
}
