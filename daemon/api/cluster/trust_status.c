/* SPDX-License-Identifier: Apache-2.0 */
/* A member's list of keys is only its own claim. No advice therefore names a key to add that this node does not trust. */
#include "daemon/api/cluster/trust_status.h"

#include "daemon/control/shape.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"

#define NAMES_MAX 8  /* in a sentence; further members are counted */
#define KEYS_MAX  16 /* further keys of other members are not reported */

enum key_state { KEY_OLD, KEY_CURRENT, KEY_NEW };

struct member_names {
	size_t count;
	struct peer_id at[NAMES_MAX];
};

struct key_use {
	struct key_public key;
	enum key_state state;
	struct member_names members;
};

struct survey {
	size_t key_count;
	struct key_use keys[KEYS_MAX];
	struct member_names lacking; /* members and invited servers that do not trust the current key */
};

static void add_name(struct member_names *names, const struct peer_id *member)
{
	if (names->count < NAMES_MAX)
		names->at[names->count] = *member;
	names->count++;
}

static json_t *format_names(const struct control_node *n, const struct member_names *names)
{
	char id[PEER_ID_TEXT_SIZE];
	struct buf out = BUF_INIT;
	json_t *text;

	for (size_t i = 0; i < names->count && i < NAMES_MAX; i++) {
		const char *name = core_name(n->core, &names->at[i]);

		(void)buf_printf(&out, "%s%s", i ? ", " : "", name ? name : peer_id_text(&names->at[i], id));
	}
	if (names->count > NAMES_MAX)
		(void)buf_printf(&out, " and %zu more", names->count - NAMES_MAX);
	text = shape_text(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

json_t *trust_status_name_lacking(const struct control_node *n, const struct key_public *key)
{
	const struct snapshot *s = core_snapshot(n->core);
	struct member_names lacking = {0};

	for (size_t i = 0; s && i < s->member_count; i++) {
		const struct peer_id *member = &s->members[i].peer;
		struct system_keys keys;

		if (peer_id_is_none(member))
			continue;
		keys = core_system_keys_of(n->core, member);
		if (!system_keys_allows_change(&keys, core_system_key(n->core), key))
			add_name(&lacking, member);
	}
	return lacking.count > 0 ? format_names(n, &lacking) : NULL;
}

json_t *trust_status_name_without_roles(const struct control_node *n, const struct member_list *after)
{
	struct member_names lacking = {0};

	for (size_t i = 0; i < after->count; i++)
		if (core_blocks_roles(n->core, &after->peers[i]))
			add_name(&lacking, &after->peers[i]);
	return lacking.count > 0 ? format_names(n, &lacking) : NULL;
}

json_t *trust_status_name_older(const struct control_node *n, uint64_t protocol)
{
	const struct snapshot *s = core_snapshot(n->core);
	struct member_names older = {0};
	struct metadata metadata;

	for (size_t i = 0; i < s->member_count; i++)
		if (core_metadata(n->core, &s->members[i].peer, &metadata) && metadata.protocol < protocol)
			add_name(&older, &s->members[i].peer);
	return older.count > 0 ? format_names(n, &older) : NULL;
}

/* ---- the survey ---- */

static void note_key(struct survey *s, const struct key_public *key, enum key_state state, const struct peer_id *member)
{
	size_t i = 0;

	while (i < s->key_count && !key_public_eq(&s->keys[i].key, key))
		i++;
	if (i == KEYS_MAX)
		return;
	if (i == s->key_count)
		s->keys[s->key_count++] = (struct key_use){.key = *key, .state = state};
	add_name(&s->keys[i].members, member);
}

static void note_member(struct survey *s, const struct core *core, const struct peer_id *member)
{
	const struct system_keys keys = core_system_keys_of(core, member);
	const size_t current = system_keys_find(&keys, core_system_key(core));

	for (size_t i = 0; i < keys.count; i++)
		note_key(s, &keys.at[i], i < current ? KEY_OLD : i == current ? KEY_CURRENT : KEY_NEW, member);
	/* A node that has never accepted a snapshot announces nothing. */
	if (keys.count > 0 ? current == keys.count : core_has_refused_key(core, member))
		add_name(&s->lacking, member);
}

/* This node comes first, so that its own list decides the state of its keys. */
static void survey_members(const struct control_node *n, const struct core_view *view, struct survey *s)
{
	const struct core *core = n->core;
	struct join_request request;
	struct core_member m;

	note_member(s, core, &view->self);
	if (view->outdated == CORE_OUTDATED_KEY) /* it would take the members' new key for an old one */
		return;
	for (size_t i = 0; view->is_member && core_next_member(core, &i, CORE_PICK_DESCRIBED | CORE_PICK_CONNECTED,
						      loop_wall(n->loop), loop_now(n->loop), &m);)
		if (!m.self)
			note_member(s, core, &m.peer);
	for (size_t i = 0; core_pending_at(core, i, &request); i++)
		if (request.lacks_key && request.is_connected)
			add_name(&s->lacking, &request.peer);
}

/* ---- the report ---- */

static void add_alert(struct view_alerts *alerts, const char *type, json_t *take_text)
{
	view_add_alert(alerts, type, NULL, take_text);
}

static void warn_of_missing_key(
	struct view_alerts *alerts, json_t *take_names, const char *which, const struct key_public *key)
{
	char text[KEY_TEXT_SIZE];

	add_alert(alerts, "system_key_missing",
		json_sprintf("the %s system key is not trusted by %s; add it there: sudo p2posctl admin trust add %s", which,
			json_string_value(take_names), key_public_text(key, text)));
	json_decref(take_names);
}

static void warn_of_new_key(const struct control_node *n, const struct key_use *use, struct view_alerts *alerts)
{
	json_t *names;

	if (!system_keys_has(&n->config->system_keys, &use->key)) {
		names = format_names(n, &use->members);
		add_alert(alerts, "system_key_new",
			json_sprintf("a new system key is trusted by %s, but not by this node", json_string_value(names)));
		json_decref(names);
		return;
	}
	names = trust_status_name_lacking(n, &use->key);
	if (names)
		warn_of_missing_key(alerts, names, "new", &use->key);
	else
		add_alert(alerts, "system_key_new",
			json_string("all members trust a new system key, but the membership is not signed with it yet"));
}

static void warn_of_old_key(const struct control_node *n, const struct key_use *use, struct view_alerts *alerts)
{
	json_t *names = format_names(n, &use->members);
	char text[KEY_TEXT_SIZE];

	add_alert(alerts, "system_key_old",
		json_sprintf("an old system key is still trusted by %s; remove it there: sudo p2posctl admin trust remove %s",
			json_string_value(names), key_public_text(&use->key, text)));
	json_decref(names);
}

static void warn_of_members_behind(
	const struct control_node *n, const struct core_view *view, struct view_alerts *alerts)
{
	struct member_names behind = {0};
	struct core_member m;
	json_t *names;

	if (view->proof_now != ADMIN_PROOF_EXPIRED)
		return;
	for (size_t i = 0;
		core_next_member(n->core, &i, CORE_PICK_CONNECTED, loop_wall(n->loop), loop_now(n->loop), &m);)
		if (m.has_other)
			add_name(&behind, &m.peer);
	if (behind.count == 0)
		return;
	names = format_names(n, &behind);
	add_alert(alerts, "member_outdated",
		json_sprintf("%s cannot accept the current membership until it is signed with a valid admin proof; for "
			     "details: p2posctl explain", json_string_value(names)));
	json_decref(names);
}

static void add_alerts(
	const struct control_node *n, const struct core_view *view, const struct survey *s, struct view_alerts *alerts)
{
	if (view->outdated == CORE_OUTDATED_DATE) {
		add_alert(alerts, "membership_outdated",
			json_string("the voters disagree about a future-dated membership; for details: "
				    "p2posctl explain"));
		return;
	}
	if (view->outdated != CORE_UP_TO_DATE) {
		add_alert(alerts, "membership_outdated",
			json_string("this node cannot accept the newer membership of other members; for details: p2posctl explain"));
		return;
	}
	if (core_holds_revoked_snapshot(n->core))
		add_alert(alerts, "issuer_revoked", json_string("a revoked admin has signed the current membership"));
	if (core_is_restored_alone(n->core))
		add_alert(alerts, "restored_alone",
			json_string(
				"this node was restored as the only voter, and grants no lease until a member or an "
				"operator confirms that"));
	if (core_is_backup_outdated(n->core))
		add_alert(alerts, "backup_outdated",
			json_string(
				"the voters or the revoked admins have changed since the last backup of this node"));
	warn_of_members_behind(n, view, alerts);
	if (s->lacking.count > 0)
		warn_of_missing_key(alerts, format_names(n, &s->lacking), "current", core_system_key(n->core));
	for (const struct key_use *use = s->keys; use < s->keys + s->key_count; use++) {
		if (use->state == KEY_OLD)
			warn_of_old_key(n, use, alerts);
		if (use->state == KEY_NEW)
			warn_of_new_key(n, use, alerts);
	}
}

static json_t *describe_key(const struct control_node *n, const struct key_use *use)
{
	static const char *const states[] = {[KEY_OLD] = "old", [KEY_CURRENT] = "current", [KEY_NEW] = "new"};
	char text[KEY_TEXT_SIZE];

	return json_pack("{s:s, s:s, s:b, s:I, s:o}", "public_key", key_public_text(&use->key, text), "state",
		states[use->state], "local", system_keys_has(&n->config->system_keys, &use->key), "count",
		(json_int_t)use->members.count, "trusted_by", format_names(n, &use->members));
}

void trust_status_add(const struct control_node *n, struct node_status *status)
{
	struct survey s = {0};
	json_t *keys;

	if (core_system_key(n->core))
		survey_members(n, &status->core, &s);
	if (status->core.is_member)
		add_alerts(n, &status->core, &s, &status->view.alerts);
	if (!status->reply)
		return;
	keys = json_array();
	for (size_t i = 0; i < s.key_count; i++)
		json_array_append_new(keys, describe_key(n, &s.keys[i]));
	json_object_set_new(status->reply, "trust",
		json_pack("{s:o, s:b}", "system_keys", keys, "old_revocations", core_has_old_revocations(n->core)));
}
