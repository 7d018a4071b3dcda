/* SPDX-License-Identifier: Apache-2.0 */
/* member.publish, member.confirm and member.sync: the membership changes, or might.
 *
 * A publish goes through three gates: is the snapshot good and newer (the core judges that again),
 * is the cluster fit for it, and would it lock somebody out. Only the last two yield to `force`.
 * publication.c does the rest. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "daemon/api/cluster/publication.h"
#include "daemon/api/cluster/trust_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/effect.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/rules.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/net/ask.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"
#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "proto/membership/publish_check.h"
#include "proto/p2pos/draft.h"

#define SYNC_MS        8000  /* a pull has 5 s */
#define SYNC_SETTLE_MS 300   /* after the last answer: a newer snapshot is being stored */

/* ---- publish: the gates ---- */

/* On which side of the proof's time it was signed. `s` is NULL when it could not be read. */
static const char *reason_words(enum snapshot_reason reason, const struct snapshot *s)
{
	if (reason == SNAPSHOT_PROOF_SIGNATURE)
		return "admin_proof signature is invalid: it was not made with the cluster's current system key";
	if (reason != SNAPSHOT_PROOF_WINDOW || !s)
		return snapshot_reason_text(reason);
	return wall_cmp(s->issued_at, s->proof.valid_from) < 0
		       ? "issued_at is outside the validity of admin_proof: the proof was not valid yet"
		       : "issued_at is outside the validity of admin_proof: the proof had expired";
}

static struct answer *refuse_rule(struct call *c, enum snapshot_reason reason, const struct snapshot *s)
{
	const char *words = reason_words(reason, s);

	/* `explain` tells of it too, to whoever asks later. */
	alerts_note(&call_client(c)->control->alerts, "list_refused", words, loop_wall(call_node(c)->loop));
	return call_fail_with(c, rules_error(reason), json_pack("{s:s}", "detail", rules_detail(reason)),
		rules_cure(reason), "%s", words);
}

static struct answer *refuse_stale(struct call *c, const struct snapshot *held, const char *why)
{
	return call_fail_with(c, RPC_ERR_SNAPSHOT_STALE,
		json_pack("{s:o, s:o}", "current_issued_at",
			held ? shape_stamp(held->issued_at) : json_null(), "current_hash",
			held ? shape_hash(held->hash) : json_null()),
		held ? rules_cure_of_stale(held, loop_wall(call_node(c)->loop)) : NULL, "%s", why);
}

static struct answer *check_expected(struct call *c, const struct snapshot *held)
{
	const char *expected = call_text(c, "expect_hash");
	char hash[SHAPE_HASH_SIZE] = "";

	if (!expected)
		return NULL;
	if (held)
		shape_hash_text(held->hash, hash);
	if (strcasecmp(expected, hash) == 0)
		return NULL;
	return refuse_stale(c, held, "the current snapshot is not the expected one");
}

/* Somebody else changed the list that this one was made from: that change would be lost. */
static struct answer *refuse_changed_base(struct call *c, const struct snapshot *held)
{
	char issuer[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];

	return call_fail_with(c, RPC_ERR_SNAPSHOT_STALE,
		json_pack("{s:s, s:o, s:o, s:o}", "detail", "base_changed", "current_issued_at",
			shape_stamp(held->issued_at), "current_hash", shape_hash(held->hash), "current_issuer",
			shape_peer(&held->issuer)),
		NULL,
		"base changed: the current snapshot is not the one that this change was based on; %s signed it at %s",
		peer_id_text(&held->issuer, issuer), rfc3339_text(held->issued_at, at));
}

/* The caller frees `ret_after`, which the result borrows. */
static struct effect find_effect(const struct control_node *n, const struct snapshot *s, struct member_list *ret_after)
{
	size_t odd_count;

	member_list_from_snapshot(ret_after, s, &odd_count);
	return effect_of(n, ret_after, odd_count);
}

/* What a snapshot would do to the cluster. */
struct outlook {
	struct effect effect; /* without its peers */
	struct consequences consequences;
};

static struct outlook predict_outlook(const struct control_node *n, const struct snapshot *s)
{
	struct member_list after;
	struct outlook o = {.effect = find_effect(n, s, &after)};

	o.consequences = effect_predict(n, &o.effect);
	o.effect.change.members = (struct next_members){0};
	member_list_deinit(&after);
	return o;
}

static struct answer *refuse_lockout(struct call *c, const struct change_effect *e, const char *detail, const char *why)
{
	return call_fail_with(c, RPC_ERR_WOULD_LOCK_OUT,
		json_pack("{s:s, s:I, s:I, s:I}", "detail", detail, "members", (json_int_t)e->members, "quorum",
			(json_int_t)e->quorum.needed, "online", (json_int_t)e->quorum.online),
		NULL, "the change would lock members out of the cluster: %s", why);
}

/* Would it leave the cluster worse off than its operator may want? If not, `warnings` may still say something. */
static struct answer *check_effect(struct call *c, const struct outlook *o, json_t *warnings)
{
	const struct consequence *blocker = consequences_find_blocker(&o->consequences);
	const struct change_effect *e = &o->effect.change.effect;
	json_t *found = consequences_encode_warnings(&o->consequences);

	json_array_extend(warnings, found);
	json_decref(found);
	if (!blocker)
		return NULL;
	if (blocker->type == CONSEQUENCE_LEASES_SPREADING)
		return call_fail_with(c, RPC_ERR_LEASES_AT_RISK, json_pack("{s:s}", "detail", "spreading"),
			"wait until most members have it, then run this again; to proceed anyway: --force",
			"two nodes could hold one lease: only %zu members have the previous change so far",
			o->effect.members_up_to_date);
	if (blocker->type == CONSEQUENCE_LEASES_MAJORITIES)
		return call_fail_with(c, RPC_ERR_LEASES_AT_RISK, json_pack("{s:s}", "detail", "majorities"), NULL,
			"two nodes could hold one lease: so many members change at once that the old and the new "
			"majority need not overlap");
	if (blocker->type == CONSEQUENCE_LOCKS_OUT_SELF)
		return refuse_lockout(c, e, "self", blocker->text);
	if (blocker->type == CONSEQUENCE_LOCKS_OUT_ISSUER)
		return refuse_lockout(c, e, "issuer", blocker->text);
	return refuse_lockout(c, e, blocker->type == CONSEQUENCE_LOCKS_OUT_QUORUM ? "quorum" : "others", blocker->text);
}

/* The core treats a snapshot from this method as submitted by its issuer. A remote admin must not replay another's. */
static bool may_submit(struct call *c, const struct snapshot *s)
{
	struct ask_call *remote = call_client(c)->page;

	return !remote || peer_id_eq(ask_call_peer(remote), &s->issuer);
}

/* A member that does not trust a new system key could follow no further change. */
static struct answer *check_new_key(struct call *c, const struct snapshot *s)
{
	const struct control_node *n = call_node(c);
	const struct key_public *key = core_select_system_key(n->core, s);
	char text[KEY_TEXT_SIZE], hint[256];
	struct answer *answer;
	json_t *names;

	if (!key || key_public_eq(key, core_system_key(n->core)))
		return NULL;
	names = trust_status_name_lacking(n, key);
	if (!names)
		return NULL;
	(void)snprintf(hint, sizeof(hint), "add it there: sudo p2posctl admin trust add %s", key_public_text(key, text));
	answer = call_fail_with(c, RPC_ERR_WOULD_LOCK_OUT, json_pack("{s:s}", "detail", "system_key"), hint,
		"nothing was changed: the new system key is not trusted by %s", json_string_value(names));
	json_decref(names);
	return answer;
}

struct answer *refuse_roles(struct call *c, const struct member_list *after)
{
	size_t voters = member_list_voter_count(after);

	if (voters == after->count)
		return NULL;
	if (voters == 0)
		return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "no_voter"),
			"make another member a voter first", "%s", snapshot_reason_text(SNAPSHOT_NO_VOTER));
	return refuse_unsupported_roles(c, after);
}

struct answer *refuse_unsupported_roles(struct call *c, const struct member_list *after)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	struct answer *answer;
	json_t *names;

	if (held && held->non_voting_count > 0)
		return NULL;
	names = trust_status_name_without_roles(call_node(c), after);
	if (!names)
		return NULL;
	answer = call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "roles_unsupported"),
		"upgrade and start those members, or remove them",
		"non-voting members need protocol version 4 on every member; it has not been announced by %s",
		json_string_value(names));
	json_decref(names);
	return answer;
}

/* These refusals do not yield to `force`. */
static struct answer *check_roles(struct call *c, const struct snapshot *s, const struct snapshot *held)
{
	struct member_list after;
	struct answer *answer;

	if (!held || reset_is_exempt(&s->reset, s->hash)) /* a revocation returns to an earlier snapshot */
		return NULL;
	if (core_refuses_basis(call_node(c)->core, s))
		return snapshot_is_unaware(s, held) ? refuse_changed_base(c, held) : refuse_rule(c, SNAPSHOT_BASIS, s);
	member_list_from_snapshot(&after, s, NULL);
	answer = s->basis ? refuse_unsupported_roles(c, &after) : refuse_roles(c, &after);
	member_list_deinit(&after);
	return answer;
}

static struct answer *check_snapshot(struct call *c, const struct snapshot *s,
	const struct snapshot *held, const struct outlook *o, json_t *warnings)
{
	static const enum change_outcome states[] = {[CORE_UNCONFIGURED] = CHANGE_NOT_MEMBER,
		[CORE_DEGRADED] = CHANGE_NO_QUORUM,
		[CORE_HEALTHY] = CHANGE_QUORUM};
	const struct control_node *n = call_node(c);
	struct publish_facts facts = {.next = s, .current = held, .is_forced = call_flag(c, "force")};
	enum snapshot_reason reason = rules_judge(n, s);
	struct answer *answer;
	struct core_view view;

	if (!may_submit(c, s))
		return call_fail(c, RPC_ERR_PERMISSION_DENIED, "the snapshot was signed by another admin");
	if (reason != SNAPSHOT_OK)
		return refuse_rule(c, reason, s);
	answer = check_roles(c, s, held);
	if (answer)
		return answer;
	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	/* Without a reservation, nothing would tell the members that it undoes their changes at its date. */
	if (facts.is_forced && view.has_skew && publish_is_dated_ahead(s, loop_wall(n->loop), view.skew_ms))
		return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "future"), NULL,
			"the snapshot is dated more than 5 minutes ahead of the other members' clocks");
	facts.state = states[view.state];
	key_pair_peer_id(n->identity, &facts.self);
	switch (publish_check(&facts)) {
	case PUBLISH_ALLOWED: break;
	case PUBLISH_CHECK_EFFECT:
		answer = check_new_key(c, s);
		return answer ? answer : check_effect(c, o, warnings);
	case PUBLISH_STALE: return refuse_stale(c, held, "the node already has a newer snapshot");
	case PUBLISH_BASE_CHANGED: return refuse_changed_base(c, held);
	case PUBLISH_UNCONFIGURED:
		return call_fail(c, RPC_ERR_UNCONFIGURED,
			"this node is not in a cluster, and the snapshot does not include it");
	case PUBLISH_NO_QUORUM:
		if (core_is_comparing_snapshots(n->core))
			return call_fail(c, RPC_ERR_NO_QUORUM,
				"no quorum yet: this node is comparing snapshots with the voters");
		if (view.voters_online >= view.needed && view.outdated == CORE_UP_TO_DATE)
			return call_fail_with(
				c, RPC_ERR_NO_QUORUM, NULL, "try again when the node is healthy", RESTORE_TEXT);
		if (view.voters_online >= view.needed)
			return call_fail(c, RPC_ERR_NO_QUORUM, "no quorum: this node's membership is outdated");
		return call_fail(c, RPC_ERR_NO_QUORUM, "no quorum: %zu of %zu %s are online, %zu are needed",
			view.voters_online, view.voters, view.voters < view.members ? "voters" : "members", view.needed);
	}
	return NULL;
}

struct answer *read_signed_members(struct call *c, struct member_list *ret, json_t **ret_description)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	struct publish_facts facts = {.current = held, .is_forced = true};
	enum snapshot_reason reason;
	struct answer *refused;
	struct snapshot s;

	if (snapshot_from_json(call_param(c, "snapshot"), &s, &reason) != 0)
		return refuse_rule(c, reason, NULL);
	facts.next = &s;
	reason = rules_judge(call_node(c), &s);
	refused = reason == SNAPSHOT_OK ? check_roles(c, &s, held) : refuse_rule(c, reason, &s);
	if (!refused && publish_check(&facts) == PUBLISH_STALE)
		refused = refuse_stale(c, held, "the node already has a newer snapshot");
	if (!refused) {
		member_list_from_snapshot(ret, &s, NULL);
		snapshot_inherit_description(&s, held ? held->granted : NULL);
		*ret_description = description_edit(s.granted);
	}
	snapshot_deinit(&s);
	return refused;
}

json_t *publication_find_obstacle(const struct control_node *n, const struct snapshot *s)
{
	const struct key_public *key = core_select_system_key(n->core, s);
	struct member_list after;
	const struct effect effect = find_effect(n, s, &after);
	struct consequences found = effect_predict(n, &effect);
	const struct consequence *blocker = consequences_find_blocker(&found);
	json_t *text = NULL, *unready = NULL;

	if (key && !key_public_eq(key, core_system_key(n->core)))
		unready = trust_status_name_lacking(n, key);
	else if (s->non_voting_count > 0 && core_snapshot(n->core)->non_voting_count == 0)
		unready = trust_status_name_without_roles(n, &after);
	if (unready)
		text = json_sprintf("its system key or its roles are unknown to %s", json_string_value(unready));
	else if (blocker)
		text = json_sprintf("the change needs --force: %s", blocker->text);
	json_decref(unready);
	consequences_deinit(&found);
	member_list_deinit(&after);
	return text;
}

static enum sequencer_override read_override(struct call *c)
{
	if (!call_flag(c, "force"))
		return OVERRIDE_NOTHING;
	return call_text(c, "expect_hash") ? OVERRIDE_QUORUM : OVERRIDE_CHANGES;
}

static struct answer *start_publishing(struct call *c, const struct snapshot *s, const struct outlook *o,
	json_t *warnings)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	const struct consequence *reset = consequences_find(&o->consequences, CONSEQUENCE_LEASES_RESET);
	const struct publication_opts opts = {.snapshot = s,
		.warnings = warnings,
		.override = read_override(c),
		.expects_quorum = o->effect.state == CORE_HEALTHY && !o->effect.change.lease_risks.needs_reset,
		/* With a new reset, the flag does not mean that any voter is lost. */
		.may_reset_voters = call_flag(c, "force") && !admin_proof_is_limited(&s->proof) &&
				    (!held || s->reset.number == held->reset.number)};

	if (opts.may_reset_voters && reset) /* the one warning that `force` does not silence */
		json_array_append_new(warnings, consequence_encode_warning(reset));
	return publication_start(c, &opts);
}

/* Only a few IDs fit into the record; `member log` has them all. */
static void add_changed_members(struct call *c, const struct snapshot *held, const struct snapshot *next)
{
	static const char *const prefixes[] = {"+", "-", "promote:", "demote:"};
	struct member_diff d;
	const struct member_list *const lists[] = {&d.added, &d.removed, &d.promoted, &d.demoted};
	char id[PEER_ID_TEXT_SIZE];
	struct member_list after;

	member_list_from_snapshot(&after, next, NULL);
	member_diff_make(held, &after, &d);
	for (size_t k = 0; k < sizeof(lists) / sizeof(lists[0]); k++)
		for (size_t i = 0; i < lists[k]->count; i++)
			if (!call_add_object(c, prefixes[k], peer_id_text(&lists[k]->peers[i], id)))
				break;
	member_diff_deinit(&d);
	member_list_deinit(&after);
}

static bool is_present_name(const struct control_node *n, const char *id, const char *name)
{
	const char *present = peer_names_find(n, bytes_str(id));

	return present && strcmp(present, name) == 0;
}

/* Each is a word such as +tag:role=web@ID. */
static void add_changed_statements(struct call *c, const struct snapshot *held, struct snapshot *next)
{
	json_t *changes, *change;
	size_t i;

	if (!snapshot_check_description(next) || !next->granted || next->is_kept)
		return;
	changes = description_diff(held ? held->granted : NULL, next->granted);
	json_array_foreach (changes, i, change) {
		const char *action, *kind, *value, *peer = NULL, *service = NULL;
		json_t *word;

		(void)json_unpack(change, "{s:s, s:s, s:s, s?s, s?s}", "action", &action, "kind", &kind, "value",
			&value, "peer_id", &peer, "service", &service);
		if (!peer && !service)
			continue;
		if (strcmp(kind, "name") == 0 && is_present_name(call_node(c), peer, value))
			continue;
		word = json_sprintf("%s:%s@%s", kind, value, peer ? peer : service);
		call_add_object(c, strcmp(action, "add") == 0 ? "+" : "-", json_string_value(word));
		json_decref(word);
	}
	json_decref(changes);
}

struct answer *do_MEMBER_PUBLISH(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct snapshot *held = core_snapshot(n->core);
	struct answer *answer = check_expected(c, held);
	enum snapshot_reason reason;
	struct outlook outlook;
	struct snapshot s;
	json_t *warnings;

	if (answer)
		return answer;
	if (snapshot_from_json(call_param(c, "snapshot"), &s, &reason) != 0)
		return refuse_rule(c, reason, NULL);
	(void)snapshot_check_chain(&s); /* without one that holds it says nothing of its base */
	add_changed_members(c, held, &s);
	add_changed_statements(c, held, &s);
	warnings = json_array();
	outlook = predict_outlook(n, &s);
	answer = check_snapshot(c, &s, held, &outlook, warnings);
	if (!answer)
		answer = start_publishing(c, &s, &outlook, warnings);
	consequences_deinit(&outlook.consequences);
	json_decref(warnings);
	snapshot_deinit(&s);
	return answer;
}

struct answer *do_MEMBER_CONFIRM(struct call *c)
{
	struct publication_opts opts = {.snapshot = core_snapshot(call_node(c)->core), .is_current = true};
	struct answer *answer = check_expected(c, opts.snapshot);
	struct member_list after;

	if (answer)
		return answer;
	if (!opts.snapshot)
		return call_fail(c, RPC_ERR_UNCONFIGURED, NULL);
	opts.expects_quorum = find_effect(call_node(c), opts.snapshot, &after).state == CORE_HEALTHY;
	member_list_deinit(&after);
	opts.warnings = json_array();
	answer = publication_start(c, &opts);
	json_decref(opts.warnings);
	return answer;
}

/* ---- sync ---- */

struct sync {
	struct wait wait;
	struct control *control;
	struct ticket *t;
	struct timer deadline;
	struct snapshot_stamp before;
	json_t *failed;
	unsigned asked, answered;
	bool is_asking; /* the node is still at it */
};

static void sync_free(struct sync *s)
{
	list_remove(&s->wait.node);
	loop_timer_stop(s->control->loop, &s->deadline);
	json_decref(s->failed);
	free(s);
}

static struct snapshot_stamp stamp_now(const struct control_node *n)
{
	const struct snapshot *held = core_snapshot(n->core);

	return held ? snapshot_stamp(held) : (struct snapshot_stamp){0};
}

static void on_sync_deadline(void *arg, mono_t now)
{
	struct sync *s = arg;
	const struct control_node *n = s->control->node;
	struct snapshot_stamp after = stamp_now(n);
	struct core_view view;

	(void)now;
	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	ticket_ok(s->t,
		json_pack("{s:b, s:i, s:O, s:o}", "changed",
			snapshot_stamp_cmp(&after, &s->before) != 0 ? 1 : 0, "asked", (int)s->asked,
			"failed", s->failed, "snapshot", shape_snapinfo_now(&view)));
	sync_free(s);
}

static void settle_if_complete(struct sync *s)
{
	if (!s->is_asking && s->answered >= s->asked)
		loop_timer_in_ms(s->control->loop, &s->deadline, SYNC_SETTLE_MS);
}

static void on_pull(struct wait *w, const struct peer_id *peer, int err)
{
	struct sync *s = list_entry(w, struct sync, wait);

	s->answered++;
	if (err)
		json_array_append_new(s->failed, shape_failed(peer, err));
	settle_if_complete(s);
}

static void on_sync_close(struct wait *w)
{
	struct sync *s = list_entry(w, struct sync, wait);

	ticket_fail(s->t, RPC_ERR_SHUTTING_DOWN, NULL);
	sync_free(s);
}

struct answer *do_MEMBER_SYNC(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct control *control = call_client(c)->control;
	struct sync *s = xcalloc(1, sizeof(*s));
	struct answer *answer;

	s->control = control;
	s->wait = (struct wait){.on_pull = on_pull, .on_close = on_sync_close};
	s->deadline = TIMER(on_sync_deadline, s);
	s->before = stamp_now(n);
	s->failed = json_array();
	s->is_asking = true;
	list_append(&control->waits, &s->wait.node);
	s->asked = n->sync(n->arg);
	s->is_asking = false;
	if (s->asked == 0) {
		sync_free(s);
		return call_fail(c, RPC_ERR_NOT_CONNECTED, "no member is connected");
	}
	answer = call_later(c, &s->t);
	loop_timer_in_ms(control->loop, &s->deadline, SYNC_MS);
	settle_if_complete(s);
	return answer;
}
