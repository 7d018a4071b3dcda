/* SPDX-License-Identifier: Apache-2.0 */
/* do_file_code.c: file.code and file.get, which share a file with any peer that knows its code. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define SPOOL_TIMEOUT_MS    (10 * 60000) /* spooling gigabytes on a slow disk takes minutes */
#define LIFE_S     86400

/* ---- file.code ---- */

struct code_call {
	struct ticket *ticket;
	char name[FILE_NAME_MAX + 1];
	uint64_t life_s;
	struct file_attributes attributes;
	struct file_code code;
};

static void on_written(void *arg, const struct msgdb_result *a)
{
	struct code_call *m = arg;
	char text[FILE_CODE_TEXT_SIZE];
	wall_t until = loop_wall(ticket_node(m->ticket)->loop);

	until.sec += (int64_t)m->life_s;
	if (a->err)
		ticket_fail(m->ticket, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(m->ticket,
			json_pack(
				"{s:s, s:o}", "code", file_code_text(&m->code, text), "expires_at", shape_time(until)));
	free(m);
}

static void on_spooled(void *arg, int err, const struct file_offer *offer)
{
	struct code_call *m = arg;
	struct file_offer whole = *offer;
	struct files *files = messages_of(ticket_node(m->ticket))->files;

	(void)text_copy(whole.name, sizeof(whole.name), bytes_str(m->name));
	whole.attributes = m->attributes;
	if (!err) {
		err = files_code_new(files, &whole, (int64_t)m->life_s * 1000, &m->code, on_written, m);
		files_end_offering(files);
	}
	if (!err)
		return;
	if (err == P2P_ERR_FULL)
		ticket_fail(m->ticket, RPC_ERR_QUEUE_FULL, "the limit of %d active codes is reached", FILES_CODES_MAX);
	else if (err == P2P_ERR_NOT_FOUND || err == P2P_ERR_INVALID)
		ticket_fail(m->ticket, RPC_ERR_NOT_FOUND, "upload not found");
	else
		ticket_fail(m->ticket, RPC_ERR_STORAGE, NULL);
	free(m);
}

struct answer *do_FILE_CODE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const char *name = call_text(c, "name");
	struct file_attributes attributes;
	struct code_call *m;
	uint64_t life_s;

	if (!answer)
		answer = call_check_file_name(c, name);
	if (!answer)
		answer = call_file_attributes(c, name, &attributes);
	if (!answer)
		answer =
			call_uint(c, "life_s", MESSAGE_LIFE_MS_MIN / 1000, MESSAGE_LIFE_MS_MAX / 1000, LIFE_S, &life_s);
	if (answer)
		return answer;
	m = xcalloc(1, sizeof(*m));
	m->life_s = life_s;
	m->attributes = attributes;
	(void)text_copy(m->name, sizeof(m->name), bytes_str(name));
	answer = call_later(c, &m->ticket);
	ticket_limit(m->ticket, SPOOL_TIMEOUT_MS);
	files_spool(messages_of(call_node(c))->files, call_text(c, "upload"), on_spooled, m);
	return answer;
}

/* ---- file.get ---- */

struct get_call {
	struct ticket *ticket;
	json_t *result;
};

static void on_accepted(void *arg, const struct msgdb_result *a)
{
	struct get_call *g = arg;

	if (a->err) {
		json_decref(g->result);
		ticket_fail(g->ticket, RPC_ERR_STORAGE, NULL);
	} else {
		ticket_ok(g->ticket, g->result);
	}
	free(g);
}

static void fail_get(struct get_call *g, int err)
{
	static const char another[] = "create a new code: p2posctl file send PATH --code";

	if (err == P2P_ERR_EXISTS)
		ticket_fail_with(g->ticket, RPC_ERR_NOT_FOUND, NULL, another,
			"this node created that code and already has the file");
	else if (err == P2P_ERR_UNREACHABLE)
		ticket_fail(g->ticket, RPC_ERR_NOT_CONNECTED, "the node that has the file is offline");
	else if (err == P2P_ERR_BUSY)
		ticket_fail(g->ticket, RPC_ERR_BUSY,
			"this node sent too many wrong codes: wait a minute and try again");
	else if (err == P2P_ERR_FULL)
		ticket_fail(g->ticket, RPC_ERR_BUSY, "the limit of %d accepted but unfinished downloads is reached",
			FILES_ACCEPTED_MAX);
	else
		ticket_fail_with(g->ticket, RPC_ERR_NOT_FOUND, NULL, another, "the code is unknown or has expired");
	free(g);
}

static void on_claimed(
	void *arg, int err, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer)
{
	struct get_call *g = arg;
	char id_text[MESSAGE_ID_TEXT_SIZE], root[FILE_HASH_TEXT_SIZE];

	if (!err) {
		g->result = json_pack("{s:b, s:s, s:o, s:s, s:o, s:I, s:b}", "changed", 1, "id",
			message_id_text(id, id_text), "peer_id", shape_peer(from), "root",
			file_hash_text(&offer->root, root), "name", shape_file_name(offer->name), "size",
			(json_int_t)offer->size, "reached", 1);
		err = files_accept(messages_of(ticket_node(g->ticket))->files, id, on_accepted, g);
		if (err)
			json_decref(g->result);
	}
	if (err)
		fail_get(g, err);
}

struct answer *do_FILE_GET(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct file_code code;
	struct get_call *g;

	if (!answer && file_code_parse(bytes_str(call_text(c, "code")), &code))
		answer = call_refuse_param(c, "code", "is not a valid code: a character is missing or wrong");
	if (answer)
		return answer;
	g = xcalloc(1, sizeof(*g));
	answer = call_later(c, &g->ticket);
	files_claim(messages_of(call_node(c))->files, &code, on_claimed, g);
	return answer;
}
