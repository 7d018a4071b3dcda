/* SPDX-License-Identifier: Apache-2.0 */
/* rpc.* and events.*: the control socket about itself. */
#include <limits.h>
#include <unistd.h>

#include "config/revision.h"
#include "daemon/api/dispatch.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/server.h"
#include "daemon/io/dns.h"
#include "daemon/io/uv_loop.h"
#include "daemon/store/store.h"
#include "daemon/sys/log.h"
#include "proto/base/jsontext.h"
#include "proto/base/text.h"
#include "proto/diagnose/libraries.h"
#include "proto/p2pos/versions.h"
#include "proto/release/version.h"
#include "proto/rpc/openrpc.h"
#include "proto/rpc/schema.h"

/* miniupnpc does not report its version at run time. */
static json_t *list_libraries(void)
{
	json_t *libraries = libraries_list_versions();

	json_object_set_new(libraries, "sqlite", json_string(store_library_version()));
	json_object_set_new(libraries, "libuv", json_string(loop_library_version()));
	json_object_set_new(libraries, "c-ares", json_string(dns_library_version()));
	return libraries;
}

struct answer *do_RPC_HELLO(struct call *c)
{
	struct client *client = call_client(c);

	if (call_text(c, "user") && !client->page && client->who.uid == 0)
		(void)text_copy(client->sudo_user, sizeof(client->sudo_user), bytes_str(call_text(c, "user")));
	if (call_param(c, "script") && !client->page) {
		client->script = (pid_t)(json_integer_value(call_param(c, "script")) & INT_MAX);
		client->process = (pid_t)(json_integer_value(call_param(c, "process")) & INT_MAX);
	}
	if (call_text(c, "version")) {
		log_debug("CONTROL", "hello", kv_bytes("version", bytes_str(call_text(c, "version"))));
		client->version_rank = version_rank(bytes_str(call_text(c, "version")));
	}
	return call_ok(c,
		json_pack("{s:s, s:s, s:i, s:s, s:i, s:b, s:i, s:i, s:s, s:o}", "server", "p2posd", "version",
			call_node(c)->version, "api", RPC_API, "role", rpc_role_name(client->role),
			"pid", (int)getpid(), "ready", client->control->is_ready ? 1 : 0, "protocol",
			CLUSTER_PROTOCOL_VERSION, "data_format", DATA_FORMAT_VERSION, "commit", P2POS_REVISION,
			"libraries", list_libraries()));
}

struct answer *do_RPC_LIST(struct call *c)
{
	json_t *list = json_array();
	const struct rpc_method *m;

	for (unsigned i = 0; (m = rpc_method_at(i)); i++)
		json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "name", m->name, "role",
						    rpc_role_name(m->role), "about", m->about));
	return call_ok(c, json_pack("{s:o}", "methods", list));
}

static json_t *params_of(const struct rpc_method *m)
{
	json_t *list = json_array();

	for (const struct rpc_param *p = m->params; p->name; p++)
		json_array_append_new(list,
			json_pack("{s:s, s:s, s:b, s:s}", "name", p->name, "type",
				rpc_type_name(p->type), "must", p->must ? 1 : 0, "about", p->about));
	return list;
}

static json_t *errors_of(const struct rpc_method *m)
{
	json_t *list = json_array();

	for (const int *code = m->errors; *code; code++) {
		const struct rpc_error_info *e = rpc_error_find(*code);

		json_array_append_new(list, json_pack("{s:i, s:s, s:s}", "code", (int)e->code,
						    "reason", e->reason, "about", e->text));
	}
	return list;
}

struct answer *do_RPC_DESCRIBE(struct call *c)
{
	const char *name = call_text(c, "method");
	const struct rpc_method *m = rpc_method_find(name);
	struct buf fields = BUF_INIT;
	json_t *result;

	if (!m)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the available methods: p2posctl rpc list",
			"unknown method %.64s", name);
	rpc_schema_list_fields(m, &fields);
	result = json_pack("{s:s, s:s, s:s, s:o, s:s, s:o}", "name", m->name, "role", rpc_role_name(m->role), "about",
		m->about, "params", params_of(m), "result", buf_cstr(&fields), "errors", errors_of(m));
	buf_deinit(&fields);
	return call_ok(c, result);
}

/* Building the document takes about 20 ms. If every call did that, a reader could delay the renewal of leases. */
struct answer *do_RPC_DISCOVER(struct call *c)
{
	static struct buf text;
	struct answer *answer;
	struct ticket *t;

	if (text.len == 0) {
		json_t *document = openrpc_build();

		(void)jsontext_put(&text, document); /* no maximum */
		json_decref(document);
	}
	answer = call_later(c, &t);
	ticket_ok_text(t, buf_bytes(&text));
	return answer;
}

/* NULL with the bits of the words asked for, or the refusal. */
static struct answer *types_of(struct call *c, unsigned *ret)
{
	const json_t *words = call_param(c, "types");
	enum event_type type;

	*ret = words ? 0 : EVENT_ALL_BUT_LOG;
	for (size_t i = 0; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i));

		if (event_type_parse(word, &type) != 0)
			return call_refuse_param(c, "types",
				"%.32s is no type of event, such as state, member, service, lease, job or alert", word);
		*ret |= EVENT_BIT(type);
	}
	if (*ret == 0)
		return call_refuse_param(c, "types", "must not be empty; omit it to get all types except log");
	return NULL;
}

struct answer *do_EVENTS_SUBSCRIBE(struct call *c)
{
	json_t *words;
	unsigned types, number;
	const char *lease = "";
	struct answer *refused = types_of(c, &types);

	if (!refused && call_text(c, "lease"))
		refused = control_lease_name_param(c, &lease);
	if (refused)
		return refused;
	number = events_subscribe(call_client(c), types, lease);
	if (number == 0)
		return call_fail(c, RPC_ERR_BUSY, "this client has reached the limit of %d subscriptions",
			CLIENT_SUBSCRIPTIONS_MAX);
	words = json_array();
	for (unsigned i = 0; i < EVENT_TYPE_COUNT; i++)
		if (types & EVENT_BIT(i))
			json_array_append_new(words, json_string(event_type_name((enum event_type)i)));
	return call_ok(c, json_pack("{s:i, s:o}", "subscription", (int)number, "types", words));
}

struct answer *do_EVENTS_UNSUBSCRIBE(struct call *c)
{
	json_int_t number = json_integer_value(call_param(c, "subscription"));
	bool ended = number <= (json_int_t)call_client(c)->subs_given &&
		     events_unsubscribe(call_client(c), (unsigned)number);

	return call_ok(c, json_pack("{s:b}", "changed", ended ? 1 : 0));
}
