/* SPDX-License-Identifier: Apache-2.0 */
/* prekey_secrets.c: creates, publishes and deletes the prekeys of this node (proto/messages/prekeys.h). */
#include <sodium.h>
#include <stdlib.h>

#include "daemon/io/thread_pool.h"
#include "daemon/io/rng_sodium.h"
#include "daemon/messages/messenger_private.h"
#include "proto/messages/prekeys.h"

#define SECRETS_MAX 2000 /* beyond this no one-time keys are created, and senders use the fallback key */
#define MAILBOX_MAX 1000 /* the same limit for the unused keys that one mailbox node of this node has got */
#define MEMBER_MAX  200  /* and for any other member, so that no single member can use up SECRETS_MAX */
#define EXPIRED_MAX 500  /* keys deleted per maintenance; the rest follow a minute later */
#define TIME_BYTES  8

/* On disk: the pair, `since_ms` in little-endian order, and then the peer ID of the mailbox node (MSGDB_RECORD_SECRET)
 * or one byte that is 1 for a retired key (MSGDB_RECORD_FALLBACK). */
struct secret {
	struct seal_secret pair;
	enum prekey_kind kind;
	int64_t since_ms;
	struct peer_id mailbox; /* the node that got this one-time key */
	UT_hash_handle hh;
};

struct secrets {
	struct messenger *m;
	struct secret *all;
	struct secret *fallback;                    /* the current one, or NULL */
	struct peer_id informed[MAILBOX_NODES_MAX]; /* the mailbox nodes that have got it since this process started */
	unsigned loading;                           /* outstanding database queries */
	bool has_failed;                            /* the keys could not be loaded; the next maintenance tries again */
	bool is_active;                             /* this node uses messages, so it publishes keys */
	bool is_generating;
	bool is_closed; /* on_generated() frees this struct */
};

/* ---- storage ---- */

static struct secret *find_secret(const struct secrets *s, const struct seal_key *key)
{
	struct secret *found;

	HASH_FIND(hh, s->all, key, sizeof(*key), found);
	return found;
}

static struct secret *add_secret(struct secrets *s, const struct secret *from)
{
	struct secret *k = xcalloc(1, sizeof(*k));

	*k = *from;
	HASH_ADD(hh, s->all, pair.key, sizeof(k->pair.key), k);
	if (k->kind == PREKEY_KIND_FALLBACK)
		s->fallback = k;
	return k;
}

static void free_secret(struct secret *k)
{
	sodium_memzero(k, sizeof(*k));
	free(k);
}

static void write_record(struct secrets *s, const struct secret *k, struct bytes record)
{
	msgdb_put_record(s->m->msgdb, k->kind == PREKEY_KIND_ONE_TIME ? MSGDB_RECORD_SECRET : MSGDB_RECORD_FALLBACK,
		bytes_of(k->pair.key.at, sizeof(k->pair.key.at)), record, NULL, NULL);
}

static void delete_secret(struct secrets *s, struct secret *k)
{
	write_record(s, k, BYTES_NONE);
	HASH_DEL(s->all, k);
	free_secret(k);
}

static void store_secret(struct secrets *s, const struct secret *k)
{
	uint8_t record[sizeof(k->pair) + TIME_BYTES + sizeof(k->mailbox.at)];
	size_t len = sizeof(k->pair);

	memcpy(record, &k->pair, len);
	for (int i = 0; i < TIME_BYTES; i++)
		record[len++] = (uint8_t)((uint64_t)k->since_ms >> (8 * i));
	if (k->kind == PREKEY_KIND_ONE_TIME) {
		memcpy(record + len, k->mailbox.at, k->mailbox.len);
		len += k->mailbox.len;
	} else {
		record[len++] = k->kind == PREKEY_KIND_RETIRED;
	}
	write_record(s, k, bytes_of(record, len));
	sodium_memzero(record, sizeof(record));
}

static void load_secret(struct secrets *s, struct bytes record)
{
	struct secret k = {.kind = PREKEY_KIND_ONE_TIME};
	size_t head = sizeof(k.pair) + TIME_BYTES;

	if (record.len == head + 1)
		k.kind = record.at[head] || s->fallback ? PREKEY_KIND_RETIRED : PREKEY_KIND_FALLBACK;
	else if (record.len <= head || peer_id_from_bytes(bytes_from(record, head), &k.mailbox))
		return; /* written by a later version */
	memcpy(&k.pair, record.at, sizeof(k.pair));
	for (int i = 0; i < TIME_BYTES; i++)
		k.since_ms |= (int64_t)((uint64_t)record.at[sizeof(k.pair) + (size_t)i] << (8 * i));
	if (!find_secret(s, &k.pair.key))
		(void)add_secret(s, &k);
	sodium_memzero(&k, sizeof(k));
}

static void on_loaded(void *arg, const struct msgdb_result *a)
{
	struct secrets *s = arg;

	s->loading--;
	s->has_failed |= a->err != 0;
	for (size_t i = 0; i < a->count; i++)
		load_secret(s, a->rows[i].raw);
}

static void load_secrets(struct secrets *s)
{
	s->has_failed = false;
	s->loading = 2;
	msgdb_list_records(s->m->msgdb, MSGDB_RECORD_SECRET, on_loaded, s);
	msgdb_list_records(s->m->msgdb, MSGDB_RECORD_FALLBACK, on_loaded, s);
}

bool secrets_are_loaded(const struct secrets *s)
{
	return !s->loading && !s->has_failed;
}

const struct seal_secret *secrets_find(const struct secrets *s, const struct seal_key *key)
{
	const struct secret *k = find_secret(s, key);

	return k ? &k->pair : NULL;
}

void secrets_consume(struct secrets *s, const struct seal_key *key)
{
	struct secret *k = find_secret(s, key);

	if (k && k->kind == PREKEY_KIND_ONE_TIME)
		delete_secret(s, k);
}

/* ---- publishing ---- */

static void rotate_fallback(struct secrets *s)
{
	struct secret k = {.kind = PREKEY_KIND_FALLBACK, .since_ms = messenger_unix_ms(s->m)};

	if (s->fallback) {
		s->fallback->kind = PREKEY_KIND_RETIRED;
		s->fallback->since_ms = k.since_ms;
		store_secret(s, s->fallback);
	}
	seal_secret_generate(rng_system(), &k.pair);
	store_secret(s, add_secret(s, &k));
	sodium_memzero(&k, sizeof(k));
	memset(s->informed, 0, sizeof(s->informed));
}

static bool is_informed(const struct secrets *s, const struct peer_id *mailbox)
{
	for (size_t i = 0; i < MAILBOX_NODES_MAX; i++)
		if (peer_id_eq(&s->informed[i], mailbox))
			return true;
	return false;
}

/* The database writes in order, so the secrets are on disk before the message that publishes them. */
static void publish_keys(struct secrets *s, const struct peer_id *mailbox, struct seal_keys *keys)
{
	if (!s->fallback)
		rotate_fallback(s);
	keys->of = *swarm_self(s->m->o.swarm);
	keys->has_fallback = true;
	seal_sign_fallback_key(s->m->o.identity, &s->fallback->pair.key, &keys->fallback);
	forwarder_send_keys(s->m->forwarder, mailbox, keys);
	if (is_informed(s, mailbox))
		return;
	memmove(&s->informed[1], &s->informed[0], sizeof(s->informed) - sizeof(s->informed[0]));
	s->informed[0] = *mailbox;
}

static size_t count_one_time_keys(const struct secrets *s, const struct peer_id *mailbox)
{
	size_t count = 0;

	for (const struct secret *k = s->all; k; k = k->hh.next)
		count += k->kind == PREKEY_KIND_ONE_TIME && peer_id_eq(&k->mailbox, mailbox);
	return count;
}

/* Generating and signing a batch takes several milliseconds, so it runs on the thread pool. */
struct batch {
	struct secrets *owner;
	struct peer_id mailbox;
	const struct key_pair *identity;
	struct seal_secret pairs[SEALED_KEYS_MAX];
	struct seal_keys keys;
};

static void generate_batch(void *arg)
{
	struct batch *b = arg;

	for (size_t i = 0; i < SEALED_KEYS_MAX; i++) {
		seal_secret_generate(rng_system(), &b->pairs[i]);
		seal_sign_one_time_key(b->identity, &b->pairs[i].key, &b->keys.keys[b->keys.count++]);
	}
}

static void on_generated(void *arg)
{
	struct batch *b = arg;
	struct secrets *s = b->owner;

	s->is_generating = false;
	if (s->is_closed) {
		free(s);
	} else {
		/* Older keys would stay in the stock below these, and be handed out after they have expired here. */
		b->keys.replaces_stock = true;
		for (size_t i = 0; i < SEALED_KEYS_MAX; i++) {
			struct secret k = {.pair = b->pairs[i],
				.kind = PREKEY_KIND_ONE_TIME,
				.since_ms = messenger_unix_ms(s->m),
				.mailbox = b->mailbox};

			store_secret(s, add_secret(s, &k));
			sodium_memzero(&k, sizeof(k));
		}
		publish_keys(s, &b->mailbox, &b->keys);
		secrets_supply(s);
	}
	sodium_memzero(b, sizeof(*b));
	free(b);
}

static bool has_room_for_batch(const struct secrets *s, const struct peer_id *requester)
{
	struct peer_id mailboxes[MAILBOX_NODES_MAX];
	size_t count = forwarder_find_mailboxes(s->m->forwarder, swarm_self(s->m->o.swarm), mailboxes),
	       limit = MEMBER_MAX;

	for (size_t i = 0; i < count; i++)
		if (peer_id_eq(&mailboxes[i], requester))
			limit = MAILBOX_MAX;
	return HASH_COUNT(s->all) + SEALED_KEYS_MAX <= SECRETS_MAX &&
	       count_one_time_keys(s, requester) + SEALED_KEYS_MAX <= limit;
}

bool secrets_replenish(struct secrets *s, const struct peer_id *mailbox)
{
	struct batch *b;

	if (s->is_generating)
		return false;
	if (!has_room_for_batch(s, mailbox)) {
		publish_keys(s, mailbox, &(struct seal_keys){0});
		return true;
	}
	s->is_generating = true;
	b = xcalloc(1, sizeof(*b));
	b->owner = s;
	b->mailbox = *mailbox;
	b->identity = s->m->o.identity;
	thread_pool_run(s->m->o.loop, generate_batch, on_generated, b);
	return true;
}

void secrets_supply(struct secrets *s)
{
	struct peer_id mailboxes[MAILBOX_NODES_MAX];
	size_t count = 0;

	if (s->is_active && secrets_are_loaded(s))
		count = forwarder_find_mailboxes(s->m->forwarder, swarm_self(s->m->o.swarm), mailboxes);
	for (size_t i = 0; i < count && !s->is_generating; i++)
		if (count_one_time_keys(s, &mailboxes[i]) < PREKEY_STOCK_LOW && has_room_for_batch(s, &mailboxes[i]))
			(void)secrets_replenish(s, &mailboxes[i]);
		else if (!is_informed(s, &mailboxes[i]))
			publish_keys(s, &mailboxes[i], &(struct seal_keys){0});
}

static size_t list_expired_keys(const struct secrets *s, struct seal_key ret[EXPIRED_MAX])
{
	int64_t now_ms = messenger_earliest_ms(s->m);
	size_t count = 0;

	for (const struct secret *k = s->all; k && count < EXPIRED_MAX; k = k->hh.next)
		if (k->kind != PREKEY_KIND_FALLBACK && prekey_has_expired(k->kind, k->since_ms, now_ms))
			ret[count++] = k->pair.key;
	return count;
}

void secrets_maintain(struct secrets *s)
{
	int64_t now_ms = messenger_unix_ms(s->m);
	struct seal_key expired[EXPIRED_MAX];
	size_t count;

	s->is_active = true;
	if (s->has_failed && !s->loading)
		load_secrets(s);
	if (!secrets_are_loaded(s))
		return;
	count = list_expired_keys(s, expired);
	for (size_t i = 0; i < count; i++) {
		struct secret *k = find_secret(s, &expired[i]);

		if (k)
			delete_secret(s, k);
	}
	if (s->fallback && prekey_has_expired(PREKEY_KIND_FALLBACK, s->fallback->since_ms, now_ms))
		rotate_fallback(s);
	secrets_supply(s);
}

struct secrets *secrets_new(struct messenger *m)
{
	struct secrets *s = xcalloc(1, sizeof(*s));

	s->m = m;
	if (msgdb_exists(m->msgdb))
		load_secrets(s);
	return s;
}

void secrets_free(struct secrets *s)
{
	struct secret *k = s->all, *next;

	HASH_CLEAR(hh, s->all); /* frees only the table; the items stay linked */
	for (; k; k = next) {
		next = k->hh.next;
		free_secret(k);
	}
	s->is_closed = true;
	if (!s->is_generating)
		free(s);
}
