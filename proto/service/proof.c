/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/proof.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/multi/ip.h"
#include "proto/multi/maddr.h"

#define TIME_MS_MAX INT64_C(253402300799000) /* the end of the year 9999 */

const char *proof_result_name(enum proof_result result)
{
	static const char *const names[] = {[PROOF_UNTESTED] = "untested",
		[PROOF_PROVEN] = "proven",
		[PROOF_UNKNOWN] = "unknown",
		[PROOF_FAILED] = "failed"};

	return names[result];
}

void proof_set(struct proof *p, enum proof_result result, uint64_t now_ms)
{
	if (p->result != result)
		*p = (struct proof){result, result == PROOF_UNTESTED ? 0 : now_ms};
}

bool proof_has_failed(const struct port_proof *port)
{
	return port->serving.result == PROOF_FAILED || port->standby.result == PROOF_FAILED;
}

const struct port_proof *proofs_find(const struct port_proofs *p, const struct probe_target *target)
{
	for (const struct port_proof *port = p->at; port < p->at + p->count; port++)
		if (port->target.port == target->port && strcmp(port->target.ip, target->ip) == 0)
			return port;
	return NULL;
}

void proofs_add(struct port_proofs *p, const struct probe_target *target, const struct port_proof *known)
{
	if (p->count == PROBE_TARGETS_MAX || proofs_find(p, target))
		return;
	p->at[p->count] = known ? *known : (struct port_proof){0};
	p->at[p->count++].target = *target;
}

/* ---- JSON ---- */

static uint64_t read_number(const json_t *value, int64_t max)
{
	const json_int_t number = json_integer_value(value);

	return number > 0 && number <= max ? (uint64_t)number : 0;
}

static struct proof read_proof(const json_t *pair)
{
	const char *name = json_string_value(json_array_get(pair, 0));

	for (enum proof_result result = PROOF_PROVEN; name && result <= PROOF_FAILED; result++)
		if (strcmp(name, proof_result_name(result)) == 0)
			return (struct proof){result, read_number(json_array_get(pair, 1), TIME_MS_MAX)};
	return (struct proof){0};
}

static bool read_port(const json_t *object, struct port_proof *ret)
{
	const char *ip = json_string_value(json_object_get(object, "ip"));
	struct maddr_ip unused;

	*ret = (struct port_proof){
		.target = {.port = (uint16_t)read_number(json_object_get(object, "port"), UINT16_MAX),
			.is_explicit = json_is_true(json_object_get(object, "explicit")),
			.runs_everywhere = json_is_true(json_object_get(object, "everywhere")),
			.opens_late = json_is_true(json_object_get(object, "late")),
			.is_routed = json_is_true(json_object_get(object, "routed")),
			.is_seen = json_is_true(json_object_get(object, "seen"))},
		.serving = read_proof(json_object_get(object, "serving")),
		.standby = read_proof(json_object_get(object, "standby")),
		.token = read_number(json_object_get(object, "token"), LEASE_NUMBER_MAX),
		.is_retired = json_is_true(json_object_get(object, "retired")),
		.is_direct = json_is_true(json_object_get(object, "direct"))};
	if (ip && !ip_parse(bytes_str(ip), &unused))
		return false;
	(void)text_copy(ret->target.ip, PROBE_IP_SIZE, bytes_str(ip ? ip : "")); /* an address fits */
	return ret->target.port != 0;
}

void proofs_parse(const json_t *array, struct port_proofs *ret)
{
	struct port_proof port;

	ret->count = 0;
	for (size_t i = 0; i < json_array_size(array) && ret->count < PROBE_TARGETS_MAX; i++)
		if (read_port(json_array_get(array, i), &port) && !proofs_find(ret, &port.target))
			ret->at[ret->count++] = port;
}

static json_t *encode_flag(bool flag)
{
	return flag ? json_true() : NULL;
}

static json_t *encode_proof(const struct proof *p)
{
	return p->result ? json_pack("[s, I]", proof_result_name(p->result), (json_int_t)p->since_ms) : NULL;
}

json_t *proofs_encode(const struct port_proofs *p)
{
	json_t *array = p->count > 0 ? json_array() : NULL;

	for (const struct port_proof *port = p->at; port < p->at + p->count; port++) {
		const struct probe_target *t = &port->target;

		json_array_append_new(array,
			json_pack("{s:s*, s:i, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*}", "ip",
				t->ip[0] ? t->ip : NULL, "port", t->port, "explicit", encode_flag(t->is_explicit),
				"everywhere", encode_flag(t->runs_everywhere), "late", encode_flag(t->opens_late),
				"routed", encode_flag(t->is_routed), "seen", encode_flag(t->is_seen), "serving",
				encode_proof(&port->serving), "standby", encode_proof(&port->standby), "token",
				port->token ? json_integer((json_int_t)port->token) : NULL, "direct",
				encode_flag(port->is_direct), "retired", encode_flag(port->is_retired)));
	}
	return array;
}

static bool is_same_port(const struct port_proof *a, const struct port_proof *b)
{
	const struct probe_target *x = &a->target, *y = &b->target;

	return strcmp(x->ip, y->ip) == 0 && x->port == y->port && x->is_explicit == y->is_explicit &&
	       x->runs_everywhere == y->runs_everywhere && x->opens_late == y->opens_late &&
	       x->is_routed == y->is_routed && x->is_seen == y->is_seen && a->serving.result == b->serving.result &&
	       a->standby.result == b->standby.result && a->token == b->token && a->is_direct == b->is_direct &&
	       a->is_retired == b->is_retired;
}

bool proofs_are_same(const struct port_proofs *a, const struct port_proofs *b)
{
	for (size_t i = 0; i < a->count && i < b->count; i++)
		if (!is_same_port(&a->at[i], &b->at[i]))
			return false;
	return a->count == b->count;
}
