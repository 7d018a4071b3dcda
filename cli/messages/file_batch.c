/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/file_batch.h"

#include <assert.h>
#include <poll.h>
#include <sys/stat.h>

#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/view/message.h"

#define CALLS_MAX  16 /* p2posd refuses further unfinished calls of one client */
#define PACKED_MIN 10 /* fewer files gain little from a pack, and can be cancelled one by one without it */

static_assert(FILE_BATCH_PATHS_MAX <= FILE_PACK_FILES_MAX, "a pack can hold all paths");

/* Returns `b->count` if no file has that name. */
static size_t find_name(const struct file_batch *b, const char *name)
{
	char other[FILE_NAME_MAX + 1];
	size_t i = 0;

	while (i < b->count && strcmp(file_offer_inbox_name(&b->offers[i], other), name) != 0)
		i++;
	return i;
}

const struct file_offer *file_batch_get_offer(const struct file_batch *b, const json_t *message)
{
	const size_t i = find_name(b, out_text(message, "file"));

	assert(i < b->count);
	return &b->offers[i];
}

/* Sends all calls before it reads a reply. Returns 0, CLI_TEMPFAIL or CLI_UNAVAILABLE, and prints nothing. */
static int call_together(struct cli *c, const json_t *calls, struct rpc_reply ret[CALLS_MAX])
{
	const long long count = (long long)json_array_size(calls);
	const int64_t until = cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : FILE_UPLOAD_KEEP_MS);
	long long last_id = 0, left = count;
	struct rpc_reply r;
	int code = 0;

	for (size_t i = 0; i < json_array_size(calls) && !code; i++)
		code = rpc_ask(c, "file.send", json_incref(json_array_get(calls, i)), &last_id);
	while (!code && left > 0) {
		code = rpc_next_reply(c, &r);
		if (!code && r.id > last_id - count && r.id <= last_id) {
			ret[count - 1 - (last_id - r.id)] = r;
			left--;
		} else if (!code) {
			rpc_reply_deinit(&r);
		} else if (code == CLI_TEMPFAIL && cli_clock_ms() < until) {
			(void)poll(&(struct pollfd){.fd = rpc_fd(c), .events = POLLIN}, 1, 100);
			code = 0;
		}
	}
	return code;
}

static void add_result(struct file_batch *b, const struct file_offer *offer, const struct view_sent *sent)
{
	char name[FILE_NAME_MAX + 1];
	json_t *m;
	size_t i;

	(void)file_offer_inbox_name(offer, name);
	json_array_foreach (sent->messages, i, m) {
		json_object_update_new(m, json_pack("{s:s, s:n}", "file", name, "stored_as"));
		json_array_append_new(b->messages, json_copy(m));
	}
	json_array_foreach (sent->failed, i, m) {
		json_object_set_new(m, "file", json_string(name));
		json_array_append_new(b->failed, json_copy(m));
	}
}

/* Offers the newest uploads, and empties `calls`. Only the first error is printed, so `code` is the one so far. */
static int offer_uploads(struct cli *c, struct file_batch *b, json_t *calls, int code)
{
	const size_t count = json_array_size(calls);
	struct rpc_reply replies[CALLS_MAX] = {0};
	const int lost = call_together(c, calls, replies);
	struct view_error error;
	struct view_sent sent;

	if (lost && !code)
		code = out_fail(c, lost, NULL, "p2posd did not respond to the request file.send");
	for (size_t i = 0; i < count; i++) {
		if (lost || replies[i].kind == RPC_REPLY_ERROR)
			code = code ? code : rpc_fail(c, &replies[i]);
		else if (view_decode_sent(replies[i].result, &sent, &error))
			code = code ? code : reply_fail(c, "file.send", &error);
		else
			add_result(b, &b->offers[b->count - count + i], &sent);
		rpc_reply_deinit(&replies[i]);
	}
	json_array_clear(calls);
	return code;
}

/* Counts the small files with different names at the start of `paths`. */
static size_t count_packable(char *const *paths, size_t count)
{
	struct buf name = BUF_INIT;
	json_t *names = json_object();
	struct stat st;
	size_t i = 0;

	for (; i < count && strcmp(paths[i], "-") != 0; i++) {
		buf_reset(&name);
		file_upload_derive_name(paths[i], &name);
		if (stat(paths[i], &st) != 0 || !S_ISREG(st.st_mode) || st.st_size > FILE_PACK_BYTES_MAX)
			break;
		if (json_object_get(names, buf_cstr(&name)))
			break;
		json_object_set_new(names, buf_cstr(&name), json_true());
	}
	json_decref(names);
	buf_deinit(&name);
	return i;
}

static int send_pack(struct cli *c, char *const *paths, size_t count, json_t *params, struct file_batch *b)
{
	struct view_error error;
	struct view_sent sent;
	json_t *call, *r = NULL;
	int code = file_upload_pack(c, paths, count, b->offers, &call);

	if (code)
		return code;
	json_object_update(call, params);
	code = rpc_call(c, "file.send", call, FILE_UPLOAD_KEEP_MS, &r);
	if (!code && view_decode_sent(r, &sent, &error))
		code = reply_fail(c, "file.send", &error);
	for (; b->count < count && !code; b->count++)
		add_result(b, &b->offers[b->count], &sent);
	json_decref(r);
	return code;
}

static int send_singly(struct cli *c, char *const *paths, size_t count, json_t *params, struct file_batch *ret)
{
	struct buf name = BUF_INIT;
	json_t *calls = json_array(), *upload;
	size_t recipients = 0;
	uint64_t bytes = 0;
	int code = 0;

	while (!code && ret->count < count && bytes < FILE_BATCH_BYTES_MAX &&
		ret->count * recipients < FILE_BATCH_OFFERS_MAX) {
		buf_reset(&name);
		file_upload_derive_name(paths[ret->count], &name);
		if (find_name(ret, buf_cstr(&name)) < ret->count)
			break;
		code = file_upload(c, paths[ret->count], cli_value(c, "name"), &ret->offers[ret->count], &upload);
		if (code)
			break;
		json_object_update(upload, params);
		json_array_append_new(calls, upload);
		bytes += ret->offers[ret->count].size;
		/* The first file goes alone, because its result tells the number of recipients. */
		if (ret->count++ == 0 || json_array_size(calls) == CALLS_MAX)
			code = offer_uploads(c, ret, calls, 0);
		if (ret->count == 1)
			recipients = json_array_size(ret->messages);
	}
	code = offer_uploads(c, ret, calls, code);
	json_decref(calls);
	buf_deinit(&name);
	return code;
}

int file_batch_send(
	struct cli *c, char *const *paths, size_t count, json_t *params, bool may_pack, struct file_batch *ret)
{
	assert(count <= FILE_BATCH_PATHS_MAX);
	*ret = (struct file_batch){.messages = json_array(), .failed = json_array()};
	for (size_t i = 0; may_pack && i + PACKED_MIN <= count; i++) {
		const size_t run = count_packable(paths + i, count - i);

		if (run >= PACKED_MIN)
			return i == 0 ? send_pack(c, paths, run, params, ret) : send_singly(c, paths, i, params, ret);
	}
	return send_singly(c, paths, count, params, ret);
}
