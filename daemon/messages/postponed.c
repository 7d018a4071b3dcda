/* SPDX-License-Identifier: Apache-2.0 */
/* postponed.c: downloads that have failed for now. Their offers stay unread, so the sender keeps the file. */
#include <stdio.h>

#include "daemon/messages/files_private.h"
#include "daemon/sys/log.h"
#include "proto/messages/outcome.h"

#define RESCAN_MS 60000
/* With this many postponed offers, those behind them wait without a report, so that one name cannot fill the table. */
#define BEHIND_MAX (FILES_POSTPONED_MAX / 2)

static size_t find_postponed(const struct files *f, const struct message_id *id)
{
	size_t i = 0;

	while (i < f->postponed_count && !message_id_eq(&f->postponed[i].id, id))
		i++;
	return i;
}

static void on_report_stored(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err; /* the disk may be full; the sender then only sees that the transfer does not proceed */
	(void)id;
}

static void tell_sender(struct files *f, const struct postponed *p, const struct peer_id *to)
{
	const struct outcome o = {.id = p->id,
		.state = OUTCOME_RETRYING,
		.exit_code = OUTCOME_NOT_RUN,
		.attempt = p->attempts,
		.output = bytes_str(p->why)};
	struct message m = {.to = *to, .topic = BYTES_LIT(OUTCOME_TOPIC)};
	struct buf body = BUF_INIT;

	outcome_print(&body, &o);
	m.body = buf_bytes(&body);
	(void)messenger_send(f->o.messenger, &m, MESSAGE_LIFE_MS_DEFAULT, false, on_report_stored, NULL);
	buf_deinit(&body);
}

void postponed_add(struct files *f, const struct message_id *id, const struct peer_id *from,
	const struct file_offer *offer, const char *why)
{
	const size_t i = find_postponed(f, id);
	struct postponed *p;

	if (i == FILES_POSTPONED_MAX)
		return; /* it starts again when there is room */
	p = &f->postponed[i];
	if (i == f->postponed_count) {
		*p = (struct postponed){.id = *id};
		f->postponed_count++;
	}
	p->is_open = true;
	p->retry_at = mono_add_ms(loop_now(f->o.loop), outcome_backoff_ms(++p->attempts));
	(void)snprintf(p->why, sizeof(p->why), "%s", why);
	if (p->attempts == 1) {
		log_info("MESSAGE", "file_postponed", kv_peer("peer_id", from), kv_text("file_name", offer->name),
			kv_text("reason", why));
		tell_sender(f, p, from);
	}
	postponed_schedule(f);
}

void postponed_remove(struct files *f, const struct message_id *id)
{
	const size_t i = find_postponed(f, id);

	if (i == f->postponed_count)
		return;
	f->postponed_count--;
	memmove(f->postponed + i, f->postponed + i + 1, (f->postponed_count - i) * sizeof(*f->postponed));
	loop_timer_in_ms(f->o.loop, &f->retry_timer, 0); /* another offer may have waited for the room */
}

bool postponed_note_offer(struct files *f, const struct message_id *id)
{
	const size_t i = find_postponed(f, id);

	if (i == f->postponed_count)
		return i < FILES_POSTPONED_MAX;
	if (f->postponed[i].is_behind) {
		postponed_remove(f, id);
		return true;
	}
	f->postponed[i].is_open = true;
	return mono_reached(f->postponed[i].retry_at, loop_now(f->o.loop));
}

void postponed_note_behind(
	struct files *f, const struct message *m, const struct file_offer *offer, const struct message_id *first)
{
	const size_t i = find_postponed(f, &m->id);
	const char *cause = files_get_obstacle(f, first);
	char why[FILES_OBSTACLE_SIZE];

	if (i < f->postponed_count) {
		f->postponed[i].is_open = true;
		return;
	}
	if (!cause || i >= BEHIND_MAX)
		return;
	(void)snprintf(why, sizeof(why), "an earlier file of that name is stalled: %.110s", cause);
	postponed_add(f, &m->id, &m->from, offer, why);
	f->postponed[i].is_behind = true;
}

void postponed_end_scan(struct files *f, bool is_complete)
{
	for (size_t i = f->postponed_count; i-- > 0;) {
		const struct message_id id = f->postponed[i].id;
		const bool is_open = f->postponed[i].is_open || download_exists(f, &id);

		f->postponed[i].is_open = false;
		if (is_complete && !is_open)
			postponed_remove(f, &id);
	}
}

/* An offer that is due waits for its sender or for a free slot. Both cause a scan, but its expiry does not. */
void postponed_schedule(struct files *f)
{
	mono_t next = f->postponed_count ? mono_add_ms(loop_now(f->o.loop), RESCAN_MS) : MONO_NEVER;

	for (size_t i = 0; i < f->postponed_count; i++)
		if (!mono_reached(f->postponed[i].retry_at, loop_now(f->o.loop)))
			next = mono_min(next, f->postponed[i].retry_at);
	loop_timer_set(f->o.loop, &f->retry_timer, next);
}

const char *files_get_obstacle(const struct files *f, const struct message_id *id)
{
	const size_t i = id ? find_postponed(f, id) : 0;

	return i < f->postponed_count ? f->postponed[i].why : NULL;
}
