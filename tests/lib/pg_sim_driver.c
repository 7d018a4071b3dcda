/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim_driver.c: the model of cli/supervisor/postgres. Time passes between an observation and the action's effect. */
#include "tests/lib/pg_sim.h"

#define SYSTEM         7
#define PORT           5432
#define HANG_MS_MAX    (2 * PGS_TERM_MS)
#define STEPS_PER_TICK 100 /* more are a busy loop */

static struct pgs_node *find_node(struct pgs_cluster *s, const struct pg_name *name)
{
	return &s->nodes[name->text[0] - 'a'];
}

static struct pgs_node *find_primary(const struct pgs_node *n)
{
	return n->driver.has_record ? find_node(n->cluster, &n->driver.record.primary) : NULL;
}

static bool can_query(const struct pgs_node *n, const struct pgs_node *primary)
{
	return pgs_can_connect(n, primary) && primary->server.runs == PG_RUNS_PRIMARY;
}

/* ---- facts ---- */

static void observe_cluster(struct pgs_node *n, struct pg_cluster_facts *c, struct pg_answer *answers)
{
	struct pgs_cluster *s = n->cluster;
	struct pgs_driver *d = &n->driver;
	bool has_view = !pgs_one_in(s, 5 * s->trouble);
	bool is_current = has_view && pgs_is_online(n) && !pg_machine_has_lease(&d->machine);

	if (is_current) {
		d->has_record = s->recorded != NULL;
		d->record = s->record;
		d->record_token = s->record_token;
	}
	*c = (struct pg_cluster_facts){.has_view = has_view,
		.is_record_current = is_current,
		.record = d->has_record ? &d->record : NULL,
		.record_token = d->record_token,
		.lease_token = n->view.token,
		.is_paused = n->view.candidate.policy.is_paused,
		.holds_lease = n->view.holder == n,
		.answers = answers};
	PGS_EACH (other, s) {
		const struct pgs_report *r = &n->view.reports[other - s->nodes];

		c->other_count += r->is_online;
		c->is_holder_running |= r->is_online && other == n->view.holder && r->state == REPORT_RUNNING;
		c->reaches_primary |= r->is_online && other == find_primary(n);
		c->is_primary_opened |= r->is_online && other == find_primary(n) && r->is_opened;
		if (r->is_online && pg_status_is_unreachable(&other->driver.status, n->peer_id))
			c->access_error = "another copy cannot replicate from this one";
		if (r->timeline > c->used_timeline)
			c->used_timeline = r->timeline;
		if (d->token && r->rank_token == d->token)
			answers[c->answer_count++] =
				(struct pg_answer){other->name, r->rank, r->state != REPORT_STANDBY};
	}
}

static void observe_disk(const struct pgs_node *n, struct pg_facts *f)
{
	const struct pgs_directory *dir = &n->dir;
	const struct pgs_wal *wal = pgs_find_newest(dir);

	f->disk = (struct pg_disk_facts){.directory = PG_DIRECTORY_USABLE,
		.is_managed = n->is_managed,
		.answered = n->answered,
		.is_marked = dir->is_marked,
		.forced_record = n->forced_record,
		.is_backup = dir->is_backup,
		.is_full = pgs_has(n, PGS_DISK_FULL),
		.needs_attach = dir->marks.is_replaced,
		.has_shut_down = dir->has_shut_down,
		.checkpoint = dir->checkpoint};
	if (dir->is_rewinding || dir->is_rebuilding) {
		f->disk.directory = dir->is_rebuilding ? PG_DIRECTORY_UNUSABLE : PG_DIRECTORY_REWOUND;
		return;
	}
	f->copy = dir->marks;
	f->copy.name = n->name;
	f->copy.system = SYSTEM;
	f->copy.timeline = wal->timeline;
	f->copy.is_writable = !dir->has_signal || n->server.runs == PG_RUNS_PRIMARY;
	f->copy.was_opened |= dir->is_marked;
	f->copy.is_forced = n->is_forced;
	f->copy.is_chosen = n->is_chosen;
	f->copy.has_own_writes = dir->marked_timeline == wal->timeline;
	if (wal->fork)
		f->copy.fork = (struct pg_point){wal->fork->timeline, wal->fork->end};
}

static void observe_standby(const struct pgs_node *n, struct pg_facts *f)
{
	const struct pgs_server *v = &n->server;
	bool is_delayed = n->has_delay && v->replayed < n->dir.wal->end;

	f->server.recovery = (struct pg_recovery){.is_idle = v->is_idle,
		.has_receiver = v->source != NULL,
		.is_streaming = v->source != NULL,
		.is_paused = v->is_paused || is_delayed,
		.is_delayed = is_delayed,
		.is_blocked = v->is_blocked,
		.has_target = v->has_target,
		.pinned = v->pinned,
		.has_archive = n->cluster->has_archive,
		.uses_archive = v->settings.uses_archive,
		.follows_outsider = n->driver.record.is_stopped && can_query(n, v->source),
		.received = v->received,
		.replayed = v->replayed};
	if (!v->settings.upstream)
		f->server.recovery.link = PG_LINK_NOWHERE;
	else if (v->settings.upstream == find_primary(n))
		f->server.recovery.link = PG_LINK_PRIMARY;
	f->copy.position = v->received > v->replayed ? v->received : v->replayed;
}

static void observe_primary(const struct pgs_node *n, struct pg_facts *f, struct pg_sender *senders)
{
	const struct pgs_settings *loaded = &n->server.settings;
	const struct pg_sync *sync = &n->driver.machine.sync;
	bool is_loaded = (loaded->quorum == 0) == sync->is_waived && loaded->standbys.count == sync->active.count;
	struct buf text = BUF_INIT;

	for (size_t i = 0; i < sync->active.count; i++)
		is_loaded &= pg_set_has(&loaded->standbys, sync->active.at[i].text);
	f->server.has_standbys = is_loaded;
	pg_sync_print(&text, &(struct pg_sync){.active = loaded->standbys, .is_waived = !loaded->quorum},
		loaded->quorum);
	f->server.is_uncovered = !pg_sync_is_covered(&n->driver.machine.record, buf_cstr(&text));
	buf_deinit(&text);
	f->server.senders = (struct pg_observation){is_loaded, senders, .flushed = n->dir.wal->end};
	PGS_EACH (other, n->cluster) {
		const struct pgs_report *r = &n->view.reports[other - n->cluster->nodes];

		if (other->server.source != n)
			continue;
		if (!other->is_managed) /* it gets its application_name when the service first attaches it */
			continue;
		if (other->options.no_sync)
			continue;
		senders[f->server.senders.count++] = (struct pg_sender){.name = other->name,
			.sent = other->server.sent,
			.flushed = other->server.received,
			.is_streaming = true,
			.can_acknowledge = pg_set_has(&loaded->standbys, other->name.text),
			.is_candidate = !other->lacks_service,
			.can_answer = r->is_online,
			.is_unconfirmed = !pg_is_confirmed(
				&n->driver.machine.record, r->state == REPORT_STANDBY, r->has_lag, r->timeline),
			.is_starting = r->is_unavailable && r->has_lag};
	}
}

static void check_prerequisites(struct pgs_node *n, struct pg_facts *f)
{
	static const struct pg_virtual_ip ip = {"192.0.2.100", false};
	const struct pg_site site = {.is_synchronous = n->options.quorum > 0, .ips = &ip, .ip_count = 1};
	struct pgs_driver *d = &n->driver;

	d->checks = (struct pg_checks){.is_known = true};
	if (n->has_delay)
		pg_check_setting(&d->checks, &site, "recovery_min_apply_delay", "1h");
	if (n->commits_locally)
		pg_check_setting(&d->checks, &site, "synchronous_commit", "local");
	if (n->misses_address)
		pg_check_setting(&d->checks, &site, "listen_addresses", "192.0.2.1");
	if (n->view.holder)
		d->held_ms = f->now_ms;
	if (!d->checks.unmet)
		return;
	f->cluster.unfit = pg_select_unfit(d->checks.unmet, &(struct pg_checks){.is_known = true});
	PGS_EACH (other, n->cluster)
		if (!other->driver.checks.unmet && f->now_ms - d->held_ms <= PG_RIVAL_MS)
			f->cluster.has_fit_rival |= n->view.reports[other - n->cluster->nodes].state == REPORT_STANDBY;
}

/* The model of the queries in monitor.c. */
static void describe_primary(struct pgs_node *n)
{
	const struct pgs_settings *loaded = &n->server.settings;
	struct pg_status *status = &n->driver.status;
	uint32_t working = 0;

	PGS_EACH (other, n->cluster)
		if (other->server.source == n && !pgs_has(other, PGS_HUNG))
			working += pg_set_has(&loaded->standbys, other->name.text);
	status->settings[0] = 1;
	status->is_synchronous = loaded->quorum > 0 && !status->has_problem[PG_PROBLEM_ALONE];
	status->has_problem[PG_PROBLEM_COMMITS_BLOCKED] = working < loaded->quorum;
}

/* The model of access.h. */
static void probe_copies(struct pgs_node *n)
{
	struct pgs_driver *d = &n->driver;

	d->status.unreachable_count = 0;
	if (d->machine.state != PG_PRIMARY && d->machine.state != PG_FOLLOWING)
		return;
	PGS_EACH (other, n->cluster) {
		if (other->server.runs < PG_RUNS_STANDBY || other->driver.machine.state == PG_JOINING)
			continue;
		if (n->cuts >> (other - n->cluster->nodes) & 1)
			pg_status_add_unreachable(&d->status, other->peer_id);
	}
}

static void choose_step(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	struct pgs_driver *d = &n->driver;
	struct pg_answer answers[PGS_NODES_MAX];
	struct pg_sender senders[PGS_NODES_MAX];
	enum pg_state before = d->machine.state;
	struct pg_facts f = {.now_ms = s->now_ms,
		.random = 1 + pgs_below(s, INT32_MAX),
		.token = d->token,
		.election = d->election,
		.server = {.runs = n->server.runs, .is_in_custody = n->server.is_in_custody, .port = PORT},
		.error = {"not observed"}};

	if (n->server.upgraded_ms)
		f.server.program = s->now_ms < n->server.upgraded_ms ? PG_PROGRAM_REPLACED : PG_PROGRAM_RENEWABLE;
	observe_cluster(n, &f.cluster, answers);
	observe_disk(n, &f);
	check_prerequisites(n, &f);
	if (f.server.runs >= PG_RUNS_STANDBY && pgs_has(n, PGS_HUNG))
		f.server.runs = PG_RUNS_SILENT;
	if (f.server.runs == PG_RUNS_STARTUP && !d->token && !pg_machine_has_lease(&d->machine))
		f.server.startup = (struct pg_startup){pgs_find_segment(n->server.replayed),
			n->server.is_idle || n->server.awaits_archive, n->server.source != NULL};
	if (f.server.runs == PG_RUNS_STANDBY)
		observe_standby(n, &f);
	if (f.server.runs == PG_RUNS_PRIMARY)
		observe_primary(n, &f, senders);
	d->machine.options = n->options;
	d->was_chosen = n->is_chosen;
	d->step = pg_machine_step(&d->machine, &f);
	d->has_final_wal = pg_has_final_wal(f.cluster.record, &f.copy);
	d->readiness =
		pg_machine_has_lease(&d->machine) ? (struct pg_readiness){0} : pg_machine_assess(&d->machine, &f);
	pg_update_status(&d->status, &d->machine, &f);
	if (f.server.runs == PG_RUNS_PRIMARY)
		describe_primary(n);
	probe_copies(n);
	if (d->machine.state == PG_PRIMARY || d->machine.state == PG_FOLLOWING)
		n->dir.kept = 0;
	s->coverage->states[d->machine.state]++;
	s->coverage->actions[d->step.action]++;
	if (d->machine.state != before || (d->step.action != PG_WAIT && d->step.reason.text[0]))
		pgs_log(n, "%s", d->step.reason.text);
}

/* ---- actions ---- */

static void write_identity(struct pgs_node *n, uint32_t origin, struct pg_point catch_up)
{
	n->dir.marks.is_replaced = false;
	n->dir.marks.has_origin = true;
	n->dir.marks.origin = origin;
	n->dir.marks.catch_up = catch_up;
}

static void attach_copy(struct pgs_node *n)
{
	const struct pg_record *r = &n->driver.record;
	struct pgs_node *primary = find_primary(n);

	if (!n->dir.marks.is_replaced || !pg_set_has(&r->standbys, n->name.text))
		write_identity(n, r->origin, n->dir.marks.catch_up);
	else if (can_query(n, primary))
		write_identity(n, r->origin, (struct pg_point){r->timeline, primary->dir.wal->end});
	n->is_managed = true;
	n->dir.marks.is_adopting = false;
	n->dir.settings.upstream = primary;
	n->dir.settings.uses_archive &= n->server.pinned != 0;
}

static void detach_copy(struct pgs_node *n, uint64_t token)
{
	if (token) {
		n->is_managed = true;
		n->answered = token;
	}
	n->dir.settings.upstream = NULL;
	n->dir.settings.uses_archive = false;
}

static void start_server(struct pgs_node *n, uint32_t pinned, bool is_in_custody)
{
	pgs_stop_server(n);
	n->dir.settings.uses_archive = pinned && !is_in_custody;
	pgs_start_server(n);
	n->server.pinned = pinned;
	n->server.is_in_custody = is_in_custody;
}

/* pg_rewind and pg_basebackup copy the configuration too, but not the identity. */
static void copy_directory(struct pgs_node *n, const struct pgs_node *from)
{
	n->dir = (struct pgs_directory){.wal = from->dir.wal,
		.checkpoint = from->dir.checkpoint,
		.oldest = pgs_find_segment(from->dir.checkpoint),
		.has_signal = true,
		.has_target = from->dir.has_target,
		.is_backup = pgs_one_in(n->cluster, 2), /* its own WAL may be incomplete */
		.marks.is_replaced = true};
}

/* The model of kept_wal.h. */
static void keep_wal(struct pgs_node *n)
{
	if (!n->has_wal_disk && n->dir.kept == 0)
		n->dir.kept = n->dir.oldest ? n->dir.oldest : 1;
}

/* pg_rewind reads the copy's own WAL, from the last checkpoint before the fork. */
static bool gather_own_wal(struct pgs_node *n, uint64_t redo)
{
	struct pgs_cluster *s = n->cluster;

	if (n->dir.kept && n->dir.kept < n->dir.oldest)
		n->dir.oldest = n->dir.kept;
	if (n->dir.oldest <= redo)
		return true;
	if (!pgs_is_archived(s, pgs_truncate(n->dir.wal, n->dir.oldest))) {
		s->coverage->failed_rewinds++;
		return false;
	}
	s->coverage->archive_rewinds++;
	return true;
}

/* The replay begins at that checkpoint too, but pg_rewind succeeds with whatever WAL the primary still has. */
static void leave_gap(struct pgs_node *n, const struct pgs_directory *primary, const struct pgs_wal *common)
{
	uint64_t end = common->redo;

	if (!n->has_wal_disk && pgs_find_segment(common->end) > end)
		end = pgs_find_segment(common->end);
	n->dir.oldest = pgs_find_segment(common->redo);
	if (primary->oldest <= end)
		return;
	n->dir.wal = pgs_truncate(common, end);
	n->dir.checkpoint = common->redo;
	n->dir.consistent = primary->wal;
	n->dir.gap_end = primary->oldest;
	n->dir.is_backup = true;
}

static enum pg_outcome rewind_copy(struct pgs_node *n)
{
	const struct pgs_node *primary = find_primary(n);
	uint64_t divergence = pgs_find_divergence(n->dir.wal, primary->dir.wal);
	const struct pgs_wal *common = pgs_truncate(n->dir.wal, divergence);

	pgs_require(n->cluster, !n->dir.consistent, "pg_rewind has run on inconsistent data");
	if (!can_query(n, primary) || primary->dir.wal->timeline != n->driver.record.timeline)
		return PG_LATER;
	pgs_stop_server(n);
	if (n->dir.wal->end <= divergence)
		return PG_NO;
	if (!gather_own_wal(n, common->redo))
		return PG_ERROR;
	pgs_require(n->cluster, pgs_contains(primary->dir.wal, common),
		"pg_rewind has mixed two histories");
	copy_directory(n, primary);
	leave_gap(n, &primary->dir, common);
	n->dir.is_rewinding = true;
	n->dir.is_torn = pgs_one_in(n->cluster, n->cluster->trouble);
	return n->dir.is_torn ? PG_ERROR : PG_DONE;
}

bool pgs_rebuild(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;

	if (!pgs_is_online(n) || !can_query(n, s->recorded) || !s->recorded->server.is_in_custody)
		return false;
	pgs_stop_server(n);
	s->coverage->rebuilt_gaps += n->dir.consistent != NULL;
	copy_directory(n, s->recorded);
	write_identity(n, s->record.origin, (struct pg_point){0});
	n->is_forced = n->is_chosen = false;
	return true;
}

static enum pg_outcome store_record(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	const struct pg_machine *m = &n->driver.machine;
	bool was_named = n->driver.was_chosen || (n->is_forced && n->may_lose_commits) || !s->recorded;
	struct buf text = BUF_INIT;

	if (!pgs_is_online(n) || s->holder != n || s->token != m->token)
		return PG_ERROR;
	while (was_named && !pgs_contains(n->dir.wal, s->acknowledged))
		s->acknowledged = s->acknowledged->previous;
	if (n->dir.outside && !m->record.is_stopped) { /* from now on they count as commits of the service */
		s->acknowledged = pgs_contains(n->dir.outside, s->acknowledged) ? n->dir.outside : s->acknowledged;
		n->dir.outside = NULL;
	}
	pg_record_encode(&text, &m->record);
	if (m->state != PG_PRIMARY || m->record.standbys.count != s->record.standbys.count)
		pgs_log(n, "%s", buf_cstr(&text));
	pgs_require(s, pg_record_decode(buf_bytes(&text), &s->record) == 0, "the record cannot be read back");
	buf_deinit(&text);
	s->record.time_ms = s->now_ms;
	PGS_EACH (other, s)
		other->may_lose_commits &= other == n;
	s->record_token = n->driver.record_token = s->token;
	n->driver.record = s->record;
	n->driver.has_record = true;
	s->recorded = n;
	s->recorded_wal = n->dir.wal;
	n->was_restored = n->dir.marked_timeline == n->dir.wal->timeline;
	return PG_DONE;
}

static void write_standbys(struct pgs_node *n, const struct pg_sync *sync)
{
	n->dir.settings.quorum = sync->is_waived ? 0 : n->options.quorum;
	n->dir.settings.standbys = sync->active;
}

static void answer_election(struct pgs_node *n, const char *error)
{
	struct pgs_driver *d = &n->driver;

	candidate_finish_rank(n->candidate, d->step.rank, error, mono_add_ms(MONO_ZERO, n->cluster->now_ms));
	if (!error && d->has_final_wal)
		candidate_note_top_rank(n->candidate);
	d->election = 0;
	n->rank_ms = 0;
}

static enum pg_outcome answer_query(bool can_ask, bool is_true)
{
	if (!can_ask)
		return PG_ERROR;
	return is_true ? PG_DONE : PG_NO;
}

static bool needs_custodian(enum pg_action action)
{
	return action == PG_TAKE_CUSTODY || action == PG_RESTART_IN_CUSTODY || action == PG_START_PRIMARY;
}

static enum pg_outcome run_action(struct pgs_node *n, const struct pg_step *step)
{
	const struct pg_machine *m = &n->driver.machine;
	struct pgs_cluster *s = n->cluster;
	struct pgs_directory *dir = &n->dir;
	struct pgs_server *v = &n->server;

	if (needs_custodian(step->action) && !n->driver.token)
		return PG_ERROR;
	if (step->action == PG_ATTACH || step->action == PG_REWIND || step->action == PG_REBUILD)
		pgs_require(s, !dir->outside, "commits from outside the lease are destroyed");
	if (step->action == PG_STOP_PRIMARY || (step->action == PG_START_STANDBY && dir->marks.was_primary))
		keep_wal(n);
	switch (step->action) {
	case PG_WAIT: break;
	case PG_ANSWER: answer_election(n, NULL); break;
	case PG_ABSTAIN: answer_election(n, "abstained"); break;
	case PG_END_FORCE: n->is_forced = n->is_chosen; break;
	case PG_MARK_OPENED: dir->is_marked = true; break;
	case PG_QUARANTINE:
		dir->marked_timeline = dir->wal->timeline;
		dir->settings.upstream = NULL;
		n->was_restored |= n->is_forced; /* the service cannot tell */
		__attribute__((fallthrough));
	case PG_DEMOTE: pgs_stop_server(n); __attribute__((fallthrough));
	case PG_KEEP_STANDBY: dir->has_signal = true; break;
	case PG_CLEAR_TARGETS: dir->has_target = false; break;
	case PG_START_STANDBY:
		start_server(n, s->has_archive ? step->timeline : 0, false);
		return n->cannot_start ? PG_ERROR : PG_DONE;
	case PG_STOP_STANDBY:
	case PG_STOP_PRIMARY: pgs_stop_server(n); break;
	case PG_ATTACH: attach_copy(n); break;
	case PG_DETACH: detach_copy(n, step->token); break;
	case PG_STOP_RECEIVER: v->source = NULL; break;
	case PG_RESUME_REPLAY: v->is_paused = n->has_delay = false; break;
	case PG_CANCEL_QUERIES: v->is_blocked = false; break;
	case PG_WAKE: v->connect_ms = 0; break;
	case PG_FIND_WAL:
		return answer_query(can_query(n, find_primary(n)), dir->wal->end >= find_primary(n)->dir.oldest);
	case PG_REWIND: return rewind_copy(n);
	case PG_FINISH_REWIND: dir->is_rewinding = dir->is_torn; return dir->is_torn ? PG_ERROR : PG_DONE;
	case PG_REBUILD: return pgs_rebuild(n) ? PG_DONE : PG_ERROR;
	case PG_MARK_ADOPTING: dir->marks.is_adopting = true; break;
	case PG_FETCH: dir->settings.upstream = find_node(s, &step->donor); break;
	case PG_BLOCK_COMMITS:
		write_standbys(n, &(struct pg_sync){0});
		v->settings = dir->settings;
		break;
	case PG_TAKE_CUSTODY:
		v->is_in_custody = v->runs == PG_RUNS_STANDBY && !pgs_one_in(s, 5);
		return v->is_in_custody ? PG_DONE : PG_NO;
	case PG_RESTART_IN_CUSTODY: start_server(n, dir->wal->timeline, true); break;
	case PG_FIND_TIMELINE: return answer_query(!s->is_archive_down, s->archive[step->timeline] != NULL);
	case PG_MARK_PRIMARY:
		write_identity(n, m->record.origin, (struct pg_point){0});
		dir->marks.was_primary = true;
		break;
	case PG_STORE: return store_record(n);
	case PG_PROMOTE_SERVER: v->promote_to = m->record.timeline; break;
	case PG_FINISH_PROMOTION:
		n->is_forced = n->is_chosen = dir->marks.is_adopting = false;
		__attribute__((fallthrough));
	case PG_SEAL:
		dir->has_signal = true;
		dir->is_marked = dir->marks.was_opened = false;
		break;
	case PG_START_PRIMARY:
		start_server(n, 0, true);
		v->starts_writable = dir->has_signal = true;
		break;
	case PG_SET_STANDBYS: write_standbys(n, &m->sync); break;
	case PG_BEGIN_CHECKPOINT: v->wants_checkpoint = true; break;
	case PG_POLL_CHECKPOINT: return v->wants_checkpoint ? PG_NO : PG_DONE;
	case PG_FIND_COMMIT: /* all records but the first and the last of the timeline count as commits */
		return answer_query(dir->oldest <= m->record.fork, dir->wal->previous->previous != dir->wal->fork);
	case PG_RELEASE: n->driver.token = 0; break;
	}
	return PG_DONE;
}

/* ---- the loop ---- */

/* These are only messages to the supervisor. */
static bool is_instant(enum pg_action action)
{
	return action == PG_ANSWER || action == PG_ABSTAIN || action == PG_RELEASE;
}

static int64_t choose_duration(struct pgs_cluster *s, const struct pg_step *step)
{
	if (step->action == PG_WAIT || is_instant(step->action))
		return step->wait_ms;
	if (step->action == PG_FIND_TIMELINE && s->is_archive_down)
		return PG_ARCHIVE_MS;
	if (pgs_one_in(s, 3 * s->trouble))
		return pgs_below(s, HANG_MS_MAX);
	return pgs_one_in(s, 2) ? PGS_TICK_MS : 0;
}

/* An action that fails or is interrupted may have taken effect. Returns false if the driver is gone. */
static bool finish_action(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	struct pgs_driver *d = &n->driver;

	if (is_instant(d->step.action) || !pgs_one_in(s, s->trouble)) {
		pg_machine_finish(&d->machine, run_action(n, &d->step), "it cannot work", s->now_ms);
		return true;
	}
	pgs_log(n, "action %d fails", d->step.action);
	if (pgs_one_in(s, 2))
		(void)run_action(n, &d->step);
	switch (pgs_below(s, 4)) {
	case 0: pgs_kill_driver(n); return false;
	case 1: pgs_cut_power(n, pgs_below(s, HANG_MS_MAX)); return false;
	default: pg_machine_finish(&d->machine, PG_ERROR, "an injected failure", s->now_ms); return true;
	}
}

void pgs_tick_driver(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	struct pgs_driver *d = &n->driver;

	for (unsigned steps = 0; s->now_ms >= d->due_ms; steps++) {
		pgs_require(s, steps < STEPS_PER_TICK, "a driver never waits");
		if (d->step.action != PG_WAIT && !finish_action(n))
			return;
		if (d->next_token && !pg_machine_has_lease(&d->machine)) {
			d->token = d->next_token;
			d->next_token = 0;
		}
		choose_step(n);
		d->due_ms = s->now_ms + choose_duration(s, &d->step);
	}
}
