/* SPDX-License-Identifier: Apache-2.0 */
/* files.c: decides about incoming offers, and starts downloads in the order of the offers. */
#include "daemon/messages/files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "daemon/io/thread_pool.h"
#include "daemon/messages/files_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/messages/outcome.h"
#include "proto/p2pos/protocols.h"

#define DIR_MODE  0750
#define DISMISSED "its sender was blocked or removed"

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

void files_forget_offer(struct files *f, const struct message_id *id)
{
	size_t i = find_accepted(f, id);

	postponed_remove(f, id);
	leftovers_schedule_sweep(f);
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
	files_forget_offer(f, id);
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

	if (files_finish_job(o->f) && !a->err && a->is_new) {
		(void)download_cancel(o->f, &o->id);
		files_forget_offer(o->f, &o->id);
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
	files_refuse(f, id, from, offer, FILES_DECLINED);
}

struct dismissal {
	struct files *f;
	struct peer_id from;
};

static void dismiss_offer(struct files *f, const struct message *m)
{
	const struct message reason = {.to = m->from,
		.topic = BYTES_LIT(FILE_TOPIC),
		.body = BYTES_LIT(DISMISSED),
		.is_reply = true,
		.in_reply_to = m->id};
	struct file_offer offer = {.name = "?"};
	const struct files_event event = {
		.kind = FILES_REFUSED, .id = &m->id, .peer = &m->from, .offer = &offer, .why = DISMISSED};

	if (m->is_reply || (m->has_group && f->o.is_participant(f->o.arg, &m->from, &m->group)))
		return;
	(void)file_offer_read(m, &offer); /* an invalid offer ends as well */
	end_offer(f, &m->id, &m->from);
	(void)messenger_record_unsent(f->o.messenger, &reason, NULL, NULL); /* it is valid */
	f->o.on_news(f->o.arg, &event);
}

static void dismiss_offers(void *arg, const struct msgdb_result *a)
{
	struct dismissal *d = arg;
	const struct msgdb_query next = {.what = MSGDB_FIND_UNREAD,
		.topic = FILE_TOPIC,
		.after = a->count ? a->rows[a->count - 1].number : 0,
		.limit = MSGDB_ROWS_MAX};
	const bool is_open = files_finish_job(d->f);
	struct message m;

	for (size_t i = 0; i < a->count && is_open; i++)
		if (message_parse(a->rows[i].raw, &m) == 0 && peer_id_eq(&m.from, &d->from))
			dismiss_offer(d->f, &m);
	if (!is_open || !a->more || a->err) {
		free(d);
		return;
	}
	d->f->jobs++;
	msgdb_find(messenger_db(d->f->o.messenger), &next, dismiss_offers, d);
}

void files_end_offers(struct files *f, const struct peer_id *from)
{
	struct dismissal *d = xcalloc(1, sizeof(*d));

	*d = (struct dismissal){f, *from};
	f->jobs++;
	dismiss_offers(d, &(struct msgdb_result){.more = true});
}

static void decline_dismissed(void *arg, const struct msgdb_result *a)
{
	struct files *f = arg;
	struct message m;

	if (!files_finish_job(f))
		return;
	for (size_t i = 0; i < a->count; i++)
		if (a->rows[i].is_out && message_parse(a->rows[i].raw, &m) == 0 && m.is_reply)
			files_send_reason(f, &m.in_reply_to, &m.to, FILES_DECLINED);
}

/* A reply that was queued with the block would expire, and then be reported as a failure. */
void files_decline_ended_offers(struct files *f, const struct peer_id *from)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY,
		.peer = *from,
		.topic = FILE_TOPIC,
		.text = DISMISSED,
		.since_ms = files_unix_ms(f) - MESSAGE_LIFE_MS_MAX,
		.limit = MSGDB_ROWS_MAX};

	f->jobs++;
	msgdb_find(messenger_db(f->o.messenger), &q, decline_dismissed, f);
}

void files_fail_offer(struct files *f, const struct message_id *id, const struct peer_id *to)
{
	struct msgdb_mark mark = {.id = *id,
		.peer = *to,
		.is_out = true,
		.state = MSGDB_DEAD,
		.why = MESSAGE_NOT_DOWNLOADED,
		.now_ms = files_unix_ms(f)};

	msgdb_mark(messenger_db(f->o.messenger), &mark, NULL, NULL); /* its acknowledgement may not have arrived */
	mark.only_from = MSGDB_DELIVERED;
	msgdb_mark(messenger_db(f->o.messenger), &mark, NULL, NULL);
	messenger_recount_failures(f->o.messenger);
}

/* Handles a reply with which the peer refuses an offer of this node, or cancels one of its own. */
static void handle_reply(struct files *f, const struct message *m)
{
	if (bytes_eq(m->body, BYTES_LIT(FILES_DECLINED)))
		close_message(f, &m->in_reply_to, true, &m->from);
	else
		files_fail_offer(f, &m->in_reply_to, &m->from);
	end_offer(f, &m->in_reply_to, &m->from);
	close_message(f, &m->id, false, &m->from);
	spool_schedule_cleanup(f);
}

/* ---- offers ---- */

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

/* Without a reason, the offer would be listed as if the file had arrived. */
static void expire_offer(struct files *f, const struct message *m, const struct file_offer *offer)
{
	end_offer(f, &m->id, &m->from);
	files_refuse(f, &m->id, &m->from, offer, FILES_EXPIRED);
}

/* A later scan starts an offer that must wait. */
static void schedule_download(
	struct files *f, const struct message *m, const struct file_offer *offer, const struct file_list *files)
{
	const struct message_id *first = file_order_add(&f->order, m, files);

	if (download_exists(f, &m->id))
		return;
	if (first)
		postponed_note_behind(f, m, offer, first);
	else if (!postponed_note_offer(f, &m->id) || f->download_count >= FILES_DOWNLOADS_MAX)
		return;
	else if (!swarm_find(f->o.swarm, &m->from) && !peer_id_eq(&m->from, swarm_self(f->o.swarm)))
		f->o.on_wanted(f->o.arg, &m->from);
	else
		download_start(f, m, offer, files);
}

static void process_offer(struct files *f, const struct message *m)
{
	struct file_offer offer = {.name = "?"};
	const bool is_ours = peer_id_eq(&m->from, swarm_self(f->o.swarm)); /* to @all */
	const bool is_accepted = is_ours || find_accepted(f, &m->id) < f->accepted_count || download_exists(f, &m->id);
	struct file_list files;
	const bool is_bad = m->is_reply || file_offer_read(m, &offer) || file_offer_list(m, &files);

	if (m->is_reply)
		handle_reply(f, m);
	else if (m->expires_ms <= messenger_earliest_ms(f->o.messenger) && !download_exists(f, &m->id))
		expire_offer(f, m, &offer);
	else if (is_bad)
		files_refuse(f, &m->id, &m->from, &offer, "its name or size is not allowed");
	else if (!is_accepted && codes_is_claiming(f, &m->from))
		return;
	else if (f->accept == FILE_ACCEPT_OFF && !is_accepted)
		files_refuse(f, &m->id, &m->from, &offer,
			"the recipient does not accept files; it can set file.accept to members, contacts or ask");
	else if (needs_approval(f, &m->from) && !is_accepted)
		return;
	else
		schedule_download(f, m, &offer, &files);
}

static void find_offers(struct files *f, int64_t after);

/* Offers that must wait can fill a page, so the scan goes on while a download could start. */
static void on_offers(void *arg, const struct msgdb_result *a)
{
	struct files *f = arg;
	struct message m;

	if (!files_finish_job(f))
		return;
	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &m) == 0)
			process_offer(f, &m);
	if (a->more && !a->err && f->download_count < FILES_DOWNLOADS_MAX) {
		find_offers(f, a->rows[a->count - 1].number);
		return;
	}
	postponed_end_scan(f, !a->more && !a->err);
	file_order_clear(&f->order);
	f->is_querying = false;
	if (f->must_query_again)
		files_process_offers(f);
}

static void find_offers(struct files *f, int64_t after)
{
	const struct msgdb_query q = {
		.what = MSGDB_FIND_UNREAD, .topic = FILE_TOPIC, .after = after, .limit = MSGDB_ROWS_MAX};

	f->jobs++;
	msgdb_find(messenger_db(f->o.messenger), &q, on_offers, f);
}

void files_process_offers(struct files *f)
{
	f->must_query_again = f->is_querying;
	if (f->is_querying)
		return;
	f->is_querying = true;
	find_offers(f, 0);
}

static void on_retry(void *arg, mono_t now)
{
	(void)now;
	files_process_offers(arg);
	postponed_schedule(arg);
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
	/* A user who approves files decides about each one. */
	if (streams_tell(
		    f->o.streams, PROTOCOL_FILE_PACKS, accept == FILE_ACCEPT_MEMBERS || accept == FILE_ACCEPT_CONTACTS))
		identify_push_all(f->o.identify);
	(void)snprintf(
		f->inbox, sizeof(f->inbox), "%s%s%s", *inbox == '/' ? "" : f->o.dir, *inbox == '/' ? "" : "/", inbox);
	if (!msgdb_exists(messenger_db(f->o.messenger)))
		return;
	files_process_offers(f);
	leftovers_schedule_sweep(f);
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
	f->retry_timer = TIMER(on_retry, f);
	f->inbox_timer = TIMER(leftovers_start_sweep, f);
	list_init(&f->downloads);
	list_init(&f->finished);
	list_init(&f->availability);
	list_init(&f->uploaders);
	codes_open(f);
	(void)streams_serve(o->streams, PROTOCOL_FILE, uploader_accept_stream, f);
	(void)streams_serve(o->streams, PROTOCOL_FILE_PACKS, uploader_accept_stream, f);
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
	loop_timer_stop(f->o.loop, &f->retry_timer);
	codes_free(f);
	downloads_free(f);
	loop_timer_stop(f->o.loop, &f->inbox_timer); /* closing a download arms it */
	uploaders_free(f);
	referrals_free(f);
	file_order_clear(&f->order);
	free(f->accepted);
	f->accepted = NULL;
	f->accepted_count = 0;
	f->is_closed = true;
	if (f->jobs == 0)
		free(f);
}
