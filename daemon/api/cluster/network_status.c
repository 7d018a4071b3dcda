/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/network_status.h"

#include "daemon/control/shape.h"

static void add_alert(json_t *alerts, const char *type, json_t *take_text, json_t *take_since)
{
	json_array_append_new(
		alerts, json_pack("{s:s, s:o, s:o}", "type", type, "text", take_text, "since", take_since));
}

static json_t *describe_failure(const struct control_node *n, const struct network_summary *s)
{
	const char *name = core_name(n->core, &s->first_down);
	char id[PEER_ID_TEXT_SIZE];
	struct buf out = BUF_INIT;
	json_t *text;

	(void)buf_printf(&out, "network %s (%s) does not reach %s", s->name, s->interface,
		name ? name : peer_id_text(&s->first_down, id));
	if (s->down > 1)
		(void)buf_printf(&out, " and %u more", s->down - 1);
	if (s->was_last_spare)
		(void)buf_put_str(&out, "; no spare network is left");
	text = shape_text(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

void network_status_add_alerts(const struct control_node *n, json_t *alerts)
{
	struct network_summary all[PATH_ADDRESSES_MAX];
	size_t count = n->networks ? path_drive_summarize(n->networks, all) : 0;

	for (size_t i = 0; i < count; i++)
		if (all[i].down > 0)
			add_alert(alerts, "network_down", describe_failure(n, &all[i]),
				shape_mono(n, all[i].down_since));
}

void network_status_explain(const struct control_node *n, json_t *result)
{
	struct network_summary all[PATH_ADDRESSES_MAX];
	size_t count = n->networks ? path_drive_summarize(n->networks, all) : 0;

	for (size_t i = 0; i < count; i++) {
		json_t *remedy;

		if (all[i].down == 0)
			continue;
		remedy = json_sprintf(
			"repair network %s; if it is retired, add it to net.ignore_networks on every server",
			all[i].name);
		json_array_append_new(json_object_get(result, "notes"), describe_failure(n, &all[i]));
		json_array_append(json_object_get(result, "remedies"), remedy);
		json_array_append_new(json_object_get(result, "lines"), remedy);
	}
}
