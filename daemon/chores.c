/* SPDX-License-Identifier: Apache-2.0 */
/* What a node does without being asked: the watchdog, the status line, warnings before a proof ends,
 * retention, memory given back, and looking after the log and the interfaces. */
#include <math.h>
#include <sys/stat.h>
#include <stdio.h>
#include <string.h>

#include "daemon/api/cluster/node_status.h"
#include "daemon/cluster/admins.h"
#include "daemon/io/clocks.h"
#include "daemon/io/uv_udp.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/memory.h"
#include "daemon/sys/metrics.h"
#include "daemon/sys/metrics_named.h"
#include "daemon/sys/notify.h"
#include "proto/base/rfc3339.h"
#include "proto/cluster/clocks.h"
#include "proto/cluster/trust.h"
#include "proto/diagnose/timeline_merge.h"

#define MINUTE_MS             60000
#define RETAIN_MINUTES        60
#define CLOCK_JUMP_NS         (NS_PER_SEC / 2) /* less is slewed, or no matter */
#define CLOCK_NOTE            "clock"
#define AWAY_NAMED_MAX        5 /* in the status line; the rest is counted */
#define CALM_MS               2000  /* no connection has come or gone for so long */
#define CALM_MS_MAX           30000 /* or they never stop coming and going */

/* ---- status line ---- */

/* Appends "; away: fra1-b, fra1-c and 2 more", as far as it fits. */
static void put_away(const struct node *n, char *to, size_t size)
{
	size_t len = strlen(to), shown = 0, more = 0;
	struct core_member m;

	for (size_t i = 0;
		core_next_member(n->core, &i, CORE_PICK_VOTERS, loop_wall(n->loop), loop_now(n->loop), &m);) {
		const char *name = m.online ? NULL : core_name(n->core, &m.peer);

		if (m.is_non_voting)
			continue;
		if (name && shown < AWAY_NAMED_MAX && len + strlen(name) + 32 < size)
			len += (size_t)snprintf(to + len, size - len, "%s%s", shown++ ? ", " : "; away: ", name);
		else
			more += !m.online;
	}
	if (shown && more)
		(void)snprintf(to + len, size - len, " and %zu more", more);
}

/* An outage precedes the state "healthy", which only means quorum. Otherwise the line keeps its released beginning. The
 * verdict is up to a minute old, so the present state decides about the quorum. Returns the length. */
static int put_outage(struct buf *outage, enum core_state state, char *to)
{
	if (state != CORE_HEALTHY || outage->len == 0)
		return 0;
	return snprintf(to, NOTIFY_STATUS_MAX, "critical: %.*s; node ", NOTIFY_STATUS_MAX / 2, buf_cstr(outage));
}

char *chores_status_text(struct node *n, char *to)
{
	struct core_view v;
	int len;

	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &v);
	len = put_outage(&n->chores.outage, v.state, to);
	len += snprintf(to + len, NOTIFY_STATUS_MAX - (size_t)len, "%s, %zu/%zu members online, %zu peers", core_state_name(v.state),
		v.online, v.members, v.conns);
	if (v.voters < v.members && len > 0 && len < NOTIFY_STATUS_MAX)
		len += snprintf(to + len, NOTIFY_STATUS_MAX - (size_t)len, ", %zu/%zu voters online", v.voters_online,
			v.voters);
	if (v.pending && len > 0 && len < NOTIFY_STATUS_MAX)
		len += snprintf(to + len, NOTIFY_STATUS_MAX - (size_t)len, ", %zu pending join%s", v.pending,
			v.pending == 1 ? "" : "s");
	if (n->chores.warned_days && len > 0 && len < NOTIFY_STATUS_MAX)
		snprintf(to + len, NOTIFY_STATUS_MAX - (size_t)len, ", admin proof expires within %d day%s",
			(int)n->chores.warned_days, n->chores.warned_days == 1 ? "" : "s");
	if (v.online < v.members)
		put_away(n, to, NOTIFY_STATUS_MAX);
	return to;
}

static void write_status(void *arg)
{
	struct node *n = arg;
	char text[NOTIFY_STATUS_MAX];

	if (!n->face.is_stopping)
		notify_ready(chores_status_text(n, text)); /* also ends a reload */
}

void chores_status_changed(struct node *n)
{
	loop_at_turn_end(n->loop, &n->chores.status);
}

/* ---- watchdog ---- */

static void expect_watchdog(struct node *n, int64_t ms)
{
	n->chores.watchdog_due = mono_add_ms(loop_now(n->loop), ms);
	loop_timer_set(n->loop, &n->chores.watchdog, n->chores.watchdog_due);
}

static void on_watchdog(void *arg, mono_t now)
{
	struct node *n = arg;
	struct store_figures f;
	bool was_fed;

	store_figures(n->store, &f);
	was_fed = notify_watchdog(n->chores.watchdog_due, now, f.waiting_since);
	expect_watchdog(n, was_fed ? notify_watchdog_ms() : NOTIFY_AGAIN_MS);
}

/* ---- the admin's proof ---- */

/* At the start, and then daily. */
static void warn_of_other_admins(struct node *n)
{
	struct admin_summary a;

	if (n->chores.minutes % (24 * 60) != 0)
		return;
	for (size_t i = 0; admin_drive_next_expiring(n->admins, &i, &a);)
		log_warn("MEMBERSHIP", "admin_proof_expiry", kv_wall("valid_to", a.valid_to),
			kv_int("days_left", wall_diff_ms(a.valid_to, loop_wall(n->loop)) / 86400000),
			kv_peer("peer_id", &a.admin));
}

static size_t count_expiring_admins(const struct node *n)
{
	struct admin_summary a;
	size_t count = 0;

	for (size_t i = 0; admin_drive_next_expiring(n->admins, &i, &a);)
		count++;
	return count;
}

/* Once at each of these many days before the end (operator.md, "Logs"). */
static void warn_of_expiry(struct node *n)
{
	static const int64_t thresholds[] = {1, 3, 7, 14, 30};
	const struct snapshot *s = core_snapshot(n->core);
	int64_t left_ms, days;

	if (!s || wall_is_zero(s->proof.valid_to))
		return;
	if (wall_cmp(s->proof.valid_to, n->chores.warned_for) != 0) {
		n->chores.warned_for = s->proof.valid_to;
		n->chores.warned_days = 0;
	}
	left_ms = wall_diff_ms(s->proof.valid_to, loop_wall(n->loop));
	days = left_ms / 86400000;
	for (size_t i = 0; i < sizeof(thresholds) / sizeof(thresholds[0]); i++) {
		if (days >= thresholds[i])
			continue;
		if (n->chores.warned_days == thresholds[i])
			return;
		if (n->chores.warned_days == 0 || thresholds[i] < n->chores.warned_days)
			log_warn("MEMBERSHIP", "admin_proof_expiry", kv_wall("valid_to", s->proof.valid_to),
				kv_int("days_left", days), kv_peer("peer_id", &s->proof.peer));
		n->chores.warned_days = thresholds[i];
		chores_status_changed(n); /* it tells of the proof, too */
		return;
	}
}

/* ---- the configuration, as far as it can be wrong without being invalid ---- */

/* Its own proof lets a node's operator publish with the node's key; a bad one stops nothing else
 * (P-166). */
static void review_proof(struct node *n)
{
	struct admin_proof p;
	enum admin_proof_reason why = ADMIN_PROOF_MISSING;
	const struct admin_proof_rules rules = {.cluster_id = n->config->cluster_id, .peer = &n->key.id,
		.system = core_system_key(n->core),
		.at = loop_wall(n->loop), .slack_sec = ADMIN_PROOF_SLACK_SEC};

	if (!n->config->admin_proof[0])
		return;
	if (admin_proof_parse(bytes_str(n->config->admin_proof), &p) || admin_proof_check(&p, &rules, &why))
		log_warn("MEMBERSHIP", "publish_denied", kv_text("reason", admin_proof_reason_name(why)),
			kv_text("text", "the configured admin_proof is not valid for this node"));
}

void chores_review(struct node *n)
{
	review_proof(n);
}

/* ---- the clock ---- */

/* Read together and anew: the loop's own time is that of the turn, which may have begun long ago. */
void chores_look_at_clock(struct node *n)
{
	const wall_t wall = clock_wall();
	const int64_t now = wall.sec * NS_PER_SEC + wall.nsec - clock_mono().ns, by = now - n->chores.clock_ns;
	const bool is_first = n->chores.clock_ns == 0;
	char text[32];
	struct store_presence row = {.at = wall, .peer = n->key.id, .kind = STORE_CLOCK_JUMP, .rtt_ms = -1,
		.reason = timeline_format_jump(by / 1000, text)};

	n->chores.clock_ns = now; /* one that is only slewed is followed */
	if (is_first || (by < CLOCK_JUMP_NS && by > -CLOCK_JUMP_NS))
		return;
	store_put_presence(n->store, &row);
	log_warn("NODE", "clock_jump", kv_text("by", text));
}

/* An earlier release has stored no reference, so the newest time that it has written stands in. */
void chores_load_clock(struct node *n)
{
	wall_t stored = n->start.alive_at.sec > 0 ? n->start.alive_at : loop_wall(n->loop);

	for (size_t i = 0; i < n->start.note_count; i++)
		if (strcmp(n->start.notes[i].key, CLOCK_NOTE) == 0)
			(void)rfc3339_parse(n->start.notes[i].value, &stored);
	core_load_clock(n->core, stored, loop_now(n->loop));
}

static void store_clock(struct node *n)
{
	const wall_t reference = core_get_clock_reference(n->core, loop_wall(n->loop), loop_now(n->loop));
	char text[RFC3339_SIZE];

	store_put_note(
		n->store, &(struct store_note){.key = CLOCK_NOTE, .value = bytes_str(rfc3339_text(reference, text))});
}

/* ---- once a minute ---- */

static void on_minute(void *arg, mono_t now)
{
	struct node *n = arg;

	chores_look_at_clock(n);
	node_publish_metadata(n);    /* the machine may have another name by now */
	(void)log_tick(now); /* what it says is within the next minute anyway */
	node_announce(n);    /* interfaces change */
	features_notify(&n->face, ON_MINUTE, .number = n->chores.minutes);
	problems_check(n);
	drive_store_own_row(n->drive);
	store_clock(n);
	warn_of_expiry(n);
	warn_of_other_admins(n);
	if (n->config->insecure_accept_any_issuer && n->chores.minutes % RETAIN_MINUTES == 0)
		log_warn("MEMBERSHIP", "insecure_accept_any_issuer",
			kv_text("text", "snapshots from ANY issuer are accepted"));
	if (++n->chores.minutes % RETAIN_MINUTES == 0)
		store_retain(n->store, core_assess_clock(n->core, loop_wall(n->loop), now).earliest);
	memory_give_back(); /* what a question on the control socket took for a moment; one that comes often pays for it once a minute */
	loop_timer_in_ms(n->loop, &n->chores.minute, MINUTE_MS);
}

/* ---- after a storm of connections ---- */

static void on_calm(void *arg, mono_t now)
{
	struct node *n = arg;

	(void)now;
	udp_give_back(n->loop);
	memory_give_back();
}

void chores_conns_changed(struct node *n)
{
	mono_t now = loop_now(n->loop);

	if (n->face.is_stopping)
		return;
	if (!timer_is_armed(&n->chores.calm))
		n->chores.calm_by = mono_add_ms(now, CALM_MS_MAX);
	loop_timer_set(
		n->loop, &n->chores.calm, mono_min(mono_add_ms(now, CALM_MS), n->chores.calm_by));
}

void chores_start(struct node *n)
{
	char text[NOTIFY_STATUS_MAX];

	n->chores.minute = TIMER(on_minute, n);
	n->chores.watchdog = TIMER(on_watchdog, n);
	n->chores.status = (struct turn_end){.run = write_status, .arg = n};
	n->chores.calm = TIMER(on_calm, n);
	store_clock(n);
	chores_conns_changed(n); /* starting leaves something behind, too */
	loop_timer_in_ms(n->loop, &n->chores.minute, MINUTE_MS);
	if (notify_watchdog_ms() > 0)
		expect_watchdog(n, notify_watchdog_ms());
	warn_of_expiry(n);
	warn_of_other_admins(n);
	notify_ready(chores_status_text(n, text));
}

void chores_stop(struct node *n)
{
	if (timer_is_armed(&n->chores.minute)) /* else the start has failed */
		store_clock(n);
	loop_timer_stop(n->loop, &n->chores.minute);
	loop_timer_stop(n->loop, &n->chores.watchdog);
	loop_timer_stop(n->loop, &n->chores.calm);
	loop_timer_stop(n->loop, &n->away_timer);
	node_stop_drain(n);
	problems_stop(n);
	loop_turn_end_cancel(&n->chores.status);
}

/* ---- gauges that are counted when somebody asks ---- */

static void measure_conns(struct node *n)
{
	/* Bytes of a WebSocket are counted with TCP's, which carries it. */
	static const char *const transports[] = {"tcp", "quic-v1", "ws", "wss"};
	unsigned in[4] = {0}, out[4] = {0}, streams_in = 0, streams_out = 0;
	struct swarm_conn c;
	struct swarm_stats s;

	for (uint64_t id = swarm_next(n->swarm, 0); id; id = swarm_next(n->swarm, id)) {
		unsigned i = 3;

		if (!swarm_get(n->swarm, id, &c) || !c.is_up)
			continue;
		while (i > 0 && strcmp(c.transport, transports[i]) != 0)
			i--;
		in[i] += c.side == CONN_LISTENER;
		out[i] += c.side == CONN_DIALER;
		streams_in += c.streams_in;
		streams_out += c.streams_out;
	}
	metric_set(M_STREAMS, streams_in, "in");
	metric_set(M_STREAMS, streams_out, "out");
	swarm_stats(n->swarm, &s);
	for (unsigned i = 0; i < 4; i++) {
		metric_set(M_CONNECTIONS, in[i], "in", transports[i]);
		metric_set(M_CONNECTIONS, out[i], "out", transports[i]);
	}
	for (unsigned i = 0; i < 2; i++) {
		const char *const read[] = {transports[i], "in"}, *const sent[] = {transports[i], "out"};

		metric_cell_set(metric_cell(M_NETWORK_BYTES, read, 2),
			(double)(i ? s.quic_bytes_in : s.bytes_in));
		metric_cell_set(metric_cell(M_NETWORK_BYTES, sent, 2),
			(double)(i ? s.quic_bytes_out : s.bytes_out));
	}
}

static void measure_udp(struct node *n)
{
	struct quic_ports_stats s;

	quic_ports_stats(n->ports, &s);
	metric_set(M_UDP_BUFFER, s.udp.rcvbuf_bytes);
	metric_cell_set(metric_cell(M_UDP_ERRORS, NULL, 0), (double)s.quic.garbage);
	metric_cell_set(metric_cell(M_QUIC_LOST, NULL, 0), (double)s.quic.lost);
}

static void measure_voters(struct node *n, const struct core_view *v)
{
	struct core_member m;
	size_t drained = 0;

	for (size_t i = 0; v->drained &&
			   core_next_member(n->core, &i, CORE_PICK_VOTERS, loop_wall(n->loop), loop_now(n->loop), &m);)
		drained += !m.is_non_voting && !m.online && !wall_is_zero(m.drained_at);
	metric_set(M_VOTING_MEMBERS, (double)v->voters);
	metric_set(M_VOTING_ONLINE, (double)v->voters_online);
	metric_set(M_VOTING_DRAINED, (double)drained);
	metric_set(M_NODE_VOTING, v->snapshot && snapshot_is_voter(v->snapshot, &v->self));
}

static void measure_cluster(struct node *n)
{
	const struct snapshot *s = core_snapshot(n->core);
	struct core_view v;

	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &v);
	for (enum core_state st = CORE_UNCONFIGURED; st <= CORE_HEALTHY; st++)
		metric_set(M_NODE_STATE, v.state == st, core_state_name(st));
	metric_set(M_MEMBERS, (double)v.members);
	metric_set(M_MEMBERS_ONLINE, (double)v.online);
	metric_set(M_MEMBERS_DRAINED, (double)v.drained);
	measure_voters(n, &v);
	metric_set(M_MEMBERS_PENDING, (double)v.pending);
	metric_set(M_PROOFS_EXPIRING, (double)count_expiring_admins(n));
	if (s) {
		metric_set(M_MEMBERSHIP_ISSUED, (double)s->issued_at.sec);
		metric_set(M_PROOF_EXPIRY, (double)s->proof.valid_to.sec);
	}
}

static void measure_members(struct node *n)
{
	struct core_member m;
	char id[PEER_ID_TEXT_SIZE];

	metrics_members_begin();
	if (!n->config->metrics.per_member)
		return;
	for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++)
		if (!peer_id_is_none(&m.peer) && !wall_is_zero(m.last_seen))
			metrics_member_seen(peer_id_text(&m.peer, id), (double)m.last_seen.sec);
}

/* A figure that moved with every look at the clocks would count as a restart each time. */
static void measure_start(struct node *n)
{
	wall_t wall = loop_wall(n->loop);
	double start = (double)wall.sec + (double)wall.nsec / 1e9 -
		       (double)mono_since_ns(loop_now(n->loop), n->face.started) / 1e9;

	if (fabs(start - metric_value(M_START, NULL, 0)) >= 1)
		metric_set(M_START, start);
}

/* p2pos-update keeps the version there that may be installed, and an empty line when there is none. */
static void measure_update(void)
{
	struct stat file;

	if (stat("/var/lib/p2pos-update/available", &file) != 0)
		return;
	metric_set(M_UPDATE_AVAILABLE, file.st_size > 1);
	metric_set(M_UPDATE_CHECK, (double)file.st_mtime);
}

void chores_measure(struct node *n)
{
	struct store_figures f;

	measure_start(n);
	measure_cluster(n);
	measure_members(n);
	metrics_named_begin();
	features_call(&n->face, measure);
	if (n->face.control)
		node_status_measure(n->face.control);
	measure_conns(n);
	path_drive_measure(n->networks);
	measure_udp(n);
	measure_update();
	store_figures(n->store, &f);
	metric_set(M_DB_SIZE, (double)f.bytes);
	metric_set_tally(M_DB_WRITE, &f.writes);
	metric_set_tally(M_DB_FSYNC, &f.syncs);
}
