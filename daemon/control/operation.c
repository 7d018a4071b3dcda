/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/operation.h"

#include <pwd.h>
#include <stdio.h>

#include "daemon/control/client.h"
#include "daemon/control/peer_names.h"
#include "daemon/net/ask.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/short_id.h"

#define OBJECT_BYTES_MAX 128 /* a longer object is cut */

const char *operation_name_admin(const struct control_node *n, const struct peer_id *admin, char to[NODE_NAME_SIZE])
{
	const char *name = n->core ? description_find_admin_name(core_description(n->core), admin) : NULL;
	char id[PEER_ID_TEXT_SIZE];

	if (name)
		(void)text_copy(to, NODE_NAME_SIZE, bytes_str(name));
	else if (!short_id_text(peer_id_text(admin, id), to))
		(void)text_copy(to, NODE_NAME_SIZE, bytes_str(id));
	return to;
}

/* Reads only the local file, because getpwuid() may wait for a directory server and so stall the loop. */
static void name_user(uid_t uid, char to[AUTHOR_NAME_MAX + 1])
{
	FILE *file = uid ? fopen("/etc/passwd", "re") : NULL;
	const struct passwd *entry = NULL;

	do
		entry = file ? fgetpwent(file) : NULL;
	while (entry && entry->pw_uid != uid);
	if (entry || uid == 0)
		(void)text_copy(to, AUTHOR_NAME_MAX + 1, bytes_str(entry ? entry->pw_name : "root"));
	else
		(void)snprintf(to, AUTHOR_NAME_MAX + 1, "uid %lu", (unsigned long)uid);
	if (file)
		(void)fclose(file);
}

void operation_name_caller(const struct call *c, char to[AUTHOR_NAME_MAX + 1])
{
	const struct client *client = call_client(c);
	char admin[NODE_NAME_SIZE];

	if (client->page)
		(void)snprintf(to, AUTHOR_NAME_MAX + 1, "admin %.42s",
			operation_name_admin(call_node(c), ask_call_peer(client->page), admin));
	else if (client->sudo_user[0])
		(void)text_copy(to, AUTHOR_NAME_MAX + 1, bytes_str(client->sudo_user));
	else
		name_user(client->who.uid, to);
}

/* Only these parameters are recorded. Others, such as the value of config.set, may be secret. */
static const char *find_object(const struct call *c)
{
	static const char *const params[] = {"service", "lease", "key", "name", "id", "address", "level", "peer"};

	for (size_t i = 0; i < sizeof(params) / sizeof(params[0]); i++)
		if (call_text(c, params[i]))
			return call_text(c, params[i]);
	return NULL;
}

struct operation_record *operation_record_new(const struct call *c, const struct rpc_method *method)
{
	struct operation_record *r = xcalloc(1, sizeof(*r));
	const char *object = find_object(c);
	char name[AUTHOR_NAME_MAX + 1];

	r->at = loop_wall(call_node(c)->loop);
	operation_name_caller(c, name);
	(void)author_format(name, call_text(c, "reason"), r->author);
	if (method->id == METHOD_SERVICE_NOTE_CHANGE) /* the client has made the change itself */
		(void)snprintf(r->text, sizeof(r->text), "service.%.8s %.64s", call_text(c, "action"), object);
	else
		(void)snprintf(r->text, sizeof(r->text), "%s%s%s%.*s", method->name, call_flag(c, "force") ? "!" : "",
			object ? " " : "", OBJECT_BYTES_MAX, object ? object : "");
	return r;
}

void operation_record_store(const struct control_node *n, const struct operation_record *r, bool has_failed)
{
	if (!n->store || !n->core)
		return;
	store_put_presence(n->store, &(struct store_presence){.at = has_failed ? loop_wall(n->loop) : r->at,
					     .peer = *self_peer(n->self),
					     .kind = has_failed ? STORE_OPERATION_FAILED : STORE_OPERATION,
					     .rtt_ms = -1,
					     .addr = r->author,
					     .reason = r->text});
}

struct answer *operation_refuse_end(struct call *c, enum author_leave result, const struct author_list *users,
	const char *subject, const char *state)
{
	const bool has_left = result == AUTHOR_LEAVE_SHARED;
	struct buf names = BUF_INIT;
	char text[AUTHOR_TEXT_SIZE];
	struct answer *refused;
	const struct bytes caller = author_parse(bytes_str(call_author(c))).name;
	json_t *own = NULL;
	struct author a;

	for (struct bytes rest = bytes_str(users->text); author_list_next(&rest, &a, NULL);) {
		(void)buf_printf(&names, "%s%s", names.len ? "; and " : "", author_write(a, text));
		if (!own && !has_left && a.reason.len && bytes_eq(a.name, caller))
			own = json_pack("{s:s%}", "own_reason", a.reason.at, a.reason.len);
	}
	if (has_left)
		call_record_operation(c);
	if (own)
		(void)buf_put_str(&names, "; if that is your request, give the same --reason");
	refused = call_fail_with(c, RPC_ERR_BUSY, own, "to override every user: --force", "%s %s %s %s %s",
		has_left ? "your part has ended, but" : "nothing was changed:", subject, has_left ? "is still" : "was",
		state, buf_cstr(&names));
	buf_deinit(&names);
	return refused;
}
