/* SPDX-License-Identifier: Apache-2.0 */
/* Formats events, times and the daemon's texts for display, with names in place of peer ids. */
#include <stdio.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/top.h"
#include "proto/base/rfc3339.h"
#include "proto/diagnose/event_text.h"
#include "proto/p2pos/short_id.h"

const char *top_name(const json_t *member, char *to)
{
	const char *name = json_string_value(json_object_get(member, "name"));
	const char *id = out_text(member, "peer_id");

	if (name && *name)
		(void)snprintf(to, TOP_ID_SIZE, "%s", name);
	else if (!short_id_text(id, to))
		(void)snprintf(to, TOP_ID_SIZE, "%s", id);
	return to;
}

const char *top_age(const struct top *t, const char *time, char *to)
{
	wall_t at;
	int64_t ms;
	char *second;

	if (!time || rfc3339_parse(bytes_str(time), &at))
		return "-";
	ms = wall_diff_ms(t->now, at);
	out_span(ms < 0 ? 0 : ms / 1000, to);
	second = strchr(to, ' ');
	second = second ? strchr(second + 1, ' ') : NULL;
	if (second)
		*second = '\0';
	return to;
}

const char *top_format_event_time(const struct top *t, const json_t *e, char to[TOP_EVENT_TIME_SIZE])
{
	static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
	const char *text = json_string_value(json_object_get(e, "at"));
	wall_t at;
	int month;

	text = text ? text : out_text(e, "time");
	if (rfc3339_parse(bytes_str(text), &at))
		return "-";
	month = (text[5] - '0') * 10 + text[6] - '0';
	if (wall_diff_ms(t->now, at) < INT64_C(86400000))
		(void)snprintf(to, TOP_EVENT_TIME_SIZE, "%.8s", text + 11);
	else
		(void)snprintf(to, TOP_EVENT_TIME_SIZE, "%.3s %.2s", months + (size_t)(month - 1) * 3, text + 8);
	return to;
}

/* A merged timeline, which can have many nodes, has the object "members_by_id" instead of the array. */
static const char *find_name(const void *status, const char *id)
{
	const json_t *by_id = json_object_get(status, "members_by_id"), *m;
	const json_t *node = by_id ? json_object_get(by_id, id) : json_object_get(status, "node");
	const char *name;
	size_t i;

	json_array_foreach (json_object_get(status, "members"), i, m)
		if (strcmp(out_text(m, "peer_id"), id) == 0) {
			node = m;
			break;
		}
	name = json_string_value(json_object_get(node, "name"));
	return name && *name && strcmp(out_text(node, "peer_id"), id) == 0 ? name : NULL;
}

void top_put_sentence(const struct top *t, const char *text, struct buf *out)
{
	event_put_text(&(struct event_names){find_name, t->status}, text, '_', out);
}

void top_put_reason(const struct top *t, const char *reason, struct buf *out)
{
	event_put_text(&(struct event_names){find_name, t->status}, reason, ' ', out);
}

bool top_put_event(const struct top *t, const json_t *e, struct buf *out)
{
	const char *sentence = json_string_value(json_object_get(e, "sentence"));
	const json_t *node = json_object_get(json_object_get(e, "node") ? e : t->status, "node");

	/* The daemon's sentence cannot mention a total outage, which is found only when timelines are merged. */
	if (sentence && !json_object_get(e, "outage"))
		return buf_put_str(out, sentence) == 0;
	return event_put_sentence(&(struct event_names){find_name, t->status},
		json_string_value(json_object_get(node, "peer_id")), e, out);
}
