/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/api/lease_clients.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/server.h"
#include "daemon/lease/feature.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/lease/client.h"

#define STUCK_MS 2000 /* work that survives SIGKILL for this long raises an alert */
#define LATE_MS  250  /* a timer that fires this late shows that the daemon itself stalled */
#define RENEWED_MS 5 /* a smaller extension of the lease is not worth a reply */

struct record {
	struct list node; /* in lease_feature.clients */
	struct control *control;
	struct client *client; /* NULL once it has left or disconnected */
	char name[LEASE_NAME_SIZE];
	struct lease_client rules;
	struct lease_client_opts opts;
	struct peer_id next; /* to release the lease to */
	struct timer timer;
	mono_t due;       /* of the timer */
	mono_t killed_at; /* MONO_NEVER: the daemon has not had to kill anything */
	bool is_stuck;
	bool was_told_of_extension, has_read_extension;

	mono_t reported_until;     /* the end of the lease, as the client last read it */
	struct ticket *ticket; /* a call that waits for a later end; may be NULL */
	lease_reply_fn *reply; /* answers it */
	mono_t asked_at, answer_by;
};

static struct record *find_record(const struct control *c, const char *name)
{
	list_each (node, &lease_feature_of(c->node)->clients) {
		struct record *r = list_entry(node, struct record, node);

		if (strcmp(r->name, name) == 0)
			return r;
	}
	return NULL;
}

static struct record *find_own_record(const struct client *client, const char *name)
{
	struct record *r = find_record(client->control, name);

	return r && r->client == client ? r : NULL;
}

static void note_progress(struct record *r, const struct leases_view *v, mono_t now)
{
	lease_client_note_progress(&r->rules, v, now);
	r->reported_until = v->until;
	r->has_read_extension = v->is_extended;
}

/* The waiting time is rounded down, and taken before the lease is read, because the client adds the two. */
static void answer_waiting_get(struct record *r)
{
	struct ticket *ticket = r->ticket;
	int64_t waited_ms = mono_since_ms(loop_clock(r->control->loop), r->asked_at);

	r->ticket = NULL;
	if (ticket)
		r->reply(ticket, r->control, r->name, r->client != NULL, waited_ms);
}

static bool has_news(const struct record *r, const struct leases_view *v)
{
	return v->state != LEASES_HELD || mono_since_ms(v->until, r->reported_until) >= RENEWED_MS;
}

static void free_record(struct record *r)
{
	r->client = NULL;
	answer_waiting_get(r);
	loop_timer_stop(r->control->loop, &r->timer);
	cgroup_files_close(&r->opts.cgroup);
	list_remove(&r->node);
	free(r);
}

static void schedule_review(struct record *r, mono_t at)
{
	r->due = at;
	loop_timer_set(r->control->loop, &r->timer, at);
}

static void raise_stuck_alert(struct record *r)
{
	struct control *c = r->control;
	char text[ALERTS_TEXT_SIZE];

	if (r->is_stuck)
		return;
	r->is_stuck = true;
	(void)snprintf(text, sizeof(text),
		"the command under lease '%s' could not be killed; the lease is not released until it ends",
		r->name);
	alerts_note(&c->alerts, "lease_stuck", text, loop_wall(c->loop));
	log_warn("LEASE", "lease_stuck", kv_text("lease", r->name), kv_text("text", text));
	events_send(c, EVENT_ALERT, json_pack("{s:s, s:s, s:n}", "alert", "lease_stuck", "text", text, "peer_id"));
}

/* Returns whether the work is known to be running still. */
static bool kill_work(struct record *r, mono_t now)
{
	if (!r->rules.may_have_work || !cgroup_files_kill(&r->opts.cgroup))
		return false;
	if (mono_is_never(r->killed_at)) {
		r->killed_at = now;
		log_warn("LEASE", "lease_work_killed", kv_text("lease", r->name));
	} else if (mono_since_ms(now, r->killed_at) >= STUCK_MS) {
		raise_stuck_alert(r);
	}
	return true;
}

/* Carries out what is due. May free the record. */
static void review_record(struct record *r)
{
	struct lease_drive *leases = leases_of(r->control->node);
	mono_t now = loop_now(r->control->loop), next;
	enum lease_client_action action;
	struct leases_view v;

	(void)lease_drive_get(leases, r->name, &v);
	if (r->ticket) /* the client has nothing to do until it gets the answer */
		lease_client_note_progress(&r->rules, &v, now);
	if (r->ticket && (has_news(r, &v) || mono_reached(r->answer_by, now))) {
		note_progress(r, &v, now);
		answer_waiting_get(r);
	}
	action = lease_client_decide(&r->rules, &v, now, &next);
	schedule_review(r, r->ticket ? mono_min(next, r->answer_by) : next);
	switch (action) {
	case LEASE_CLIENT_WAIT: return;
	case LEASE_CLIENT_KILL:
		if (!kill_work(r, now) && r->rules.phase == LEASE_CLIENT_ACTIVE)
			schedule_review(r, mono_add_ms(now, STUCK_MS)); /* it may take its time to leave */
		return;
	case LEASE_CLIENT_STOP_RENEWING:
		lease_drive_abandon(leases, r->name);
		features_notify(r->control->node, ON_LEASE_STALLED, .name = r->name);
		log_warn("LEASE", "lease_client_stalled", kv_text("lease", r->name), kv_int("pid", r->client->who.pid));
		return;
	case LEASE_CLIENT_RELEASE:
	case LEASE_CLIENT_EXPIRE:
	case LEASE_CLIENT_FORGET: break;
	}
	if (kill_work(r, now))
		return;
	if (action == LEASE_CLIENT_RELEASE)
		(void)lease_drive_leave(leases, r->name, peer_id_is_none(&r->next) ? NULL : &r->next);
	else if (action == LEASE_CLIENT_EXPIRE)
		lease_drive_abandon(leases, r->name);
	free_record(r);
}

static void on_timer(void *arg, mono_t now)
{
	struct record *r = arg;

	/* After a stall of the daemon, the client's requests may still be unread. That is not the client's fault. */
	if (mono_since_ms(now, r->due) >= LATE_MS)
		r->rules.progress_by = mono_max(r->rules.progress_by, mono_add_ms(now, 2 * LATE_MS));
	review_record(r);
}

/* After a restart, a client that only waits can reconnect before the holder does. */
static void displace_waiter(struct record *r)
{
	struct lease_drive *leases = leases_of(r->control->node);
	struct client *client = r->client;
	bool checks_ownership = r->rules.progress_ms > 0;
	struct leases_view v;

	(void)lease_drive_get(leases, r->name, &v);
	if (r->rules.may_have_work || v.state != LEASES_WAITING)
		return;
	(void)lease_drive_leave(leases, r->name, NULL);
	free_record(r);
	/* Other clients would mistake the holder's lease for their own. They reconnect and are told `busy`. */
	if (client && !checks_ownership)
		client_doom(client, "lease_resumed", 0);
}

unsigned lease_clients_count_queued(const struct control *c, const char *name)
{
	unsigned count = 0;

	list_each (node, &c->clients) {
		const char *queued_for = list_entry(node, struct client, node)->queued_for;

		count += queued_for[0] && (!name || strcmp(queued_for, name) == 0);
	}
	return count;
}

unsigned lease_clients_enqueue(struct client *client, const char *name)
{
	if (strcmp(client->queued_for, name) == 0)
		return 0;
	client->queued_for[0] = '\0';
	if (bytes_starts(bytes_str(name), BYTES_LIT(LEASE_JOB_PREFIX)) &&
		lease_clients_count_queued(client->control, name) >= CONTROL_JOB_QUEUED_MAX)
		return CONTROL_JOB_QUEUED_MAX;
	if (lease_clients_count_queued(client->control, NULL) >= CONTROL_QUEUED_MAX)
		return CONTROL_QUEUED_MAX;
	(void)text_copy(client->queued_for, sizeof(client->queued_for), bytes_str(name));
	return 0;
}

static void dequeue(struct client *client, const char *name)
{
	if (strcmp(client->queued_for, name) == 0)
		client->queued_for[0] = '\0';
}

int lease_clients_add(struct client *client, const char *name, const struct leases_want *want,
	struct lease_client_opts *o)
{
	struct control *c = client->control;
	struct record *r = find_record(c, name);
	mono_t now = loop_now(c->loop);
	int err;

	if (r && want->token && r->client != client)
		displace_waiter(r);
	err = find_record(c, name) ? P2P_ERR_EXISTS : lease_drive_take(leases_of(c->node), name, want);
	if (err) {
		cgroup_files_close(&o->cgroup);
		return err;
	}
	dequeue(client, name);
	r = xcalloc(1, sizeof(*r));
	*r = (struct record){.control = c, .client = client, .opts = *o, .next = PEER_ID_NONE, .killed_at = MONO_NEVER};
	r->timer = TIMER(on_timer, r);
	(void)text_copy(r->name, sizeof(r->name), bytes_str(name));
	lease_client_init(&r->rules, o->progress_ms, want->token != 0, now);
	list_append(&lease_feature_of(c->node)->clients, &r->node);
	schedule_review(r, now);
	return 0;
}

bool lease_clients_leave(struct client *client, const char *name, const struct peer_id *next)
{
	struct record *r = find_own_record(client, name);

	dequeue(client, name);
	if (!r)
		return false;
	r->client = NULL;
	r->next = *next;
	r->rules.phase = LEASE_CLIENT_LEFT;
	review_record(r);
	return true;
}

struct answer *lease_clients_await_renewal(struct call *c, const char *name, int64_t wait_ms, lease_reply_fn *reply)
{
	struct control *control = call_client(c)->control;
	struct record *r = find_own_record(call_client(c), name);
	mono_t now = loop_clock(control->loop);
	struct leases_view v;
	struct ticket *ticket;
	struct answer *later = call_later(c, &ticket);

	if (!r) {
		reply(ticket, control, name, false, 0);
		return later;
	}
	(void)lease_drive_get(leases_of(control->node), name, &v);
	if (wait_ms == 0 || r->ticket || has_news(r, &v)) {
		note_progress(r, &v, loop_now(control->loop));
		schedule_review(r, loop_now(control->loop));
		reply(ticket, control, name, true, 0);
		return later;
	}
	r->asked_at = now;
	r->answer_by = mono_add_ms(now, wait_ms);
	r->reply = reply;
	r->ticket = ticket;
	schedule_review(r, mono_min(r->due, r->answer_by));
	return later;
}

void lease_clients_check_renewals(struct control *c)
{
	list_each (node, &lease_feature_of(c->node)->clients) {
		struct record *r = list_entry(node, struct record, node);
		struct leases_view v;

		if (!r->ticket)
			continue;
		(void)lease_drive_get(leases_of(c->node), r->name, &v);
		if (has_news(r, &v))
			schedule_review(r, loop_now(c->loop));
	}
}

bool lease_clients_deliver_extensions(struct control *c)
{
	bool is_done = true;

	list_each (node, &lease_feature_of(c->node)->clients) {
		struct record *r = list_entry(node, struct record, node);
		struct leases_view v;

		(void)lease_drive_get(leases_of(c->node), r->name, &v);
		if (!v.is_extended || !r->client)
			continue;
		is_done &= r->has_read_extension || !r->rules.progress_ms;
		if (!r->was_told_of_extension && events_wanted(c, EVENT_LEASE))
			events_send(c, EVENT_LEASE,
				json_pack("{s:s, s:s, s:I, s:n, s:n}", "lease", r->name, "action", "extended", "token",
					(json_int_t)v.token, "peer_id", "reason"));
		r->was_told_of_extension = true;
	}
	return is_done;
}

void lease_clients_confirm(struct client *client, const char *name)
{
	if (find_own_record(client, name))
		lease_drive_confirm(leases_of(client->control->node), name);
}

void lease_clients_report_stuck(struct client *client, const char *name)
{
	struct record *r = find_own_record(client, name);

	if (r)
		raise_stuck_alert(r);
}

void lease_clients_disconnect(struct client *client)
{
	struct control *c = client->control;

	/* The review is left to the timer: a client can be dropped by an event that a review sends. */
	list_each (node, &lease_feature_of(c->node)->clients) {
		struct record *r = list_entry(node, struct record, node);

		if (r->client != client)
			continue;
		r->client = NULL;
		r->rules.phase = LEASE_CLIENT_GONE;
		schedule_review(r, loop_now(c->loop));
	}
}

void lease_clients_notify(struct control *c, const char *name)
{
	struct record *r = find_record(c, name);

	if (r)
		schedule_review(r, loop_now(c->loop));
}

void lease_clients_close(struct control *c)
{
	list_each (node, &lease_feature_of(c->node)->clients) {
		struct record *r = list_entry(node, struct record, node);

		if (r->ticket) /* the usual answer would tell the client that it has lost the lease */
			ticket_fail(r->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
		r->ticket = NULL;
		free_record(r);
	}
}

const char *lease_clients_supervision(const struct control *c, const char *name)
{
	const struct record *r = find_record(c, name);

	return r ? r->opts.supervision : NULL;
}

unsigned lease_clients_connections(const struct control *c)
{
	unsigned count = 0;

	if (!leases_of(c->node))
		return 0;
	list_each (node, &c->clients) {
		const struct client *client = list_entry(node, struct client, node);
		bool owns = false;

		list_each (other, &lease_feature_of(c->node)->clients)
			owns |= list_entry(other, struct record, node)->client == client;
		count += owns && !client->queued_for[0];
	}
	return (count < LEASES_WANTS_MAX ? count : LEASES_WANTS_MAX) + lease_clients_count_queued(c, NULL);
}
