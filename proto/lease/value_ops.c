/* SPDX-License-Identifier: Apache-2.0 */
/* value_ops.c: reads and writes a stored value for local clients (L-13). */
#include "proto/base/text.h"
#include "proto/lease/internal.h"

#define PAUSE_MS      10  /* after the first failed attempt; doubles up to the next */
#define PAUSE_MS_MAX  320
#define PATIENT_READS 2   /* a reader lets a write finish for so many attempts before it outbids the writer */
#define STRAGGLER_MS  200 /* once one voter has outbid the request, a silent one is waited for so long */
#define SWAP_WRITER   1   /* a swap has no fencing token, and 0 would mean that there is no value */

struct value_peer {
	struct peer_id id;
	uint64_t request_id; /* 0 once it has an outcome */
	bool was_silent;     /* in the last round */
	bool has_replied;
	enum value_kind reply;
	struct value_ballot promised, accepted;
};

struct value_op {
	struct list node;
	uint64_t id;
	bool is_write, is_swap;
	uint64_t token; /* under which this node holds the lease; 0 for a reader that does not */
	mono_t gives_up_at;
	unsigned attempts;
	bool may_be_written; /* an ACCEPT of this write has been sent */
	struct lease_value new_value, expected;

	bool has_round;
	mono_t at;                    /* the end of the round, or the start of the next attempt */
	struct value_message request; /* of the round */
	struct value_ballot highest;  /* that any voter has promised */
	struct value_record newest;   /* the highest accepted ballot of the round, with its value */
	size_t peer_count;
	struct value_peer peers[LEASES_VOTERS_MAX];
};

static const char *name_of(const struct value_op *op)
{
	return op->request.record.name;
}

/* The token under which this node holds the lease now; 0 if it does not. */
static uint64_t held_token(const struct leases *l, const char *name, mono_t now)
{
	return leases_holds(l, name, now) ? want_find(l, name)->token : 0;
}

static void finish(struct leases *l, struct value_op *op, enum leases_value_outcome outcome)
{
	const struct lease_value *value = op->is_write ? &op->new_value : &op->newest.value;
	struct leases_decision *d = queue_event(l, LEASES_VALUE_DONE);

	d->id = op->id;
	memcpy(d->name, name_of(op), sizeof(d->name));
	d->outcome = outcome != LEASES_VALUE_OK && op->may_be_written ? LEASES_VALUE_UNKNOWN : outcome;
	if (outcome == LEASES_VALUE_OK) {
		d->token = op->is_write ? op->token : value->writer;
		decision_set_text(d, bytes_of(value->text, value->len));
	}
	list_remove(&op->node);
	l->values.op_count--;
	free(op);
}

/* ---- rounds ---- */

/* L-12. On every second attempt, a voter that was silent is asked through one that replied. */
static const struct peer_id *choose_path(const struct leases *l, const struct value_op *op, size_t voter)
{
	for (size_t i = 0; op->peers[voter].was_silent && op->attempts % 2 == 1 && i < op->peer_count; i++) {
		const struct value_peer *p = &op->peers[(i + op->attempts / 2) % op->peer_count];

		if (!p->was_silent && !peer_id_eq(&p->id, &l->self))
			return &p->id;
	}
	return &op->peers[voter].id;
}

static void start_round(struct leases *l, struct value_op *op, enum value_kind kind, mono_t now)
{
	op->has_round = true;
	op->at = mono_add_ms(now, op->attempts == 0 ? VALUES_ROUND_MS / 2 : VALUES_ROUND_MS);
	op->request.kind = kind;
	if (kind != VALUE_ACCEPT) {
		op->request.record.value = (struct lease_value){0};
		op->newest = (struct value_record){0};
	}
	for (size_t i = 0; i < op->peer_count; i++) {
		struct value_peer *p = &op->peers[i];
		const struct peer_id *path = choose_path(l, op, i);
		struct leases_decision *d = queue_request(l, LEASES_VALUE_ASK, path);

		op->request.to = path == &p->id ? PEER_ID_NONE : p->id;
		decision_set_value_message(d, &op->request);
		p->request_id = d->id;
		p->has_replied = false;
	}
}

static void start_preparing(struct leases *l, struct value_op *op, mono_t now)
{
	struct value_ballot *b = &op->request.record.promised;

	if (op->is_write && op->highest.token > op->token) {
		finish(l, op, LEASES_VALUE_NOT_HOLDER);
		return;
	}
	*b = op->token > op->highest.token ? (struct value_ballot){op->token, 0} : op->highest;
	b->round++;
	op->highest = *b;
	start_round(l, op, VALUE_PREPARE, now);
}

static void retry_later(struct leases *l, struct value_op *op, mono_t now)
{
	int64_t pause_ms = min_ms(PAUSE_MS_MAX, (int64_t)PAUSE_MS << (op->attempts < 8 ? op->attempts : 8));

	for (size_t i = 0; i < op->peer_count; i++) {
		op->peers[i].was_silent = !op->peers[i].has_replied;
		op->peers[i].request_id = 0;
	}
	op->attempts++;
	op->has_round = false;
	op->at = mono_add_ms(now, pause_ms / 2 + (int64_t)rng_below(l->rng, (uint64_t)pause_ms));
}

static void start_attempt(struct leases *l, struct value_op *op, mono_t now)
{
	const struct voter_config *c = &l->voters.config;
	const struct value_slot *own = values_find(l, name_of(op));

	if (op->is_write && held_token(l, name_of(op), now) != op->token) {
		finish(l, op, LEASES_VALUE_NOT_HOLDER);
		return;
	}
	if (!voters_are_agreed(l)) {
		retry_later(l, op, now);
		return;
	}
	if (op->request.epoch != c->epoch) {
		op->request.epoch = c->epoch;
		op->peer_count = c->voters.count;
		for (size_t i = 0; i < op->peer_count; i++)
			op->peers[i] = (struct value_peer){.id = c->voters.ids[i]};
	}
	if (own && value_ballot_cmp(own->record.promised, op->highest) > 0)
		op->highest = own->record.promised;
	if (op->is_write || op->is_swap)
		start_preparing(l, op, now);
	else
		start_round(l, op, VALUE_READ, now);
}

/* ---- replies ---- */

static size_t count_replies(const struct value_op *op, enum value_kind kind)
{
	size_t count = 0;

	for (size_t i = 0; i < op->peer_count; i++)
		count += op->peers[i].has_replied && op->peers[i].reply == kind;
	return count;
}

/* A quorum has accepted the newest value and promised nothing since, so no proposal that is under way can undo it. A
 * holder must also have outbid its predecessors, whose last write could otherwise still appear. */
static bool is_settled(const struct value_op *op)
{
	size_t count = 0;

	for (size_t i = 0; i < op->peer_count; i++) {
		const struct value_peer *p = &op->peers[i];

		count += p->has_replied && p->reply == VALUE_OK &&
			 value_ballot_cmp(p->accepted, op->newest.accepted) == 0 &&
			 value_ballot_cmp(p->promised, p->accepted) == 0;
	}
	return count >= members_quorum(op->peer_count) && op->newest.accepted.token >= op->token;
}

/* For the voters, a swap is a read that proposes the newest value again. */
static void swap_if_expected(struct value_op *op)
{
	const struct lease_value *found = &op->newest.value;

	if (!bytes_eq(bytes_of(found->text, found->len), bytes_of(op->expected.text, op->expected.len)))
		return;
	op->newest.value = op->new_value;
	op->may_be_written = true;
}

static void finish_phase(struct leases *l, struct value_op *op, mono_t now)
{
	if (op->request.kind == VALUE_PREPARE) {
		if (op->is_swap)
			swap_if_expected(op);
		op->request.record.value = op->is_write ? op->new_value : op->newest.value;
		op->may_be_written |= op->is_write;
		start_round(l, op, VALUE_ACCEPT, now);
	} else if (op->request.kind == VALUE_ACCEPT) {
		finish(l, op, LEASES_VALUE_OK);
	} else if (is_settled(op)) {
		/* This node may have missed the write, and its own copy is what its metrics show. */
		if (op->newest.accepted.round && values_merge(l, &op->newest))
			values_store(l);
		finish(l, op, LEASES_VALUE_OK);
	} else if (op->token || op->attempts >= PATIENT_READS) {
		start_preparing(l, op, now);
	} else {
		retry_later(l, op, now);
	}
}

static void check_round(struct leases *l, struct value_op *op, mono_t now)
{
	size_t quorum = members_quorum(op->peer_count), agreed = count_replies(op, VALUE_OK), pending = 0;

	for (size_t i = 0; i < op->peer_count; i++)
		pending += op->peers[i].request_id != 0;
	if (agreed >= quorum)
		finish_phase(l, op, now);
	else if (count_replies(op, VALUE_FULL) > op->peer_count - quorum)
		finish(l, op, LEASES_VALUE_FULL);
	else if (agreed + pending < quorum || mono_reached(op->at, now))
		retry_later(l, op, now);
}

static void record_reply(struct value_op *op, struct value_peer *p, const struct value_message *m, mono_t now)
{
	p->has_replied = true;
	p->reply = m->kind;
	p->promised = m->record.promised;
	p->accepted = m->record.accepted;
	if (value_ballot_cmp(p->promised, op->highest) > 0)
		op->highest = p->promised;
	if (m->kind == VALUE_OUTBID)
		op->at = mono_min(op->at, mono_add_ms(now, STRAGGLER_MS));
	if (m->kind == VALUE_OK && op->request.kind != VALUE_ACCEPT &&
		value_ballot_cmp(p->accepted, op->newest.accepted) > 0)
		op->newest = m->record;
}

void value_ops_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now)
{
	list_each (node, &l->values.ops) {
		struct value_op *op = list_entry(node, struct value_op, node);

		for (size_t i = 0; i < op->peer_count; i++) {
			struct value_peer *p = &op->peers[i];
			struct value_message m;

			if (p->request_id != id)
				continue;
			p->request_id = 0;
			if (err || mono_reached(op->at, now) || lease_is_duplicate(l, &p->id) ||
				value_message_parse(text, &m) != 0)
				return;
			if (m.epoch != op->request.epoch)
				voters_suspect_lag(l, &p->id, now);
			record_reply(op, p, &m, now);
			return;
		}
	}
}

/* ---- the queue ---- */

static void set_value(struct lease_value *value, uint64_t writer, struct bytes text)
{
	assert(text.len <= sizeof(value->text));
	*value = (struct lease_value){.writer = writer, .len = text.len};
	if (text.len > 0)
		memcpy(value->text, text.at, text.len);
}

int value_ops_add(struct leases *l, const struct leases_value_op *how, mono_t now)
{
	uint64_t token = held_token(l, how->name, now);
	bool is_write = how->what == LEASES_VALUE_WRITE || how->what == LEASES_VALUE_DELETE;
	struct value_op *op;

	if (!lease_name_is_valid(bytes_str(how->name)) || how->text.len > LEASE_VALUE_BYTES_MAX)
		return P2P_ERR_INVALID;
	if (is_write && (!token || (how->token && how->token != token)))
		return P2P_ERR_REFUSED;
	if (l->values.op_count == LEASES_VALUE_OPS_MAX)
		return P2P_ERR_FULL;
	op = xcalloc(1, sizeof(*op));
	op->id = how->id;
	op->is_write = op->request.is_write = is_write;
	op->is_swap = how->what == LEASES_VALUE_SWAP;
	op->token = token;
	op->gives_up_at = mono_add_ms(now, LEASES_VALUE_MS);
	(void)text_copy(op->request.record.name, LEASE_NAME_SIZE, bytes_str(how->name));
	if (how->what == LEASES_VALUE_WRITE)
		set_value(&op->new_value, token, how->text);
	if (op->is_swap) {
		set_value(&op->new_value, SWAP_WRITER, how->text);
		set_value(&op->expected, SWAP_WRITER, how->expected);
	}
	list_append(&l->values.ops, &op->node);
	l->values.op_count++;
	return 0;
}

/* Operations on one name run one after the other, so the holder's writes keep their order. */
static bool must_queue(const struct leases *l, const struct value_op *op)
{
	for (const struct list *node = l->values.ops.next; node != &op->node; node = node->next)
		if (strcmp(name_of(list_entry(node, struct value_op, node)), name_of(op)) == 0)
			return true;
	return false;
}

void value_ops_tick(struct leases *l, mono_t now)
{
	list_each (node, &l->values.ops) {
		struct value_op *op = list_entry(node, struct value_op, node);

		if (mono_reached(op->gives_up_at, now))
			finish(l, op, voters_are_agreed(l) ? LEASES_VALUE_NO_QUORUM : LEASES_VALUE_LEGACY);
		else if (op->has_round)
			check_round(l, op, now);
		else if (mono_reached(op->at, now) && !must_queue(l, op))
			start_attempt(l, op, now);
	}
}

mono_t value_ops_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	list_each (node, &l->values.ops) {
		const struct value_op *op = list_entry(node, struct value_op, node);

		at = mono_min(at, must_queue(l, op) ? op->gives_up_at : mono_min(op->at, op->gives_up_at));
	}
	return at;
}

void value_ops_free(struct leases *l)
{
	list_each (node, &l->values.ops)
		free(list_entry(node, struct value_op, node));
}
