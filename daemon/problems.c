/* SPDX-License-Identifier: Apache-2.0 */
/* Records the problems that last in the timeline, from which the notifications are sent. */
#include <stdio.h>
#include <string.h>

#include "daemon/api/cluster/node_status.h"
#include "daemon/control/events.h"
#include "daemon/node_private.h"
#include "proto/diagnose/verdict.h"

#define NOTE_PREFIX "problem/"

static void record_change(struct node *n, const struct problem_change *c)
{
	char text[HISTORY_TEXT_MAX], key[HISTORY_TEXT_MAX];
	const struct store_presence row = {.at = loop_wall(n->loop),
		.peer = n->key.id,
		.kind = c->has_ended ? STORE_PROBLEM_ENDED : STORE_PROBLEM,
		.rtt_ms = -1,
		.reason = history_problem_text(&c->problem, text)};
	const struct history_event event = {.kind = HISTORY_PRESENCE,
		.at = row.at,
		.peer = row.peer,
		.what = store_presence_name(row.kind),
		.rtt_ms = -1,
		.reason = text};

	(void)snprintf(key, sizeof(key), NOTE_PREFIX "%s/%s", c->problem.code, c->problem.subject);
	chores_look_at_clock(n);
	store_put_presence(n->store, &row);
	store_put_note(n->store, &(struct store_note){.key = key, .value = bytes_str(c->has_ended ? "" : text)});
	events_send(n->face.control, EVENT_PROBLEM, history_event_json(&event, false));
}

/* The state of the node already says whether it has quorum. */
static void note_outage(struct node *n, const struct problem_scan *scan)
{
	const struct problem_entry *verdict = verdict_find_problem(scan);
	struct buf text = BUF_INIT;

	if (verdict && verdict->level == PROBLEM_LEVEL_CRITICAL && verdict->id != PROBLEM_NO_QUORUM)
		verdict_put_text(scan, &text);
	if (!bytes_eq(buf_bytes(&text), buf_bytes(&n->chores.outage)))
		chores_status_changed(n);
	buf_deinit(&n->chores.outage);
	n->chores.outage = text;
}

void problems_check(struct node *n)
{
	struct problem_change change;
	struct node_status status;
	mono_t deadline;

	if (!n->face.control)
		return;
	node_status_collect(n->face.control, NULL, &status);
	problem_watch_update(&n->chores.problems, &status.problems, loop_now(n->loop));
	note_outage(n, &status.problems);
	node_status_deinit(&status);
	while (problem_watch_next(&n->chores.problems, &change))
		record_change(n, &change);
	deadline = problem_watch_deadline(&n->chores.problems);
	if (!mono_is_never(deadline))
		loop_timer_set(n->loop, &n->chores.recheck, deadline);
}

static void on_recheck(void *arg, mono_t now)
{
	(void)now;
	problems_check(arg);
}

void problems_start(struct node *n)
{
	struct history_problem problem;

	n->chores.recheck = TIMER(on_recheck, n);
	for (size_t i = 0; i < n->start.note_count; i++) {
		const struct store_note *note = &n->start.notes[i];

		if (strncmp(note->key, NOTE_PREFIX, strlen(NOTE_PREFIX)) == 0 &&
			history_read_problem(note->value, &problem))
			problem_watch_restore(&n->chores.problems, &problem);
	}
}

void problems_stop(struct node *n)
{
	loop_timer_stop(n->loop, &n->chores.recheck);
	problem_watch_deinit(&n->chores.problems);
	buf_deinit(&n->chores.outage);
}
