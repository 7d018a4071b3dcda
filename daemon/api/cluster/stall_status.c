/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/stall_status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/control/server.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/cluster/trust.h"
#include "proto/diagnose/problem.h"
#include "proto/diagnose/stall.h"
#include "proto/p2pos/claims.h"
#include "proto/p2pos/protocols.h"
#include "proto/trust/approver.h"

#define NOTE_PREFIX "approver:" /* of the keys in the store */
#define HOOK_REPORT_MS 180000

struct stall_status {
	struct stalls stalls;
	json_t *approvers; /* by invitation, at most INVITES_STORED_MAX: when it last worked, as a mono_t */
	json_t *proofs;    /* likewise: the admin proof that it has last shown */
	json_t *hooks;     /* the failing ones, CLAIMS_HOOKS_MAX at most: when that was last reported */
};

void stall_status_open(struct control *c)
{
	c->stall_status = xcalloc(1, sizeof(*c->stall_status));
	c->stall_status->approvers = json_object();
	c->stall_status->proofs = json_object();
	c->stall_status->hooks = json_object();
}

void stall_status_close(struct control *c)
{
	if (!c->stall_status)
		return;
	stalls_deinit(&c->stall_status->stalls);
	json_decref(c->stall_status->approvers);
	json_decref(c->stall_status->proofs);
	json_decref(c->stall_status->hooks);
	free(c->stall_status);
	c->stall_status = NULL;
}

static void observe(struct control *c, enum stall_kind kind, const char *subject, int64_t progress)
{
	stalls_observe(&c->stall_status->stalls, kind, subject, progress, loop_now(c->loop));
}

/* ---- approvers ---- */

void stall_status_load(struct control *c, const struct store_start *start)
{
	for (size_t i = 0; i < start->note_count; i++) {
		const char *key = start->notes[i].key;

		if (strncmp(key, NOTE_PREFIX, strlen(NOTE_PREFIX)) == 0)
			json_object_set_new(c->stall_status->approvers, key + strlen(NOTE_PREFIX),
				json_integer(loop_now(c->loop).ns));
	}
}

static void store_approver(struct control *c, const char *invitation, struct bytes value)
{
	char key[sizeof(NOTE_PREFIX) + INVITE_ID_SIZE];

	(void)snprintf(key, sizeof(key), NOTE_PREFIX "%s", invitation);
	store_put_note(c->node->store, &(struct store_note){.key = key, .value = value, .at_once = true});
}

bool stall_status_expect_approver(struct control *c, const char *invitation, const json_t *proof, bool is_working)
{
	const bool is_new = !json_object_get(c->stall_status->approvers, invitation);

	if (is_new && json_object_size(c->stall_status->approvers) >= INVITES_STORED_MAX)
		return false; /* it is not monitored until another is retired */
	if (proof)
		json_object_set_new(c->stall_status->proofs, invitation, json_deep_copy(proof));
	if (is_new || is_working)
		json_object_set_new(c->stall_status->approvers, invitation, json_integer(loop_now(c->loop).ns));
	if (is_new)
		store_approver(c, invitation, BYTES_LIT("expected"));
	return is_new;
}

bool stall_status_retire_approver(struct control *c, const char *invitation)
{
	if (!json_object_get(c->stall_status->approvers, invitation))
		return false;
	store_approver(c, invitation, BYTES_NONE);
	json_object_del(c->stall_status->proofs, invitation);
	json_object_del(c->stall_status->approvers, invitation);
	return true;
}

const char *stall_status_check_approver(const struct control *c, const char *invitation, struct view_alerts *alerts)
{
	static const enum problem_id problems[] = {
		[APPROVER_NEEDS_KEY] = PROBLEM_APPROVER_NEEDS_KEY,
		[APPROVER_NEEDS_PROOF] = PROBLEM_APPROVER_NEEDS_PROOF,
		[APPROVER_NEEDS_SIGNATURE] = PROBLEM_APPROVER_NEEDS_SIGNATURE,
	};
	const json_t *shown = json_object_get(c->stall_status->proofs, invitation);
	const struct core *core = c->node->core;
	const struct problem *problem;
	struct admin_proof proof;
	enum approver_need need;

	if (!shown || !core_snapshot(core) || admin_proof_from_json(shown, &proof))
		return NULL;
	need = approver_find_need(core_key_policy(core), &proof, loop_wall(c->loop));
	if (need == APPROVER_NEEDS_NOTHING)
		return NULL;
	problem = problem_get(problems[need]);
	if (alerts)
		view_add_alert(alerts, problem->code, invitation,
			json_sprintf("%s, so it admits no server of invitation %s", problem->summary, invitation));
	return problem->code;
}

json_t *stall_status_check_invitation(const struct control *c, const struct invite *invite)
{
	const wall_t now = loop_wall(c->loop);
	enum problem_id id = PROBLEM_INVITATION_CLOSED;
	char name[INVITE_ID_SIZE], until[RFC3339_SIZE];
	json_t *text = NULL;

	invite_id(&invite->key, name);
	rfc3339_text(invite->until, until);
	switch (invites_state(invite, now)) {
	case INVITES_IS_REVOKED: return NULL; /* an operator has closed it on purpose */
	case INVITES_IS_USED_UP:
		text = json_sprintf("invitation %s is used up, so its approver admits no further server", name);
		break;
	case INVITES_IS_EXPIRED:
		text = json_sprintf("invitation %s has expired, so its approver admits no further server", name);
		break;
	case INVITES_OPEN:
		if (!invites_is_expiring(invite, now))
			return NULL;
		id = PROBLEM_INVITATION_EXPIRING;
		text = json_sprintf("invitation %s of an approver expires at %s", name, until);
		break;
	}
	return json_pack("{s:s, s:o, s:n, s:s}", "type", problem_get(id)->code, "text", text, "since", "subject", name);
}

static const struct invite *find_invite(const struct invites *table, const char *wanted)
{
	char id[INVITE_ID_SIZE];
	const struct invite *invite;

	for (size_t i = 0; (invite = invites_at(table, i)); i++)
		if (strcmp(invite_id(&invite->key, id), wanted) == 0)
			break;
	return invite;
}

/* A closed invitation needs its approver for as long as one of its servers may join or leave. */
static bool needs_approver(const struct control_node *n, const struct invite *invite)
{
	if (invites_state(invite, loop_wall(n->loop)) == INVITES_OPEN)
		return true;
	for (size_t i = 0; i < invite->request_count; i++) {
		if (core_is_member(n->core, &invite->requests[i].peer))
			return true;
		if (invites_is_pending(invite_drive_table(n->invites), invite, i))
			return true;
	}
	return false;
}

static void observe_approvers(struct control *c, struct view_alerts *alerts)
{
	json_t *heartbeat;
	const char *id;
	void *next;

	json_object_foreach_safe(c->stall_status->approvers, next, id, heartbeat)
	{
		const struct invite *invite = find_invite(invite_drive_table(c->node->invites), id);
		const mono_t worked_at = {json_integer_value(heartbeat)};
		json_t *alert;

		if (!invite) { /* it has expired and been forgotten, so its approver has exited */
			stalls_observe(&c->stall_status->stalls, STALL_APPROVER, id, worked_at.ns, worked_at);
			continue;
		}
		if (invite->revoked) {
			(void)stall_status_retire_approver(c, id);
			continue;
		}
		alert = stall_status_check_invitation(c, invite);
		if (alert)
			view_add_alert(alerts, json_string_value(json_object_get(alert, "type")), id,
				json_incref(json_object_get(alert, "text")));
		json_decref(alert);
		if (needs_approver(c->node, invite) && !stall_status_check_approver(c, id, alerts))
			stalls_observe(&c->stall_status->stalls, STALL_APPROVER, id, worked_at.ns, worked_at);
	}
}

/* ---- notification hooks ---- */

void stall_status_note_hook(struct control *c, const char *hook, bool is_failing)
{
	json_t *hooks = c->stall_status->hooks;

	json_object_del(hooks, hook);
	if (is_failing && json_object_size(hooks) < CLAIMS_HOOKS_MAX)
		json_object_set_new(hooks, hook, json_integer(loop_now(c->loop).ns));
}

static void observe_hooks(struct control *c)
{
	json_t *reported_at;
	const char *hook;
	void *next;

	json_object_foreach_safe(c->stall_status->hooks, next, hook, reported_at)
	{
		if (mono_since_ms(loop_now(c->loop), (mono_t){json_integer_value(reported_at)}) > HOOK_REPORT_MS)
			json_object_del(c->stall_status->hooks, hook); /* its notifier has been stopped */
		else
			observe(c, STALL_HOOK, "", 0);
	}
}

/* ---- the other waits ---- */

static void observe_membership(struct control *c, const struct core_view *view)
{
	const struct control_node *n = c->node;
	const wall_t wall = loop_wall(n->loop);
	char id[PEER_ID_TEXT_SIZE];
	struct core_member m;
	struct metadata own;

	if (core_metadata(n->core, &view->self, &own) && own.leaves)
		observe(c, STALL_LEAVE, "", 0);
	if (n->drained_at && !wall_is_zero(n->drained_at(n->arg)))
		observe(c, STALL_DRAIN, "", n->drained_at(n->arg).sec);
	if (view->outdated != CORE_UP_TO_DATE) /* this node is the one that is behind */
		return;
	for (size_t i = 0; core_next_member(n->core, &i, CORE_PICK_CONNECTED, wall, loop_now(n->loop), &m);) {
		const char *name;

		if (m.self || !m.conn || m.has_snapshot)
			continue;
		/* A Go node, which lacks this protocol, does not announce its snapshot. */
		if (!m.has_other && !identify_has_protocol(n->identify, m.conn, PROTOCOL_HISTORY))
			continue;
		name = core_name(n->core, &m.peer);
		observe(c, STALL_MEMBER, name ? name : peer_id_text(&m.peer, id), 0);
	}
}

void stall_status_observe(struct control *c, struct node_status *s)
{
	s->stalls = &c->stall_status->stalls;
	observe_hooks(c);
	if (!s->core.is_member)
		return;
	observe_approvers(c, &s->view.alerts);
	observe_membership(c, &s->core);
}
