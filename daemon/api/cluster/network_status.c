/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/network_status.h"

#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "proto/diagnose/tolerance.h"

static json_t *describe_dependency(const struct control_node *n, const struct relay_dependency *d)
{
	char relay[PEER_ID_TEXT_SIZE], voter[PEER_ID_TEXT_SIZE];
	struct buf out = BUF_INIT;
	json_t *text;

	(void)buf_printf(&out, "this server loses quorum if %s fails, which is its only relay to %s",
		peer_names_label(n, &d->relay, relay), peer_names_label(n, &d->voter, voter));
	if (d->voter_count > 1)
		(void)buf_printf(&out, " and %zu more", d->voter_count - 1);
	text = shape_text(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

static json_t *describe_failure(const struct control_node *n, const struct network_summary *s)
{
	char id[PEER_ID_TEXT_SIZE];
	struct buf out = BUF_INIT;
	json_t *text;

	(void)buf_printf(&out, "network %s (%s) does not reach %s", s->name, s->interface,
		peer_names_label(n, &s->first_down, id));
	if (s->down > 1)
		(void)buf_printf(&out, " and %u more", s->down - 1);
	if (s->was_last_spare)
		(void)buf_put_str(&out, "; no spare network is left");
	text = shape_text(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

void network_status_add(const struct control_node *n, struct node_status *s)
{
	struct network_summary all[PATH_ADDRESSES_MAX];
	size_t count = n->networks ? path_drive_summarize(n->networks, all) : 0;
	const size_t first_alert = s->view.alerts.count;
	struct relay_dependency dependency;

	if (tolerance_find_relay_dependency(&s->facts, &dependency)) {
		status_add_alert(s, "quorum_needs_relay", NULL, describe_dependency(n, &dependency));
		json_array_append_new(s->remedies,
			json_string("allow direct connections between the voters, or provide a second relay"));
	}
	for (size_t i = 0; i < count; i++) {
		struct view_alert *alert;

		if (all[i].down == 0)
			continue;
		alert = status_add_alert(s, "network_down", all[i].name, describe_failure(n, &all[i]));
		alert->since = shape_wall(n, all[i].down_since);
		if (all[i].has_failed && s->view.failed_network_count < VIEW_FAILED_NETWORKS_MAX)
			s->view.failed_networks[s->view.failed_network_count++] = alert->subject;
		json_array_append_new(s->remedies, json_sprintf(
			"repair network %s; if it is retired, add it to net.ignore_networks on every server",
			all[i].name));
	}
	status_note_alerts(s, first_alert);
}
