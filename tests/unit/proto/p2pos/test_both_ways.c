/* SPDX-License-Identifier: Apache-2.0 */
/* Round-trip tests for the cluster messages. tests/lib/both_ways.h describes the method. Snapshots, status records,
 * heartbeat sync and tokens have such tests in their own files. */
#include "proto/p2pos/indirect_probe.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/chain.h"
#include "proto/p2pos/digest.h"
#include "proto/p2pos/draft.h"
#include "proto/p2pos/evidence.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/invite.h"
#include "proto/lease/wire.h"
#include "proto/p2pos/peers.h"
#include "proto/p2pos/reset.h"
#include "proto/p2pos/restart.h"
#include "proto/p2pos/suspect.h"
#include "tests/lib/both_ways.h"

#include <jansson.h>

static struct snapshot_stamp any_stamp(struct rng *rng)
{
	struct snapshot_stamp s = {.issued_at = any_time(rng)};

	rng_fill(rng, s.hash, sizeof(s.hash));
	return s;
}

static bool is_same_time(wall_t a, wall_t b)
{
	return wall_cmp(a, b) == 0;
}

static bool is_same_signature(const struct signature *a, const struct signature *b)
{
	return a->form == b->form && memcmp(a->at, b->at, sizeof(a->at)) == 0;
}

static void indirect_probe(struct rng *rng, struct texts *t)
{
	struct indirect_probe v = {.asker = any_peer(rng), .peer = any_peer(rng), .sig = any_signature(rng)}, w;

	rng_fill(rng, v.nonce, sizeof(v.nonce));
	assert_filled(v, FIELD(asker), FIELD(peer), FIELD(nonce), FIELD(sig));
	assert_ok(indirect_probe_encode(&t->meant, &v));
	assert_ok(indirect_probe_parse(buf_bytes(&t->meant), &w));
	assert_true(peer_id_eq(&v.asker, &w.asker) && peer_id_eq(&v.peer, &w.peer) && is_same_signature(&v.sig, &w.sig));
	assert_memory_equal(v.nonce, w.nonce, sizeof(v.nonce));
	assert_ok(indirect_probe_encode(&t->read, &w));
}

static void suspicion(struct rng *rng, struct texts *t)
{
	struct peer_id v = any_peer(rng), w;
	struct maddr duplicate = MADDR_NONE, duplicate_read;
	bool proven = coin(rng), proven_read;

	if (coin(rng))
		assert_ok(maddr_parse(bytes_str("/ip4/192.0.2.7/udp/4100/quic-v1"), &duplicate));
	assert_ok(suspect_print_duplicate(&t->meant, &v, &duplicate, proven));
	assert_ok(suspect_parse(buf_bytes(&t->meant), &w, &duplicate_read, &proven_read));
	assert_true(peer_id_eq(&v, &w) && proven == proven_read && maddr_eq(&duplicate, &duplicate_read));
	assert_ok(suspect_print_duplicate(&t->read, &w, &duplicate_read, proven_read));
}

static void restart(struct rng *rng, struct texts *t)
{
	struct restart_notice v = {.peer = any_peer(rng), .ts = any_time(rng), .until = any_time(rng), .sig = any_signature(rng)}, w;

	any_word(rng, v.cluster_id, CLUSTER_ID_MAX);
	assert_filled(v, FIELD(cluster_id), FIELD(peer), FIELD(ts), FIELD(until), FIELD(sig));
	assert_ok(restart_print(&t->meant, &v));
	assert_ok(restart_parse(buf_bytes(&t->meant), &w));
	assert_string_equal(v.cluster_id, w.cluster_id);
	assert_true(peer_id_eq(&v.peer, &w.peer) && is_same_time(v.ts, w.ts) && is_same_time(v.until, w.until) &&
		    is_same_signature(&v.sig, &w.sig));
	assert_ok(restart_print(&t->read, &w));
}

static uint64_t any_number(struct rng *rng)
{
	return 1 + rng_below(rng, (uint64_t)LEASE_NUMBER_MAX);
}

static int64_t any_term(struct rng *rng)
{
	return LEASE_TERM_MS_MIN + (int64_t)rng_below(rng, LEASE_TERM_MS_MAX - LEASE_TERM_MS_MIN + 1);
}

static struct lease_list any_list(struct rng *rng)
{
	struct lease_list list = {.issued_at = any_time(rng)};

	rng_fill(rng, list.hash, sizeof(list.hash));
	return list;
}

static void lease_question(struct rng *rng, struct texts *t)
{
	struct lease_ask v = {.what = (enum lease_do)rng_below(rng, 4), .token = any_number(rng), .term_ms = any_term(rng),
		.longest_ms = any_term(rng), .waited_ms = (int64_t)rng_below(rng, 1000000), .prefer = coin(rng),
		.list = any_list(rng), .next = any_peer(rng), .epoch = any_number(rng),
		.client = any_number(rng), .holding = coin(rng), .resumed = coin(rng), .shorten = coin(rng), .pinned = coin(rng),
		.priority = (unsigned)rng_below(rng, LEASE_PRIORITY_MAX + 1),
		.why = (enum leases_why)rng_below(rng, LEASES_WHY_UNAGREED + 1), .to = any_peer(rng), .origin = any_peer(rng)}, w;

	v.adaptive = !v.holding && coin(rng); /* never both, which keeps a request within the limit of earlier releases */
	any_word(rng, v.name, LEASE_NAME_SIZE - 1);
	rng_fill(rng, v.promise.at, sizeof(v.promise.at));
	assert_ok(lease_ask_print(&t->meant, &v));
	assert_ok(lease_ask_parse(buf_bytes(&t->meant), &w));
	assert_string_equal(v.name, w.name);
	assert_true(v.what == w.what && v.token == w.token && v.term_ms == w.term_ms && v.longest_ms == w.longest_ms &&
		    v.waited_ms == w.waited_ms && v.prefer == w.prefer && peer_id_eq(&v.next, &w.next));
	assert_true(v.epoch == w.epoch && v.client == w.client && v.holding == w.holding &&
		    v.resumed == w.resumed && v.shorten == w.shorten && v.adaptive == w.adaptive &&
		    v.pinned == w.pinned && v.why == w.why && peer_id_eq(&v.to, &w.to) &&
		    peer_id_eq(&v.origin, &w.origin) && v.priority == w.priority);
	assert_true(lease_list_eq(&v.list, &w.list));
	assert_memory_equal(&v.promise, &w.promise, sizeof(v.promise));
	assert_ok(lease_ask_print(&t->read, &w));
}

static void lease_vote(struct rng *rng, struct texts *t)
{
	struct lease_answer v = {.vote = (enum lease_vote)rng_below(rng, LEASE_VOTE_COUNT), .token = any_number(rng),
		.holder = any_peer(rng), .left_ms = any_term(rng), .ahead = (unsigned)rng_below(rng, 16),
		.longest_ms = any_term(rng), .list = any_list(rng), .granted = any_number(rng),
		.released = any_number(rng), .disk_failed = coin(rng), .is_writing = coin(rng)}, w;

	rng_fill(rng, v.promise.at, sizeof(v.promise.at));
	assert_ok(lease_answer_print(&t->meant, &v));
	assert_ok(lease_answer_parse(buf_bytes(&t->meant), &w));
	assert_true(v.vote == w.vote && v.token == w.token && v.left_ms == w.left_ms && v.ahead == w.ahead &&
		    v.longest_ms == w.longest_ms && peer_id_eq(&v.holder, &w.holder));
	assert_true(v.granted == w.granted && v.released == w.released &&
		    v.disk_failed == w.disk_failed && v.is_writing == w.is_writing);
	assert_true(lease_list_eq(&v.list, &w.list));
	assert_memory_equal(&v.promise, &w.promise, sizeof(v.promise));
	assert_ok(lease_answer_print(&t->read, &w));
}

static void history_page(struct rng *rng, struct texts *t)
{
	struct history_request v = {.since = coin(rng) ? any_time(rng) : WALL_ZERO, .until = coin(rng) ? any_time(rng) : WALL_ZERO,
		.limit = rng_below(rng, HISTORY_PAGE_EVENTS_MAX + 1), .links = coin(rng)}, w;

	v.problems = coin(rng);
	v.limits_routine = coin(rng);
	v.max_routine = v.limits_routine ? rng_below(rng, 1000) : 0;
	memset(v.hook, 'a', rng_below(rng, sizeof(v.hook)));
	memset(v.filter.peer, 'b', rng_below(rng, sizeof(v.filter.peer)));
	memset(v.filter.service, 'c', rng_below(rng, sizeof(v.filter.service)));
	assert_filled(v, FIELD(filter), FIELD(since), FIELD(until), FIELD(limit), FIELD(links), FIELD(problems),
		FIELD(limits_routine), FIELD(max_routine), FIELD(hook));
	assert_ok(history_request_encode(&t->meant, &v));
	assert_ok(history_request_parse(buf_bytes(&t->meant), &w));
	assert_true(is_same_time(v.since, w.since) && is_same_time(v.until, w.until) && v.limit == w.limit &&
		    v.links == w.links && v.problems == w.problems);
	assert_true(v.limits_routine == w.limits_routine && v.max_routine == w.max_routine);
	assert_string_equal(v.hook, w.hook);
	assert_string_equal(v.filter.peer, w.filter.peer);
	assert_string_equal(v.filter.service, w.filter.service);
	assert_ok(history_request_encode(&t->read, &w));
}

static void push_verdict(struct rng *rng, struct texts *t)
{
	struct push_answer v = {.applied = coin(rng)}, w;

	any_word(rng, v.result, sizeof(v.result) - 1);
	any_text(rng, v.error, sizeof(v.error));
	assert_filled(v, FIELD(applied), FIELD(result), FIELD(error));
	assert_ok(push_answer_print(&t->meant, &v));
	assert_ok(push_answer_parse(buf_bytes(&t->meant), &w));
	assert_int_equal(v.applied, w.applied);
	assert_string_equal(v.result, w.result);
	assert_string_equal(v.error, w.error);
	assert_ok(push_answer_print(&t->read, &w));
}

static void admin_verdict(struct rng *rng, struct texts *t)
{
	struct admin_answer v = {.ok = coin(rng)}, w;

	any_text(rng, v.error, sizeof(v.error));
	assert_filled(v, FIELD(ok), FIELD(error));
	assert_ok(admin_answer_print(&t->meant, &v));
	assert_ok(admin_answer_parse(buf_bytes(&t->meant), &w));
	assert_int_equal(v.ok, w.ok);
	assert_string_equal(v.error, w.error);
	assert_ok(admin_answer_print(&t->read, &w));
}

static void admin_proof(struct rng *rng, struct texts *t)
{
	struct admin_proof v = {.peer = any_peer(rng), .role = ADMIN_ROLE, .valid_from = any_time(rng), .valid_to = any_time(rng),
		.sig = any_signature(rng)}, w;

	any_word(rng, v.cluster_id, CLUSTER_ID_MAX);
	assert_filled(v, FIELD(cluster_id), FIELD(peer), FIELD(role), FIELD(valid_from), FIELD(valid_to),
		FIELD(sig));
	assert_ok(admin_proof_print(&t->meant, &v));
	assert_ok(admin_proof_parse(buf_bytes(&t->meant), &w));
	assert_string_equal(v.cluster_id, w.cluster_id);
	assert_string_equal(v.role, w.role);
	assert_true(peer_id_eq(&v.peer, &w.peer) && is_same_time(v.valid_from, w.valid_from) &&
		    is_same_time(v.valid_to, w.valid_to) && is_same_signature(&v.sig, &w.sig));
	assert_ok(admin_proof_print(&t->read, &w));
}

static json_t *loaded(const struct buf *text)
{
	json_t *o = json_loadb((const char *)text->data, text->len, 0, NULL);

	assert_non_null(o);
	return o;
}

static void reset(struct rng *rng, struct texts *t)
{
	struct reset v = {.number = 1 + (int64_t)rng_below(rng, RESET_NUMBER_MAX), .from = any_time(rng),
		.void_count = rng_below(rng, RESET_VOID_MAX + 1), .sig = any_signature(rng)}, w;
	json_t *o;

	v.until = wall_add_sec(v.from, (int64_t)rng_below(rng, 1000));
	rng_fill(rng, v.voided, v.void_count * RESET_VOID_BYTES);
	assert_filled(v, FIELD(number), FIELD(from), FIELD(until), FIELD(void_count), FIELD(voided),
		FIELD(sig));
	assert_ok(reset_print(&t->meant, &v));
	o = loaded(&t->meant);
	assert_ok(reset_from_json(o, &w));
	json_decref(o);
	assert_true(v.number == w.number && is_same_time(v.from, w.from) && is_same_time(v.until, w.until) &&
		    v.void_count == w.void_count && is_same_signature(&v.sig, &w.sig));
	assert_memory_equal(v.voided, w.voided, sizeof(v.voided));
	assert_ok(reset_print(&t->read, &w));
}

static void chain(struct rng *rng, struct texts *t)
{
	struct chain v = {.is_given = true, .is_first = coin(rng), .sig = any_signature(rng)}, w;
	json_t *o;

	if (!v.is_first) {
		rng_fill(rng, v.prev, sizeof(v.prev));
		v.before_count = rng_below(rng, CHAIN_BEFORE_MAX + 1);
		rng_fill(rng, v.before, v.before_count * CHAIN_BEFORE_BYTES);
	}
	assert_filled(v, FIELD(is_given), FIELD(is_first), FIELD(prev), FIELD(before_count), FIELD(before),
		FIELD(sig));
	assert_ok(chain_print(&t->meant, &v));
	o = loaded(&t->meant);
	assert_ok(chain_from_json(o, &w));
	json_decref(o);
	assert_true(w.is_given && v.is_first == w.is_first && v.before_count == w.before_count && is_same_signature(&v.sig, &w.sig));
	assert_memory_equal(v.prev, w.prev, sizeof(v.prev));
	assert_memory_equal(v.before, w.before, sizeof(v.before));
	assert_ok(chain_print(&t->read, &w));
}

static struct heartbeat any_heartbeat(struct rng *rng)
{
	struct heartbeat h = {.peer = any_peer(rng), .ts = any_time(rng), .sig = {.form = SIGNATURE_GIVEN}};

	rng_fill(rng, h.sig.at, sizeof(h.sig.at));
	any_word(rng, h.cluster_id, CLUSTER_ID_MAX);
	return h;
}

static void assert_same_heartbeat(const struct heartbeat *a, const struct heartbeat *b)
{
	assert_string_equal(a->cluster_id, b->cluster_id);
	assert_true(peer_id_eq(&a->peer, &b->peer) && is_same_time(a->ts, b->ts) && is_same_signature(&a->sig, &b->sig));
	assert_true(a->list == b->list && a->instance == b->instance && a->is_restored == b->is_restored);
}

static void heartbeat(struct rng *rng, struct texts *t)
{
	struct heartbeat v = any_heartbeat(rng), w;

	v.list = coin(rng) ? (uint32_t)rng_u64(rng) : 0;
	v.instance = coin(rng) ? (uint32_t)rng_u64(rng) : 0;
	v.is_restored = coin(rng);
	assert_filled(v, FIELD(cluster_id), FIELD(peer), FIELD(ts), FIELD(sig), FIELD(list), FIELD(instance),
		FIELD(is_restored));
	assert_ok(heartbeat_print(&t->meant, &v));
	assert_ok(heartbeat_parse(buf_bytes(&t->meant), &w, NULL));
	assert_same_heartbeat(&v, &w);
	assert_ok(heartbeat_print(&t->read, &w));
}

static void put_digest(struct buf *out, const struct digest *d)
{
	assert_ok(digest_begin(out));
	for (size_t i = 0; i < d->count; i++)
		assert_ok(digest_add(out, &d->beats[i], 100));
	assert_ok(d->is_suspicion ? digest_end_suspected(out) : digest_end(out));
}

static void digest(struct rng *rng, struct texts *t)
{
	struct heartbeat beats[8] = {0};
	struct digest v = {.count = rng_below(rng, 9), .beats = beats, .is_suspicion = coin(rng)}, w;

	for (size_t i = 0; i < v.count; i++)
		beats[i] = any_heartbeat(rng);
	assert_filled(v, FIELD(count), FIELD(beats), FIELD(is_suspicion), LOCAL_FIELD(skipped));
	put_digest(&t->meant, &v);
	assert_ok(digest_parse(buf_bytes(&t->meant), 100, &w));
	assert_true(w.count == v.count && w.skipped == 0 && w.is_suspicion == v.is_suspicion);
	for (size_t i = 0; i < v.count; i++)
		assert_same_heartbeat(&beats[i], &w.beats[i]);
	put_digest(&t->read, &w);
	digest_deinit(&w);
}

static void metadata(struct rng *rng, struct texts *t)
{
	uint8_t who = (uint8_t)rng_below(rng, 256);
	struct key_pair key = person(who);
	char name[20], value[20];
	struct metadata v = {.peer = person_id(who), .seq = 1 + rng_below(rng, UINT64_C(1) << 62), .leaves = coin(rng),
		.cannot_vote = coin(rng), .start_obstacle = rng_below(rng, 8),
		.drained_sec = coin(rng) ? any_time(rng).sec : 0, .slow_sync_ms = (int64_t)rng_below(rng, 30000),
		.protocol = rng_below(rng, 6), .tag_count = coin(rng)}, w;

	any_name(rng, name, sizeof(name) - 1);
	any_word(rng, value, sizeof(value) - 1);
	v.name = coin(rng) ? bytes_str(name) : BYTES_NONE;
	v.version = coin(rng) ? BYTES_LIT("1.2.3") : BYTES_NONE;
	v.tags[0] = (struct metadata_tag){bytes_str(name), bytes_str(value)};
	v.system_keys = bytes_str(coin(rng) ? value : "");
	v.drained_by = coin(rng) ? BYTES_LIT("by alice") : BYTES_NONE;
	assert_filled(v, FIELD(peer), FIELD(seq), FIELD(name), FIELD(version), FIELD(drained_sec), FIELD(drained_by),
		FIELD(leaves), FIELD(cannot_vote), FIELD(start_obstacle),
		FIELD(slow_sync_ms), FIELD(system_keys), FIELD(protocol), FIELD(tag_count), FIELD(tags));
	assert_ok(metadata_seal(&t->meant, &key, &v));
	assert_ok(metadata_open(buf_bytes(&t->meant), &w));
	assert_true(peer_id_eq(&v.peer, &w.peer) && v.seq == w.seq && v.drained_sec == w.drained_sec &&
		    v.cannot_vote == w.cannot_vote && v.start_obstacle == w.start_obstacle &&
		    v.leaves == w.leaves && v.slow_sync_ms == w.slow_sync_ms && v.tag_count == w.tag_count);
	assert_bytes(v.name, w.name);
	assert_bytes(v.version, w.version);
	assert_bytes(v.drained_by, w.drained_by);
	for (size_t i = 0; i < v.tag_count; i++) {
		assert_bytes(v.tags[i].key, w.tags[i].key);
		assert_bytes(v.tags[i].value, w.tags[i].value);
	}
	assert_int_equal(v.protocol, w.protocol);
	assert_bytes(v.system_keys, w.system_keys);
	assert_ok(metadata_seal(&t->read, &key, &w));
}

static void put_peers(struct buf *out, const struct peers *p)
{
	assert_ok(p->has_metadata ? peers_begin_metadata(out) : peers_begin(out));
	for (size_t i = 0; i < p->count + p->metadata_count; i++)
		assert_ok(peers_add(out, peers_at(p, i)));
	assert_ok(p->has_metadata ? peers_end_metadata(out, p->held) : peers_end(out));
}

static void peer_records(struct rng *rng, struct texts *t)
{
	uint8_t envelopes[10][200];
	size_t ends[10];
	struct peers v = {.has_metadata = coin(rng), .ends = ends}, w;

	*(v.has_metadata ? &v.metadata_count : &v.count) = rng_below(rng, 11);
	v.held = v.has_metadata ? rng_u64(rng) : 0;
	rng_fill(rng, envelopes, sizeof(envelopes));
	for (size_t i = 0; i < v.count + v.metadata_count; i++) {
		size_t len = PEERS_ENVELOPE_BYTES_MIN + rng_below(rng, 100);

		assert_ok(buf_put(&v.bytes, bytes_of(envelopes[i], len)));
		ends[i] = v.bytes.len;
	}
	assert_filled(v, FIELD(count), FIELD(metadata_count), FIELD(has_metadata), FIELD(held), FIELD(ends),
		FIELD(bytes), LOCAL_FIELD(skipped));
	put_peers(&t->meant, &v);
	assert_ok(peers_parse(buf_bytes(&t->meant), &w));
	assert_true(w.count == v.count && w.metadata_count == v.metadata_count &&
		w.has_metadata == v.has_metadata && w.held == v.held &&
		    w.skipped == 0);
	assert_bytes(buf_bytes(&v.bytes), buf_bytes(&w.bytes));
	put_peers(&t->read, &w);
	peers_deinit(&w);
	buf_deinit(&v.bytes);
}

static void invitation(struct rng *rng, struct texts *t)
{
	struct invite_request requests[3];
	struct invite v = {.key = person_public((uint8_t)rng_below(rng, 256)), .from = any_time(rng),
		.uses = 1 + (unsigned)rng_below(rng, INVITE_USES_MAX), .by = any_peer(rng), .revoked = coin(rng),
		.request_count = rng_below(rng, 4), .requests = requests, .is_non_voting = coin(rng)};
	const struct invite *at = &v, *read;
	struct invite_list w;

	v.from.nsec = 0;
	v.until = wall_add_sec(v.from, 1 + (int64_t)rng_below(rng, INVITE_SEC_MAX));
	v.sig = (struct signature){.form = SIGNATURE_GIVEN};
	rng_fill(rng, v.sig.at, sizeof(v.sig.at));
	any_word(rng, v.cluster_id, CLUSTER_ID_MAX);
	if (coin(rng))
		strcpy(v.tags, "role=db,zone=fra1");
	for (size_t i = 0; i < v.request_count; i++) {
		requests[i] = (struct invite_request){
			.peer = any_peer(rng), .at = any_time(rng), .sig = v.sig, .admitted = coin(rng)};
		any_name(rng, requests[i].name, 20);
		assert_filled(requests[i], FIELD(peer), FIELD(at), FIELD(sig), FIELD(name), FIELD(admitted),
			LOCAL_FIELD(lacks_key));
	}
	assert_filled(v, FIELD(cluster_id), FIELD(key), FIELD(from), FIELD(until), FIELD(uses), FIELD(tags),
		FIELD(by), FIELD(sig), FIELD(revoked), FIELD(request_count), FIELD(requests), FIELD(is_non_voting));
	assert_ok(invite_list_print(&t->meant, &at, 1));
	assert_ok(invite_list_parse(buf_bytes(&t->meant), &w));
	assert_int_equal(w.count, 1);
	read = &w.at[0];
	assert_string_equal(v.cluster_id, read->cluster_id);
	assert_string_equal(v.tags, read->tags);
	assert_int_equal(v.is_non_voting, read->is_non_voting);
	assert_true(is_same_time(v.from, read->from) && is_same_time(v.until, read->until) && v.uses == read->uses &&
		    peer_id_eq(&v.by, &read->by) && v.revoked == read->revoked &&
		    v.request_count == read->request_count);
	assert_memory_equal(&v.key, &read->key, sizeof(v.key));
	assert_true(is_same_signature(&v.sig, &read->sig));
	for (size_t i = 0; i < v.request_count; i++) {
		const struct invite_request *k = &read->requests[i];

		assert_string_equal(requests[i].name, k->name);
		assert_true(peer_id_eq(&requests[i].peer, &k->peer) && is_same_time(requests[i].at, k->at) &&
			    is_same_signature(&requests[i].sig, &k->sig) && requests[i].admitted == k->admitted);
	}
	assert_ok(invite_list_print(&t->read, &read, 1));
	invite_list_deinit(&w);
}

static void equivocation(struct rng *rng, struct texts *t)
{
	unsigned count = 1 + (unsigned)rng_below(rng, 10);
	struct snapshot one = snapshot_of("2026-02-21T11:11:01Z", count), other = snapshot_of("2026-02-21T11:11:01Z", count + 1);
	struct evidence w;

	assert_ok(evidence_print(&t->meant, &one, &other));
	assert_ok(evidence_parse(buf_bytes(&t->meant), &w));
	assert_true(snapshot_cmp(&w.a, &one) == 0 || snapshot_cmp(&w.a, &other) == 0);
	assert_ok(evidence_print(&t->read, &w.b, &w.a));
	evidence_deinit(&w);
	snapshot_deinit(&one);
	snapshot_deinit(&other);
}

static void draft(struct rng *rng, struct texts *t)
{
	struct draft v = {.has_base = coin(rng)}, w;
	unsigned count = 1 + (unsigned)rng_below(rng, 10);

	any_word(rng, v.cluster_id, CLUSTER_ID_MAX);
	if (v.has_base)
		v.base = any_stamp(rng);
	v.base.reset = 0; /* only the base snapshot carries it */
	v.has_snapshot = v.has_base && coin(rng);
	if (v.has_snapshot) {
		v.snapshot = snapshot_of("2026-02-21T11:11:01Z", count);
		v.snapshot.reset = (struct reset){.number = 1 + (int64_t)rng_below(rng, RESET_NUMBER_MAX),
			.from = v.snapshot.issued_at, .until = v.snapshot.issued_at, .sig = v.snapshot.sig};
		v.base = snapshot_stamp(&v.snapshot);
		memcpy(v.cluster_id, v.snapshot.cluster_id, sizeof(v.cluster_id));
	}
	if (coin(rng))
		v.issuer = any_peer(rng);
	for (unsigned i = 0; i < count; i++) {
		struct peer_id member = person_id((uint8_t)(0x11 + i));

		assert_ok(member_list_add(&v.members, &member));
	}
	if (coin(rng))
		v.description = json_pack("{s:{}}", "services");
	assert_filled(v, FIELD(cluster_id), FIELD(has_base), FIELD(base.reset), FIELD(base.issued_at),
		FIELD(base.hash), FIELD(has_snapshot), FIELD(snapshot), FIELD(issuer), FIELD(members), FIELD(description));
	assert_ok(draft_print(&t->meant, &v));
	assert_ok(draft_parse(buf_bytes(&t->meant), &w, NULL, NULL));
	assert_string_equal(v.cluster_id, w.cluster_id);
	assert_true(v.has_base == w.has_base && peer_id_eq(&v.issuer, &w.issuer) && v.members.count == w.members.count);
	assert_int_equal(v.has_snapshot, w.has_snapshot);
	assert_true(!v.has_base || snapshot_stamp_cmp(&v.base, &w.base) == 0);
	for (size_t i = 0; i < v.members.count; i++)
		assert_true(peer_id_eq(&v.members.peers[i], &w.members.peers[i]));
	assert_ok(draft_print(&t->read, &w));
	draft_deinit(&v);
	draft_deinit(&w);
}

#define KINDS(X)                                                                                            \
	X(indirect_probe) X(suspicion) X(restart) X(lease_question) X(lease_vote) X(history_page)           \
	X(push_verdict) X(admin_verdict) X(admin_proof) X(reset) X(chain) X(digest) X(peer_records) X(invitation) \
	X(equivocation) X(draft) X(heartbeat) X(metadata)

BOTH_WAYS_TESTS(KINDS)
