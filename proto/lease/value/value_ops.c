/* SPDX-License-Identifier: Apache-2.0 */
/* value_ops.c: reads and writes a stored value for local clients (L-13).
 *
 *   WAITING --> READING --> done, if a quorum agrees
 *      |           |
 *      +------> PREPARING --> ACCEPTING --> done
 *
 * A round without a quorum returns to WAITING. */
#include "proto/base/text.h"
#include "proto/lease/value/values_private.h"

#define PAUSE_MS      10  /* after the first failed attempt; doubles up to the next */
#define PAUSE_MS_MAX  320
#define PATIENT_READS 2   /* a reader lets a write finish for so many attempts before it outbids the writer */
#define STRAGGLER_MS  200 /* once one voter has outbid the request, a silent one is waited for so long */
#define SWAP_WRITER   1   /* a swap has no fencing token, and 0 would mean that there is no value */

enum op_kind { OP_READ, OP_WRITE, OP_SWAP }; /* a deletion writes "no value" */
enum op_state { OP_WAITING, OP_READING, OP_PREPARING, OP_ACCEPTING, OP_STATE_COUNT };

static const bool transitions[OP_STATE_COUNT][OP_STATE_COUNT] = {
	[OP_WAITING] = {[OP_WAITING] = true, [OP_READING] = true, [OP_PREPARING] = true},
	[OP_READING] = {[OP_WAITING] = true, [OP_PREPARING] = true},
	[OP_PREPARING] = {[OP_WAITING] = true, [OP_ACCEPTING] = true},
	[OP_ACCEPTING] = {[OP_WAITING] = true},
};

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
	enum op_kind kind;
	uint64_t token; /* under which this node holds the lease; 0 for a reader that does not */
	mono_t gives_up_at;
	unsigned attempts;
	bool may_be_written; /* an ACCEPT of this write has been sent */
	struct lease_value new_value, expected;

	enum op_state state;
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

static void enter_state(struct value_op *op, enum op_state next)
{
	assert(transitions[op->state][next]);
	op->state = next;
}

static bool has_reply(const struct value_peer *p, enum value_kind kind)
{
	if (!p->has_replied)
		return false;
	return p->reply == kind;
}

static size_t count_replies(const struct value_op *op, enum value_kind kind)
{
	size_t count = 0;

	for (size_t i = 0; i < op->peer_count; i++)
		count += has_reply(&op->peers[i], kind);
	return count;
}

static bool has_quorum(const struct value_op *op)
{
	return quorum_of(count_replies(op, VALUE_OK), op->peer_count).is_reached;
}

static void finish(struct leases *l, struct value_op *op, enum leases_value_outcome outcome)
{
	const struct lease_value *value = op->kind == OP_WRITE ? &op->new_value : &op->newest.value;
	struct leases_decision *d = queue_event(l, LEASES_VALUE_DONE);

	d->id = op->id;
	memcpy(d->name, name_of(op), sizeof(d->name));
	d->outcome = outcome;
	if (outcome == LEASES_VALUE_OK) {
		assert(has_quorum(op));
		d->token = op->kind == OP_WRITE ? op->token : value->writer;
		decision_set_text(d, bytes_of(value->text, value->len));
	} else if (op->may_be_written) {
		d->outcome = LEASES_VALUE_UNKNOWN;
	}
	list_remove(&op->node);
	l->values->op_count--;
	free(op);
}

/* ---- rounds ---- */

/* L-12. On every second attempt, a voter that was silent is asked through one that replied. */
static const struct peer_id *choose_path(const struct leases *l, const struct value_op *op, size_t voter)
{
	const struct peer_id *direct = &op->peers[voter].id;

	if (!op->peers[voter].was_silent)
		return direct;
	if (op->attempts % 2 == 0)
		return direct;
	for (size_t i = 0; i < op->peer_count; i++) {
		const struct value_peer *p = &op->peers[(i + op->attempts / 2) % op->peer_count];

		if (p->was_silent)
			continue;
		if (!peer_id_eq(&p->id, &l->self))
			return &p->id;
	}
	return direct;
}

static void start_round(struct leases *l, struct value_op *op, enum value_kind kind, mono_t now)
{
	if (op->kind == OP_WRITE)
		assert(op->request.record.promised.token == op->token); /* L-13 */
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

/* A read or a swap continues under the newest token. A write must not. */
static bool is_write_superseded(const struct value_op *op)
{
	if (op->kind != OP_WRITE)
		return false;
	return op->highest.token > op->token;
}

static void start_preparing(struct leases *l, struct value_op *op, mono_t now)
{
	struct value_ballot *b = &op->request.record.promised;

	if (is_write_superseded(op)) {
		finish(l, op, LEASES_VALUE_NOT_HOLDER);
		return;
	}
	*b = op->token > op->highest.token ? (struct value_ballot){op->token, 0} : op->highest;
	b->round++;
	op->highest = *b;
	enter_state(op, OP_PREPARING);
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
	enter_state(op, OP_WAITING);
	op->at = mono_add_ms(now, pause_ms / 2 + (int64_t)rng_below(l->rng, (uint64_t)pause_ms));
}

static bool has_writer_lost_lease(const struct leases *l, const struct value_op *op, mono_t now)
{
	if (op->kind != OP_WRITE)
		return false;
	return holder_find_token(l, name_of(op), now) != op->token;
}

static void note_ballot(struct value_op *op, struct value_ballot promised)
{
	if (value_ballot_cmp(promised, op->highest) > 0)
		op->highest = promised;
}

static void start_attempt(struct leases *l, struct value_op *op, mono_t now)
{
	const struct voter_config *c = voters_get_config(l);
	const struct value_slot *own = values_find(l, name_of(op));

	if (has_writer_lost_lease(l, op, now)) {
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
	if (own)
		note_ballot(op, own->record.promised);
	if (op->kind == OP_READ) {
		enter_state(op, OP_READING);
		start_round(l, op, VALUE_READ, now);
	} else {
		start_preparing(l, op, now);
	}
}

/* ---- replies ---- */

static bool has_settled_on(const struct value_peer *p, struct value_ballot ballot)
{
	if (!has_reply(p, VALUE_OK))
		return false;
	if (value_ballot_cmp(p->accepted, ballot) != 0)
		return false;
	return value_ballot_cmp(p->promised, ballot) == 0;
}

/* A quorum has accepted the newest value and promised nothing since, so no proposal that is under way can undo it. A
 * holder must also have outbid its predecessors, whose last write could otherwise still appear. */
static bool is_settled(const struct value_op *op)
{
	size_t count = 0;

	if (op->newest.accepted.token < op->token)
		return false;
	for (size_t i = 0; i < op->peer_count; i++)
		count += has_settled_on(&op->peers[i], op->newest.accepted);
	return quorum_of(count, op->peer_count).is_reached;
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

static void start_accepting(struct leases *l, struct value_op *op, mono_t now)
{
	assert(has_quorum(op)); /* L-13: a quorum has promised this ballot */
	if (op->kind == OP_SWAP)
		swap_if_expected(op);
	if (op->kind == OP_WRITE) {
		op->request.record.value = op->new_value;
		op->may_be_written = true;
	} else {
		op->request.record.value = op->newest.value;
	}
	enter_state(op, OP_ACCEPTING);
	start_round(l, op, VALUE_ACCEPT, now);
}

/* This node may have missed the write, and its own copy is what its metrics show. */
static void update_own_copy(struct leases *l, const struct value_record *settled)
{
	if (settled->accepted.round == 0)
		return;
	if (values_merge(l, settled))
		values_store(l);
}

static bool may_outbid_writer(const struct value_op *op)
{
	if (op->token) /* the writer is a former holder */
		return true;
	return op->attempts >= PATIENT_READS;
}

static void finish_reading(struct leases *l, struct value_op *op, mono_t now)
{
	assert(op->kind == OP_READ);
	if (is_settled(op)) {
		update_own_copy(l, &op->newest);
		finish(l, op, LEASES_VALUE_OK);
	} else if (may_outbid_writer(op)) {
		start_preparing(l, op, now);
	} else {
		retry_later(l, op, now);
	}
}

static void finish_phase(struct leases *l, struct value_op *op, mono_t now)
{
	if (op->state == OP_READING) {
		finish_reading(l, op, now);
	} else if (op->state == OP_PREPARING) {
		start_accepting(l, op, now);
	} else {
		assert(op->state == OP_ACCEPTING);
		finish(l, op, LEASES_VALUE_OK);
	}
}

static bool can_still_succeed(const struct value_op *op, mono_t now)
{
	size_t pending = 0;

	if (mono_reached(op->at, now))
		return false;
	for (size_t i = 0; i < op->peer_count; i++)
		pending += op->peers[i].request_id != 0;
	return quorum_of(count_replies(op, VALUE_OK) + pending, op->peer_count).is_reached;
}

static void check_round(struct leases *l, struct value_op *op, mono_t now)
{
	if (has_quorum(op))
		finish_phase(l, op, now);
	else if (quorum_of(count_replies(op, VALUE_FULL), op->peer_count).overlaps_all)
		finish(l, op, LEASES_VALUE_FULL);
	else if (!can_still_succeed(op, now))
		retry_later(l, op, now);
}

static void record_reply(struct value_op *op, struct value_peer *p, const struct value_message *m, mono_t now)
{
	p->has_replied = true;
	p->reply = m->kind;
	p->promised = m->record.promised;
	p->accepted = m->record.accepted;
	note_ballot(op, p->promised);
	if (m->kind == VALUE_OUTBID)
		op->at = mono_min(op->at, mono_add_ms(now, STRAGGLER_MS));
	if (m->kind != VALUE_OK)
		return;
	if (op->state == OP_ACCEPTING) /* `newest` is the result by now */
		return;
	if (value_ballot_cmp(p->accepted, op->newest.accepted) > 0)
		op->newest = m->record;
}

void value_ops_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now)
{
	list_each (node, &l->values->ops) {
		struct value_op *op = list_entry(node, struct value_op, node);

		for (size_t i = 0; i < op->peer_count; i++) {
			struct value_peer *p = &op->peers[i];
			struct value_message m;

			if (p->request_id != id)
				continue;
			p->request_id = 0;
			if (err)
				return;
			if (mono_reached(op->at, now)) /* L-14 relies on the length of a round */
				return;
			if (lease_is_duplicate(l, &p->id))
				return;
			if (value_message_parse(text, &m) != 0)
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

static enum op_kind choose_kind(const struct leases_value_op *how)
{
	if (how->what == LEASES_VALUE_READ)
		return OP_READ;
	return how->what == LEASES_VALUE_SWAP ? OP_SWAP : OP_WRITE;
}

/* `token` is the result of holder_find_token(). */
static bool is_permitted(const struct leases_value_op *how, uint64_t token)
{
	if (choose_kind(how) != OP_WRITE)
		return true;
	if (how->token)
		return how->token == token;
	return token != 0;
}

int value_ops_add(struct leases *l, const struct leases_value_op *how, mono_t now)
{
	uint64_t token = holder_find_token(l, how->name, now);
	struct value_op *op;

	if (!lease_name_is_valid(bytes_str(how->name)))
		return P2P_ERR_INVALID;
	if (how->text.len > LEASE_VALUE_BYTES_MAX)
		return P2P_ERR_INVALID;
	if (!is_permitted(how, token))
		return P2P_ERR_REFUSED;
	if (l->values->op_count == LEASES_VALUE_OPS_MAX)
		return P2P_ERR_FULL;
	op = xcalloc(1, sizeof(*op));
	op->id = how->id;
	op->kind = choose_kind(how);
	op->request.is_write = op->kind == OP_WRITE;
	op->token = token;
	op->gives_up_at = mono_add_ms(now, LEASES_VALUE_MS);
	(void)text_copy(op->request.record.name, LEASE_NAME_SIZE, bytes_str(how->name));
	if (how->what == LEASES_VALUE_WRITE)
		set_value(&op->new_value, token, how->text);
	if (op->kind == OP_SWAP) {
		set_value(&op->new_value, SWAP_WRITER, how->text);
		set_value(&op->expected, SWAP_WRITER, how->expected);
	}
	list_append(&l->values->ops, &op->node);
	l->values->op_count++;
	return 0;
}

/* Operations on one name run one after the other, so the holder's writes keep their order. */
static bool must_queue(const struct leases *l, const struct value_op *op)
{
	for (const struct list *node = l->values->ops.next; node != &op->node; node = node->next)
		if (strcmp(name_of(list_entry(node, struct value_op, node)), name_of(op)) == 0)
			return true;
	return false;
}

static enum leases_value_outcome explain_timeout(const struct leases *l, const struct value_op *op)
{
	/* Without a voter set, a membership change is not ordered. It could remove all who know of one (L-22). */
	if (strcmp(name_of(op), LEASE_VALUE_MEMBERSHIP) == 0)
		return founding_is_pending(l) ? LEASES_VALUE_UNAGREED : LEASES_VALUE_NO_QUORUM;
	return voters_are_agreed(l) ? LEASES_VALUE_NO_QUORUM : LEASES_VALUE_UNAGREED;
}

void value_ops_tick(struct leases *l, mono_t now)
{
	list_each (node, &l->values->ops) {
		struct value_op *op = list_entry(node, struct value_op, node);

		if (mono_reached(op->gives_up_at, now))
			finish(l, op, explain_timeout(l, op));
		else if (op->state != OP_WAITING)
			check_round(l, op, now);
		else if (mono_before(now, op->at))
			continue;
		else if (!must_queue(l, op))
			start_attempt(l, op, now);
	}
}

mono_t value_ops_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	list_each (node, &l->values->ops) {
		const struct value_op *op = list_entry(node, struct value_op, node);

		at = mono_min(at, must_queue(l, op) ? op->gives_up_at : mono_min(op->at, op->gives_up_at));
	}
	return at;
}

size_t value_ops_count(const struct leases *l)
{
	return l->values->op_count;
}

void value_ops_free(struct leases *l)
{
	list_each (node, &l->values->ops)
		free(list_entry(node, struct value_op, node));
}
