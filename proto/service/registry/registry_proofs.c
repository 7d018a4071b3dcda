/* SPDX-License-Identifier: Apache-2.0 */
/* registry_proofs.c: turns the findings of the probes into the results that this node's record keeps (proof.h).
 *
 * A firewall may keep the servers from a port that clients can use. A closed port therefore counts only where another
 * server, or this one earlier, has shown that it should be open. A failure ends only when an observer gets through. */
#include <string.h>

#include "proto/service/registry/registry_private.h"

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

/* ---- the list of ports ---- */

/* A new number for the virtual IP repairs nothing, so it takes over the failure of the former one. */
static const struct port_proof *find_former(
	const struct port_proofs *old, const struct port_proofs *sent, const struct probe_target *target)
{
	for (const struct port_proof *port = old->at; port < old->at + old->count; port++) {
		if (port->target.port != target->port || !proof_has_failed(port) || proofs_find(sent, &port->target))
			continue;
		if (!strchr(port->target.ip, ':') == !strchr(target->ip, ':'))
			return port;
	}
	return NULL;
}

static bool has_address(const struct registry_entry *own, const struct port_proof *port)
{
	return resource_list_has(&own->record.resources, resource_list_hash_address(port->target.ip));
}

/* A port that has failed stays, also if no check names it any more.
 * The holder keeps the learned ports until it retires them, and the standbys follow it. They thus pass from one holder
 * to the next, also to one that does not listen there, and outlast the supervisor that has seen them. */
void registry_merge_ports(const struct registry_entry *own, struct report_evidence *next)
{
	const struct port_proofs *old = read_ports(&own->record), sent = next->ports;
	const bool is_holder = report_state_has_service(own->record.report.state);
	const struct port_proofs *learned = is_holder ? old : read_last_holder(own->service);

	next->ports.count = 0;
	for (const struct port_proof *port = sent.at; port < sent.at + sent.count; port++) {
		const struct port_proof *known = proofs_find(old, &port->target);

		if (is_holder || !port->target.is_seen)
			proofs_add(&next->ports, &port->target, known ? known : find_former(old, &sent, &port->target));
	}
	if (!next->learns_ports)
		return;
	for (const struct port_proof *port = old->at; port < old->at + old->count; port++)
		if (proof_has_failed(port) && !port->target.is_seen && has_address(own, port))
			proofs_add(&next->ports, &port->target, port);
	for (const struct port_proof *port = learned->at; port < learned->at + learned->count; port++) {
		if (port->target.is_seen && !port->is_retired && has_address(own, port))
			proofs_add(&next->ports, &port->target, proofs_find(old, &port->target));
	}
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

static bool is_closed(enum probe_finding finding)
{
	return finding == PROBE_FOUND_CLOSED || finding == PROBE_FOUND_CLOSED_FAR;
}

static enum proof_result judge_serving(const struct port_proof *port, enum probe_finding finding, bool is_expected)
{
	if (finding == PROBE_FOUND_OPEN)
		return PROOF_PROVEN;
	if (finding == PROBE_FOUND_DISPUTED)
		return PROOF_UNKNOWN;
	if (finding == PROBE_FOUND_NOTHING || port->is_retired)
		return port->serving.result == PROOF_PROVEN ? PROOF_UNKNOWN : port->serving.result;
	if (port->target.is_explicit && (finding == PROBE_FOUND_CLOSED || port->target.is_routed))
		return PROOF_FAILED;
	return is_expected ? PROOF_FAILED : PROOF_UNTESTED;
}

/* Only an operator can tell whether a port that has served clients was closed on purpose. */
static bool is_retired(const struct port_proof *port, const struct probe_path *path, bool is_expected)
{
	const enum probe_finding finding = probe_judge(path, PROBE_REFUSED);

	if (!port->target.is_seen || finding == PROBE_FOUND_OPEN)
		return false;
	if (port->is_retired)
		return true;
	return !is_expected && is_closed(finding) && probe_judge(path, PROBE_ABSTAINED) == PROBE_FOUND_NOTHING;
}

/* Commands wait for the result of a new run. They need not if the probes cannot fail, or if they have just succeeded
 * so often that the limit allows no further one. */
static bool may_skip(const struct port_proof *port, const struct probe_path *path, bool is_expected)
{
	bool is_starved = true, has_answer = false;

	for (const struct probe_look *look = path->looks; look < path->looks + path->count; look++) {
		is_starved &= look->is_starved && look->last == PROBE_PENDING;
		has_answer |= look->last != PROBE_PENDING;
	}
	if (proof_has_failed(port))
		return false;
	if (!is_expected && !port->target.is_explicit)
		return is_starved || has_answer;
	return is_starved && port->serving.result == PROOF_PROVEN;
}

static void judge_holder(
	const struct registry_entry *own, const struct registry_port *paths, struct port_proof *port, uint64_t now_ms)
{
	const uint64_t token = own->record.report.token;
	const bool is_expected = has_served_anywhere(own->service, &port->target);
	const enum probe_finding serving = probe_judge(&paths->serving, PROBE_REFUSED);
	/* The application may listen only on the virtual IP. For a standby that has stopped it, a refusal is enough. */
	const bool accepts_refusal = serving == PROBE_FOUND_OPEN && !port->target.runs_everywhere;
	const enum probe_finding direct =
		port->target.ip[0] ? probe_judge(&paths->own, accepts_refusal ? PROBE_ACCEPTED : PROBE_REFUSED)
				   : serving;

	if (direct == PROBE_FOUND_OPEN)
		port->is_direct = true;
	else if (is_closed(direct) &&
		 serving == PROBE_FOUND_OPEN) /* otherwise the fault is not particular to that address */
		port->is_direct = false;
	if (serving == PROBE_FOUND_PENDING && !paths->was_failing && may_skip(port, &paths->serving, is_expected))
		port->token = token;
	if (serving == PROBE_FOUND_PENDING)
		return;
	if (serving == PROBE_FOUND_NOTHING && port->token == token)
		return;
	port->is_retired = is_retired(port, &paths->serving, is_expected);
	port->token = token;
	proof_set(&port->serving, judge_serving(port, serving, is_expected), now_ms);
	/* The standby's address only stood in for this path. */
	if (port->standby.result == PROOF_FAILED && probe_has_got_through(&paths->serving))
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
	/* A hook can change the firewall, and so can the start of any program. */
	const bool may_open_later = port->target.opens_late || !port->target.runs_everywhere;

	if (!holder || !holder->is_direct || port->is_retired)
		return false;
	if (may_open_later && port->standby.result == PROOF_UNTESTED && port->serving.result == PROOF_PROVEN)
		return false;
	if (port->target.runs_everywhere || !holder->target.opens_late)
		return true;
	return has_answered_at(read_ports(&own->record), port->target.ip);
}

static void judge_standby(
	const struct registry_entry *own, const struct registry_port *paths, struct port_proof *port, uint64_t now_ms)
{
	/* Where the application is stopped, a refusal shows that no firewall drops the packets. On a server that is not
	 * ready, it may have failed, which its own check reports. */
	const enum probe_outcome refusal = own->record.report.state == REPORT_STANDBY ? PROBE_REFUSED : PROBE_ABSTAINED;
	const enum probe_finding finding =
		probe_judge(&paths->own, port->target.runs_everywhere ? refusal : PROBE_ACCEPTED);

	if (finding == PROBE_FOUND_PENDING || finding == PROBE_FOUND_NOTHING)
		return;
	port->is_retired &= finding != PROBE_FOUND_OPEN;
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

static bool was_accepted(
	const struct registry_entry *own, const struct port_proofs *ports, const struct port_proof *port)
{
	for (const struct registry_port *p = own->ports; p && p < own->ports + own->port_count; p++)
		for (size_t i = 0; i < p->serving.count; i++)
			if (p->serving.looks[i].was_accepted && proofs_find(ports, &p->target) == port)
				return true;
	return false;
}

void registry_excuse_ports(
	const struct registry_entry *own, struct port_proofs *ports, uint64_t fault_age_ms, uint64_t now_ms)
{
	for (struct port_proof *port = ports->at; port < ports->at + ports->count; port++) {
		if (port->serving.result != PROOF_FAILED || !was_accepted(own, ports, port))
			continue;
		if (port->serving.since_ms + fault_age_ms >= now_ms)
			proof_set(&port->serving, PROOF_UNKNOWN, now_ms);
	}
}

bool registry_clear_ports(struct port_proofs *ports)
{
	bool has_failed = false;

	for (struct port_proof *port = ports->at; port < ports->at + ports->count; port++) {
		has_failed |= proof_has_failed(port);
		port->is_retired |= port->target.is_seen && proof_has_failed(port);
		if (port->serving.result == PROOF_FAILED) {
			port->serving = (struct proof){0};
			port->token = 0;
		}
		if (port->standby.result == PROOF_FAILED)
			port->standby = (struct proof){0};
	}
	return has_failed;
}
