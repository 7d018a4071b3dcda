/* SPDX-License-Identifier: Apache-2.0 */
/* town_liar.c: members that lie (reliability.md TA-4, G-34).
 *
 * A liar is a member and runs the normal core. It receives snapshots only occasionally, answers pulls with an old one,
 * and adds a lie to every fourth message. The lies are: replayed messages, unchanged or with one character changed;
 * suspicions of live members; heartbeats and notices that it signed in the names of others; a snapshot that it signed
 * itself; and addresses at which nothing listens. */
#include "proto/base/mem.h"
#include "proto/p2pos/digest.h"
#include "proto/p2pos/restart.h"
#include "proto/p2pos/suspect.h"
#include "tests/lib/town_parts.h"

#include <stdlib.h>

#define MESSAGES_PER_LIE 4

static unsigned random_below(struct town *t, unsigned n)
{
	return (unsigned)rng_below(net_rng(t->net), n);
}

bool town_is_liar(const struct town *t, unsigned node)
{
	return node < 64 && (t->o.liars >> node & 1);
}

/* ---- recorded messages ---- */

static void record_message(struct town *t, enum word word, struct bytes m)
{
	struct heard *h = &t->heard[t->heard_count++ % TOWN_HEARD_MAX];

	h->word = word;
	buf_reset(&h->text);
	(void)buf_put(&h->text, m);
}

bool town_overhears(struct town *t, enum word word, struct bytes m)
{
	switch (word) {
	case PULL_ANSWER: record_message(t, PUSH, m); break;
	case BEAT:
	case DIGEST:
	case BEAT_SYNC:
	case BEAT_SYNC_ANSWER:
	case REVOCATIONS:
	case REVOCATIONS_ANSWER:
	case SUSPECT:
	case RESTART:
	case LOST:
	case PEERS_ANSWER:
	case METADATA:
	case METADATA_ANSWER: record_message(t, word, m); break;
	case ASK:
	case PUSH:
		record_message(t, word, m);
		return random_below(t, 2); /* half of them are dropped */
	case STREAM:
	case HELLO_1:
	case HELLO_2:
	case HELLO_3:
	case WHO:
	case IDLE:
	case GATED:
	case IDENTIFY:
	case PING:
	case PONG:
	case PULL:
	case PULL_REFUSED:
	case PUSH_ANSWER:
	case PEERS:
	case STATUS:
	case STATUS_ANSWER: break;
	}
	return true;
}

/* ---- lies ---- */

static void replay_message(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	const struct heard *h = &t->heard[random_below(t, TOWN_HEARD_MAX)];
	struct buf m = BUF_INIT;

	(void)liar;
	if (!h->text.len)
		return;
	(void)buf_put(&m, buf_bytes(&h->text));
	if (random_below(t, 2)) {
		uint8_t *at = m.data + random_below(t, (unsigned)m.len);

		*at = (uint8_t)(*at == '9' || *at == 'z' || *at == 'Z' ? *at - 1 : *at + 1);
	}
	town_hear(t, n, w, h->word, buf_bytes(&m));
	buf_deinit(&m);
}

static const struct node *pick_node(struct town *t)
{
	return &t->nodes[random_below(t, t->o.nodes)];
}

static void send_false_suspicion(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	const struct node *victim = pick_node(t);
	struct maddr at = town_addr(t, random_below(t, t->o.nodes), 4100, t->o.quic);
	struct buf m = BUF_INIT;

	(void)liar;
	(void)suspect_print_duplicate(&m, &victim->id, random_below(t, 4) ? NULL : &at, true);
	town_hear(t, n, w, SUSPECT, buf_bytes(&m));
	buf_deinit(&m);
}

static void forge_heartbeat(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	struct heartbeat h;
	struct buf m = BUF_INIT;

	heartbeat_sign(&h, "town", town_true_wall(t), &liar->key);
	h.peer = pick_node(t)->id;
	if (random_below(t, 2)) {
		(void)heartbeat_print(&m, &h);
		town_hear(t, n, w, BEAT, buf_bytes(&m));
	} else {
		(void)digest_begin(&m);
		(void)digest_add(&m, &h, t->o.nodes);
		(void)digest_end(&m);
		town_hear(t, n, w, DIGEST, buf_bytes(&m));
	}
	buf_deinit(&m);
}

static void forge_restart_notice(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	struct restart_notice r;
	struct buf m = BUF_INIT;

	restart_sign(&r, "town", town_true_wall(t), RESTART_MS_MAX, &liar->key);
	r.peer = pick_node(t)->id;
	(void)restart_print(&m, &r);
	town_hear(t, n, w, RESTART, buf_bytes(&m));
	buf_deinit(&m);
}

/* Pushes a snapshot of the liar and the recipient. The liar signs it, but attaches an admin's proof. */
static void forge_snapshot(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	struct member_list l = {0};
	struct snapshot s = {0};

	(void)member_list_add(&l, &liar->id);
	(void)member_list_add(&l, &n->id);
	if (snapshot_build(&s, "town", town_true_wall(t), &l, &t->proofs[0], &liar->key, NULL) == 0)
		town_hear(t, n, w, PUSH, buf_bytes(&s.raw));
	snapshot_deinit(&s);
	member_list_deinit(&l);
}

static void send_false_address(struct town *t, struct node *n, struct wire *w, const struct node *liar)
{
	struct maddr at = town_addr(t, random_below(t, t->o.nodes), 4100 + random_below(t, 2), t->o.quic);

	(void)liar;
	core_hint(n->core, w->id, &pick_node(t)->id, &at, NOW(t, n));
}

static void send_lie(struct town *t, struct node *n, struct wire *w)
{
	static void (*const lies[])(struct town *, struct node *, struct wire *, const struct node *) = {
		replay_message, replay_message, replay_message, send_false_suspicion, forge_heartbeat,
		forge_restart_notice, forge_snapshot, send_false_address};

	t->count.lies++;
	lies[random_below(t, sizeof(lies) / sizeof(lies[0]))](t, n, w, &t->nodes[w->other]);
}

void town_hear_liar(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m)
{
	uint64_t id = w->id;

	if (w->up && word > HELLO_3 && !random_below(t, MESSAGES_PER_LIE)) {
		send_lie(t, n, w);
		town_drain(t, n);
		w = n->up ? town_wire(n, id) : NULL;
	}
	if (w)
		town_hear(t, n, w, word,
			word == PULL_ANSWER && t->first.raw.len && random_below(t, 2) ? buf_bytes(&t->first.raw) : m);
}
