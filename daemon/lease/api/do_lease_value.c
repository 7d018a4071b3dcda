/* SPDX-License-Identifier: Apache-2.0 */
/* lease.value, lease.values and lease.store: the value that is stored with a lease. */
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/lease/feature.h"
#include "proto/base/err.h"

#define LIST_HINT  "list the leases: p2posctl lease list"
#define NOT_HOLDER "this node does not hold lease '%s'%s, so it cannot change the stored value"

/* jansson refuses text that is not UTF-8, which only a faulty peer can have stored. */
static json_t *shape_value(const char *name, uint64_t writer, struct bytes text)
{
	json_t *value = writer ? json_stringn(text.len ? (const char *)text.at : "", text.len) : NULL;

	return json_pack("{s:s, s:o?, s:o}", "lease", name, "value", value, "token",
		writer ? json_integer((json_int_t)writer) : json_null());
}

/* Answers the ticket and returns true if the operation has failed. */
static bool fail_ticket(struct ticket *t, const struct leases_decision *done)
{
	if (!done) {
		ticket_fail(t, RPC_ERR_SHUTTING_DOWN, NULL);
		return true;
	}
	switch (done->outcome) {
	case LEASES_VALUE_OK: return false;
	case LEASES_VALUE_UNKNOWN:
		ticket_fail_with(t, RPC_ERR_TIMEOUT, NULL, LIST_HINT,
			"no quorum confirmed the new value of lease '%s'; it may or may not have been stored",
			done->name);
		break;
	case LEASES_VALUE_NOT_HOLDER:
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, NOT_HOLDER, done->name, " any more");
		break;
	case LEASES_VALUE_NO_QUORUM:
		ticket_fail_with(t, RPC_ERR_NO_QUORUM, NULL, LIST_HINT,
			"no quorum: too few voters answer with the stored value of lease '%s'", done->name);
		break;
	case LEASES_VALUE_UNAGREED:
		ticket_fail_with(t, RPC_ERR_NOT_READY, NULL, LIST_HINT,
			"stored values need an agreed voter set, which not every member has joined yet");
		break;
	case LEASES_VALUE_FULL:
		ticket_fail_with(t, RPC_ERR_STORAGE, NULL, LIST_HINT,
			"the cluster has stored values under %d names, which is the limit; use one of them again",
			LEASES_VALUES_MAX);
		break;
	}
	return true;
}

static void on_read(void *arg, const struct leases_decision *done)
{
	if (!fail_ticket(arg, done))
		ticket_ok(arg, shape_value(done->name, done->token, done->text));
}

static void on_stored(void *arg, const struct leases_decision *done)
{
	if (!fail_ticket(arg, done))
		ticket_ok(arg, json_pack("{s:s, s:I}", "lease", done->name, "token", (json_int_t)done->token));
}

static struct answer *start_operation(struct call *c, struct leases_value_op *op, lease_value_done_fn *on_done)
{
	struct lease_drive *leases = leases_of(call_node(c));
	struct answer *answer = control_lease_name_param(c, &op->name);
	struct ticket *t;
	int err;

	if (answer)
		return answer;
	answer = call_later(c, &t);
	err = lease_drive_use_value(leases, op, on_done, t);
	if (err == P2P_ERR_REFUSED)
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, NOT_HOLDER, op->name,
			op->token ? " under this fencing token" : "");
	else if (err)
		ticket_fail(t, RPC_ERR_BUSY, "%d reads and writes of stored values are under way, which is the limit",
			LEASES_VALUE_OPS_MAX);
	return answer;
}

struct answer *do_LEASE_VALUE(struct call *c)
{
	return start_operation(c, &(struct leases_value_op){.what = LEASES_VALUE_READ}, on_read);
}

struct answer *do_LEASE_STORE(struct call *c)
{
	const char *value = call_text(c, "value");
	struct leases_value_op op = {.what = value ? LEASES_VALUE_WRITE : LEASES_VALUE_DELETE,
		.text = bytes_str(value ? value : "")};
	struct answer *refused = call_uint(c, "token", 0, INT64_MAX, 0, &op.token);

	if (!refused && op.text.len > LEASE_VALUE_BYTES_MAX)
		refused = call_refuse_param(c, "value", "it has %zu bytes, and the limit is %d", op.text.len,
			LEASE_VALUE_BYTES_MAX);
	return refused ? refused : start_operation(c, &op, on_stored);
}

struct answer *do_LEASE_VALUES(struct call *c)
{
	const struct value_record *r;
	json_t *list = json_array();

	for (size_t i = 0; (r = lease_drive_value_at(leases_of(call_node(c)), i)); i++)
		if (r->value.writer && strcmp(r->name, LEASE_VALUE_MEMBERSHIP) != 0)
			json_array_append_new(
				list, shape_value(r->name, r->value.writer, bytes_of(r->value.text, r->value.len)));
	return call_ok(
		c, json_pack("{s:o, s:b}", "values", list, "copied", lease_drive_has_values(leases_of(call_node(c)))));
}
