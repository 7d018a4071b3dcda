/* SPDX-License-Identifier: Apache-2.0 */
/* registry_users.c: keeps the users of a pause or stop who ask on different servers at the same moment.
 *
 * Only one of their records wins. Each record therefore says which earlier ones its writer had seen, and the writer of
 * one that loses unseen adds its users to the winner. */
#include <string.h>

#include "proto/base/text.h"
#include "proto/service/registry/registry_private.h"

#define WRITERS_MAX 16  /* a record then counts all earlier ones as seen */
#define ALL_WRITERS "*" /* in place of a peer ID */

static uint64_t read_seq(const json_t *seen, const char *writer)
{
	const json_int_t seq = json_integer_value(json_object_get(seen, writer));

	return seq > 0 ? (uint64_t)seq : 0;
}

static void raise_seq(json_t *seen, const char *writer, uint64_t seq)
{
	if (seq > read_seq(seen, writer))
		json_object_set_new(seen, writer, json_integer((json_int_t)seq));
}

/* The number of the last record by `writer` that has gone into `record`. */
static uint64_t find_seen(const struct record *record, const struct peer_id *writer)
{
	char id[PEER_ID_TEXT_SIZE];
	uint64_t seq, common;

	if (!record->seen) /* a tombstone, or by an older release */
		return record->seq;
	if (peer_id_eq(&record->peer, writer))
		return record->seq;
	seq = read_seq(record->seen, peer_id_text(writer, id));
	common = read_seq(record->seen, ALL_WRITERS);
	return seq > common ? seq : common;
}

static void add_seen(json_t *seen, const struct record *record)
{
	char id[PEER_ID_TEXT_SIZE];
	const char *writer;
	json_t *seq;

	json_object_foreach (record->seen, writer, seq)
		if (strlen(writer) < sizeof(id))
			raise_seq(seen, writer, read_seq(record->seen, writer));
	raise_seq(seen, peer_id_text(&record->peer, id), record->seq);
	if (record->seen && json_object_size(seen) <= WRITERS_MAX)
		return;
	json_object_clear(seen);
	raise_seq(seen, ALL_WRITERS, record->seq);
}

int registry_publish_request(struct registry *r, struct record draft, mono_t now)
{
	const struct registry_entry *old = registry_find_entry(registry_find_service(r, draft.name), draft.kind, NULL);
	int err;

	draft.seen = draft.seen ? json_incref(draft.seen) : json_object();
	if (old)
		add_seen(draft.seen, &old->record);
	err = registry_publish(r, draft, now, now);
	json_decref(draft.seen);
	return err;
}

/* A stop that returned after a later start would be an outage, but a pause interrupts nothing. */
static bool may_return(const struct record *own, const struct record *winner)
{
	if (winner->is_removed)
		return false;
	return own->kind == RECORD_PAUSE ? own->is_paused : own->is_stopped && winner->is_stopped;
}

bool registry_restore_users(struct registry *r, const struct record *own, const struct record *winner, mono_t now)
{
	const bool has_ended = !winner->is_paused && !winner->is_stopped;
	struct author_list theirs = {""}, next = {""};
	struct record draft = *own;
	struct bytes rest = bytes_str(own->author ? own->author : "");
	struct peer_id server = r->self;
	char text[AUTHOR_TEXT_SIZE];
	bool is_changed = false;
	struct author user;

	if (!peer_id_eq(&own->peer, &r->self) || !may_return(own, winner))
		return false;
	if (!registry_may_operate(r, own->name, &r->self))
		return false;
	(void)text_copy(theirs.text, sizeof(theirs.text), bytes_str(winner->author ? winner->author : ""));
	if (!has_ended)
		next = theirs;
	while (author_list_next(&rest, &user, &server)) {
		if (find_seen(winner, &server) >= find_seen(own, &server))
			continue;
		if (author_list_has(&theirs, author_write(user, text))) /* also the user who has ended it */
			continue;
		is_changed |= author_list_join(&next, text, &server);
	}
	if (!is_changed)
		return false;
	draft.seq = winner->seq + 1;
	draft.author = next.text;
	draft.seen = json_object();
	add_seen(draft.seen, winner);
	is_changed = registry_publish_request(r, draft, now) == 0;
	json_decref(draft.seen);
	return is_changed;
}
