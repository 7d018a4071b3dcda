/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/probe.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/evidence.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

void probes_init(struct probes *p, const struct probe_targets *targets)
{
	*p = (struct probes){.targets = *targets, .evidence.has_targets = targets->count > 0};
}

/* ---- results ---- */

static uint64_t find_bit(const struct probe_path *path)
{
	return UINT64_C(1) << path->target;
}

/* Returns `responder_count` for one that is not listed. */
static size_t find_responder(const struct probes *p, const struct probe_path *path)
{
	size_t i = 0;

	while (i < p->responder_count && strcmp(p->responders[i].id, path->id) != 0)
		i++;
	return i;
}

static void note_response(struct probes *p, const struct probe_path *path)
{
	const size_t i = find_responder(p, path);

	if (i == EVIDENCE_SILENT_MAX)
		return;
	if (i == p->responder_count)
		memcpy(p->responders[p->responder_count++].id, path->id, sizeof(path->id));
	p->responders[i].targets |= find_bit(path);
}

static bool has_responded(const struct probes *p, const struct probe_path *path)
{
	const size_t i = find_responder(p, path);

	return i < p->responder_count && (p->responders[i].targets & find_bit(path));
}

static bool counts_against_holder(const struct probes *p, const struct probe_path *path)
{
	if (!path->is_for_clients)
		return false;
	if (p->targets.at[path->target].is_explicit)
		return true;
	return (p->answered & find_bit(path)) != 0;
}

static bool counts_against_standby(const struct probes *p, const struct probe_path *path)
{
	if (!(p->expected.direct & find_bit(path)))
		return false;
	if (p->targets.at[path->target].runs_everywhere)
		return true;
	return path->result == PROBE_SILENT && has_responded(p, path);
}

static bool is_failing(const struct probes *p, const struct probe_path *path)
{
	if (path->result == PROBE_UNKNOWN || path->result == PROBE_ACCEPTED)
		return false;
	return p->is_holder ? counts_against_standby(p, path) : counts_against_holder(p, path);
}

static void update_evidence(struct probes *p)
{
	struct evidence_probes e = {.has_targets = true, .token = p->token};

	if (!p->token)
		return;
	for (const struct probe_path *path = p->paths; path < p->paths + p->count; path++) {
		const bool is_holder_open = !p->is_holder && path->result == PROBE_ACCEPTED;

		if (path->is_for_clients && path->result == PROBE_UNKNOWN)
			return;
		if (is_failing(p, path))
			evidence_add_silence(&e, path->id, path->port);
		if (is_holder_open && path->is_for_clients)
			e.is_reached = true;
		if (is_holder_open && strcmp(path->ip, p->targets.at[path->target].ip) != 0)
			e.direct |= find_bit(path);
	}
	if (e.silent_count > 0)
		e.is_reached = false;
	p->evidence = e;
}

void probes_finish(struct probes *p, size_t index, enum probe_outcome outcome)
{
	struct probe_path *path = &p->paths[index];
	const bool has_failed_before = path->last == PROBE_REFUSED || path->last == PROBE_SILENT;

	assert(p->pending > 0 && index < p->count);
	p->pending--;
	if (outcome == PROBE_ACCEPTED)
		path->result = outcome;
	else if (outcome == path->last)
		path->result = outcome;
	else if (has_failed_before) /* the two differ, so the milder one counts */
		path->result = PROBE_REFUSED;
	path->last = outcome;
	if (p->is_holder && outcome != PROBE_SILENT)
		note_response(p, path);
	if (outcome == PROBE_ACCEPTED && path->is_for_clients)
		p->answered |= find_bit(path);
	update_evidence(p);
}

/* ---- paths ---- */

static void add_path(
	struct probes *p, const struct probe_peer *peer, size_t target, const char *ip, bool is_for_clients)
{
	struct probe_path *path = &p->paths[p->count];

	if (!ip || !ip[0])
		return;
	*path = (struct probe_path){
		.port = p->targets.at[target].port, .target = target, .is_for_clients = is_for_clients};
	(void)text_copy(path->ip, sizeof(path->ip), bytes_str(ip));
	(void)text_copy(path->id, sizeof(path->id), bytes_str(peer->id));
	p->count++;
}

static void list_paths(struct probes *p, const struct probe_view *v)
{
	assert(v->is_holder || v->count <= 1);
	p->count = 0;
	for (const struct probe_peer *peer = v->peers; v->token && peer < v->peers + v->count; peer++)
		for (size_t i = 0; i < p->targets.count; i++) {
			const char *virtual_ip = p->targets.at[i].ip;

			if (!v->is_holder)
				add_path(p, peer, i, virtual_ip, true);
			add_path(p, peer, i, peer->ip, !v->is_holder && !virtual_ip[0]);
		}
}

static bool is_same_path(const struct probe_path *a, const struct probe_path *b)
{
	return a->target == b->target && strcmp(a->id, b->id) == 0 && strcmp(a->ip, b->ip) == 0;
}

bool probes_set_view(struct probes *p, const struct probe_view *v)
{
	const size_t old_count = p->count;
	const bool is_same_run = v->token == p->token && v->is_holder == p->is_holder;
	struct probe_path *old;
	bool has_changed = !is_same_run;

	if (p->targets.count == 0)
		return false;
	old = xcalloc(old_count + 1, sizeof(*old));
	memcpy(old, p->paths, old_count * sizeof(*old));
	list_paths(p, v);
	has_changed |= p->count != old_count;
	for (size_t i = 0; is_same_run && i < p->count; i++) {
		size_t k = 0;

		while (k < old_count && !is_same_path(&old[k], &p->paths[i]))
			k++;
		if (k < old_count)
			p->paths[i] = old[k];
		has_changed |= k != i;
	}
	free(old);
	if (has_changed)
		p->pending = 0;
	p->token = v->token;
	p->is_holder = v->is_holder;
	p->expected = v->expected;
	p->answered |= v->expected.answered;
	update_evidence(p);
	return has_changed;
}

/* ---- rounds ---- */

mono_t probes_deadline(const struct probes *p)
{
	int64_t wait_ms = EVIDENCE_PROBE_INTERVAL_MS;

	if (p->pending > 0 || p->count == 0)
		return MONO_NEVER;
	for (const struct probe_path *path = p->paths; path < p->paths + p->count; path++) {
		if (path->result == PROBE_UNKNOWN || path->result != path->last)
			return mono_add_ms(p->began_at, PROBE_GAP_MS);
		if (is_failing(p, path))
			wait_ms = PROBE_FAILING_MS;
	}
	return mono_add_ms(p->began_at, wait_ms);
}

void probes_begin_round(struct probes *p, mono_t now)
{
	assert(p->pending == 0);
	p->pending = p->count;
	p->began_at = now;
}
