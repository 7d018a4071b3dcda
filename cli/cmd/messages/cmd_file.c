/* SPDX-License-Identifier: Apache-2.0 */
/* file send and file list. The source is copied into a file that the daemon provides, because the daemon may lack
 * permission to read it, and the transfer outlives this process. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/messages/file_batch.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "proto/messages/outcome.h"
#include "proto/base/scan.h"
#include "proto/view/file.h"
#include "proto/view/peer.h"

#define IDLE_TIMEOUT_MS 60000 /* after this long without progress, the daemon continues alone */
#define RECHECK_MS      100   /* while the daemon is identifying a recipient */
#define UNSTARTED_MS    2000  /* after that, a contact's download probably waits for approval */

struct transfer {
	struct cli *c;
	struct cli *events; /* a second connection, because only a few events are kept during a call */
	bool is_one_of_several;
	struct file_batch sent; /* each message gets a `state`, a `reason` and `bytes` */
	size_t outstanding;     /* messages without a final state */
	struct progress progress;
};

/* ---- waiting for the recipients ---- */

static void describe_received(const json_t *m, struct buf *out)
{
	const char *stored = json_string_value(json_object_get(m, "stored_as"));

	(void)buf_put_str(out, "received");
	if (stored && strcmp(stored, out_text(m, "file")) != 0) {
		(void)buf_put_str(out, " as ");
		escape_text(out, bytes_str(stored), false);
	}
}

static bool is_contact(struct cli *c, const json_t *m)
{
	json_t *r = reply_try(c, "contact.show", json_pack("{s:s}", "contact", view_read_peer(m).id));
	const bool is_known = r != NULL;

	json_decref(r);
	return is_known;
}

static void finish_recipient(struct transfer *s, json_t *m, const char *state, const char *reason)
{
	const struct file_offer *offer = file_batch_get_offer(&s->sent, m);
	char who[OUT_WHO_SIZE], name[FILE_NAME_MAX + 1];
	struct buf why = BUF_INIT;

	s->outstanding--;
	json_object_set_new(m, "state", json_string(state));
	json_object_set_new(m, "reason", reason ? json_string(reason) : json_null());
	if (strcmp(state, "read") == 0) /* progress events are rate-limited, so the last one may be outdated */
		json_object_set_new(m, "bytes", json_integer((json_int_t)offer->size));
	if (s->c->json || s->c->quiet || s->c->field)
		return;
	progress_clear(&s->progress);
	if (s->is_one_of_several) {
		escape_text(&why, bytes_str(file_offer_inbox_name(offer, name)), false);
		(void)buf_put_str(&why, ": ");
	}
	if (strcmp(state, "read") == 0)
		describe_received(m, &why);
	else if (strcmp(state, "pending") == 0 && !reason)
		(void)buf_put_str(&why, is_contact(s->c, m) ? "offline; it can accept the file when it returns"
							    : "offline; it will receive the file when it returns");
	else if (reason)
		escape_text(&why, bytes_str(reason), false);
	printf("%s: %s\n", out_who(s->c, m, "peer_id", who), buf_cstr(&why));
	(void)fflush(stdout);
	buf_deinit(&why);
}

static bool is_outstanding(const json_t *m)
{
	return !json_object_get(m, "state");
}

static json_t *find_outstanding(const struct transfer *s, const char *key, const char *value)
{
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m)
		if (is_outstanding(m) && view_is_same(out_text(m, key), value))
			return m;
	return NULL;
}

static bool is_open_offer(const json_t *m, const char *id, const char *peer)
{
	return is_outstanding(m) && view_is_same(out_text(m, "id"), id) && view_is_same(view_read_peer(m).id, peer);
}

/* The files of a pack share their offer. */
static void finish_offer(struct transfer *s, const char *id, const char *peer, const char *state, const char *reason)
{
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m)
		if (is_open_offer(m, id, peer))
			finish_recipient(s, m, state, reason);
}

static void handle_refusal(struct transfer *s, const struct view_delivery_event *e)
{
	struct buf body = BUF_INIT;

	if (msg_fetch_body(s->c, e->id, &body))
		finish_offer(s, e->in_reply_to, e->peer_id, "refused", buf_cstr(&body));
	buf_deinit(&body);
}

static void handle_stored_names(struct transfer *s, const struct view_delivery_event *e)
{
	char id[MESSAGE_ID_TEXT_SIZE];
	struct buf body = BUF_INIT;
	struct bytes name, lines = msg_fetch_body(s->c, e->id, &body) ? buf_bytes(&body) : BYTES_NONE;
	struct message_id offer;
	json_t *m;

	for (size_t i = 0; file_stored_parse(scan_until(&lines, '\n'), &offer, &name) == 0;) {
		(void)message_id_text(&offer, id);
		do
			m = json_array_get(s->sent.messages, i++);
		while (m && !is_open_offer(m, id, e->peer_id));
		if (m)
			json_object_set_new(m, "stored_as", json_stringn((const char *)name.at, name.len));
	}
	buf_deinit(&body);
}

/* The recipient reports the first attempt that has failed. */
static void handle_obstacle(struct transfer *s, const struct view_delivery_event *e)
{
	struct buf body = BUF_INIT, why = BUF_INIT;
	char id[MESSAGE_ID_TEXT_SIZE];
	struct outcome o;

	if (msg_fetch_body(s->c, e->id, &body) && outcome_parse(buf_bytes(&body), &o) == 0) {
		(void)buf_put_str(&why, "not received yet; it tries again until the offer expires: ");
		escape_text(&why, o.output, false);
		finish_offer(s, message_id_text(&o.id, id), e->peer_id, "delivered", buf_cstr(&why));
	}
	buf_deinit(&body);
	buf_deinit(&why);
}

static void handle_progress(struct transfer *s, struct view_progress p)
{
	char root[FILE_HASH_TEXT_SIZE];
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m)
		if (is_outstanding(m) && view_is_same(view_read_peer(m).id, p.peer_id) &&
			view_is_same(file_hash_text(&file_batch_get_offer(&s->sent, m)->root, root), p.root))
			json_object_set_new(m, "bytes", json_integer((json_int_t)p.stored));
}

static void handle_event(struct transfer *s, const json_t *event)
{
	struct view_delivery_event e;
	struct view_error error;
	bool is_reply;

	if (view_decode_delivery_event(event, &e, &error) || !find_outstanding(s, "peer_id", e.peer_id))
		return;
	is_reply = view_is_same(e.type, "msg.received");
	if (view_is_same(e.type, "file.progress"))
		handle_progress(s, view_read_progress(event));
	if (is_reply && view_is_same(e.topic, FILE_STORED_TOPIC))
		handle_stored_names(s, &e);
	if (is_reply && view_is_same(e.topic, OUTCOME_TOPIC))
		handle_obstacle(s, &e);
	if (!find_outstanding(s, "id", is_reply ? e.in_reply_to : e.id))
		return;
	if (is_reply)
		handle_refusal(s, &e);
	else if (view_is_same(e.type, "msg.read"))
		finish_offer(s, e.id, e.peer_id, "read", NULL);
	else if (view_is_same(e.type, "msg.dead"))
		finish_offer(s, e.id, e.peer_id, "dead", e.reason);
}

static void finish_unreachable(struct transfer *s, json_t *m, const json_t *queue)
{
	const bool is_up =
		json_is_true(json_object_get(queue, "online")) || json_is_true(json_object_get(queue, "messaging_off"));
	char reason[160];

	(void)snprintf(reason, sizeof(reason), "%s; the file stays queued", msg_explain_wait(queue));
	finish_recipient(s, m, "pending", is_up ? reason : NULL);
}

/* Offline recipients are reported at once and not waited for. On a new connection, the daemon cannot deliver until
 * libp2p identify has finished. With `may_wait`, such a recipient stays outstanding. Returns the time at which to call
 * this again, or INT64_MAX. */
static int64_t finish_offline_recipients(struct transfer *s, bool may_wait)
{
	int64_t recheck_at = INT64_MAX;
	json_t *r = reply_try(s->c, "msg.queue", NULL), *p, *m;
	size_t i;

	json_array_foreach (view_read_queues(r), i, p) {
		const struct view_recipient peer = view_read_recipient(p);

		m = peer.is_unreached ? find_outstanding(s, "peer_id", peer.id) : NULL;
		if (m && may_wait && peer.is_identifying)
			recheck_at = cli_clock_ms() + RECHECK_MS;
		else
			for (; m; m = find_outstanding(s, "peer_id", peer.id))
				finish_unreachable(s, m, p);
	}
	json_decref(r);
	return recheck_at;
}

static void draw_progress(struct transfer *s)
{
	const json_t *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (s->outstanding == 0 || !progress_is_due(&s->progress))
		return;
	json_array_foreach (s->sent.messages, i, m)
		if (is_outstanding(m))
			progress_add_row(&s->progress, out_first(s->c, m, "peer_id", who),
				(uint64_t)out_number(m, "bytes"), file_batch_get_offer(&s->sent, m)->size);
	progress_draw(&s->progress);
}

/* By default, a node holds the files of non-members for approval, and does not report that. */
static void note_unstarted_contacts(struct transfer *s)
{
	char who[OUT_WHO_SIZE];
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m) {
		if (m != find_outstanding(s, "peer_id", view_read_peer(m).id))
			continue;
		if (out_number(m, "bytes") > 0 || !is_contact(s->c, m))
			continue;
		progress_clear(&s->progress);
		out_note(s->c, "waiting for %s to accept the file with 'file accept' or in the web UI; "
			       "the offer stays valid if you press Ctrl-C", out_who(s->c, m, "peer_id", who));
	}
}

static int wait_for_recipients(struct transfer *s)
{
	int64_t until = rpc_get_deadline_ms(s->c, IDLE_TIMEOUT_MS);
	int64_t recheck_at = 0, note_at = cli_clock_ms() + UNSTARTED_MS, wake_at;
	json_t *e, *m;
	int code = 0;
	bool all_ok = true;
	size_t i;

	progress_begin(&s->progress, s->c);
	s->outstanding = json_array_size(s->sent.messages);
	for (int64_t now = cli_clock_ms(); s->outstanding > 0 && now < until; now = cli_clock_ms()) {
		if (now >= recheck_at) {
			recheck_at = finish_offline_recipients(s, true);
			continue;
		}
		if (now >= note_at) {
			note_unstarted_contacts(s);
			note_at = INT64_MAX;
		}
		wake_at = recheck_at < note_at ? recheck_at : note_at;
		code = rpc_next_event(s->events, (wake_at < until ? wake_at : until) - now, &e);
		if (code == CLI_TEMPFAIL)
			continue;
		if (code)
			break;
		if (!s->c->has_timeout)
			until = cli_clock_ms() + IDLE_TIMEOUT_MS;
		handle_event(s, e);
		json_decref(e);
		draw_progress(s);
	}
	progress_clear(&s->progress);
	if (code && code != CLI_TEMPFAIL)
		return code;
	if (s->outstanding > 0 && recheck_at != INT64_MAX)
		(void)finish_offline_recipients(s, false);
	json_array_foreach (s->sent.messages, i, m) {
		if (is_outstanding(m))
			finish_recipient(s, m, "delivered",
				out_number(m, "bytes") > 0
					? "transfer incomplete; it continues in the background"
					: "offered, but not downloaded yet; the recipient may have to accept it, or to free disk space");
		all_ok &= strcmp(out_text(m, "state"), "read") == 0 || strcmp(out_text(m, "state"), "pending") == 0;
	}
	return all_ok ? CLI_OK : CLI_FAILED;
}

/* ---- the commands ---- */

static void print_failed(struct cli *c, json_t *r)
{
	const json_t *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (cli_given(c, "no-wait"))
		json_array_foreach(json_object_get(r, "messages"), i, m)
			printf("offered to %s\n", out_who(c, m, "peer_id", who));
	json_array_foreach(json_object_get(r, "failed"), i, m)
		printf("%s: NOT offered: %s\n", out_who(c, m, "peer_id", who), out_text(m, "reason"));
}

/* p2posd closes an idle connection that has no subscription, so `c` gets one to a rare event. */
static int subscribe(struct cli *c, struct cli *events)
{
	const int code = reply_require(c, "events.subscribe", json_pack("{s:[s]}", "types", "drain"));

	return code ? code : reply_require(events, "events.subscribe",
		json_pack("{s:[s,s,s,s]}", "types", "msg.received", "msg.read", "msg.dead", "file.progress"));
}

/* With --to, all arguments are paths. Otherwise the first one is the path, and the others are receivers. */
static int count_paths(const struct cli *c)
{
	return cli_given(c, "to") ? c->argc : 1;
}

static json_t *list_receivers(const struct cli *c)
{
	json_t *to = json_array();

	for (int i = count_paths(c); i < c->argc; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	for (int i = 0; cli_value_at(c, "to", i); i++)
		json_array_append_new(to, json_string(cli_value_at(c, "to", i)));
	return to;
}

static bool names_group(const json_t *to)
{
	for (size_t i = 0; i < json_array_size(to); i++)
		if (json_string_value(json_array_get(to, i))[0] == '%')
			return true;
	return false;
}

/* Resolves the receivers before the upload, which may read gigabytes. With several paths, it replaces `to` with their
 * IDs, because a selector such as @online may match other nodes for each path. An offer to a group must name it. */
static int resolve_receivers(struct cli *c, json_t *to, bool *ret_may_pack)
{
	struct view_receivers receivers = {0};
	struct view_error error;
	json_t *r = NULL;
	int code = rpc_call(c, "msg.receivers", json_pack("{s:O}", "to", to), 0, &r);

	if (!code && view_decode_receivers(r, &receivers, &error))
		code = reply_fail(c, "msg.receivers", &error);
	*ret_may_pack = !code && count_paths(c) > 1 && !names_group(to);
	if (*ret_may_pack) {
		json_array_clear(to);
		for (size_t i = 0; i < json_array_size(receivers.peers); i++) {
			const struct view_recipient peer = view_read_recipient(json_array_get(receivers.peers, i));

			json_array_append_new(to, json_string(peer.id));
			*ret_may_pack &= peer.takes_packs;
		}
	}
	json_decref(r);
	if (code && count_paths(c) < c->argc && access(c->argv[count_paths(c)], F_OK) == 0)
		out_note(c, "to send several paths, name each recipient with --to");
	return code;
}

static void print_code(struct cli *c, json_t *r)
{
	char time[32];

	printf("%s\n", out_text(r, "code"));
	out_note(c, "any member can download the file with 'file get' and this code until %s",
		out_time(c, out_text(r, "expires_at"), time));
}

/* Uploads the file and prints a code with which any member can download it. */
static int create_download_code(struct cli *c, int64_t life_ms)
{
	struct file_offer offer;
	json_t *r, *params;
	int code = file_upload(c, c->argv[0], cli_value(c, "name"), &offer, &params);

	if (code)
		return code;
	if (life_ms)
		json_object_set_new(params, "life_s", json_integer((json_int_t)(life_ms / 1000)));
	code = rpc_call(c, "file.code", params, FILE_UPLOAD_KEEP_MS, &r);
	return code ? code : out_result(c, r, CLI_OK, print_code);
}

static void note_unsent(struct cli *c, const char *first, size_t count)
{
	struct buf path = BUF_INIT;

	escape_text(&path, bytes_str(first), false);
	out_note(c, "%zu of the paths were not sent, starting with %s", count, buf_cstr(&path));
	buf_deinit(&path);
}

static int send_paths(struct cli *c, json_t *to, bool may_pack, int64_t life_ms)
{
	const bool waits = !cli_given(c, "no-wait");
	const size_t count = (size_t)count_paths(c);
	json_t *all = json_pack("{s:[], s:[]}", "messages", "failed");
	json_t *params = json_pack("{s:O, s:I}", "to", to, "life_s", (json_int_t)(life_ms / 1000));
	struct cli events = *c;
	bool has_failed = false;
	size_t done = 0;
	int code;

	events.client = NULL;
	code = waits ? subscribe(c, &events) : 0;
	while (done < count && !code) {
		struct transfer s = {.c = c, .events = &events, .is_one_of_several = count > 1};
		int outcome = CLI_OK;

		code = file_batch_send(c, c->argv + done, count - done, params, may_pack, &s.sent);
		/* The files before one that has failed are still reported, unless an error object was printed. */
		if (waits && (!code || !c->json))
			outcome = wait_for_recipients(&s);
		has_failed |= outcome == CLI_FAILED || json_array_size(s.sent.failed) > 0;
		if (!code && outcome != CLI_FAILED)
			code = outcome;
		done += s.sent.count;
		json_array_extend(json_object_get(all, "messages"), s.sent.messages);
		json_array_extend(json_object_get(all, "failed"), s.sent.failed);
		json_decref(s.sent.messages);
		json_decref(s.sent.failed);
	}
	if (done > 0 && done < count)
		note_unsent(c, c->argv[done], count - done);
	rpc_close(&events);
	json_decref(params);
	if (!code)
		return out_result(c, all, has_failed ? CLI_FAILED : CLI_OK, print_failed);
	json_decref(all);
	return code;
}

int cmd_file_send(struct cli *c)
{
	const char *life = cli_value(c, "ttl");
	const bool by_code = cli_given(c, "code");
	int64_t life_ms = 0;
	bool may_pack;
	int code = 0;
	json_t *to;

	if (by_code == (c->argc > 1 || cli_given(c, "to")))
		return out_fail(c, CLI_USAGE, "name a receiver: p2posctl file send PATH ID; or create a download code: "
			"p2posctl file send PATH --code",
			by_code ? "--code cannot be combined with receivers"
			: "no receiver was given");
	if (life && (cli_duration_ms(life, &life_ms) || life_ms < MESSAGE_LIFE_MS_MIN || life_ms > MESSAGE_LIFE_MS_MAX))
		return out_fail(c, CLI_USAGE, "use a duration from 1m to 30d", "--ttl: '%s' is out of range", life);
	if (count_paths(c) > 1 && cli_given(c, "name"))
		return out_fail(c, CLI_USAGE, NULL, "--name cannot be combined with several paths");
	if (count_paths(c) > FILE_BATCH_PATHS_MAX)
		return out_fail(c, CLI_USAGE, NULL, "too many paths: the limit is %d, but a directory counts as one",
			FILE_BATCH_PATHS_MAX);
	for (int i = 0; i < count_paths(c) && !code; i++)
		code = file_upload_check(c, c->argv[i], cli_value(c, "name"));
	if (code || by_code)
		return code ? code : create_download_code(c, life_ms);
	to = list_receivers(c);
	code = resolve_receivers(c, to, &may_pack);
	if (!code)
		code = send_paths(c, to, may_pack, life_ms ? life_ms : MESSAGE_LIFE_MS_DEFAULT);
	json_decref(to);
	return code;
}

const char *msg_describe_file_state(const json_t *m, const json_t *file, struct buf *to)
{
	const char *state = out_text(file, "state");
	const bool is_out = strcmp(out_text(m, "direction"), "out") == 0;

	buf_reset(to);
	if (strcmp(state, "ended") == 0)
		escape_text(to, bytes_str(out_text(file, "reason")), false);
	else if (view_read_file(m).stalled)
		(void)buf_put_str(to, "stalled");
	else if (strcmp(state, "moves") == 0)
		(void)buf_printf(to, "%d %%", (int)(out_number(file, "there") * 100 / (out_number(file, "size") + 1)));
	else
		(void)buf_printf(to, "%s", strcmp(state, "there") == 0 ? "there"
			: strcmp(state, "offered") == 0 ? (is_out ? "offered" : "not accepted yet")
							: (is_out ? "waiting for receiver" : "queued"));
	return buf_cstr(to);
}

/* A cause is too long for a cell of the table. */
static void note_stalls(struct cli *c, const json_t *list)
{
	struct buf why = BUF_INIT;
	int64_t noted = 0;
	const json_t *m;
	size_t i;

	json_array_foreach (list, i, m) {
		const struct view_message offer = view_read_message(m);
		const struct view_file file = view_read_file(m);

		if (!file.stalled || offer.number == noted) /* the files of a pack share their number */
			continue;
		noted = offer.number;
		buf_reset(&why);
		escape_text(&why, bytes_str(file.stalled), false);
		out_note(c, "file %lld is stalled on %s: %s", (long long)offer.number,
			offer.is_sent ? "its recipient" : "this node", buf_cstr(&why));
	}
	buf_deinit(&why);
}

static void print_list(struct cli *c, json_t *r)
{
	const char *const headings[] = {"NO", "?AGE", "|DIR", "^NODE", "STATE", "SIZE", "NAME|FILE",
		c->tty ? NULL : OUT_LAST "NODE_NAME", NULL};
	const json_t *list = json_object_get(r, "messages"), *m;
	struct buf name = BUF_INIT, state = BUF_INIT;
	struct out_table *t;
	bool has_waiting = false;
	size_t i;

	if (!json_array_size(list)) {
		printf("no files\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, m) {
		const json_t *file = json_object_get(m, "file");
		const char *stored = json_string_value(json_object_get(file, "stored_as"));
		char no[24], age[32], who[OUT_WHO_SIZE], last[OUT_WHO_SIZE], size[32];

		has_waiting |= strcmp(out_text(m, "direction"), "in") == 0 &&
			       strcmp(out_text(file, "state"), "offered") == 0;
		buf_reset(&name);
		escape_text(&name, bytes_str(out_text(file, "name")), false);
		if (c->tty && stored && strcmp(stored, out_text(file, "name")) != 0) {
			(void)buf_put_str(&name, " -> ");
			escape_text(&name, bytes_str(stored), false);
		}
		(void)snprintf(no, sizeof(no), "%lld", out_number(m, "number"));
		out_table_row(t, (const char *const[]){no, out_age(out_text(m, "created_at"), age),
					 strcmp(out_text(m, "direction"), "out") == 0 ? "to" : "from", out_first(c, m, "peer_id", who),
					 msg_describe_file_state(m, file, &state), progress_format_bytes((uint64_t)out_number(file, "size"), size), buf_cstr(&name),
					 out_last(c, m, "peer_id", last)});
	}
	out_table_print(t);
	(void)fflush(stdout); /* the note follows the table in a pipe, too */
	note_stalls(c, list);
	if (has_waiting)
		out_note(c, "to accept a file: p2posctl file accept NO; to decline one: p2posctl file cancel NO");
	buf_deinit(&name);
	buf_deinit(&state);
}

int cmd_file_list(struct cli *c)
{
	return reply_print(c, "file.list", json_pack("{s:s*}", "peer", cli_value(c, "with")), print_list);
}
