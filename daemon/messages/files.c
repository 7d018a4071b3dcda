/* SPDX-License-Identifier: Apache-2.0 */
/* files.c: decides about incoming offers, applies the quotas, and starts downloads in the order of the offers. */
#include "daemon/messages/files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/io/thread_pool.h"
#include "daemon/messages/files_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/messages/outcome.h"
#include "proto/p2pos/protocols.h"

#define DIR_MODE 0750

void files_start_job(struct files *f, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
	f->jobs++;
	thread_pool_run(f->o.loop, work, done, arg);
}

bool files_finish_job(struct files *f)
{
	f->jobs--;
	if (!f->is_closed)
		return true;
	if (f->jobs == 0)
		free(f);
	return false;
}

void files_spool_path(const struct files *f, const struct file_hash *root, char to[FILES_PATH_MAX])
{
	char text[FILE_HASH_TEXT_SIZE];

	(void)snprintf(to, FILES_PATH_MAX, "%s/" FILES_SPOOL_DIR "/%s", f->o.dir, file_hash_text(root, text));
}

void files_part_path(const struct files *f, const struct message_id *id, char to[FILES_PATH_MAX])
{
	char text[MESSAGE_ID_TEXT_SIZE];

	(void)snprintf(to, FILES_PATH_MAX, "%s/.%s.part", f->inbox, message_id_text(id, text));
}

int files_make_dir(const char *path)
{
	return mkdir(path, DIR_MODE) == 0 || errno == EEXIST ? 0 : P2P_ERR_STORAGE;
}

int64_t files_unix_ms(const struct files *f)
{
	return messenger_unix_ms(f->o.messenger);
}

uint64_t files_find_member_conn(const struct files *f, const struct peer_id *peer)
{
	return core_is_member(f->o.core, peer) ? swarm_find(f->o.swarm, peer) : 0;
}

/* ---- ending offers ---- */

/* Marks a message as finished, without sending a read receipt. */
static void close_message(struct files *f, const struct message_id *id, bool is_out, const struct peer_id *peer)
{
	const struct msgdb_mark mark = {
		.id = *id, .peer = *peer, .is_out = is_out, .state = MSGDB_READ, .now_ms = files_unix_ms(f)};

	msgdb_mark(messenger_db(f->o.messenger), &mark, NULL, NULL);
}

static void on_reason_stored(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err; /* the peer then only sees that the transfer does not proceed */
	(void)id;
}

void files_send_reason(struct files *f, const struct message_id *id, const struct peer_id *to, const char *why)
{
	const struct message m = {.to = *to,
		.topic = BYTES_LIT(FILE_TOPIC),
		.body = bytes_str(why),
		.is_reply = true,
		.in_reply_to = *id};

	(void)messenger_send(f->o.messenger, &m, MESSAGE_LIFE_MS_DEFAULT, true, on_reason_stored, NULL);
}

static size_t find_accepted(const struct files *f, const struct message_id *id)
{
	size_t i = 0;

	while (i < f->accepted_count && !message_id_eq(&f->accepted[i], id))
		i++;
	return i;
}

static void on_record_deleted(void *arg, const struct msgdb_result *a)
{
	(void)arg;
	(void)a; /* a leftover record is harmless */
}

void files_clear_accepted(struct files *f, const struct message_id *id)
{
	size_t i = find_accepted(f, id);

	if (i == f->accepted_count)
		return;
	f->accepted[i] = f->accepted[--f->accepted_count];
	msgdb_put_record(messenger_db(f->o.messenger), MSGDB_RECORD_FILE, bytes_of(id->at, sizeof(id->at)), BYTES_NONE,
		on_record_deleted, NULL);
}

void files_refuse(struct files *f, const struct message_id *id, const struct peer_id *from,
	const struct file_offer *offer, const char *why)
{
	const struct files_event event = {.kind = FILES_REFUSED, .id = id, .peer = from, .offer = offer, .why = why};

	/* `name` is a released key. It has the file's name only if the peer has none. */
	log_info("MESSAGE", "file_refused", kv_peer("peer_id", from), kv_text("name", offer->name),
		kv_text("file_name", offer->name), kv_text("reason", why));
	close_message(f, id, false, from);
	files_clear_accepted(f, id);
	files_send_reason(f, id, from, why);
	f->o.on_news(f->o.arg, &event);
}

struct ending {
	struct files *f;
	struct message_id id;
};

/* `is_new` is false if that sender has made no such offer, or if it had already ended. */
static void on_offer_ended(void *arg, const struct msgdb_result *a)
{
	struct ending *o = arg;
	char part[FILES_PATH_MAX];

	if (files_finish_job(o->f) && !a->err && a->is_new) {
		(void)download_cancel(o->f, &o->id);
		files_clear_accepted(o->f, &o->id);
		files_part_path(o->f, &o->id, part);
		(void)unlink(part); /* left by an earlier attempt */
	}
	free(o);
}

/* Closes an incoming offer, cancels its download and deletes its part file. */
static void end_offer(struct files *f, const struct message_id *id, const struct peer_id *from)
{
	const struct msgdb_mark mark = {.id = *id, .peer = *from, .state = MSGDB_READ, .now_ms = files_unix_ms(f)};
	struct ending *o = xcalloc(1, sizeof(*o));

	*o = (struct ending){f, *id};
	f->jobs++;
	msgdb_mark(messenger_db(f->o.messenger), &mark, on_offer_ended, o);
}

void files_decline(
	struct files *f, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer)
{
	end_offer(f, id, from);
	files_refuse(f, id, from, offer, "the recipient declined it");
}

/* Handles a reply with which the peer refuses an offer of this node, or cancels one of its own. */
static void handle_reply(struct files *f, const struct message *m)
{
	close_message(f, &m->id, false, &m->from);
	close_message(f, &m->in_reply_to, true, &m->from);
	end_offer(f, &m->in_reply_to, &m->from);
	spool_schedule_cleanup(f);
}

/* ---- offers ---- */

/* The unfinished offers of one sender. */
struct sender_usage {
	struct peer_id from;
	size_t count;
	uint64_t bytes;
};

struct offer_scan {
	struct files *f;
	struct sender_usage usage[MSGDB_ROWS_MAX];
	size_t count;
	size_t waiting_count; /* of non-members' offers that need approval */
};

static bool reserve_quota(struct offer_scan *l, const struct peer_id *from, uint64_t size)
{
	struct sender_usage *o = l->usage;

	while (o < l->usage + l->count && !peer_id_eq(&o->from, from))
		o++;
	if (o == l->usage + l->count)
		l->usage[l->count++].from = *from;
	if (o->count == FILES_OFFERS_MAX || o->bytes + size > FILES_OFFERED_MAX)
		return false;
	o->count++;
	o->bytes += size;
	return true;
}

static bool needs_approval(const struct files *f, const struct peer_id *from)
{
	switch (f->accept) {
	case FILE_ACCEPT_MEMBERS: return !core_is_member(f->o.core, from);
	case FILE_ACCEPT_CONTACTS: return !core_is_member(f->o.core, from) && !f->o.is_contact(f->o.arg, from);
	case FILE_ACCEPT_ASK: return true;
	case FILE_ACCEPT_OFF: break; /* the offer is refused */
	}
	return false;
}

static void hold_for_approval(struct offer_scan *l, const struct message *m, const struct file_offer *offer)
{
	if (core_is_member(l->f->o.core, &m->from))
		return;
	if (l->waiting_count < FILES_WAITING_MAX)
		l->waiting_count++;
	else
		files_refuse(l->f, &m->id, &m->from, offer,
			"the recipient has too many files that wait to be accepted");
}

/* The sender has deleted the file. Without a reason, the offer would be listed as if the file had arrived. */
static void expire_offer(struct files *f, const struct message *m, const struct file_offer *offer)
{
	end_offer(f, &m->id, &m->from);
	files_refuse(f, &m->id, &m->from, offer, FILES_EXPIRED);
}

static void process_offer(struct offer_scan *l, const struct message *m)
{
	struct files *f = l->f;
	struct file_offer offer = {.name = "?"};
	const bool is_ours = peer_id_eq(&m->from, swarm_self(f->o.swarm)); /* to @all */
	const bool is_accepted = is_ours || find_accepted(f, &m->id) < f->accepted_count;
	const bool is_bad = !m->is_reply && file_offer_read(m, &offer);

	if (m->is_reply)
		handle_reply(f, m);
	else if (m->expires_ms <= messenger_earliest_ms(f->o.messenger) && !download_exists(f, &m->id))
		expire_offer(f, m, &offer);
	else if (is_bad)
		files_refuse(f, &m->id, &m->from, &offer, "its name or size is not allowed");
	else if (!reserve_quota(l, &m->from, offer.size) && !is_accepted && !download_exists(f, &m->id))
		files_refuse(f, &m->id, &m->from, &offer, "the recipient has too many pending files from this sender");
	else if (download_exists(f, &m->id) || (!is_accepted && codes_is_claiming(f, &m->from)))
		return;
	else if (f->accept == FILE_ACCEPT_OFF && !is_accepted)
		files_refuse(f, &m->id, &m->from, &offer,
			"the recipient does not accept files; it can set file.accept to members, contacts or ask");
	else if (needs_approval(f, &m->from) && !is_accepted)
		hold_for_approval(l, m, &offer);
	else if (f->download_count >= FILES_DOWNLOADS_MAX || timer_is_armed(&f->inbox_timer))
		return; /* a later scan starts it */
	else if (!swarm_find(f->o.swarm, &m->from) && !is_ours)
		f->o.on_wanted(f->o.arg, &m->from);
	else
		download_start(f, &m->id, &m->from, &offer);
}

static void on_offers(void *arg, const struct msgdb_result *a)
{
	struct files *f = arg;
	struct offer_scan *l;
	struct message m;

	if (!files_finish_job(f))
		return;
	l = xcalloc(1, sizeof(*l));
	l->f = f;
	f->is_querying = false;
	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &m) == 0)
			process_offer(l, &m);
	free(l);
	if (f->download_count == 0 && !timer_is_armed(&f->inbox_timer))
		f->inbox_errno = 0; /* no offer waits for it any more */
	if (f->must_query_again)
		files_process_offers(f);
}

void files_process_offers(struct files *f)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_UNREAD, .topic = FILE_TOPIC, .limit = MSGDB_ROWS_MAX};

	f->must_query_again = f->is_querying;
	if (f->is_querying)
		return;
	f->is_querying = true;
	f->jobs++;
	msgdb_find(messenger_db(f->o.messenger), &q, on_offers, f);
}

static void on_inbox_retry(void *arg, mono_t now)
{
	(void)now;
	files_process_offers(arg);
}

int files_get_inbox_errno(const struct files *f)
{
	return f->inbox_errno;
}

/* ---- decisions of the user ---- */

int files_accept(struct files *f, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	if (find_accepted(f, id) == f->accepted_count) {
		if (f->accepted_count == FILES_ACCEPTED_MAX)
			return P2P_ERR_FULL;
		f->accepted = xrealloc(f->accepted, (f->accepted_count + 1) * sizeof(*f->accepted));
		f->accepted[f->accepted_count++] = *id;
	}
	msgdb_put_record(messenger_db(f->o.messenger), MSGDB_RECORD_FILE, bytes_of(id->at, sizeof(id->at)),
		bytes_of(id->at, sizeof(id->at)), fn, arg);
	files_process_offers(f);
	return 0;
}

static void on_accepted(void *arg, const struct msgdb_result *a)
{
	struct files *f = arg;

	if (!files_finish_job(f))
		return;
	f->accepted = xrealloc(f->accepted, (f->accepted_count + a->count + 1) * sizeof(*f->accepted));
	for (size_t i = 0; i < a->count; i++)
		if (a->rows[i].raw.len == sizeof(*f->accepted))
			memcpy(&f->accepted[f->accepted_count++], a->rows[i].raw.at, sizeof(*f->accepted));
		else
			codes_load(f, a->rows[i].raw);
	files_process_offers(f);
}

enum files_stage files_stage(const struct files *f, const struct message *offer, uint64_t *ret_stored)
{
	const struct message_id *id = &offer->id;

	if (download_exists(f, id)) {
		*ret_stored = download_get_progress(f, id);
		return FILES_ACTIVE;
	}
	return needs_approval(f, &offer->from) && find_accepted(f, id) == f->accepted_count ? FILES_NEEDS_APPROVAL
											 : FILES_QUEUED;
}

/* ---- lifecycle ---- */

void files_configure(struct files *f, enum file_accept accept, const char *inbox, uint32_t reserve_mib)
{
	f->reserve_max = (uint64_t)reserve_mib << 20;
	f->accept = accept;
	(void)snprintf(
		f->inbox, sizeof(f->inbox), "%s%s%s", *inbox == '/' ? "" : f->o.dir, *inbox == '/' ? "" : "/", inbox);
	if (msgdb_exists(messenger_db(f->o.messenger)))
		files_process_offers(f);
}

/* Reports stay in the history. If they stayed unread, they would fill the queue of the node that sends them. */
static bool is_report(const char *topic)
{
	return strcmp(topic, FILE_STORED_TOPIC) == 0 || strcmp(topic, OUTCOME_TOPIC) == 0;
}

uint64_t files_reserve(const struct files *f)
{
	return f->reserve_max;
}

const char *files_inbox(const struct files *f)
{
	return f->inbox;
}

void files_on_message_event(struct files *f, const struct messenger_event *event)
{
	if (event->kind == MESSENGER_RECEIVED && strcmp(event->topic, FILE_TOPIC) == 0)
		files_process_offers(f);
	else if (event->kind == MESSENGER_RECEIVED && is_report(event->topic))
		close_message(f, &event->id, false, &event->peer);
	else if (event->kind == MESSENGER_READ || event->kind == MESSENGER_DEAD)
		spool_schedule_cleanup(f);
}

void files_on_connect(struct files *f, const struct peer_id *peer)
{
	codes_note_conn(f, peer);
	download_resume_from(f, peer);
	if (msgdb_exists(messenger_db(f->o.messenger)))
		files_process_offers(f);
}

struct files *files_new(const struct files_opts *o)
{
	struct files *f = xcalloc(1, sizeof(*f));

	f->o = *o;
	f->inbox_timer = TIMER(on_inbox_retry, f);
	list_init(&f->downloads);
	list_init(&f->finished);
	list_init(&f->availability);
	list_init(&f->uploaders);
	codes_open(f);
	(void)streams_serve(o->streams, PROTOCOL_FILE, uploader_accept_stream, f);
	if (msgdb_exists(messenger_db(o->messenger))) { /* in order, so this precedes the first offers */
		f->jobs++;
		msgdb_list_records(messenger_db(o->messenger), MSGDB_RECORD_FILE, on_accepted, f);
	}
	files_configure(f, o->accept, o->inbox, o->reserve_mib);
	spool_open(f);
	return f;
}

void files_free(struct files *f)
{
	if (!f)
		return;
	loop_timer_stop(f->o.loop, &f->cleanup_timer);
	loop_timer_stop(f->o.loop, &f->inbox_timer);
	codes_free(f);
	downloads_free(f);
	uploaders_free(f);
	referrals_free(f);
	free(f->accepted);
	f->accepted = NULL;
	f->accepted_count = 0;
	f->is_closed = true;
	if (f->jobs == 0)
		free(f);
}
