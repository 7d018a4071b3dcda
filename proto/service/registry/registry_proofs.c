/* SPDX-License-Identifier: Apache-2.0 */
/* registry_proofs.c: turns the findings of the probes into the results that this node's record keeps (proof.h).
 *
 * A firewall may keep the servers from a port that clients can use. A closed port therefore counts only where another
 * server, or this one earlier, has shown that it should be open. A failure ends only when an observer gets through. */
#include <string.h>

#include "proto/service/registry/registry_private.h"

#define EXPLAINED_MS 60000 /* a port that closed so shortly before a check failed has shown the same fault */

static const struct port_proofs *read_ports(const struct record *candidate)
{
	static const struct port_proofs none;

	return candidate ? &candidate->report.evidence.ports : &none;
}

/* What a holder has shown is needed most after it has failed, so its state does not matter. */
static const struct port_proofs *read_last_holder(const struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	return read_ports(start ? registry_find_record(s, RECORD_CANDIDATE, &start->peer) : NULL);
}

void registry_merge_ports(const struct registry_entry *own, struct report_evidence *next)
{
	const struct port_proofs *old = read_ports(&own->record), *holder = read_last_holder(own->service);
	const struct port_proofs sent = next->ports;

	next->ports.count = 0;
	for (const struct port_proof *port = sent.at; port < sent.at + sent.count; port++)
		proofs_add(&next->ports, &port->target, old);
	if (!next->learns_ports)
		return;
	/* A new supervisor has seen no clients yet, and may not know the port of its database. */
	for (const struct port_proof *port = old->at; port < old->at + old->count; port++)
		if ((port->target.is_seen || sent.count == 0) && proof_has_failed(port))
			proofs_add(&next->ports, &port->target, old);
	for (const struct port_proof *port = holder->at; holder != old && port < holder->at + holder->count; port++)
		if (port->target.is_seen)
			proofs_add(&next->ports, &port->target, old);
}

/* ---- the holder ---- */

static bool has_served_anywhere(const struct registry_service *s, const struct probe_target *target)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct port_proof *port = proofs_find(read_ports(&s->entries[i]->record), target);

		if (port && port->serving.result != PROOF_UNTESTED)
			return true;
	}
	return false;
}

static enum proof_result judge_serving(
	const struct registry_service *s, const struct port_proof *port, enum probe_finding finding)
{
	const struct probe_target *target = &port->target;

	if (finding == PROBE_FOUND_OPEN)
		return PROOF_PROVEN;
	if (finding == PROBE_FOUND_DISPUTED)
		return PROOF_UNKNOWN;
	if (finding == PROBE_FOUND_NOTHING)
		return port->serving.result == PROOF_PROVEN ? PROOF_UNKNOWN : port->serving.result;
	if (target->is_explicit && (finding == PROBE_FOUND_CLOSED || target->is_routed))
		return PROOF_FAILED;
	return has_served_anywhere(s, target) ? PROOF_FAILED : PROOF_UNTESTED;
}

static void judge_holder(
	const struct registry_entry *own, const struct registry_port *paths, struct port_proof *port, uint64_t now_ms)
{
	/* A program may close a port that is not in the definition at any time. */
	const enum probe_finding serving =
		probe_judge(&paths->serving, port->target.is_seen ? PROBE_ABSTAINED : PROBE_REFUSED);
	const enum probe_finding direct = port->target.ip[0] ? probe_judge(&paths->own, PROBE_REFUSED) : serving;

	if (direct != PROBE_FOUND_PENDING && direct != PROBE_FOUND_NOTHING)
		port->is_direct = direct == PROBE_FOUND_OPEN;
	if (serving == PROBE_FOUND_PENDING)
		return;
	if (serving == PROBE_FOUND_NOTHING && port->token == own->record.report.token)
		return;
	port->token = own->record.report.token;
	proof_set(&port->serving, judge_serving(own->service, port, serving), now_ms);
	/* The standby's address only stood in for this path. */
	if (serving == PROBE_FOUND_OPEN && port->standby.result == PROOF_FAILED)
		proof_set(&port->standby, PROOF_UNTESTED, now_ms);
}

/* ---- a standby ---- */

static bool has_answered_at(const struct port_proofs *ports, const char *ip)
{
	for (const struct port_proof *port = ports->at; port < ports->at + ports->count; port++)
		if (port->standby.result != PROOF_UNTESTED && strcmp(port->target.ip, ip) == 0)
			return true;
	return false;
}

static bool should_answer(const struct registry_entry *own, const struct port_proof *port)
{
	const struct port_proof *holder = proofs_find(read_last_holder(own->service), &port->target);
	/* A hook can change the firewall, and so does the start of a container. */
	const bool may_open_later = port->target.has_hook || !port->target.runs_everywhere;

	if (!holder || !holder->is_direct)
		return false;
	if (may_open_later && port->standby.result == PROOF_UNTESTED && port->serving.result == PROOF_PROVEN)
		return false;
	if (port->target.runs_everywhere)
		return true;
	return has_answered_at(read_ports(&own->record), port->target.ip);
}

static void judge_standby(
	const struct registry_entry *own, const struct registry_port *paths, struct port_proof *port, uint64_t now_ms)
{
	/* Where the application is stopped, a refusal shows that no firewall drops the packets. */
	const enum probe_finding finding =
		probe_judge(&paths->own, port->target.runs_everywhere ? PROBE_REFUSED : PROBE_ACCEPTED);

	if (finding == PROBE_FOUND_PENDING || finding == PROBE_FOUND_NOTHING)
		return;
	if (finding == PROBE_FOUND_OPEN)
		proof_set(&port->standby, PROOF_PROVEN, now_ms);
	else if (finding == PROBE_FOUND_DISPUTED)
		proof_set(&port->standby, PROOF_UNKNOWN, now_ms);
	else if (should_answer(own, port))
		proof_set(&port->standby, PROOF_FAILED, now_ms);
	else if (port->standby.result == PROOF_PROVEN)
		proof_set(&port->standby, PROOF_UNKNOWN, now_ms);
}

void registry_judge_ports(struct registry *r, struct registry_entry *own, wall_t wall, mono_t now)
{
	struct record draft = own->record;
	struct port_proofs *ports = &draft.report.evidence.ports;

	for (size_t i = 0; i < own->port_count; i++)
		(draft.report.state == REPORT_RUNNING ? judge_holder : judge_standby)(
			own, &own->ports[i], &ports->at[i], wall_to_unsigned_ms(wall));
	if (!proofs_are_same(ports, read_ports(&own->record)))
		(void)registry_publish(r, draft, now, now); /* it replaces a record */
}

/* ---- the end of a failure without a probe ---- */

void registry_excuse_ports(struct port_proofs *ports, uint64_t token, uint64_t now_ms)
{
	for (struct port_proof *port = ports->at; port < ports->at + ports->count; port++) {
		if (port->serving.result != PROOF_FAILED || port->token != token)
			continue;
		if (port->serving.since_ms + EXPLAINED_MS >= now_ms)
			proof_set(&port->serving, PROOF_UNKNOWN, now_ms);
	}
}

bool registry_clear_ports(struct port_proofs *ports)
{
	bool has_failed = false;

	for (struct port_proof *port = ports->at; port < ports->at + ports->count; port++) {
		has_failed |= proof_has_failed(port);
		if (port->serving.result == PROOF_FAILED)
			*port = (struct port_proof){.target = port->target, .standby = port->standby};
		if (port->standby.result == PROOF_FAILED)
			port->standby = (struct proof){0};
	}
	return has_failed;
}
