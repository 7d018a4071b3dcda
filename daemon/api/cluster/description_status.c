/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/description_status.h"

#include <stdlib.h>

#include "daemon/api/cluster/trust_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/peer_names.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "proto/service/registry/registry.h"

/* Returns NULL for a name that belongs to another member. */
static const char *find_own_name(const struct control_node *n, const struct peer_id *peer)
{
	const char *label = core_name(n->core, peer);

	return label && !strchr(label, '?') ? label : NULL;
}

struct description_cluster description_status_list_names(const struct control_node *n)
{
	const struct snapshot *held = core_snapshot(n->core);
	const char **names = (const char **)xcalloc(held->member_count, sizeof(*names));

	for (size_t i = 0; i < held->member_count; i++)
		names[i] = find_own_name(n, &held->members[i].peer);
	return (struct description_cluster){held, names};
}

/* ---- cluster.export ---- */

static void adopt_tags(const struct control_node *n, const struct snapshot *held, json_t *d)
{
	struct metadata claims;

	for (size_t i = 0; i < held->member_count; i++) {
		if (!core_metadata(n->core, &held->members[i].peer, &claims))
			continue;
		for (size_t k = 0; k < claims.tag_count; k++) {
			const json_t *granted = description_get_tags(held->granted, &claims.peer);

			if (description_is_undecided(held->granted, &claims.peer, claims.tags[k]) &&
				!(granted && jsontext_get(granted, claims.tags[k].key)))
				(void)description_set_tag(
					d, &claims.peer, claims.tags[k]); /* `apply` checks the limits */
		}
	}
}

static json_t *list_candidates(const struct control_node *n, const struct snapshot *held)
{
	const struct registry *r = node_read_services(n);
	json_t *services = json_object();
	struct registry_candidate c;
	char id[PEER_ID_TEXT_SIZE];

	for (const char *name = ""; r && (name = registry_after(r, name)) != NULL;) {
		json_t *words = json_array();

		for (size_t i = 0; registry_candidate_at(r, name, i, loop_now(n->loop), &c); i++) {
			const char *own =
				held->member_count > DESCRIPTION_LISTED_MAX ? NULL : find_own_name(n, &c.peer);

			if (snapshot_has_member(held, &c.peer) && !snapshot_is_voter(held, &c.peer))
				description_insert_sorted(words, own ? own : peer_id_text(&c.peer, id));
		}
		if (json_array_size(words) > 0)
			json_object_set_new(services, name, json_pack("{s:O}", "non_voting", words));
		json_decref(words);
	}
	return services;
}

/* Until a file has been applied, the export also has what the members have chosen themselves. */
struct answer *do_CLUSTER_EXPORT(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct snapshot *held = core_snapshot(n->core);
	struct description_cluster cluster;
	json_t *d, *adopted, *result;

	if (!held)
		return call_fail(c, RPC_ERR_UNCONFIGURED, "this node has no snapshot yet");
	d = description_edit(held->granted);
	if (!description_has_services(d))
		adopt_tags(n, held, d);
	adopted = description_diff(held->granted, d);
	if (!description_has_services(d))
		json_object_set_new(d, "services", list_candidates(n, held));
	cluster = description_status_list_names(n);
	result = json_pack("{s:o, s:o}", "description", description_export(&cluster, d), "claimed", adopted);
	free((void *)cluster.names);
	json_decref(d);
	return call_ok(c, result);
}

/* ---- alerts ---- */

static void warn_of_claims(const struct control_node *n, const struct snapshot *held, struct view_alerts *alerts)
{
	struct metadata claims, first = {0};
	char id[PEER_ID_TEXT_SIZE];
	size_t count = 0;

	for (size_t i = 0; i < held->member_count; i++) {
		bool is_waiting = false;

		if (!core_metadata(n->core, &held->members[i].peer, &claims))
			continue;
		for (size_t k = 0; k < claims.tag_count && !is_waiting; k++) {
			is_waiting = description_is_undecided(held->granted, &claims.peer, claims.tags[k]);
			if (is_waiting && count++ == 0)
				first = (struct metadata){.peer = claims.peer, .tags = {claims.tags[k]}};
		}
	}
	if (count == 0)
		return;
	view_add_alert(alerts, "tag_not_granted", NULL,
		json_sprintf("%s claims the tag %.*s=%.*s, which no admin has granted%s",
			peer_names_label(n, &first.peer, id), (int)first.tags[0].key.len,
			(const char *)first.tags[0].key.at, (int)first.tags[0].value.len,
			first.tags[0].value.len ? (const char *)first.tags[0].value.at : "",
			count > 1 ? "; other members have such tags too" : ""));
}

json_t *description_status_explain_older(const struct control_node *n)
{
	json_t *names = trust_status_name_older(n, DESCRIPTION_PROTOCOL), *text;

	if (!names)
		return NULL;
	text = json_sprintf("the older release on %s ignores the description: until its upgrade, it trusts the tags "
			    "that members claim, and lets every member operate every service",
		json_string_value(names));
	json_decref(names);
	return text;
}

void description_status_add(const struct control_node *n, struct node_status *status)
{
	const struct snapshot *held = core_snapshot(n->core);
	json_t *older;

	if (!status->core.is_member)
		return;
	warn_of_claims(n, held, &status->view.alerts);
	older = held->granted ? description_status_explain_older(n) : NULL;
	if (older)
		view_add_alert(&status->view.alerts, "description_ignored", NULL, older);
	if (held->is_kept)
		view_add_alert(&status->view.alerts, "description_unsigned", NULL,
			json_string("the last membership change lacks the cluster description, so this node keeps the "
				    "one that it had"));
}
