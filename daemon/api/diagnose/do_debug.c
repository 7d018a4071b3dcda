/* SPDX-License-Identifier: Apache-2.0 */
/* debug.*: what is in use of each bound (features.md N-14), streams, timers. */
#include "daemon/api/diagnose/bounds.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/shape.h"
#include "daemon/sys/metrics.h"

#define TIMERS_SHOWN  1000 /* the rest is left out */
#define STREAMS_SHOWN STREAMS_MAX

/* Printing the metrics is what brings the figures of the process up to date. */
static double resident_bytes(void)
{
	struct buf text = BUF_INIT;

	(void)metrics_print(&text, true);
	buf_deinit(&text);
	return metric_value(M_RSS, NULL, 0);
}

struct answer *do_DEBUG_MEMORY(struct call *c)
{
	double resident = resident_bytes();

	return call_ok(c, json_pack("{s:o, s:o, s:o}", "resident_bytes",
				  resident > 0 ? json_integer((json_int_t)resident) : json_null(),
				  "limits", bounds_list_global(call_client(c)->control), "each", bounds_list_per_item()));
}

struct answer *do_DEBUG_STREAMS(struct call *c)
{
	const struct control_node *n = call_node(c);
	json_t *list = json_array();
	struct stream_line line;
	struct swarm_conn conn;
	size_t iter = 0;

	while (json_array_size(list) < STREAMS_SHOWN && streams_list(n->streams, &iter, &line)) {
		mono_t since = {loop_now(n->loop).ns - line.age_ms * NS_PER_MS};
		bool known = swarm_get(n->swarm, line.conn, &conn);

		json_array_append_new(list,
			json_pack("{s:o, s:o, s:s, s:o}", "peer_id",
				known ? shape_peer(&conn.peer) : json_null(), "protocol",
				shape_text(line.protocol), "direction",
				line.is_inbound ? "in" : "out", "since", shape_mono(n, since)));
	}
	return call_ok(c, json_pack("{s:o}", "streams", list));
}

struct answer *do_DEBUG_TIMERS(struct call *c)
{
	const struct control_node *n = call_node(c);
	mono_t now = loop_now(n->loop);
	json_t *list = json_array();
	struct control_timer timer;

	for (size_t i = 0; i < TIMERS_SHOWN && n->timer_at(n->arg, i, &timer); i++)
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:o}", "name", timer.name, "due_in_ms",
				mono_is_never(timer.when)
					? json_null()
					: json_integer(mono_since_ms(timer.when, now)),
				"about", shape_text(timer.about)));
	return call_ok(c, json_pack("{s:o}", "timers", list));
}
