/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/invite.h"

#include <stdlib.h>
#include <unistd.h>

#include "config/file.h"
#include "daemon/cluster/invite_confirm.h"
#include "daemon/cluster/invite_gate.h"
#include "daemon/cluster/invite_sync.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/clocks.h"
#include "proto/cluster/trust.h"
#include "proto/membership/join_reports.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS    5000
#define GUEST_BYTES  4096 /* one invitation with one request; a larger message from a guest is rejected */
#define PRESENT_MS   3000 /* the minimum interval between two presentations by invite_drive_poll_own() */
#define FANOUT       4
#define BATCH_MS     20   /* requests that arrive within this time share one write and one message */
#define REPAIR_MS    1000 /* after an update was lost, the table is compared with all members once */
#define REPORT_MS    250 /* changed join requests wait this long, and then travel in one message */

struct invite_drive {
	struct invite_opts o;
	struct invites *table;
	struct invite_sync *sync;
	struct turn_end pump;
	struct timer batch_timer, repair_timer, report_timer;
	struct list requests;      /* struct request */
	struct list confirmations; /* of invite_confirm.h */
	struct invite_own own;
	mono_t presented_at; /* when invite_drive_poll_own() last presented it */
};

/* A request that waits for its response. */
struct request {
	struct list node;
	struct invite_drive *d;
	struct ask *ask;
	struct peer_id to;
	char own[INVITE_ID_SIZE]; /* the id of this node's invitation; "" for a message to a member */
	bool is_update;           /* it carries a change of the table */
};

static wall_t wall(const struct invite_drive *d)
{
	return loop_wall(d->o.loop);
}

/* The record of a used or revoked invitation must outlast a clock that is ahead, or it would be open again. */
static wall_t earliest_time(const struct invite_drive *d)
{
	return core_assess_clock(d->o.core, wall(d), loop_now(d->o.loop)).earliest;
}

static bool is_member(const struct invite_drive *d)
{
	return core_is_member(d->o.core, swarm_self(d->o.swarm));
}

static void wake(struct invite_drive *d)
{
	loop_at_turn_end(d->o.loop, &d->pump);
}

static void arm_once(struct invite_drive *d, struct timer *t, int64_t ms)
{
	if (!timer_is_armed(t))
		loop_timer_in_ms(d->o.loop, t, ms);
}

static void on_synced(void *arg)
{
	struct invite_drive *d = arg;

	invite_gate_update_requests(&d->o, d->table, false);
	arm_once(d, &d->batch_timer, BATCH_MS);
}

/* ---- sending ---- */

/* Records a member's verdict on this node's invitation. A rejection stands until the same member accepts it, because
 * others may not know of a revocation yet. */
static void note_verdict(struct invite_drive *d, const struct request *a, const struct admin_answer *answer)
{
	enum invites_verdict v = answer->ok ? INVITES_TAKEN : invites_verdict_of(bytes_str(answer->error));
	struct invite_own *own = &d->own;

	if (v == INVITES_VERDICT_COUNT || strcmp(own->id, a->own) != 0)
		return;
	if (v == INVITES_TAKEN && own->verdict != INVITES_VERDICT_COUNT && !peer_id_eq(&own->by, &a->to))
		return;
	if (v != own->verdict)
		log_info("MEMBERSHIP", "invitation_shown", kv_peer("peer_id", &a->to),
			kv_text("result", invites_verdict_name(v)));
	own->verdict = v;
	own->by = a->to;
}

static void on_answer(void *arg, int err, struct bytes json)
{
	struct request *a = arg;
	struct admin_answer answer;

	if (!err && a->own[0] && admin_answer_parse(json, &answer) == 0)
		note_verdict(a->d, a, &answer);
	if (err && a->is_update)
		arm_once(a->d, &a->d->repair_timer, REPAIR_MS);
	list_remove(&a->node);
	free(a);
}

/* Returns NULL if the request could not be sent. */
static struct request *send_request(
	struct invite_drive *d, const struct peer_id *to, uint64_t conn, struct bytes message, const char *own)
{
	static const struct json_limits limits = {1024, 8, 1024};
	struct request *a = xcalloc(1, sizeof(*a));
	const struct ask_opts o = {.conn = conn, .protocol = PROTOCOL_INVITE, .question = message,
		.answer_limits = &limits, .timeout_ms = ANSWER_MS, .on_done = on_answer, .arg = a};

	a->d = d;
	a->to = *to;
	(void)text_copy(a->own, sizeof(a->own), bytes_str(own));
	list_append(&d->requests, &a->node);
	if (ask_send(d->o.streams, &o, &a->ask)) {
		list_remove(&a->node);
		free(a);
		return NULL;
	}
	return a;
}

static bool supports_invites(const struct invite_drive *d, uint64_t conn)
{
	return identify_has_protocol(d->o.identify, conn, PROTOCOL_INVITE);
}

static bool is_recipient(struct invite_drive *d, uint64_t conn)
{
	return core_conn_class(d->o.core, conn) == CORE_MEMBER && supports_invites(d, conn);
}

/* Sends the message to all connected members, or to FANOUT random ones. */
static void send_to_members(struct invite_drive *d, struct bytes text, enum invites_fanout reach, bool is_update)
{
	struct request *sent;
	struct swarm_conn c;
	uint32_t left = 0, wanted;

	for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
		left += is_recipient(d, id);
	wanted = reach == INVITES_ALL || left < FANOUT ? left : FANOUT;
	for (uint64_t id = swarm_next(d->o.swarm, 0); id && wanted; id = swarm_next(d->o.swarm, id)) {
		if (!is_recipient(d, id) || rng_below(swarm_rng(d->o.swarm), left--) >= wanted)
			continue;
		wanted--;
		if (!swarm_get(d->o.swarm, id, &c) || !c.is_up)
			continue;
		sent = send_request(d, &c.peer, id, text, "");
		if (sent)
			sent->is_update = is_update;
		else if (is_update)
			arm_once(d, &d->repair_timer, REPAIR_MS);
	}
}

/* Sends the invitation with its new requests. More of them than can be pending are left to the comparisons. */
static void send_update(struct invite_drive *d, const struct invites_action *n)
{
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);
	struct invite update = *n->invite;
	const struct invite *list = &update;
	size_t count = update.request_count - n->first_new;

	if (count > INVITES_PENDING_MAX)
		count = INVITES_PENDING_MAX;
	update.requests = count ? &update.requests[update.request_count - count] : NULL;
	update.request_count = count;
	if (invite_list_print(&text, &list, 1) == 0) /* so many requests fit */
		send_to_members(d, buf_bytes(&text), n->tell, true);
	buf_deinit(&text);
}

static void compare_with_all(void *arg, mono_t now)
{
	struct invite_drive *d = arg;

	(void)now;
	for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
		if (is_recipient(d, id))
			invite_sync_compare(d->sync, id);
}

/* Encodes one message of recent join requests, and advances `*next` past them. Returns how far the message is to be
 * sent, or INVITES_NONE at the end. */
static enum invites_fanout put_reports(struct invite_drive *d, enum join_selection which, size_t *next, struct buf *out)
{
	enum invites_fanout reach = INVITES_FEW;
	struct join_reports *reports = NULL;
	struct join_request r;

	buf_reset(out);
	while (core_pending_at(d->o.core, (*next)++, &r)) {
		if (!join_request_is_reportable(&r, wall(d)) || !join_request_is_selected(&r, which))
			continue;
		if (!reports)
			reports = xcalloc(1, sizeof(*reports));
		reports->at[reports->count++] = r;
		if (!r.is_reported)
			reach = INVITES_ALL;
		if (reports->count == JOIN_REQUESTS_MAX)
			break;
	}
	if (!reports || !is_member(d) || join_reports_print(out, reports))
		reach = INVITES_NONE;
	free(reports);
	return reach;
}

static void send_changed_reports(void *arg, mono_t now)
{
	struct invite_drive *d = arg;
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);
	enum invites_fanout reach;
	size_t next = 0;

	(void)now;
	while ((reach = put_reports(d, JOIN_SELECT_CHANGED, &next, &text)) != INVITES_NONE)
		send_to_members(d, buf_bytes(&text), reach, false);
	core_join_requests_mark_sent(d->o.core);
	buf_deinit(&text);
}

static void send_reports(struct invite_drive *d, const struct peer_id *member, uint64_t conn, enum join_selection which)
{
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);
	size_t next = 0;

	while (put_reports(d, which, &next, &text) != INVITES_NONE)
		send_request(d, member, conn, buf_bytes(&text), "");
	buf_deinit(&text);
}

void invite_drive_review_requests(struct invite_drive *d)
{
	struct join_request any;

	if (!timer_is_armed(&d->report_timer) && core_pending_at(d->o.core, 0, &any))
		loop_timer_in_ms(d->o.loop, &d->report_timer, REPORT_MS);
}

static void sync_with(struct invite_drive *d, const struct peer_id *member, uint64_t conn)
{
	invite_sync_compare(d->sync, conn);
	send_reports(d, member, conn, JOIN_SELECT_ALL);
}

/* ---- this node's own invitation ---- */

/* Encodes the join request, with this node's name. */
static void put_own(struct invite_drive *d, struct invite *i, struct buf *out)
{
	const struct system_keys keys = core_system_keys_of(d->o.core, swarm_self(d->o.swarm));
	char text[SYSTEM_KEYS_TEXT_SIZE];
	struct metadata own;

	if (core_metadata(d->o.core, swarm_self(d->o.swarm), &own))
		(void)text_copy(i->requests[0].name, sizeof(i->requests[0].name), own.name); /* the same size */
	(void)invite_guest_print(out, i, system_keys_text(&keys, text)); /* a larger file would not have been read */
}

/* The file is read each time, because `p2posctl join` may have replaced it. The caller frees `ret` in any case. */
static bool load_own(const struct invite_drive *d, struct invite_list *ret)
{
	struct buf path = BUF_INIT, file = BUF_WITH_MAX(GUEST_BYTES / 2);
	bool is_valid;

	(void)buf_printf(&path, "%s/" INVITE_FILE, d->o.dir);
	is_valid = file_read(buf_cstr(&path), &file, NULL) == 0 && invite_list_parse(buf_bytes(&file), ret) == 0;
	buf_deinit(&file);
	buf_deinit(&path);
	return is_valid && ret->count == 1 && ret->at[0].request_count == 1;
}

/* Appends the join request. */
static void read_own(struct invite_drive *d, struct buf *ret)
{
	struct invite_list l = {0};
	char id[INVITE_ID_SIZE] = "";

	if (!is_member(d) && load_own(d, &l)) {
		invite_id(&l.at[0].key, id);
		put_own(d, &l.at[0], ret);
	}
	if (strcmp(id, d->own.id) != 0) {
		d->own = (struct invite_own){.verdict = INVITES_VERDICT_COUNT};
		memcpy(d->own.id, id, sizeof(id));
	}
	invite_list_deinit(&l);
}

void invite_drive_poll_own(struct invite_drive *d, struct invite_own *ret)
{
	struct buf text = BUF_WITH_MAX(GUEST_BYTES);
	mono_t now = loop_now(d->o.loop);
	struct swarm_conn c;

	read_own(d, &text);
	*ret = d->own;
	if (text.len && mono_since_ms(now, d->presented_at) >= PRESENT_MS) {
		d->presented_at = now;
		for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
			if (supports_invites(d, id) && swarm_get(d->o.swarm, id, &c) && c.is_up)
				send_request(d, &c.peer, id, buf_bytes(&text), d->own.id);
	}
	buf_deinit(&text);
}

bool invite_drive_lacks_key(const struct invite_drive *d)
{
	return d->own.verdict == INVITES_SYSTEM_KEY;
}

static void present_own(struct invite_drive *d, const struct peer_id *to, uint64_t conn)
{
	struct buf text = BUF_WITH_MAX(GUEST_BYTES);
	struct metadata own;

	if (core_conn_class(d->o.core, conn) == CORE_CONTACT)
		return; /* a node without a cluster does not ask to join that of its contact */
	read_own(d, &text);
	if (!text.len && core_metadata(d->o.core, swarm_self(d->o.swarm), &own) && own.name.len)
		(void)invite_name_print(&text, own.name); /* far below the limit */
	if (text.len)
		send_request(d, to, conn, buf_bytes(&text), d->own.id);
	buf_deinit(&text);
}

void invite_drive_present_again(struct invite_drive *d)
{
	struct swarm_conn c;

	if (is_member(d))
		return;
	for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
		if (supports_invites(d, id) && swarm_get(d->o.swarm, id, &c) && c.is_up)
			present_own(d, &c.peer, id);
}

static bool removes_self(const struct invite_drive *d, const struct core_membership *m)
{
	for (size_t i = 0; i < m->removed_count; i++)
		if (peer_id_eq(&m->removed[i], swarm_self(d->o.swarm)))
			return true;
	return false;
}

/* A boot script may run `join` on a member. That request must not undo a later removal. But a request that was made
 * after the removal is valid, even if this node learns of the removal only now. */
static bool is_own_obsolete(const struct invite_drive *d, const struct core_membership *m)
{
	struct invite_list l = {0};
	bool is_older;

	if (m->source == SNAPSHOT_STORED)
		return false;
	if (is_member(d))
		return true;
	if (!removes_self(d, m))
		return false;
	is_older = load_own(d, &l) && wall_cmp(l.at[0].requests[0].at, m->snapshot->issued_at) <= 0;
	invite_list_deinit(&l);
	return is_older;
}

static void remove_own(struct invite_drive *d)
{
	struct buf path = BUF_INIT;

	(void)buf_printf(&path, "%s/" INVITE_FILE, d->o.dir);
	(void)unlink(buf_cstr(&path)); /* usually there is none */
	buf_deinit(&path);
	d->own = (struct invite_own){.verdict = INVITES_VERDICT_COUNT};
}

void invite_drive_note_identify(struct invite_drive *d, const struct identify_news *news)
{
	invite_gate_check_former(&d->o, d->table, news->peer);
	invite_drive_review_requests(d);
	if (news->err || news->is_push || !supports_invites(d, news->conn))
		return;
	if (!is_member(d))
		present_own(d, news->peer, news->conn);
	else if (core_conn_class(d->o.core, news->conn) == CORE_MEMBER)
		sync_with(d, news->peer, news->conn);
}

/* ---- receiving ---- */

static enum invites_verdict handle_guest(
	struct invite_drive *d, const struct peer_id *guest, uint64_t conn, struct bytes json)
{
	enum invites_verdict v = INVITES_FORGED;
	char name[NODE_NAME_SIZE];
	struct invite_list l;

	if (json.len > GUEST_BYTES || invite_list_parse(json, &l))
		return v;
	if (l.count == 1 && l.at[0].request_count == 1)
		l.at[0].requests[0].lacks_key = invite_guest_lacks_key(json, core_system_key(d->o.core));
	if (l.count == 1)
		v = invites_add_request(d->table, &l.at[0], guest, core_snapshot(d->o.core), wall(d));
	if (v == INVITES_TAKEN)
		core_conn_note_invited(d->o.core, conn);
	/* The invitation keeps the name of the first request, but the guest may have been renamed since. */
	if (l.count == 1 && l.at[0].request_count == 1 && l.at[0].requests[0].name[0])
		core_join_request_set_name(d->o.core, conn, bytes_str(l.at[0].requests[0].name), wall(d));
	if (l.count == 1)
		core_join_request_note_invitation(
			d->o.core, guest, l.at[0].is_non_voting, v == INVITES_SYSTEM_KEY, wall(d));
	if (l.count == 0 && invite_name_parse(json, name) == 0) {
		core_join_request_set_name(d->o.core, conn, bytes_str(name), wall(d));
		v = INVITES_TAKEN;
	}
	invite_list_deinit(&l);
	return v;
}

/* Returns false if the message is not a list of join requests. */
static bool merge_reports(struct invite_drive *d, struct bytes json)
{
	struct join_reports *reports = xmalloc(sizeof(*reports));
	bool is_list = join_reports_parse(json, reports) == 0;

	for (size_t i = is_list ? reports->count : 0; i-- > 0;) { /* oldest first */
		invite_gate_check_former(&d->o, d->table, &reports->at[i].peer);
		if (core_join_request_merge(d->o.core, &reports->at[i], wall(d)) && d->o.on_newcomer)
			d->o.on_newcomer(d->o.arg, &reports->at[i].peer);
	}
	free(reports);
	return is_list;
}

static void handle_member(struct invite_drive *d, const struct peer_id *member, struct bytes json)
{
	struct invite_list l;
	int err;

	if (merge_reports(d, json)) /* first, because these are the most frequent large messages */
		return;
	err = invite_list_parse(json, &l);
	if (err) {
		log_info("NETWORK", "message_refused", kv_peer("peer_id", member), kv_text("protocol", "invite"),
			kv_err("reason", err));
		return;
	}
	for (size_t i = 0; i < l.count && i < INVITES_MAX; i++)
		invites_merge(d->table, &l.at[i], core_snapshot(d->o.core), wall(d));
	invite_list_deinit(&l);
}

/* Returns false if the message is not a comparison. */
static bool answer_comparison(struct invite_drive *d, struct ask_call *call, struct bytes json)
{
	struct invite_comparison comparison;
	struct buf text = BUF_INIT;

	if (invite_comparison_parse(json, &comparison))
		return false;
	/* A member that has just been added has refused the reports that were sent before it had the snapshot. */
	if (!comparison.is_final)
		send_reports(d, ask_call_peer(call), ask_call_conn(call), JOIN_SELECT_OWN);
	invite_sync_respond(d->sync, ask_call_conn(call), &comparison, &text);
	ask_answer(call, buf_bytes(&text));
	buf_deinit(&text);
	return true;
}

static void on_question(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct invite_drive *d = arg;
	bool from_member = core_conn_class(d->o.core, ask_call_conn(call)) == CORE_MEMBER;
	enum invites_verdict v = INVITES_TAKEN;
	struct admin_answer answer = {0};
	struct buf text = BUF_INIT;

	(void)err; /* this service accepts no errors, so it is always 0 */
	if (!is_member(d) || (!from_member && !core_conn_may_ask(d->o.core, ask_call_conn(call), loop_now(d->o.loop)))) {
		ask_refuse(call);
		return;
	}
	if (from_member && answer_comparison(d, call, json))
		return;
	if (from_member)
		handle_member(d, ask_call_peer(call), json);
	else
		v = handle_guest(d, ask_call_peer(call), ask_call_conn(call), json);
	answer.ok = v == INVITES_TAKEN;
	if (!answer.ok)
		(void)text_copy(answer.error, sizeof(answer.error), bytes_str(invites_verdict_name(v)));
	(void)admin_answer_print(&text, &answer); /* no limit of its own */
	ask_answer(call, buf_bytes(&text));
	buf_deinit(&text);
	invite_gate_update_requests(&d->o, d->table, true);
	invite_drive_review_requests(d);
	arm_once(d, &d->batch_timer, BATCH_MS);
}

/* ---- actions ---- */

static void store_invite(struct invite_drive *d, const struct invites_action *n)
{
	struct buf text = BUF_INIT;

	if (n->invite)
		(void)invite_print(&text, n->invite); /* no limit of its own */
	if (store_put_invite(d->o.store, n->id, buf_bytes(&text)))
		log_warn("STORE", "write_failed", kv_text("what", "invite"));
	buf_deinit(&text);
}

static void pump(void *arg)
{
	struct invite_drive *d = arg;
	struct invites_action n;

	while (invites_next(d->table, earliest_time(d), &n)) {
		store_invite(d, &n);
		if (n.tell != INVITES_NONE)
			send_update(d, &n);
	}
	invite_gate_update_requests(&d->o, d->table, false);
	invite_gate_update_admission(&d->o, d->table);
}

static void end_batch(void *arg, mono_t now)
{
	(void)now;
	pump(arg);
}

/* Returns whether the table has to catch up with those of the other members. */
static bool apply_snapshot(struct invite_drive *d, const struct snapshot *s)
{
	if (!invites_set_membership(d->table, s, earliest_time(d)))
		return false;
	if (!is_member(d) || s->member_count == 1)
		return false;
	invite_sync_catch_up(d->sync);
	return true;
}

void invite_drive_notify(struct invite_drive *d, const struct core_decision *x)
{
	uint64_t sender;

	if (x->kind == CORE_GRANT && x->klass == CORE_MEMBER && supports_invites(d, x->conn))
		sync_with(d, &x->peer, x->conn);
	if (x->kind != CORE_MEMBERSHIP)
		return;
	sender = swarm_find(d->o.swarm, &x->u.membership.from);
	if (apply_snapshot(d, x->u.membership.snapshot))
		compare_with_all(d, loop_now(d->o.loop));
	else if (is_recipient(d, sender))
		invite_sync_compare(d->sync, sender); /* this node may have missed the request of an added member */
	if (is_own_obsolete(d, &x->u.membership))
		remove_own(d);
	wake(d);
}

const struct invites *invite_drive_table(const struct invite_drive *d)
{
	return d->table;
}

bool invite_drive_is_voting(const struct invite_drive *d, const struct peer_id *peer)
{
	const struct invite *used = invites_find_admission(d->table, peer, NULL);

	if (invites_is_non_voting(d->table, peer))
		return false;
	if (invites_of(d->table, peer, NULL))
		return true;
	return !core_was_non_voting(d->o.core, peer, used && used->is_non_voting);
}

int invite_drive_make(struct invite_drive *d, const struct invite *i)
{
	int err = invites_add(d->table, i, wall(d));

	wake(d);
	return err;
}

bool invite_drive_revoke(struct invite_drive *d, const struct invite *i)
{
	bool changed = invites_revoke(d->table, i);

	wake(d);
	return changed;
}

void invite_drive_confirm(
	struct invite_drive *d, const struct invite *i, void (*on_done)(void *arg, bool is_confirmed), void *arg)
{
	invite_confirm_send(&d->o, &d->confirmations, i, on_done, arg);
}

/* ---- life cycle ---- */

static void load_invites(struct invite_drive *d, struct bytes kept)
{
	struct invite_list l;

	if (kept.len == 0)
		return;
	if (invite_list_parse(kept, &l)) {
		log_warn("STORE", "store_news", kv_text("text", "the stored invitations cannot be read"));
		return;
	}
	for (size_t i = 0; i < l.count; i++)
		invites_load(d->table, &l.at[i], wall(d));
	invite_list_deinit(&l);
}

struct invite_drive *invite_drive_new(const struct invite_opts *o)
{
	static const struct json_limits limits = INVITES_LIMITS;
	struct invite_drive *d = xcalloc(1, sizeof(*d));
	const struct ask_service s = {
		.protocol = PROTOCOL_INVITE, .limits = &limits, .on_question = on_question, .arg = d};

	d->o = *o;
	d->own.verdict = INVITES_VERDICT_COUNT;
	d->pump = (struct turn_end){.run = pump, .arg = d};
	d->batch_timer = TIMER(end_batch, d);
	d->repair_timer = TIMER(compare_with_all, d);
	d->report_timer = TIMER(send_changed_reports, d);
	list_init(&d->requests);
	list_init(&d->confirmations);
	d->table = invites_new(o->cluster_id);
	d->sync = invite_sync_new(&(struct invite_sync_opts){.loop = o->loop, .core = o->core, .streams = o->streams,
		.table = d->table, .arg = d, .on_change = on_synced});
	load_invites(d, o->kept);
	(void)apply_snapshot(d, core_snapshot(o->core)); /* each new connection starts a comparison */
	wake(d);
	d->o.kept = BYTES_NONE;
	(void)ask_serve(o->streams, &s);
	return d;
}

void invite_drive_free(struct invite_drive *d)
{
	if (!d)
		return;
	loop_turn_end_cancel(&d->pump);
	loop_timer_stop(d->o.loop, &d->batch_timer);
	loop_timer_stop(d->o.loop, &d->repair_timer);
	loop_timer_stop(d->o.loop, &d->report_timer);
	invite_sync_free(d->sync);
	invite_confirm_cancel(&d->confirmations);
	list_each (node, &d->requests) {
		struct request *a = list_entry(node, struct request, node);

		list_remove(node);
		ask_cancel(a->ask);
		free(a);
	}
	invites_free(d->table);
	free(d);
}
