/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/lease/lease_link.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/reply.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

#define EARLY_MS    50   /* deadlines are moved forward by this much, because killing takes time */
#define RETRY_MS    100  /* between attempts to connect or to resume */
#define QUEUED_MS   250  /* between checks while another client on this node has the name */
#define WAITING_MS  1000 /* between signs of progress while waiting; an event announces the grant */
#define POLL_MS_MIN 50
#define FINAL_MS    3000 /* for a reply after the work has ended; an unreleased lease expires */

enum link_state {
	LINK_DOWN,       /* not connected */
	LINK_CONNECTED,  /* subscribed to events */
	LINK_QUEUED,     /* another client on this node has the name */
	LINK_REGISTERED, /* the daemon waits for the lease, or holds it, for this client */
};

enum request {
	REQUEST_NONE,
	REQUEST_SUBSCRIBE,
	REQUEST_TAKE,
	REQUEST_GET,
	REQUEST_RENEWAL,
	REQUEST_ALERT,
	REQUEST_LEAVE,
};

struct lease_link {
	struct lease_link_opts o;
	enum link_state state;
	bool omits_cgroup; /* its descriptors have not reached the daemon, as on a forwarded socket */
	bool competes, has_work, must_leave;
	bool is_granted; /* the last reply showed the lease as held */
	bool is_wanted;  /* the lease is to be handed over ... */
	char *successor; /* ... to this peer; NULL: to the first in the queue */
	bool is_stuck, needs_alert, has_finished;
	bool confirms; /* the next lease.get confirms the deadlines of the last reply */
	json_t *held_reply;     /* the last reply in which this client held the lease; may be NULL */
	struct view_lease held; /* points into it */
	bool is_unreadable;     /* the last reply to lease.get was invalid */
	int64_t rejoin_at;      /* after such a reply, the link stays out of the queue until then */

	enum request request; /* the one that awaits its reply */
	long long request_id;
	int64_t sent_at, send_at;
	bool is_outdated; /* an event arrived after the request was sent */

	enum lease_link_event_kind pending; /* reported by the next call of lease_link_next() */
	struct rpc_reply reply;             /* that the last event points into */
	bool has_reply;
	char reason[OUT_WHO_SIZE + VIEW_ERROR_SIZE];
};

static bool has_short_term(const struct lease_link *l)
{
	return lease_term_is_short(l->o.term_ms);
}

static int64_t progress_ms(const struct lease_link *l)
{
	return has_short_term(l) ? l->o.term_ms * 2 / 3 : l->o.term_ms / 2;
}

/* A pause that is short enough for this term. */
static int64_t retry_ms(const struct lease_link *l)
{
	return l->has_work && l->o.term_ms / 20 < RETRY_MS ? l->o.term_ms / 20 : RETRY_MS;
}

static void send_in(struct lease_link *l, int64_t ms)
{
	l->send_at = process_now() + ms * NS_PER_MS;
}

static void set_successor(struct lease_link *l, const char *peer)
{
	char *copy = peer ? xstrdup(peer) : NULL;

	free(l->successor);
	l->successor = copy;
}

static void forget_grant(struct lease_link *l)
{
	l->is_granted = l->is_wanted = l->must_leave = false;
	set_successor(l, NULL);
}

/* ---- requests ---- */

static json_t *make_subscribe_params(const struct lease_link *l)
{
	return json_pack("{s:[s, s*], s:s*}", "types", "lease", l->o.event_type, "lease",
		l->o.event_type ? l->o.lease : NULL);
}

static bool has_cgroup(const struct lease_link *l)
{
	return l->o.cgroup && l->o.cgroup->path;
}

static json_t *make_take_params(const struct lease_link *l)
{
	json_t *p = json_pack("{s:s, s:b, s:I, s:I}", "lease", l->o.lease, "prefer", l->o.prefer, "term_ms",
		(json_int_t)l->o.term_ms, "margin_ms", (json_int_t)l->o.margin_ms);

	if (l->o.is_adaptive)
		json_object_set_new(p, "adaptive", json_true());
	if (l->o.priority)
		json_object_set_new(p, "priority", json_integer(l->o.priority));
	if (l->has_work && l->held_reply) {
		json_object_set_new(p, "token", json_integer((json_int_t)l->held.token));
		json_object_set_new(p, "promise", l->held.promise ? json_string(l->held.promise) : json_null());
	}
	json_object_set_new(p, "progress_ms", json_integer(progress_ms(l)));
	if (l->o.cgroup && !l->omits_cgroup)
		json_object_set_new(p, "supervision", json_string(has_cgroup(l) ? "cgroup" : "subreaper"));
	return p;
}

/* A short term leaves no time to poll, so the daemon holds the reply until the next renewal. */
static json_t *make_get_params(const struct lease_link *l)
{
	json_t *p = json_pack("{s:s}", "lease", l->o.lease);

	if (l->is_granted && has_short_term(l))
		json_object_set_new(p, "wait_ms", json_integer(l->o.term_ms));
	if (l->is_granted && l->confirms)
		json_object_set_new(p, "confirm", json_true());
	return p;
}

/* The same wait with a much smaller reply, for a lease that needs nothing but new deadlines. */
static bool awaits_only_renewal(const struct lease_link *l)
{
	return l->is_granted && has_short_term(l) && !l->held.is_unconfirmed;
}

/* The daemon has granted this name, so it is short and needs no escaping. */
static int send_renewal(struct lease_link *l)
{
	char params[RPC_ENCODED_SIZE];

	(void)snprintf(params, sizeof(params), "{\"lease\":\"%s\",\"wait_ms\":%" PRId64 "}", l->o.lease, l->o.term_ms);
	return rpc_ask_encoded(l->o.c, "lease.renewal", params, &l->request_id);
}

static json_t *make_leave_params(const struct lease_link *l)
{
	return json_pack("{s:s, s:s*, s:o*}", "lease", l->o.lease, "peer", l->successor, "finished",
		l->has_finished ? json_true() : NULL);
}

static void disconnect(struct lease_link *l)
{
	rpc_close(l->o.c);
	if (l->state != LINK_DOWN)
		l->pending = LEASE_LINK_DISCONNECTED;
	l->state = LINK_DOWN;
	l->request = REQUEST_NONE;
	l->omits_cgroup = false;
	l->needs_alert = l->is_stuck;
	l->is_granted = l->is_outdated = l->is_unreadable = false;
	if (!l->has_work)
		forget_grant(l);
	send_in(l, retry_ms(l));
}

static enum request choose_request(const struct lease_link *l)
{
	if (l->state == LINK_DOWN)
		return REQUEST_SUBSCRIBE;
	if (l->state != LINK_REGISTERED && !l->competes && !l->has_work)
		return REQUEST_NONE;
	if (l->state == LINK_CONNECTED)
		return REQUEST_TAKE;
	if (l->state == LINK_REGISTERED && !l->has_work && (l->must_leave || (!l->competes && !l->is_granted)))
		return REQUEST_LEAVE;
	if (l->state == LINK_REGISTERED && l->needs_alert)
		return REQUEST_ALERT;
	return awaits_only_renewal(l) ? REQUEST_RENEWAL : REQUEST_GET;
}

static int send_take(struct lease_link *l)
{
	int files[2] = {-1, -1};
	size_t count = 0;

	if (has_cgroup(l) && !l->omits_cgroup) {
		files[count++] = l->o.cgroup->kill_fd;
		files[count++] = l->o.cgroup->events_fd;
	}
	return rpc_ask_with_files(l->o.c, "lease.take", make_take_params(l), files, count, &l->request_id);
}

static void send_request(struct lease_link *l)
{
	struct cli *c = l->o.c;
	int code = 0;

	/* The owner has closed the connection. rpc_ask() would open another, which has no subscription. */
	if (l->state != LINK_DOWN && rpc_fd(c) < 0) {
		disconnect(l);
		return;
	}
	l->request = choose_request(l);
	if (l->request == REQUEST_LEAVE)
		assert(!l->has_work);
	l->sent_at = process_now();
	l->is_outdated = false;
	switch (l->request) {
	case REQUEST_NONE: break;
	case REQUEST_SUBSCRIBE: code = rpc_ask(c, "events.subscribe", make_subscribe_params(l), &l->request_id); break;
	case REQUEST_TAKE: code = send_take(l); break;
	case REQUEST_GET: code = rpc_ask(c, "lease.get", make_get_params(l), &l->request_id); break;
	case REQUEST_RENEWAL: code = send_renewal(l); break;
	case REQUEST_LEAVE: code = rpc_ask(c, "lease.leave", make_leave_params(l), &l->request_id); break;
	case REQUEST_ALERT:
		l->needs_alert = false;
		code = rpc_ask(
			c, "lease.leave", json_pack("{s:s, s:b}", "lease", l->o.lease, "stuck", 1), &l->request_id);
		break;
	}
	if (code)
		disconnect(l);
}

static int64_t next_request_at(const struct lease_link *l)
{
	enum request next = choose_request(l);
	bool is_reading = l->request == REQUEST_GET || l->request == REQUEST_RENEWAL;

	/* A release does not wait for the reply to a read, which is then ignored. */
	if (next == REQUEST_LEAVE && (l->request == REQUEST_NONE || is_reading))
		return 0;
	if (l->request != REQUEST_NONE || next == REQUEST_NONE)
		return INT64_MAX;
	if (next == REQUEST_TAKE && l->is_unreadable && !l->has_work)
		return l->rejoin_at > l->send_at ? l->rejoin_at : l->send_at;
	return l->is_outdated ? 0 : l->send_at;
}

/* ---- replies ---- */

/* Counted from the time of the request, so a slow reply can only shorten the lease. */
static struct process_deadlines deadlines_of(const struct lease_link *l, const struct view_lease *lease)
{
	int64_t early_ms = l->o.term_ms / 20 < EARLY_MS ? l->o.term_ms / 20 : EARLY_MS;
	int64_t from = l->sent_at + (lease->waited_ms - early_ms) * NS_PER_MS;

	return (struct process_deadlines){.term_at = from + lease->left_ms * NS_PER_MS,
		.kill_at = from + lease->hard_ms * NS_PER_MS};
}

static void report_waiting(struct lease_link *l, const struct view_lease *lease, struct lease_link_event *e)
{
	char peer[OUT_WHO_SIZE];

	e->kind = LEASE_LINK_WAITING;
	e->lease = *lease;
	e->reason = lease->reason;
	if (lease->member_count == 0) {
		e->reason = "this node is not a member of a cluster yet";
	} else if (lease->why == LEASES_WHY_HELD && lease->holder_id) {
		(void)snprintf(
			l->reason, sizeof(l->reason), "it is held by %s", out_who(l->o.c, lease->json, "holder", peer));
		e->reason = l->reason;
	}
	/* "busy" passes within moments, and without an event. */
	if (!e->reason || lease->why == LEASES_WHY_BUSY)
		send_in(l, RETRY_MS);
	else
		l->send_at = mono_next_period((mono_t){process_now()}, WAITING_MS).ns;
}

static void report_held(struct lease_link *l, const struct view_lease *lease, struct lease_link_event *e)
{
	int64_t ms = lease->left_ms / 2;

	assert(l->state == LINK_REGISTERED); /* a queued client sees the grant of another one */
	json_decref(l->held_reply);
	l->held_reply = json_incref(l->reply.result);
	e->lease = l->held = *lease;
	if (ms > progress_ms(l) / 3)
		ms = progress_ms(l) / 3;
	if (!has_short_term(l))
		l->send_at = l->sent_at + (ms > POLL_MS_MIN ? ms : POLL_MS_MIN) * NS_PER_MS;
	l->is_granted = true;
	l->confirms = false;
	e->deadlines = deadlines_of(l, lease);
	/* The reply is stale if this process was paused. */
	if (l->has_work || (!l->is_wanted && !l->must_leave && process_now() < e->deadlines.term_at))
		e->kind = LEASE_LINK_HELD;
}

static void handle_lease(struct lease_link *l, const struct view_lease *lease, struct lease_link_event *e)
{
	bool is_unused = lease->here == LEASES_NOT_WANTED, is_ending = lease->here == LEASES_ENDING;

	l->is_granted = false;
	if (l->state == LINK_QUEUED) {
		if (is_unused)
			l->state = LINK_CONNECTED;
		else
			send_in(l, QUEUED_MS);
	} else if (is_unused || lease->is_disowned) {
		/* The daemon dropped this client: it showed no progress, or the previous holder resumed. */
		if (l->has_work) {
			e->kind = LEASE_LINK_LOST;
			send_in(l, WAITING_MS);
		} else {
			l->state = LINK_CONNECTED;
			forget_grant(l);
		}
	} else if (lease->here == LEASES_HELD) {
		report_held(l, lease, e);
	} else if (l->has_work) {
		/* "waiting" means that the voters have not confirmed the resumed lease yet. The old deadlines stand. */
		if (is_ending) {
			e->kind = LEASE_LINK_LOST;
			e->deadlines = deadlines_of(l, lease);
		}
		send_in(l, retry_ms(l));
	} else if (is_ending) {
		l->must_leave = true; /* lost before any work started: give it back and wait again */
	} else {
		report_waiting(l, lease, e);
	}
}

/* An invalid reply moves no deadline, so work that runs stops in time. Without work, the link leaves the queue: it
 * would otherwise keep a lease that it does not know of. */
static void handle_unreadable(struct lease_link *l, const struct view_error *error, struct lease_link_event *e)
{
	if (!l->is_unreadable) {
		(void)snprintf(l->reason, sizeof(l->reason), REPLY_INVALID_FORMAT, "lease.get", error->text);
		e->kind = LEASE_LINK_UNREADABLE;
		e->reason = l->reason;
	}
	l->is_unreadable = true;
	l->is_granted = false;
	if (l->state == LINK_REGISTERED && !l->has_work)
		l->must_leave = true;
	l->rejoin_at = process_now() + WAITING_MS * NS_PER_MS;
	send_in(l, retry_ms(l));
}

static void handle_get_result(struct lease_link *l, const json_t *result, struct lease_link_event *e)
{
	struct view_error error;
	struct view_lease lease;

	if (view_decode_lease(result, &lease, &error)) {
		handle_unreadable(l, &error, e);
		return;
	}
	l->is_unreadable = false;
	handle_lease(l, &lease, e);
}

/* Anything but a renewal of the same grant moves no deadline, and lease.get follows at once. */
static void handle_renewal_result(struct lease_link *l, const json_t *result, struct lease_link_event *e)
{
	struct view_error error;
	struct view_lease lease;

	if (view_decode_lease_renewal(result, &lease, &error) == 0 && lease.token == l->held.token)
		report_held(l, &lease, e);
	else
		l->is_granted = false;
}

static void handle_take_error(struct lease_link *l, const struct rpc_reply *reply, struct lease_link_event *e)
{
	bool is_full = view_read_lease_refusal(reply->data).is_node_full;

	if (reply->code == RPC_ERR_PARAMS && has_cgroup(l) && !l->omits_cgroup) {
		l->omits_cgroup = true;
		return;
	}
	send_in(l, retry_ms(l));
	if (l->has_work)
		return;
	e->kind = LEASE_LINK_REFUSED;
	e->reason = reply->message;
	if (reply->code == RPC_ERR_BUSY && !is_full)
		l->state = LINK_QUEUED;
	else if (reply->code != RPC_ERR_NOT_READY && reply->code != RPC_ERR_SHUTTING_DOWN)
		send_in(l, WAITING_MS);
}

static void handle_reply(struct lease_link *l, const struct rpc_reply *reply, struct lease_link_event *e)
{
	enum request request = l->request;
	bool failed = reply->kind == RPC_REPLY_ERROR;

	l->request = REQUEST_NONE;
	l->send_at = 0;
	if (failed && (request == REQUEST_SUBSCRIBE || request == REQUEST_LEAVE)) {
		disconnect(l);
	} else if (failed && request == REQUEST_TAKE) {
		handle_take_error(l, reply, e);
	} else if (failed) {
		send_in(l, retry_ms(l));
	} else if (request == REQUEST_SUBSCRIBE) {
		l->state = LINK_CONNECTED;
		e->kind = LEASE_LINK_CONNECTED;
	} else if (request == REQUEST_TAKE) {
		l->state = LINK_REGISTERED;
	} else if (request == REQUEST_GET) {
		handle_get_result(l, reply->result, e);
	} else if (request == REQUEST_RENEWAL) {
		handle_renewal_result(l, reply->result, e);
	} else if (request == REQUEST_LEAVE) {
		l->state = LINK_CONNECTED;
		forget_grant(l);
	}
}

static void handle_event(struct lease_link *l, const json_t *event, struct lease_link_event *e)
{
	struct view_lease_event notice;
	struct view_error error;

	e->kind = LEASE_LINK_OTHER;
	if (view_decode_lease_event(event, &notice, &error)) {
		l->is_outdated = true; /* it may have been about this lease */
		return;
	}
	if (!view_is_same(notice.lease, l->o.lease))
		return;
	e->notice = notice;
	l->is_outdated = true;
	if (l->state != LINK_REGISTERED || !notice.is_wanted)
		return;
	set_successor(l, notice.successor_id);
	l->is_wanted = true;
	if (l->has_work)
		e->kind = LEASE_LINK_WANTED;
	else
		l->must_leave = true;
}

static void drop_reply(struct lease_link *l)
{
	if (l->has_reply)
		rpc_reply_deinit(&l->reply);
	l->has_reply = false;
}

/* Returns false if nothing has arrived. */
static bool read_daemon(struct lease_link *l, struct lease_link_event *e)
{
	const int fd = rpc_fd(l->o.c);
	int code;

	if (fd < 0 && l->state != LINK_DOWN) { /* the owner's own request failed */
		disconnect(l);
		return true;
	}
	if (fd < 0)
		return false;
	code = rpc_next_reply(l->o.c, &l->reply);
	if (code == CLI_UNAVAILABLE)
		disconnect(l);
	if (code)
		return code == CLI_UNAVAILABLE;
	l->has_reply = true;
	e->reply = &l->reply;
	if (l->reply.kind == RPC_REPLY_NOTIFICATION)
		handle_event(l, l->reply.params, e);
	else if (l->request != REQUEST_NONE && l->reply.id == l->request_id)
		handle_reply(l, &l->reply, e);
	else
		e->kind = LEASE_LINK_OTHER;
	return true;
}

enum lease_link_event_kind lease_link_next(struct lease_link *l, struct lease_link_event *ret)
{
	do {
		drop_reply(l);
		if (!l->pending && next_request_at(l) <= process_now())
			send_request(l);
		*ret = (struct lease_link_event){.kind = l->pending};
		l->pending = LEASE_LINK_NOTHING;
	} while (!ret->kind && read_daemon(l, ret) && !ret->kind);
	if (ret->kind == LEASE_LINK_DISCONNECTED)
		ret->reason = "p2posd is not running, or accepts no connection";
	return ret->kind;
}

int64_t lease_link_wakeup(const struct lease_link *l)
{
	return l->pending ? 0 : next_request_at(l);
}

/* ---- the owner's calls ---- */

void lease_link_compete(struct lease_link *l, bool competes)
{
	l->competes = competes;
}

void lease_link_set_priority(struct lease_link *l, int priority)
{
	if (priority != l->o.priority && !l->has_work && (l->state == LINK_REGISTERED || l->request == REQUEST_TAKE))
		l->must_leave = true;
	l->o.priority = priority;
}

void lease_link_refresh(struct lease_link *l)
{
	l->is_outdated |= l->state == LINK_REGISTERED;
}

void lease_link_begin_work(struct lease_link *l)
{
	assert(l->held_reply);
	l->has_work = true;
}

bool lease_link_has_work(const struct lease_link *l)
{
	return l->has_work;
}

void lease_link_confirm_deadlines(struct lease_link *l)
{
	l->confirms = l->held.is_unconfirmed;
	if (l->confirms)
		l->send_at = 0;
}

void lease_link_release(struct lease_link *l, const char *successor)
{
	if (successor)
		set_successor(l, successor);
	l->has_work = l->is_stuck = l->needs_alert = false;
	/* A resumption that is under way gets its lease, and must give it back too. */
	if (l->state == LINK_REGISTERED || l->request == REQUEST_TAKE)
		l->must_leave = true;
	else
		forget_grant(l);
}

void lease_link_keep(struct lease_link *l)
{
	l->is_wanted = false;
	set_successor(l, NULL);
}

void lease_link_report_stuck(struct lease_link *l)
{
	l->is_stuck = l->needs_alert = true;
	l->send_at = 0;
}

uint64_t lease_link_token(const struct lease_link *l)
{
	return l->held.token;
}

bool lease_link_is_pinned(const struct lease_link *l)
{
	return l->held.is_pinned;
}

bool lease_link_ask_if_lost(struct lease_link *l)
{
	struct view_error error;
	struct view_lease lease;
	json_t *reply = NULL;
	char reason[32];
	bool is_lost;

	if (l->state != LINK_REGISTERED)
		return false;
	l->request = REQUEST_NONE; /* the blocking call drops its reply */
	if (rpc_try(l->o.c, "lease.get", json_pack("{s:s}", "lease", l->o.lease), FINAL_MS, &reply, reason))
		return false;
	if (view_decode_lease(reply, &lease, &error))
		is_lost = true; /* nothing confirms that the work was exclusive */
	else
		is_lost = lease.here == LEASES_ENDING || lease.is_disowned;
	json_decref(reply);
	return is_lost;
}

int lease_link_open(const struct lease_link_opts *o, struct lease_link **ret)
{
	struct lease_link *l = xcalloc(1, sizeof(*l));
	json_t *result = NULL;
	int code;

	l->o = *o;
	code = rpc_call_when_accepted(o->c, "events.subscribe", make_subscribe_params(l), o->accepted_by_ms, &result);
	json_decref(result);
	if (code) {
		free(l);
		return code;
	}
	o->c->wait_ms = 0;
	l->state = LINK_CONNECTED;
	l->pending = LEASE_LINK_CONNECTED;
	*ret = l;
	return 0;
}

void lease_link_note_finish(struct lease_link *l)
{
	l->has_finished = true;
}

void lease_link_close(struct lease_link *l, bool may_release)
{
	json_t *result = NULL;
	char reason[32];

	if (may_release && l->state != LINK_DOWN)
		(void)rpc_try(l->o.c, "lease.leave", make_leave_params(l), FINAL_MS, &result, reason);
	json_decref(result);
	drop_reply(l);
	json_decref(l->held_reply);
	free(l->successor);
	free(l);
}
