/* SPDX-License-Identifier: Apache-2.0 */
/* do_file.c: file.new, file.send, file.list, file.accept and file.cancel, and file events. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/known.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/messages/archive.h"
#include "proto/messages/file_pack.h"
#include "proto/base/scan.h"

#define SPOOL_TIMEOUT_MS (10 * 60000) /* spooling gigabytes on a slow disk takes minutes */

static void on_created(void *arg, int err, int take_fd, const char *name)
{
	struct ticket *t = arg;

	if (err == P2P_ERR_FULL)
		ticket_fail(t, RPC_ERR_STORAGE, "not enough disk space; free some, or lower file.reserve");
	else if (err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else if (ticket_give_file(t, take_fd) != 0)
		ticket_fail(t, RPC_ERR_BUSY,
			"cannot pass the file descriptor: the client has not read earlier responses");
	else
		ticket_ok(t, json_pack("{s:s, s:I}", "upload", name, "reserve",
				     (json_int_t)files_reserve(messages_of(ticket_node(t))->files)));
	if (take_fd >= 0)
		close(take_fd);
}

struct answer *do_FILE_NEW(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct ticket *t;
	uint64_t size;

	if (!answer)
		answer = call_uint(c, "size", 0, FILE_BYTES_MAX, 0, &size);
	if (answer)
		return answer;
	answer = call_later(c, &t);
	files_create(messages_of(call_node(c))->files, size, on_created, t);
	return answer;
}

struct offering {
	struct ticket *ticket;
	char name[FILE_NAME_MAX + 1];
	struct peer_id *to;
	size_t count;
	uint64_t life_s;
	char type[MESSAGE_TYPE_MAX + 1];
	json_t *left_out;
	json_t *pack;     /* the lines for its files, or NULL */
	struct message m; /* the message, except for its body */
};

static void on_spooled(void *arg, int err, const struct file_offer *offer)
{
	struct offering *o = arg;
	struct file_offer whole = *offer;
	struct buf text = BUF_INIT;
	struct file_list files;

	(void)text_copy(whole.name, sizeof(whole.name), bytes_str(o->name));
	(void)file_offer_print(&text, &whole); /* the name was validated */
	if (o->pack)
		(void)buf_printf(&text, "\n%s", json_string_value(o->pack));
	o->m.body = buf_bytes(&text);
	if (err == P2P_ERR_NOT_FOUND || err == P2P_ERR_INVALID) {
		ticket_fail(o->ticket, RPC_ERR_NOT_FOUND, "upload not found");
	} else if (err) {
		ticket_fail(o->ticket, RPC_ERR_STORAGE, NULL);
	} else if (file_offer_list(&o->m, &files)) {
		files_end_offering(messages_of(ticket_node(o->ticket))->files);
		ticket_fail(o->ticket, RPC_ERR_PARAMS, "pack does not describe the upload");
	} else {
		ticket_send_message(o->ticket, &o->m, o->to, o->count, o->left_out, o->life_s, false);
		files_end_offering(messages_of(ticket_node(o->ticket))->files);
	}
	json_decref(o->pack);
	buf_deinit(&text);
	json_decref(o->left_out);
	free(o->to);
	free(o);
}

struct answer *call_check_file_name(struct call *c, const char *name)
{
	if (file_name_is_safe(bytes_str(name)))
		return NULL;
	return call_refuse_param(c, "name",
		"must be a file name of at most %d bytes that contains no '/' and does not start with '.'",
		FILE_NAME_MAX);
}

struct answer *call_file_attributes(struct call *c, const char *name, struct file_attributes *ret)
{
	const char *kind = call_text(c, "kind");
	uint64_t seconds = 0, nanoseconds = 0, mode = 0;
	struct answer *answer;

	*ret = (struct file_attributes){.is_known = true, .has_mtime = call_param(c, "mtime_s") != NULL};
	if (kind && file_kind_parse(bytes_str(kind), &ret->kind))
		return call_refuse_param(c, "kind", "must be file, executable or directory");
	if (!file_name_fits_kind(name, ret->kind))
		return call_refuse_param(c, "name", "must end in " FILE_ARCHIVE_SUFFIX " for a directory");
	answer = call_uint(c, "mtime_s", 0, ARCHIVE_MTIME_MAX, 0, &seconds);
	if (!answer)
		answer = call_uint(c, "mtime_ns", 0, 999999999, 0, &nanoseconds);
	if (!answer)
		answer = call_uint(c, "mode", 0, 07777, 0, &mode);
	if (call_param(c, "mode"))
		ret->mode = file_limit_mode(ret->kind, (unsigned)mode);
	ret->mtime_ns = seconds * 1000000000 + nanoseconds;
	return answer;
}

struct answer *do_FILE_SEND(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const char *name = call_text(c, "name");
	struct file_attributes attributes;
	struct offering *o;
	struct peer_id *to;
	uint64_t life_s;
	size_t count;

	if (!answer)
		answer = call_check_file_name(c, name);
	if (!answer)
		answer = call_file_attributes(c, name, &attributes);
	if (!answer)
		answer = call_uint(c, "life_s", MESSAGE_LIFE_MS_MIN / 1000, MESSAGE_LIFE_MS_MAX / 1000,
			MESSAGE_LIFE_MS_DEFAULT / 1000, &life_s);
	if (!answer)
		answer = call_receivers(c, "to", &to, &count);
	if (answer)
		return answer;
	o = xcalloc(1, sizeof(*o));
	o->to = to;
	o->count = count;
	o->life_s = life_s;
	o->pack = call_text(c, "pack") ? json_string(call_text(c, "pack")) : NULL;
	o->m = (struct message){.topic = BYTES_LIT(FILE_TOPIC), .wants_receipt = true};
	o->m.type = file_attributes_print(&attributes, o->type);
	o->left_out = call_address_to_group(c, &o->m, &o->to, &o->count);
	(void)text_copy(o->name, sizeof(o->name), bytes_str(name));
	answer = call_later(c, &o->ticket);
	ticket_limit(o->ticket, SPOOL_TIMEOUT_MS);
	files_spool(messages_of(call_node(c))->files, call_text(c, "upload"), on_spooled, o);
	return answer;
}

/* ---- listing ---- */

static const char *state_name(const struct control_node *n, const struct msgdb_row *row, const struct message *m,
	bool is_refused, uint64_t *ret_received)
{
	if (is_refused || row->state == MSGDB_DEAD)
		return "ended";
	if (row->state == MSGDB_READ)
		return "there";
	if (row->is_out)
		return row->state == MSGDB_DELIVERED ? "offered" : "waits";
	switch (files_stage(messages_of(n)->files, m, ret_received)) {
	case FILES_NEEDS_APPROVAL: return "offered";
	case FILES_QUEUED: return "waits";
	case FILES_ACTIVE: break;
	}
	return "moves";
}

/* Why an open transfer does not proceed, or NULL. A recipient reports only its first failed attempt to the sender. */
static json_t *describe_stall(
	const struct files *f, const struct msgdb_row *row, const struct message *m, const struct file_offer *o)
{
	const char *why;

	if (row->is_out)
		return row->refusal.len && !files_is_uploading(f, &m->to, &o->root) ? shape_bytes(row->refusal) : NULL;
	why = files_get_obstacle(f, &m->id);
	return why ? shape_text(why) : NULL;
}

json_t *transfer_json(const struct control_node *n, const struct msgdb_row *row, const struct message *m)
{
	struct bytes why = row->state == MSGDB_DELIVERED ? BYTES_NONE : row->refusal;
	json_t *stall = NULL;
	char root[FILE_HASH_TEXT_SIZE];
	uint64_t received = 0;
	struct file_offer o;
	const char *state;

	if (!bytes_eq(m->topic, BYTES_LIT(FILE_TOPIC)) || m->is_reply || file_offer_read(m, &o))
		return NULL;
	if (!why.len && row->state == MSGDB_DEAD)
		why = bytes_str(message_refusal_text(row->why));
	/* Only a complete download reads an offer. The refusal may have been deleted with another conversation. */
	if (!why.len && row->state == MSGDB_READ && !row->read_ms)
		why = bytes_str(!row->is_out                    ? "it was declined or cancelled"
				: row->why == MESSAGE_CANCELLED ? message_refusal_text(row->why)
								: FILES_DECLINED);
	state = state_name(n, row, m, why.len != 0, &received);
	/* The recipient ends an expired offer only when it next examines its offers. */
	if (strcmp(state, "offered") == 0 && m->expires_ms <= messenger_earliest_ms(messages_of(n)->messenger)) {
		state = "ended";
		why = BYTES_LIT(FILES_EXPIRED);
	}
	if (strcmp(state, row->is_out ? "offered" : "waits") == 0)
		stall = describe_stall(messages_of(n)->files, row, m, &o);
	return json_pack("{s:o, s:I, s:s, s:I, s:o, s:s, s:n, s:s, s:o*, s:o*}", "name", shape_file_name(o.name), "size",
		(json_int_t)o.size, "state", state, "there", (json_int_t)received, "reason",
		why.len ? shape_bytes(why) : json_null(), "kind", file_kind_name(o.attributes.kind), "stored_as",
		"root", file_hash_text(&o.root, root), "stalled", stall, "pack", o.is_pack ? json_true() : NULL);
}

/* --data-dir can be relative, and the client has another working directory. */
static json_t *serialize_directory(const char *name)
{
	char dir[PATH_MAX], path[2 * PATH_MAX];

	if (name[0] == '/' || !getcwd(dir, sizeof(dir)))
		return shape_file_name(name);
	(void)snprintf(path, sizeof(path), "%s/%s", dir, name);
	return shape_file_name(path);
}

static json_t *serialize_list(const struct files *f, json_t *take_offers, json_t *take_next)
{
	return json_pack("{s:o, s:o, s:o, s:o}", "messages", take_offers, "inbox", serialize_directory(files_inbox(f)),
		"spool", serialize_directory(files_spool_dir(f)), "next", take_next);
}

struct listing {
	struct ticket *ticket;
	struct msgdb_query query;
	json_t *result;
};

/* The report has a line for each file of the offer. A node that sends to itself lists the offer twice. */
static void add_stored_name(json_t *offers, const struct msgdb_row *row)
{
	char id_text[MESSAGE_ID_TEXT_SIZE], peer[PEER_ID_TEXT_SIZE];
	struct bytes name, lines = BYTES_NONE;
	struct message_id id;
	struct message m;
	json_t *offer;
	size_t i;

	if (message_parse(row->raw, &m) ||
		file_stored_parse(scan_until(&(struct bytes){m.body.at, m.body.len}, '\n'), &id, &name))
		return;
	(void)message_id_text(&id, id_text);
	(void)peer_id_text(row->is_out ? &m.to : &m.from, peer);
	json_array_foreach (offers, i, offer) {
		if (strcmp(json_string_value(json_object_get(offer, "id")), id_text) != 0 ||
			strcmp(json_string_value(json_object_get(offer, "peer_id")), peer) != 0)
			continue;
		lines = lines.len ? lines : m.body;
		if (file_stored_parse(scan_until(&lines, '\n'), &id, &name) == 0)
			json_object_set_new(json_object_get(offer, "file"), "stored_as",
				json_stringn((const char *)name.at, name.len));
	}
}

/* Lists each file of a pack as if it had an offer of its own. */
static void add_packed_files(json_t *list, json_t *message, const struct msgdb_row *row)
{
	char root[FILE_HASH_TEXT_SIZE];
	struct buf text = BUF_INIT;
	struct file_list files;
	struct message m;

	if (message_parse(row->raw, &m) || file_offer_list(&m, &files)) {
		json_array_append(list, message);
		return;
	}
	for (const struct file_offer *o = files.at; o < files.at + files.count; o++) {
		json_t *entry = json_copy(message), *file = json_copy(json_object_get(message, "file"));

		buf_reset(&text);
		(void)file_offer_print(&text, o);
		json_object_update_new(
			file, json_pack("{s:o, s:I, s:i, s:s, s:s}", "name", shape_file_name(o->name), "size",
				      (json_int_t)o->size, "there", 0, "kind", file_kind_name(o->attributes.kind),
				      "root", file_hash_text(&o->root, root)));
		json_object_update_new(entry, json_pack("{s:o, s:s}", "file", file, "preview", buf_cstr(&text)));
		json_array_append_new(list, entry);
	}
	buf_deinit(&text);
}

static void on_stored_names(void *arg, const struct msgdb_result *a)
{
	struct listing *l = arg;

	for (size_t i = 0; i < a->count; i++)
		add_stored_name(json_object_get(l->result, "messages"), &a->rows[i]);
	ticket_ok(l->ticket, l->result);
	free(l);
}

static void on_list(void *arg, const struct msgdb_result *a)
{
	struct listing *l = arg;
	struct ticket *t = l->ticket;
	json_t *list = json_array();
	bool has_more = a->more;
	int64_t last = a->last;

	for (size_t i = 0; i < a->count && !a->err; i++) {
		json_t *message = message_json(ticket_node(t), &a->rows[i], MESSAGE_JSON_PREVIEW);

		if (json_object_get(json_object_get(message, "file"), "pack"))
			add_packed_files(list, message, &a->rows[i]);
		else if (json_object_get(message, "file"))
			json_array_append(list, message);
		json_decref(message);
		if (json_array_size(list) >= l->query.limit && i + 1 < a->count) { /* packs have filled the page */
			has_more = true;
			last = a->rows[i].number;
			break;
		}
	}
	if (a->err || !ticket_is_wanted(t)) {
		json_decref(list);
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
		free(l);
		return;
	}
	l->result =
		serialize_list(messages_of(ticket_node(t))->files, list, has_more ? json_integer((json_int_t)last) : json_null());
	l->query.topic = FILE_STORED_TOPIC;
	l->query.limit = MSGDB_ROWS_MAX;
	msgdb_find(messenger_db(messages_of(ticket_node(t))->messenger), &l->query, on_stored_names, l);
}

struct answer *do_FILE_LIST(struct call *c)
{
	struct msgdb_query q = {.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC};
	struct answer *answer = call_require_messaging(c);
	uint64_t limit, before;
	struct listing *l;

	if (!answer)
		answer = call_uint(c, "limit", 1, MSGDB_ROWS_MAX, MSGDB_ROWS_MAX, &limit);
	if (!answer)
		answer = call_uint(c, "before", 0, INT64_MAX, 0, &before);
	if (!answer && call_text(c, "peer"))
		answer = call_peer(c, "peer", &q.peer);
	if (answer)
		return answer;
	if (!msgdb_exists(messenger_db(messages_of(call_node(c))->messenger)))
		return call_ok(c, serialize_list(messages_of(call_node(c))->files, json_array(), json_null()));
	q.limit = (size_t)limit;
	q.before = (int64_t)before;
	l = xcalloc(1, sizeof(*l));
	l->query = q;
	answer = call_later(c, &l->ticket);
	msgdb_find(messenger_db(messages_of(call_node(c))->messenger), &q, on_list, l);
	return answer;
}

/* ---- accepting and cancelling ---- */

struct decision_call {
	struct ticket *ticket;
	struct control *control;
	bool accepts;
	json_t *result;
};

static void finish_decision(struct decision_call *d)
{
	ticket_ok(d->ticket, d->result);
	free(d);
}

static void fail_not_found(struct decision_call *d, const char *why)
{
	ticket_fail_with(d->ticket, RPC_ERR_NOT_FOUND, NULL, "list the files: p2posctl file list", "%s", why);
	free(d);
}

static void on_accepted(void *arg, const struct msgdb_result *a)
{
	struct decision_call *d = arg;

	if (!a->err) {
		finish_decision(d);
		return;
	}
	json_decref(d->result);
	ticket_fail(d->ticket, RPC_ERR_STORAGE, NULL);
	free(d);
}

static void on_cancelled(void *arg, int err, const struct files_offer *ended, size_t count)
{
	struct decision_call *d = arg;
	json_t *peers = json_array();

	for (size_t i = 0; i < count && !err; i++) {
		const struct messenger_event event = {
			.kind = MESSENGER_DEAD, .id = ended[i].id, .peer = ended[i].to, .why = MESSAGE_CANCELLED};

		control_send_message_event(d->control, &event);
		json_array_append_new(peers, json_pack("{s:o}", "peer_id", shape_peer(&ended[i].to)));
	}
	if (err || count == 0) {
		json_decref(peers);
		fail_not_found(d, "no recipient is still waiting for that file");
		return;
	}
	d->result = json_pack("{s:b, s:o}", "changed", 1, "peers", peers);
	finish_decision(d);
}

/* Accepts or declines an incoming offer whose file has not been received yet. */
static void decide_offer(struct decision_call *d, const struct message *m, const struct file_offer *o)
{
	const struct control_node *n = ticket_node(d->ticket);
	char id[MESSAGE_ID_TEXT_SIZE], root[FILE_HASH_TEXT_SIZE];
	struct file_list files;

	if (!d->accepts) {
		files_decline(messages_of(n)->files, &m->id, &m->from, o);
		d->result = json_pack("{s:b, s:[{s:o}]}", "changed", 1, "peers", "peer_id", shape_peer(&m->from));
		finish_decision(d);
		return;
	}
	d->result = json_pack("{s:b, s:s, s:o, s:s, s:o, s:I, s:b}", "changed", 1, "id", message_id_text(&m->id, id),
		"peer_id", shape_peer(&m->from), "root", file_hash_text(&o->root, root), "name",
		shape_file_name(o->name), "size", (json_int_t)o->size, "reached",
		messenger_can_reach(messages_of(n)->messenger, &m->from) || core_is_dialable(n->core, &m->from) ||
			identify_is_pending(n->identify, swarm_find(n->swarm, &m->from)));
	if (o->is_pack && file_offer_list(m, &files) == 0)
		json_object_set_new(d->result, "files", json_integer((json_int_t)files.count));
	if (files_accept(messages_of(n)->files, &m->id, on_accepted, d) == 0)
		return;
	json_decref(d->result);
	ticket_fail(d->ticket, RPC_ERR_BUSY, "the limit of %d accepted but unfinished downloads is reached",
		FILES_ACCEPTED_MAX);
	free(d);
}

static void on_offer(void *arg, const struct msgdb_result *a)
{
	struct decision_call *d = arg;
	struct file_offer o;
	struct message m;

	if (a->err || message_parse(a->rows[0].raw, &m) || !bytes_eq(m.topic, BYTES_LIT(FILE_TOPIC)) || m.is_reply ||
		(d->accepts && a->rows[0].is_out))
		fail_not_found(d, "file offer not found on this node");
	else if (a->rows[0].is_out)
		files_cancel(messages_of(ticket_node(d->ticket))->files, &m, on_cancelled, d);
	else if (a->rows[0].state != MSGDB_DELIVERED || file_offer_read(&m, &o))
		fail_not_found(d, "that file has already been received or refused");
	else
		decide_offer(d, &m, &o);
}

static struct answer *find_offer(struct call *c, bool accepts)
{
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q;
	struct file_code code;
	struct decision_call *d;

	if (!answer && !accepts && file_code_parse(bytes_str(call_text(c, "id")), &code) == 0 &&
		files_code_drop(messages_of(call_node(c))->files, &code))
		return call_ok(c, json_pack("{s:b, s:[]}", "changed", 1, "peers"));
	if (!answer && !parse_message_ref(call_text(c, "id"), &q))
		answer = call_refuse_param(c, "id", "must be an offer ID or a number from the file list");
	if (answer)
		return answer;
	d = xcalloc(1, sizeof(*d));
	d->control = call_client(c)->control;
	d->accepts = accepts;
	answer = call_later(c, &d->ticket);
	msgdb_find(messenger_db(messages_of(call_node(c))->messenger), &q, on_offer, d);
	return answer;
}

struct answer *do_FILE_ACCEPT(struct call *c)
{
	return find_offer(c, true);
}

struct answer *do_FILE_CANCEL(struct call *c)
{
	return find_offer(c, false);
}

/* ---- events ---- */

void control_send_file_event(struct control *c, const struct files_event *event)
{
	bool is_over = event->kind == FILES_RECEIVED || event->kind == FILES_REFUSED;
	enum event_type type = is_over ? EVENT_FILE_DONE : EVENT_FILE_PROGRESS;
	char root[FILE_HASH_TEXT_SIZE], id[MESSAGE_ID_TEXT_SIZE];
	json_t *e;

	if (!events_wanted(c, type))
		return;
	if (is_over)
		e = json_pack("{s:o, s:o, s:I, s:o, s:o}", "peer_id", shape_peer(event->peer), "name",
			shape_file_name(event->offer->name), "size", (json_int_t)event->offer->size, "path",
			event->path ? shape_file_name(event->path) : json_null(), "reason",
			event->why ? shape_text(event->why) : json_null());
	else
		e = json_pack("{s:s, s:o, s:s, s:I, s:I}", "direction", event->kind == FILES_UPLOADING ? "out" : "in",
			"peer_id", shape_peer(event->peer), "root", file_hash_text(&event->offer->root, root), "bytes",
			(json_int_t)event->bytes, "there", (json_int_t)(event->total_bytes ? event->total_bytes : event->bytes));
	json_object_set_new(e, "id", event->id ? json_string(message_id_text(event->id, id)) : json_null());
	events_send(c, type, e);
}
