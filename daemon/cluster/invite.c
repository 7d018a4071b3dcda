/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/invite.h"

#include <stdlib.h>
#include <unistd.h>

#include "config/file.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/membership/join_reports.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS    5000
#define GUEST_BYTES  4096 /* one invitation with one request; a larger message from a guest is rejected */
#define PRESENT_MS   3000 /* the minimum interval between two presentations by invite_drive_poll_own() */
#define FANOUT       4
#define GUESTS_BURST 16   /* rate limit for all guests together; a refused node retries */
#define GUESTS_MS    250
#define REPORT_MS    250 /* changed join requests wait this long, and then travel in one message */

struct invite_drive {
	struct invite_opts o;
	struct invites *table;
	struct turn_end pump;
	struct timer report_timer;
	struct list requests; /* struct request */
	struct bucket guests;
	struct invite_own own;
	mono_t presented_at; /* when invite_drive_poll_own() last presented it */
};

/* A request that waits for its response. */
struct request {
	struct list node;
	struct invite_drive *d;
	struct ask *ask;
	struct peer_id to;
	char own[INVITE_ID_SIZE]; /* the id of this node's invitation; "" for an update to a member */
};

static wall_t wall(const struct invite_drive *d)
{
	return loop_wall(d->o.loop);
}

static bool is_member(const struct invite_drive *d)
{
	return core_is_member(d->o.core, swarm_self(d->o.swarm));
}

static void wake(struct invite_drive *d)
{
	loop_at_turn_end(d->o.loop, &d->pump);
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
	list_remove(&a->node);
	free(a);
}

static void send_request(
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
		list_remove(&a->node); /* a member receives everything when it reconnects */
		free(a);
	}
}

static bool supports_invites(const struct invite_drive *d, uint64_t conn)
{
	const char *p = NULL;

	while ((p = identify_next(d->o.identify, conn, p)))
		if (strcmp(p, PROTOCOL_INVITE) == 0)
			return true;
	return false;
}

static bool is_recipient(struct invite_drive *d, uint64_t conn)
{
	return core_conn_class(d->o.core, conn) == CORE_MEMBER && supports_invites(d, conn);
}

/* Sends the message to all connected members, or to FANOUT random ones. */
static void send_to_members(struct invite_drive *d, struct bytes text, enum invites_fanout reach)
{
	struct swarm_conn c;
	uint32_t left = 0, wanted;

	for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
		left += is_recipient(d, id);
	wanted = reach == INVITES_ALL || left < FANOUT ? left : FANOUT;
	for (uint64_t id = swarm_next(d->o.swarm, 0); id && wanted; id = swarm_next(d->o.swarm, id)) {
		if (!is_recipient(d, id) || rng_below(swarm_rng(d->o.swarm), left--) >= wanted)
			continue;
		wanted--;
		if (swarm_get(d->o.swarm, id, &c) && c.is_up)
			send_request(d, &c.peer, id, text, "");
	}
}

static void send_invite(struct invite_drive *d, const struct invite *i, enum invites_fanout reach)
{
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);

	if (invite_list_print(&text, &i, 1) == 0) /* it fits, because the table is limited */
		send_to_members(d, buf_bytes(&text), reach);
	buf_deinit(&text);
}

/* Encodes the recent join requests, or only the changed ones. Returns how far they are to be sent. */
static enum invites_fanout put_reports(struct invite_drive *d, bool only_unsent, struct buf *out)
{
	enum invites_fanout reach = INVITES_FEW;
	struct join_reports *reports = NULL;
	struct join_request r;

	for (size_t i = 0; core_pending_at(d->o.core, i, &r); i++) {
		if (!join_request_is_reportable(&r, wall(d)) || (only_unsent && !r.is_unsent))
			continue;
		if (!reports)
			reports = xcalloc(1, sizeof(*reports));
		reports->at[reports->count++] = r;
		if (!r.is_reported)
			reach = INVITES_ALL;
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
	enum invites_fanout reach = put_reports(d, true, &text);

	(void)now;
	core_join_requests_mark_sent(d->o.core);
	if (reach != INVITES_NONE)
		send_to_members(d, buf_bytes(&text), reach);
	buf_deinit(&text);
}

static void send_all_reports(struct invite_drive *d, const struct peer_id *member, uint64_t conn)
{
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);

	if (put_reports(d, false, &text) != INVITES_NONE)
		send_request(d, member, conn, buf_bytes(&text), "");
	buf_deinit(&text);
}

void invite_drive_review_requests(struct invite_drive *d)
{
	struct join_request any;

	if (!timer_is_armed(&d->report_timer) && core_pending_at(d->o.core, 0, &any))
		loop_timer_in_ms(d->o.loop, &d->report_timer, REPORT_MS);
}

/* Sends all invitations to a member that may have missed some. An empty list requests the member's invitations. A node
 * that has just been added needs that, because others send it nothing before it has the new snapshot. */
static void send_all(struct invite_drive *d, const struct peer_id *member, uint64_t conn)
{
	const struct invite *all[INVITES_MAX];
	struct buf text = BUF_WITH_MAX(INVITES_BYTES_MAX);
	size_t count = 0;

	while (count < INVITES_MAX && (all[count] = invites_at(d->table, count)))
		count++;
	if (invite_list_print(&text, all, count) == 0)
		send_request(d, member, conn, buf_bytes(&text), "");
	buf_deinit(&text);
	send_all_reports(d, member, conn);
}

/* ---- this node's own invitation ---- */

/* Encodes the join request, with this node's name. */
static void put_own(struct invite_drive *d, struct invite *i, struct buf *out)
{
	const struct invite *list = i;
	struct metadata own;

	if (i->request_count == 1 && core_metadata(d->o.core, swarm_self(d->o.swarm), &own))
		(void)text_copy(i->requests[0].name, sizeof(i->requests[0].name), own.name); /* the same size */
	(void)invite_list_print(out, &list, 1); /* a larger file would not have been read */
}

/* Appends the join request. The file is read each time, because `p2posctl join` may have replaced it. */
static void read_own(struct invite_drive *d, struct buf *ret)
{
	struct buf path = BUF_INIT, file = BUF_WITH_MAX(GUEST_BYTES / 2);
	struct invite_list l = {0};
	char id[INVITE_ID_SIZE] = "";

	(void)buf_printf(&path, "%s/" INVITE_FILE, d->o.dir);
	if (!is_member(d) && file_read(buf_cstr(&path), &file, NULL) == 0 &&
		invite_list_parse(buf_bytes(&file), &l) == 0 && l.count == 1) {
		invite_id(&l.at[0].key, id);
		put_own(d, &l.at[0], ret);
	}
	buf_deinit(&file);
	if (strcmp(id, d->own.id) != 0) {
		d->own = (struct invite_own){.verdict = INVITES_VERDICT_COUNT};
		memcpy(d->own.id, id, sizeof(id));
	}
	invite_list_deinit(&l);
	buf_deinit(&path);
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

void invite_drive_note_rename(struct invite_drive *d)
{
	struct swarm_conn c;

	if (is_member(d))
		return;
	for (uint64_t id = swarm_next(d->o.swarm, 0); id; id = swarm_next(d->o.swarm, id))
		if (supports_invites(d, id) && swarm_get(d->o.swarm, id, &c) && c.is_up)
			present_own(d, &c.peer, id);
}

/* Deletes the invitation after this node has become a member. */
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
	invite_drive_review_requests(d);
	if (news->err || news->is_push || !supports_invites(d, news->conn))
		return;
	if (!is_member(d))
		present_own(d, news->peer, news->conn);
	else if (core_conn_class(d->o.core, news->conn) == CORE_MEMBER)
		send_all(d, news->peer, news->conn);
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
	if (l.count == 1)
		v = invites_add_request(d->table, &l.at[0], guest, core_snapshot(d->o.core), wall(d));
	/* The invitation keeps the name of the first request, but the guest may have been renamed since. */
	if (v == INVITES_TAKEN && l.at[0].request_count == 1 && l.at[0].requests[0].name[0])
		core_join_request_set_name(d->o.core, conn, bytes_str(l.at[0].requests[0].name), wall(d));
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

	for (size_t i = is_list ? reports->count : 0; i-- > 0;) /* oldest first */
		if (core_join_request_merge(d->o.core, &reports->at[i], wall(d)) && d->o.on_newcomer)
			d->o.on_newcomer(d->o.arg, &reports->at[i].peer);
	free(reports);
	return is_list;
}

static void handle_member(struct invite_drive *d, const struct peer_id *member, uint64_t conn, struct bytes json)
{
	struct invite_list l;
	int err = invite_list_parse(json, &l);

	if (err) {
		log_info("NETWORK", "message_refused", kv_peer("peer_id", member), kv_text("protocol", "invite"),
			kv_err("reason", err));
		return;
	}
	for (size_t i = 0; i < l.count && i < INVITES_MAX; i++)
		invites_merge(d->table, &l.at[i], core_snapshot(d->o.core), wall(d));
	if (l.count == 0 && !merge_reports(d, json)) {
		if (invites_at(d->table, 0))
			send_all(d, member, conn);
		else
			send_all_reports(d, member, conn);
	}
	invite_list_deinit(&l);
}

static void on_question(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct invite_drive *d = arg;
	bool from_member = core_conn_class(d->o.core, ask_call_conn(call)) == CORE_MEMBER;
	enum invites_verdict v = INVITES_TAKEN;
	struct admin_answer answer = {0};
	struct buf text = BUF_INIT;

	(void)err; /* this service accepts no errors, so it is always 0 */
	if (!is_member(d) || (!from_member && !bucket_take(&d->guests, GUESTS_BURST, GUESTS_MS, loop_now(d->o.loop)))) {
		ask_refuse(call);
		return;
	}
	if (from_member)
		handle_member(d, ask_call_peer(call), ask_call_conn(call), json);
	else
		v = handle_guest(d, ask_call_peer(call), ask_call_conn(call), json);
	answer.ok = v == INVITES_TAKEN;
	if (!answer.ok)
		(void)text_copy(answer.error, sizeof(answer.error), bytes_str(invites_verdict_name(v)));
	(void)admin_answer_print(&text, &answer); /* no limit of its own */
	ask_answer(call, buf_bytes(&text));
	buf_deinit(&text);
	invite_drive_review_requests(d);
	wake(d);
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

static void report_newcomer(struct invite_drive *d, const struct invites_action *n)
{
	log_info("MEMBERSHIP", "join_pending", kv_peer("peer_id", &n->newcomer), kv_text("invitation", n->id),
		kv_text("tags", n->invite->tags));
	core_join_request_add(d->o.core, &n->newcomer, wall(d));
	if (d->o.on_newcomer)
		d->o.on_newcomer(d->o.arg, &n->newcomer);
}

static void pump(void *arg)
{
	struct invite_drive *d = arg;
	struct invites_action n;

	while (invites_next(d->table, wall(d), &n)) {
		store_invite(d, &n);
		if (!peer_id_is_none(&n.newcomer) && invites_of(d->table, &n.newcomer, NULL))
			report_newcomer(d, &n);
		if (n.tell != INVITES_NONE)
			send_invite(d, n.invite, n.tell);
	}
}

void invite_drive_notify(struct invite_drive *d, const struct core_decision *x)
{
	if (x->kind == CORE_GRANT && x->klass == CORE_MEMBER && supports_invites(d, x->conn))
		send_all(d, &x->peer, x->conn);
	if (x->kind != CORE_MEMBERSHIP)
		return;
	invites_set_membership(d->table, x->u.membership.snapshot, wall(d));
	if (is_member(d))
		remove_own(d);
	wake(d);
}

const struct invites *invite_drive_table(const struct invite_drive *d)
{
	return d->table;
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
	for (size_t i = 0; i < l.count; i++) {
		invites_load(d->table, &l.at[i], wall(d));
		for (size_t k = 0; k < l.at[i].request_count; k++)
			if (invites_of(d->table, &l.at[i].requests[k].peer, NULL))
				core_join_request_add(d->o.core, &l.at[i].requests[k].peer, l.at[i].requests[k].at);
	}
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
	d->report_timer = TIMER(send_changed_reports, d);
	list_init(&d->requests);
	d->table = invites_new(o->cluster_id);
	load_invites(d, o->kept);
	d->o.kept = BYTES_NONE;
	(void)ask_serve(o->streams, &s);
	return d;
}

void invite_drive_free(struct invite_drive *d)
{
	if (!d)
		return;
	loop_turn_end_cancel(&d->pump);
	loop_timer_stop(d->o.loop, &d->report_timer);
	list_each (node, &d->requests) {
		struct request *a = list_entry(node, struct request, node);

		list_remove(node);
		ask_cancel(a->ask);
		free(a);
	}
	invites_free(d->table);
	free(d);
}
