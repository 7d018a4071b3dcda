/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/prober.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/io/interfaces.h"
#include "daemon/io/tcp_probe.h"
#include "daemon/net/ask.h"
#include "proto/base/evidence.h"
#include "proto/base/mem.h"
#include "proto/multi/ip.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS (EVIDENCE_PROBE_TIMEOUT_MS + 2000)

static const struct json_limits limits = {1024, 24, 256};

/* Finds this host's own address in the network of `ip`. That is never a virtual IP. */
static bool find_own_address(const struct maddr_ip *ip, struct maddr_ip *ret)
{
	struct interface_address own[INTERFACE_IPS_MAX];
	const size_t count = interface_list_addresses(own, INTERFACE_IPS_MAX);

	for (size_t i = 0; i < count; i++)
		if (subnet_contains(&own[i].address, ip) && !subnet_is_same_ip(&own[i].address.ip, ip)) {
			*ret = own[i].address.ip;
			return true;
		}
	return false;
}

/* ---- asking ---- */

struct question {
	struct list node;
	struct prober *p;
	struct ask *ask;
	char name[LEASE_NAME_SIZE];
	uint64_t request;
};

static void on_answer(void *arg, int err, struct bytes text)
{
	struct question *q = arg;
	json_t *answer = NULL;

	if (!err)
		(void)message_load(text, &limits, &answer); /* without one, it has abstained */
	registry_probed(q->p->registry, q->name, q->request,
		probe_parse_outcome(json_string_value(json_object_get(answer, "outcome"))),
		json_is_true(json_object_get(answer, "near")));
	json_decref(answer);
	loop_at_turn_end(q->p->o->loop, q->p->pump);
	list_remove(&q->node);
	free(q);
}

/* Returns false if this host has no address to probe. Without `ip`, the observer uses that of the connection. */
static bool write_question(const struct registry_request *x, struct buf *text)
{
	struct maddr_ip ip = {0};
	bool has_ip = ip_parse(bytes_str(x->target.ip), &ip);

	if (has_ip && !x->is_serving) {
		const struct maddr_ip virtual_ip = ip;

		has_ip = find_own_address(&virtual_ip, &ip);
		if (!has_ip && !x->target.is_routed)
			return false;
	}
	(void)buf_printf(text, "{\"port\":%u,\"family\":%u", x->target.port, ip.family);
	if (has_ip) {
		(void)buf_put_str(text, ",\"ip\":\"");
		(void)(ip.family == 4 ? ip4_put(text, ip.ip) : ip6_put(text, ip.ip));
	}
	(void)buf_put_str(text, has_ip ? "\"}" : "}");
	return true;
}

void prober_ask(struct prober *p, const struct registry_decision *d)
{
	struct question *q = xcalloc(1, sizeof(*q));
	struct buf text = BUF_INIT;
	const bool has_address = write_question(&d->probe, &text);
	const struct ask_opts o = {.conn = d->conn,
		.protocol = PROTOCOL_PORT_PROBE,
		.question = buf_bytes(&text),
		.answer_limits = &limits,
		.timeout_ms = ANSWER_MS,
		.on_done = on_answer,
		.arg = q};

	*q = (struct question){.p = p, .request = d->probe.number};
	memcpy(q->name, d->name, sizeof(q->name));
	list_append(&p->questions, &q->node);
	if (!has_address || ask_send(p->o->streams, &o, &q->ask))
		on_answer(q, 0, BYTES_LIT("{}"));
	buf_deinit(&text);
}

/* ---- observing ---- */

struct probe {
	struct list node;
	struct prober *p;
	struct ask_call *call;
	struct tcp_probe *tcp;
	bool is_near;
};

static void finish_probe(struct probe *x, enum probe_outcome outcome)
{
	char text[64];

	(void)snprintf(text, sizeof(text), "{\"outcome\":\"%s\",\"near\":%s}", probe_outcome_name(outcome),
		x->is_near ? "true" : "false");
	ask_answer(x->call, bytes_str(text));
	x->p->probe_count--;
	list_remove(&x->node);
	free(x);
}

static void on_probed(void *arg, int error)
{
	switch (error) {
	case 0: finish_probe(arg, PROBE_ACCEPTED); break;
	case ECONNREFUSED: finish_probe(arg, PROBE_REFUSED); break;
	case EACCES: finish_probe(arg, PROBE_REJECTED); break;
	default: finish_probe(arg, PROBE_SILENT);
	}
}

/* A member may name no address that means something else on this host, such as that of a cloud's metadata. */
static bool read_address(const struct prober *p, const json_t *question, uint64_t conn, struct maddr_ip *ret)
{
	const json_int_t port = json_integer_value(json_object_get(question, "port"));
	const json_int_t family = json_integer_value(json_object_get(question, "family"));
	const char *ip = json_string_value(json_object_get(question, "ip"));
	struct swarm_conn c;

	if (port < 1 || port > UINT16_MAX)
		return false;
	if (ip ? !ip_parse(bytes_str(ip), ret) : !swarm_get(p->o->swarm, conn, &c) || maddr_to_ip(&c.remote, ret))
		return false;
	ret->port = (uint16_t)port;
	if (!ip)
		return !family || family == ret->family;
	if (ip_is_any(ret) || (ret->family == 6 && ip6_is_mapped(ret->ip)))
		return false;
	return maddr_ip_reach(ret) != MADDR_REACH_LOOPBACK && maddr_ip_reach(ret) != MADDR_REACH_LINK;
}

static void on_question(void *arg, struct ask_call *call, int err, struct bytes text)
{
	struct prober *p = arg;
	struct probe *x = xcalloc(1, sizeof(*x));
	struct maddr_ip to, unused;
	json_t *question = NULL;

	*x = (struct probe){.p = p, .call = call};
	list_append(&p->probes, &x->node);
	if (p->probe_count++ < PROBER_OPEN_MAX && !err && message_load(text, &limits, &question) == 0 &&
		read_address(p, question, ask_call_conn(call), &to)) {
		x->is_near = find_own_address(&to, &unused);
		x->tcp = tcp_probe_start(p->o->loop, &to, EVIDENCE_PROBE_TIMEOUT_MS, on_probed, x);
	}
	/* For direct server return, every server has the virtual IP on its loopback interface. */
	if (x->tcp && json_object_get(question, "ip") && tcp_probe_is_local(x->tcp)) {
		tcp_probe_cancel(x->tcp);
		x->tcp = NULL;
	}
	json_decref(question);
	if (!x->tcp)
		finish_probe(x, PROBE_ABSTAINED);
}

/* ---- life cycle ---- */

void prober_start(struct prober *p)
{
	list_init(&p->questions);
	list_init(&p->probes);
	(void)ask_serve(p->o->streams,
		&(struct ask_service){
			.protocol = PROTOCOL_PORT_PROBE, .limits = &limits, .on_question = on_question, .arg = p});
}

void prober_stop(struct prober *p)
{
	list_each (node, &p->questions) {
		struct question *q = list_entry(node, struct question, node);

		ask_cancel(q->ask);
		list_remove(node);
		free(q);
	}
	list_each (node, &p->probes) {
		struct probe *x = list_entry(node, struct probe, node);

		tcp_probe_cancel(x->tcp);
		finish_probe(x, PROBE_ABSTAINED);
	}
}
