/* SPDX-License-Identifier: Apache-2.0 */
/* town_wire.c: the hands of a node: it carries the core's decisions out on the pretend network,
 * and tells the core what comes of them. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/described.h"
#include "tests/lib/town_parts.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/inventory.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/heartbeat_sync.h"
#include "proto/p2pos/peers.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define HANDSHAKE_US 15000000
#define PULL_US      5000000
#define PUSH_US      8000000
#define SPEAKS_ALL   0xfffu
#define SPEAKS_PLAIN                                                                               \
	(CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT | CORE_SPEAKS_STATUS)

struct seen { /* in a STATUS_ANSWER */
	struct peer_id peer;
	struct maddr at;
};

static struct wire *new_wire(struct town *t, struct node *n, struct net_pipe *p, unsigned end)
{
	struct wire *w = xcalloc(1, sizeof(*w));

	w->id = ++t->wire_ids;
	w->pipe = p;
	w->end = end;
	w->other = net_peer_of(p, end);
	w->since = town_now(t);
	w->next = n->wires;
	n->wires = w;
	net_set_tag(p, end, w);
	net_after(t->net, n->index, HANDSHAKE_US, (uint64_t)AT_HANDSHAKE << 56 | w->id);
	return w;
}

/* ---- dials ---- */

static struct plan *find_plan(struct node *n, uint64_t id)
{
	for (size_t i = 0; i < CORE_DIALS_MAX; i++)
		if (n->dials[i].id == id)
			return &n->dials[i];
	return NULL;
}

static void try_next(struct town *t, struct node *n, struct plan *p)
{
	while (p->at < p->count) {
		if (town_start_attempt(t, n, p))
			return;
		core_dial_failed(n->core, p->id, &p->addrs[p->at], P2P_ERR_REFUSED, CORE_AT_CONNECT,
			NOW(t, n));
		p->at++;
	}
	core_dial_done(n->core, p->id, NOW(t, n));
	p->id = 0;
}

static void plan_failed(struct town *t, struct node *n, uint64_t id, int err, enum core_stage stage)
{
	struct plan *p = id ? find_plan(n, id) : NULL;

	if (!p)
		return;
	core_dial_failed(n->core, id, &p->addrs[p->at], err, stage, NOW(t, n));
	p->at++;
	try_next(t, n, p);
}

static void dial(struct town *t, struct node *n, const struct core_dial *d)
{
	struct plan *p = find_plan(n, 0);

	assert(p && d->count > 0 && d->count <= CORE_DIAL_ADDRS_MAX);
	t->count.dials++;
	*p = (struct plan){.id = d->id, .peer = d->peer, .count = d->count};
	memcpy(p->addrs, d->addrs, sizeof(p->addrs));
	try_next(t, n, p);
}

/* ---- connections ---- */

static void come_up(struct town *t, struct node *n, struct wire *w)
{
	struct maddr remote = (w->spare ? town_spare_addr : town_addr)(
		t, w->other, w->dial ? 4100 : 50000 + (unsigned)(w->id % 10000), w->quic);
	const char *why;

	if (net_find_relay(w->pipe) != NET_NOWHERE)
		remote = town_circuit_addr(t, net_find_relay(w->pipe));
	w->up = true;
	if (core_conn_up(n->core, w->id, &t->nodes[w->other].id,
		    w->dial ? CONN_DIALER : CONN_LISTENER, &remote, w->dial, w->since, &why,
		    NOW(t, n)) == CORE_REFUSED) {
		if (!why)
			town_broken(t, n, "refused without a reason");
		town_say(w, GATED, BYTES_NONE);
		town_drop_wire(t, n, w);
	} else {
		if (core_conn_class(n->core, w->id) !=
			CORE_REFUSED) /* a duplicate that is closed at once tells nothing */
			town_reach_met(t, n->index, w->other);
		town_say(w, IDENTIFY, buf_bytes(&n->own_record));
		town_grant_streams(t, n, w);
		if (t->o.app)
			t->o.app->on_conn(t->o.app->arg, n->index, w->other);
		town_update_relays(t, n);
	}
}

static void dialled(struct town *t, struct node *n, struct wire *w)
{
	struct plan *p = find_plan(n, w->dial);
	uint64_t id = w->dial;

	if (!p) {
		town_drop_wire(t, n, w); /* the dial was given up meanwhile */
		return;
	}
	if (!peer_id_is_none(&p->peer) && !peer_id_eq(&p->peer, &t->nodes[w->other].id)) {
		town_drop_wire(t, n, w);
		plan_failed(t, n, id, P2P_ERR_MISMATCH, CORE_AT_SECURE);
		return;
	}
	town_say(w, HELLO_3, BYTES_NONE);
	come_up(t, n, w);
	core_dial_done(n->core, id, NOW(t, n));
	p->id = 0;
}

static bool is_plain(const struct town *t, unsigned node)
{
	return node < 64 && (t->o.plain >> node & 1);
}

static unsigned speaks(const struct town *t, unsigned node)
{
	if (is_plain(t, node))
		return SPEAKS_PLAIN;
	return node < 64 && (t->o.no_beat_sync >> node & 1) ? SPEAKS_ALL & ~CORE_SPEAKS_BEAT_SYNC : SPEAKS_ALL;
}

static void identified(struct town *t, struct node *n, struct wire *w, struct bytes record)
{
	struct maddr a[] = {town_addr(t, w->other, 4100, t->o.quic), town_addr(t, w->other, 4100, true)};

	core_addrs(n->core, &t->nodes[w->other].id, a, t->o.both ? 2 : 1, CORE_ADDR_IDENTIFY,
		NOW(t, n));
	(void)core_record(n->core, record, NOW(t, n)); /* guests have none that counts */
	core_protocols(n->core, w->id, speaks(t, n->index) & speaks(t, w->other), NOW(t, n));
}

/* ---- messages ---- */

static uint64_t new_token(struct town *t, unsigned node, uint64_t wire, struct bytes json)
{
	uint64_t token = ++t->tokens;
	struct asked *a = &t->asked[token % TOWN_TOKENS_MAX];
	struct snapshot s;

	*a = (struct asked){.node = node, .wire = wire};
	if (!snapshot_parse(json, &s, NULL)) {
		a->stamp = snapshot_stamp(&s);
		snapshot_deinit(&s);
	}
	return token;
}

static void answer_pull(struct node *n, struct wire *w)
{
	enum core_class k = core_conn_class(n->core, w->id);
	struct buf b = BUF_INIT;

	if (k == CORE_GUEST) {
		town_say(w, PULL_REFUSED, BYTES_NONE);
		return;
	}
	(void)core_pull_print(n->core, &b);
	town_say(w, PULL_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static void pull_over(struct town *t, struct node *n, struct wire *w, struct bytes json, int err)
{
	if (!w->pulling)
		return;
	w->pulling = false;
	core_pull_done(n->core, w->id, json, err, NOW(t, n));
}

static void push_over(struct town *t, struct node *n, struct wire *w, struct bytes json, int err)
{
	if (!w->pushing)
		return;
	w->pushing = false;
	core_push_done(n->core, w->id, json, err, NOW(t, n));
}

static void answer_peers(struct node *n, struct wire *w)
{
	struct buf b = BUF_INIT;

	if (core_conn_class(n->core, w->id) != CORE_MEMBER)
		return;
	(void)core_peers_print(n->core, buf_bytes(&n->own_record), &b);
	town_say(w, PEERS_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static void answer_metadata(struct town *t, struct node *n, struct wire *w, struct bytes m)
{
	struct buf b = BUF_INIT;

	if (core_peers_in(n->core, w->id, m, NOW(t, n)) == 0 &&
		core_metadata_reply(n->core, w->id, &b, town_now(t)))
		town_say(w, METADATA_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static bool lacks_rosters(const struct town *t, unsigned node)
{
	return node < 64 && (t->o.no_rosters >> node & 1);
}

/* An older release neither writes nor reads these fields. */
static struct bytes without_roster(struct bytes m, struct buf *to)
{
	struct heartbeat_sync r;

	assert_ok(heartbeat_sync_parse(m, &r));
	r.has_roster = false;
	assert_ok(heartbeat_sync_encode(to, &r));
	heartbeat_sync_deinit(&r);
	return buf_bytes(to);
}

static void count_message(struct town *t, const struct node *n, enum word word, struct bytes m)
{
	const struct snapshot *s = word == BEAT_SYNC_ANSWER ? core_snapshot(n->core) : NULL;
	struct heartbeat_sync r;

	t->count.bytes += m.len;
	if (word == BEAT_SYNC || word == BEAT_SYNC_ANSWER)
		t->count.sync_bytes += m.len;
	if (!s || s->non_voting_count == 0 || snapshot_is_voter(s, &n->id) || heartbeat_sync_parse(m, &r))
		return;
	t->count.synced_beats += heartbeat_sync_count(&r);
	heartbeat_sync_deinit(&r);
}

static void answer_beat_sync(struct town *t, struct node *n, struct wire *w, struct bytes m)
{
	struct buf b = BUF_INIT;

	if (core_beat_sync_request(n->core, w->id, m, &b, town_now(t)) == 0)
		town_say(w, BEAT_SYNC_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static void answer_status(struct town *t, struct node *n, struct wire *w)
{
	struct buf b = BUF_INIT;
	struct core_member m;

	for (size_t i = 0; core_member_at(n->core, i, NOW(t, n), &m); i++) {
		struct seen s = {m.peer, m.addr};

		if (m.conn) /* the original knows no other addresses */
			(void)buf_put(&b, bytes_of(&s, sizeof(s)));
	}
	town_say(w, STATUS_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static void got_status(struct town *t, struct node *n, struct wire *w, struct bytes m)
{
	struct seen s;

	for (; m.len >= sizeof(s); m = bytes_from(m, sizeof(s))) {
		memcpy(&s, m.at, sizeof(s));
		core_hint(n->core, w->id, &s.peer, &s.at, NOW(t, n));
	}
}

static void got_pong(struct town *t, struct node *n, struct wire *w, struct bytes m)
{
	mono_t sent;

	assert(m.len == sizeof(sent));
	memcpy(&sent, m.at, sizeof(sent));
	town_reach_answered(t, n->index, w->other, sent);
	core_pong(n->core, w->id, mono_since_ns(town_now(t), sent), NOW(t, n));
}

/* A message with a list as the original passes it on: without the chain, which stands last in it. */
static struct bytes without_chain(struct bytes m, struct buf *to)
{
	static const char begins[] = ",\"chain\":{";
	const uint8_t *at = memmem(m.at, m.len, begins, strlen(begins)), *end;

	if (!at)
		return m;
	end = memchr(at, '}', (size_t)(m.at + m.len - at));
	assert(end);
	(void)buf_put(to, bytes_of(m.at, (size_t)(at - m.at)));
	(void)buf_put(to, bytes_from(m, (size_t)(end + 1 - m.at)));
	return buf_bytes(to);
}

/* Older versions forward a snapshot without its description. The time decides, so that no other draw changes. */
static void hear_snapshot(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m)
{
	struct buf stripped = BUF_INIT;

	if (town_now(t).ns / 1000 % 8 == 0 && m.len > 0 && memmem(m.at, m.len, "\"description\"", 13)) {
		described_strip(&stripped, m);
		m = buf_bytes(&stripped);
	}
	if (word == PULL_ANSWER)
		pull_over(t, n, w, m, 0);
	else
		core_snapshot_in(n->core, new_token(t, n->index, w->id, m), SNAPSHOT_PUSHED, w->id, m, NOW(t, n));
	buf_deinit(&stripped);
}

void town_hear(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m)
{
	uint64_t id = w->id;

	n->bytes_from[w->other] = town_now(t);
	if (word > HELLO_3 && !w->up)
		return;
	switch (word) {
	case HELLO_1:
		w->quic = m.at[0];
		w->spare = m.at[1];
		town_say(w, HELLO_2, BYTES_NONE);
		break;
	case HELLO_2: dialled(t, n, w); break;
	case HELLO_3: come_up(t, n, w); break;
	case WHO: town_say(w, IDENTIFY, buf_bytes(&n->own_record)); break;
	case IDENTIFY: identified(t, n, w, m); break;
	case PING: town_say(w, PONG, m); break;
	case PONG: got_pong(t, n, w, m); break;
	case BEAT: (void)core_heartbeat_in(n->core, w->id, m, NOW(t, n)); break;
	case DIGEST: (void)core_digest_in(n->core, w->id, m, NOW(t, n)); break;
	case IDLE: w->close_reason = "remote_idle"; break;
	case GATED: w->close_reason = "remote_gated"; break;
	case BEAT_SYNC: answer_beat_sync(t, n, w, m); break;
	case BEAT_SYNC_ANSWER: (void)core_beat_sync_response(n->core, w->id, m, NOW(t, n)); break;
	case SUSPECT: (void)core_suspect_in(n->core, w->id, m, NOW(t, n)); break;
	case RESTART: (void)core_restart_in(n->core, w->id, m, NOW(t, n)); break;
	case ASK: (void)core_indirect_in(n->core, w->id, m, NOW(t, n)); break;
	case PULL: answer_pull(n, w); break;
	case PULL_ANSWER:
	case PUSH: hear_snapshot(t, n, w, word, m); break;
	case PULL_REFUSED: pull_over(t, n, w, BYTES_NONE, P2P_ERR_UNSUPPORTED); break;
	case PUSH_ANSWER: push_over(t, n, w, m, 0); break;
	case LOST: /* nobody waits for the answer */
		core_snapshot_in(n->core, 0, SNAPSHOT_PUSHED, w->id, m, NOW(t, n));
		break;
	case PEERS: answer_peers(n, w); break;
	case METADATA: answer_metadata(t, n, w, m); break;
	case METADATA_ANSWER: core_metadata_response(n->core, w->id, m, NOW(t, n)); break;
	case PEERS_ANSWER: (void)core_peers_response(n->core, w->id, m, NOW(t, n)); break;
	case STATUS: answer_status(t, n, w); break;
	case STATUS_ANSWER: got_status(t, n, w, m); break;
	case REVOCATIONS: town_answer_revocations(n, w, m); break;
	case REVOCATIONS_ANSWER: town_receive_revocations(t, n, w, m); break;
	case STREAM: town_receive_frame(t, n, w, w->other, m); break;
	}
	/* As the daemon does it: what a message says comes first, that there was one last. */
	if (word > HELLO_3)
		core_heard(n->core, id, NOW(t, n));
}

static void hear_from(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m)
{
	struct buf text = BUF_INIT;
	bool has_list = word == PUSH || word == PULL_ANSWER || word == LOST;

	if (town_is_liar(t, n->index) && !town_overhears(t, word, m))
		return;
	if (!town_admit_message(t, n, w, word))
		return;
	if (has_list && is_plain(t, w->other))
		m = without_chain(m, &text);
	if (word == BEAT_SYNC && (lacks_rosters(t, n->index) || lacks_rosters(t, w->other)))
		m = without_roster(m, &text);
	count_message(t, n, word, m);
	if (town_is_liar(t, w->other))
		town_hear_liar(t, n, w, word, m);
	else
		town_hear(t, n, w, word, m);
	buf_deinit(&text);
}

/* ---- decisions ---- */

static void resolve(struct town *t, struct node *n)
{
	unsigned count = t->o.bootstraps ? t->o.bootstraps : 2;

	for (unsigned i = 0; i < count && i < t->o.nodes; i++) {
		struct maddr a = town_addr(t, i, 4100, t->o.quic);

		/* Every second entry names its peer. */
		core_addrs(n->core, i % 2 ? &t->nodes[i].id : NULL, &a, 1, CORE_ADDR_CONFIG,
			NOW(t, n));
	}
}

static void give_verdict(struct town *t, struct node *n, const struct core_verdict *v)
{
	struct asked *a = &t->asked[v->token % TOWN_TOKENS_MAX];
	struct push_answer p = {.applied = v->applied};
	struct wire *w;
	struct buf b = BUF_INIT;

	if (a->verdict.known)
		town_broken(t, n, "token %llu was answered twice", (unsigned long long)v->token);
	a->verdict = (struct town_verdict){true, v->applied, v->unchanged, v->reason};
	/* Invariant 3: what is acknowledged is on the disk, or something that prevails over it. */
	if (v->applied && snapshot_stamp_cmp(&n->disk.floor, &a->stamp) < 0)
		town_broken(t, n, "applied:true, but it is not on the disk");
	w = a->wire ? town_wire(n, a->wire) : NULL;
	if (!w)
		return;
	(void)snprintf(p.error, sizeof(p.error), "%s", v->error);
	if (v->unchanged)
		(void)snprintf(p.result, sizeof(p.result), PUSH_RESULT_UNCHANGED);
	(void)push_answer_print(&b, &p);
	town_say(w, PUSH_ANSWER, buf_bytes(&b));
	buf_deinit(&b);
}

static void note_down(struct town *t, struct node *n, const struct core_decision *d)
{
	int i = town_index_of(t, &d->peer);
	const struct node *other = i < 0 ? NULL : &t->nodes[i];
	mono_t calm = mono_add_ms(town_now(t), -15000);

	t->count.downs++;
	if (!other || !other->up || net_is_frozen(t->net, other->index) ||
		strcmp(d->why, "removed") == 0 || !town_lists(t, other->index, n->index) || town_is_liar(t, n->index) || town_is_liar(t, other->index))
		return;
	if (!town_lists(t, n->index, n->index)) /* a removed node sends no probes and gets no heartbeats */
		return;
	if (mono_reached(town_now(t), n->taken_in) || mono_before(calm, other->trouble) || mono_before(calm, n->trouble) ||
		mono_before(calm, *town_pair(t, n->index, other->index)))
		return;
	if (getenv("SEED"))
		print_message("%10.3f %u misses %u: %s\n", (double)town_now(t).ns / 1e9, n->index, other->index, d->why);
	t->false_downs++;
}

static void close_wire(struct town *t, struct node *n, uint64_t id)
{
	struct wire *w = town_wire(n, id);

	t->count.closes++;
	if (w)
		town_drop_wire(t, n, w);
	core_conn_down(n->core, id, CORE_DOWN_OURS, "closed", NOW(t, n));
	town_update_relays(t, n);
}

static void ping(struct town *t, struct wire *w)
{
	mono_t now = town_now(t);

	t->count.pings++;
	town_say(w, PING, bytes_of(&now, sizeof(now)));
}

static void alert(struct town *t, struct node *n, const char *kind)
{
	t->count.alerts++;
	for (size_t i = 0; i < n->alert_count; i++)
		if (strcmp(n->alerts[i], kind) == 0)
			return;
	if (n->alert_count < TOWN_KINDS_MAX)
		n->alerts[n->alert_count++] = kind; /* static text */
}

static void carry_out(struct town *t, struct node *n, const struct core_decision *d)
{
	struct wire *w = d->conn ? town_wire(n, d->conn) : NULL;

	switch (d->kind) {
	case CORE_DIAL: dial(t, n, d->u.dial); break;
	case CORE_RESOLVE: resolve(t, n); break;
	case CORE_CLOSE:
		if (w && strcmp(d->why, "idle") == 0)
			town_say(w, IDLE, BYTES_NONE);
		close_wire(t, n, d->conn);
		break;
	case CORE_GRANT:
		if (w)
			town_grant_streams(t, n, w);
		if (w && d->klass == CORE_MEMBER)
			town_say(w, WHO, BYTES_NONE);
		break;
	case CORE_PING:
		if (w)
			ping(t, w);
		break;
	case CORE_POKE:
		t->count.pokes++;
		if (w)
			net_poke(w->pipe, w->end);
		break;
	case CORE_PULL:
		t->count.pulls++;
		if (!w)
			break;
		w->pulling = true;
		net_after(t->net, n->index, PULL_US, (uint64_t)AT_PULL << 56 | w->id);
		town_say(w, PULL, BYTES_NONE);
		break;
	case CORE_PUSH:
		t->count.pushes++;
		if (!w)
			break;
		w->pushing = true;
		net_after(t->net, n->index, PUSH_US, (uint64_t)AT_PUSH << 56 | w->id);
		town_say(w, PUSH, buf_bytes(&core_snapshot(n->core)->raw));
		break;
	case CORE_ASK_PEERS:
		t->count.lookups++;
		if (w)
			town_say(w, PEERS, BYTES_NONE);
		break;
	case CORE_SEND_METADATA:
		if (w)
			town_say(w, METADATA, d->json);
		break;
	case CORE_FIND: t->count.lookups++; break; /* there is no DHT in this town */
	case CORE_ASK_STATUS:
		t->count.lookups++;
		if (w)
			town_say(w, STATUS, BYTES_NONE);
		break;
	case CORE_SEND_HEARTBEAT:
		t->count.heartbeats++;
		if (w)
			town_say(w, BEAT, d->json);
		break;
	case CORE_SEND_DIGEST:
		t->count.digests++;
		if (w)
			town_say(w, DIGEST, d->json);
		break;
	case CORE_SYNC_BEATS:
		if (w)
			town_say(w, BEAT_SYNC, d->json);
		break;
	case CORE_SEND_SUSPECT:
		t->count.suspects++;
		if (w)
			town_say(w, SUSPECT, d->json);
		break;
	case CORE_SEND_RESTART:
		if (w)
			town_say(w, RESTART, d->json);
		break;
	case CORE_SEND_LOST:
		if (w)
			town_say(w, LOST, d->json);
		break;
	case CORE_SEND_INDIRECT:
		t->count.asks++;
		if (w)
			town_say(w, ASK, d->json);
		break;
	case CORE_SYNC_REVOCATIONS: town_request_revocations(w, d->json); break;
	case CORE_STORE_REVOCATIONS: town_store_revocations(n, d->json); break;
	case CORE_STORE_SNAPSHOT: town_store(t, n, &d->u.store); break;
	case CORE_STORE_RECORD:
	case CORE_STORE_MARK: town_remember(t, n, d); break;
	case CORE_STORE_NOTE: town_remember(t, n, d); break;
	case CORE_MEMBER_METADATA:
	case CORE_MEMBER_DRAINED: break;
	case CORE_DUPLICATE: t->count.duplicates += d->u.is_duplicate; break;
	case CORE_DESCRIPTION: break;
	case CORE_NAME_CONFLICT: t->count.conflicts++; break;
	case CORE_EQUIVOCATION: t->count.equivocations++; break;
	case CORE_CHANGE_LOST: t->count.lost_changes++; break;
	case CORE_VERDICT:
		t->count.verdicts++;
		give_verdict(t, n, &d->u.verdict);
		break;
	case CORE_STATE: t->count.states++; break;
	case CORE_MEMBER_UP: t->count.ups++; break;
	case CORE_MEMBER_DOWN: note_down(t, n, d); break;
	case CORE_MEMBERSHIP: town_reach_changed(t); break;
	case CORE_PUSH_FAILED:
	case CORE_PULL_REFUSED: break;
	case CORE_ALERT: alert(t, n, d->why); break;
	}
}

void town_drain(struct town *t, struct node *n)
{
	struct core_decision d;

	t->count.events++;
	while (n->up && core_next(n->core, &d)) {
		town_check_decision(t, n, &d);
		carry_out(t, n, &d);
		if (t->o.app)
			t->o.app->on_decision(t->o.app->arg, n->index, &d);
	}
	if (t->o.app)
		t->o.app->on_turn_end(t->o.app->arg, n->index);
	if (!n->up)
		return;
	town_arm(t, n);
	town_check_node(t, n);
}

/* ---- what the network tells ---- */

static void on_open(void *of, unsigned host, struct net_pipe *p, unsigned end)
{
	struct town *t = of;
	struct node *n = &t->nodes[host];
	struct wire *w;

	if (end == 0 ? !find_plan(n, net_ref_of(p)) : mono_before(town_now(t), n->blocked_until[net_peer_of(p, end)])) {
		net_close(p, end);
		return;
	}
	w = new_wire(t, n, p, end);
	if (end == 0) {
		const struct plan *plan = find_plan(n, net_ref_of(p));

		w->dial = plan->id;
		w->quic = maddr_kind(&plan->addrs[plan->at]) == MADDR_QUIC;
		w->spare = town_is_spare(&plan->addrs[plan->at]);
		if (w->quic)
			net_is_quic(w->pipe);
		town_say(w, HELLO_1, bytes_of((uint8_t[]){w->quic, w->spare}, 2));
	}
}

static void on_failed(void *of, unsigned host, uint64_t ref, int err)
{
	struct town *t = of;

	plan_failed(t, &t->nodes[host], ref, err, CORE_AT_CONNECT);
	town_drain(t, &t->nodes[host]);
}

static void on_message(void *of, unsigned host, struct net_pipe *p, unsigned end, struct bytes m)
{
	struct town *t = of;

	hear_from(t, &t->nodes[host], net_tag(p, end), (enum word)m.at[0], bytes_from(m, 1));
	town_drain(t, &t->nodes[host]);
}

static void on_datagram(void *of, unsigned host, unsigned from, struct bytes m)
{
	struct town *t = of;

	town_receive_frame(t, &t->nodes[host], NULL, from, m);
	town_drain(t, &t->nodes[host]);
}

static void wire_ended(struct town *t, struct node *n, struct wire *w, int err)
{
	uint64_t id = w->id, dial_id = w->up ? 0 : w->dial;
	const char *why = w->close_reason ? w->close_reason : t->nodes[w->other].up ? "remote_close" : "remote_eof";
	bool up = w->up;

	town_drop_wire(t, n, w);
	if (up)
		core_conn_down(n->core, id, CORE_DOWN_REMOTE, why, NOW(t, n));
	town_update_relays(t, n);
	plan_failed(t, n, dial_id, err, CORE_AT_SECURE);
	town_drain(t, n);
}

static void on_closed(void *of, unsigned host, struct net_pipe *p, unsigned end)
{
	struct town *t = of;

	wire_ended(t, &t->nodes[host], net_tag(p, end), P2P_ERR_CLOSED);
}

static void on_timer(void *of, unsigned host, uint64_t what)
{
	struct town *t = of;
	struct node *n = &t->nodes[host];
	uint64_t id = what & ((UINT64_C(1) << 56) - 1);
	struct wire *w = town_wire(n, id);

	switch ((enum timer_what)(what >> 56)) {
	case AT_HANDSHAKE:
		if (w && !w->up)
			wire_ended(t, n, w, P2P_ERR_TIMEOUT);
		return;
	case AT_PULL:
		if (w)
			pull_over(t, n, w, BYTES_NONE, P2P_ERR_TIMEOUT);
		break;
	case AT_PUSH:
		if (w)
			push_over(t, n, w, BYTES_NONE, P2P_ERR_TIMEOUT);
		break;
	case AT_STORED: town_stored(t, n, id); break;
	case AT_WRITTEN: town_finish_write(t, n); break;
	case AT_REQUEST: town_expire_requests(t, n); break;
	case AT_APP: t->o.app->on_timer(t->o.app->arg, host, (uint32_t)id); break;
	}
	town_drain(t, n);
}

void town_face(struct town *t, struct net_face *ret)
{
	*ret = (struct net_face){t, on_open, on_failed, on_message, on_closed, on_timer, on_datagram};
}
