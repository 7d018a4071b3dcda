/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checker.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/checks/compare.h"
#include "cli/supervisor/postgres/server/config_files.h"
#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/checks/inventory.h"
#include "cli/supervisor/postgres/checks/program.h"
#include "cli/supervisor/postgres/checks/reload.h"
#include "cli/ui/journal.h"

#define INTERVAL_MS       4500 /* so every fifth tick */
#define TIMEOUT_MS        (4 * PG_QUERY_MS)
#define FILES_INTERVAL_MS 300000 /* a database can have a million files */
#define SCAN_INTERVAL_MS  10000
#define SCAN_DATABASE_MS  500 /* is added to that for each database, which costs a connection */
#define SCAN_TIMEOUT_MS   300000
#define SCAN_FAILURES_MIN 2 /* one may be due to a database that was just dropped, or to a restart */

enum { FILES_GOOD, FILES_BAD };

struct job {
	const struct pg_checker *checker;
	struct pg_node *node;
};

struct server_result {
	struct pg_checks checks;
	unsigned pending;
	uint64_t stamp;
	struct pg_inspection inspection;
};

void pg_checker_init(struct pg_checker *c, const struct definition *d)
{
	*c = (struct pg_checker){
		.definition = d, .server_child = CHILD_INIT, .files_child = CHILD_INIT, .scan_child = CHILD_INIT};
}

/* ---- in the children ---- */

/* The rehearsal runs the code of the preloaded libraries, so it needs a reason. */
static bool should_rehearse(const struct pg_checker *c, const struct pg_files *files)
{
	if (c->found.unmet & (PG_BIT(PG_NEED_START) | PG_BIT(PG_NEED_VALID_FILES)))
		return true;
	return files->stamp != c->stamp || c->is_outdated || c->inventory.reported.missing[0];
}

/* Returns the unmet prerequisite, if any. During an upgrade, the program fails in other ways than with FATAL. */
static uint64_t check_start(struct pg_server *s, bool rehearses)
{
	/* This finds an invalid value that only a start would apply. */
	if (!pg_read_setting(s, "port")) {
		(void)dprintf(STDERR_FILENO, "%s", buf_cstr(&s->errors));
		return strstr(buf_cstr(&s->errors), "FATAL") ? PG_BIT(PG_NEED_VALID_FILES) : 0;
	}
	if (!rehearses || pg_rehearse_start(s, "start-test") || !strstr(s->error, "FATAL"))
		return 0;
	(void)dprintf(STDERR_FILENO, "%s", s->error);
	return PG_BIT(PG_NEED_START);
}

/* Prints a struct server_result, or nothing. */
static int check_server(const void *arg)
{
	const struct job *j = arg;
	struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX];
	struct pg_site site = pg_describe_site(j->checker->definition, ips);
	struct pg_server *s = &j->node->server;
	struct pg_checks checks = {0};
	struct pg_inspection inspection = j->checker->inspection;
	struct pg_files files = {.stamp = j->checker->stamp};
	unsigned pending = 0;
	bool ok;

	s->session = s->checkpoint = NULL; /* their descriptors are closed here */
	site.copy_count = j->node->view.candidate_count;
	ok = pg_inspect_server(s, &site, &checks, &inspection);
	if (ok)
		pg_survey_files(s, &files);
	if (checks.unmet & PG_BIT(PG_NEED_LOGIN)) {
		checks = j->checker->found;
		checks.unmet = (checks.unmet & ~PG_BIT(PG_NEED_START)) | PG_BIT(PG_NEED_LOGIN);
	} else if (!ok) {
		pg_disconnect(s);
		return 1;
	}
	checks.unmet |= check_start(s, should_rehearse(j->checker, &files));
	if (ok)
		pending = pg_find_pending_changes(s, &files, checks.unmet & PG_BIT(PG_NEED_START));
	pg_disconnect(s);
	if (!pg_starts_manually(s))
		checks.unmet |= PG_BIT(PG_NEED_MANUAL_START);
	(void)!write(STDOUT_FILENO, &(struct server_result){checks, pending, files.stamp, inspection},
		sizeof(struct server_result));
	return 0;
}

static bool skip_harmless(void *arg, const FTSENT *e, enum pg_obstacle kind)
{
	(void)arg;
	return pg_is_harmless(e, kind);
}

static int check_files(const void *arg)
{
	struct pg_server *s = &((const struct job *)arg)->node->server;

	return !in_place_has_replaced(s) && pg_find_obstacles(s, skip_harmless, NULL) ? FILES_GOOD : FILES_BAD;
}

static bool compare_with_primary(const struct job *j, struct pg_inventory *found)
{
	const struct view_candidate *holder = j->node->view.holder;
	struct pg_name name = holder ? pg_name_of_peer(holder->peer_id) : (struct pg_name){0};
	const struct pg_comparison c = {.own_address = j->checker->definition->replication_address,
		.primary_host = holder ? pg_find_address(j->node, &name) : NULL,
		.primary = &j->checker->primary,
		.last = &j->checker->inventory};

	return pg_compare_with_primary(&j->node->server, &c, found);
}

/* Prints a struct pg_inventory, or nothing. */
static int scan_databases(const void *arg)
{
	struct pg_server *s = &((const struct job *)arg)->node->server;
	struct pg_inventory found = {0};
	bool ok;

	_Static_assert(sizeof(found) < CHILD_OUTPUT_SIZE, "the result would be cut");
	s->session = s->checkpoint = NULL;
	(void)pg_export_config(s); /* `setup --from` reports a missing one */
	ok = pg_take_inventory(s, &found);
	if (ok && !compare_with_primary(arg, &found)) {
		found.is_incomplete = true;
		ok = s->refusal != PG_REFUSAL_FULL;
	}
	pg_disconnect(s);
	if (found.is_incomplete)
		(void)dprintf(STDERR_FILENO, "%s", s->error);
	return !ok || write(STDOUT_FILENO, &found, sizeof(found)) != sizeof(found);
}

/* ---- running them ---- */

static void collect_scan(struct pg_checker *c, int64_t now_ms)
{
	const struct child_result *r = &c->scan_child.result;
	struct pg_inventory found = c->inventory;

	if (r->output_len == sizeof(found))
		memcpy(&found, r->output, sizeof(found));
	else if (r->code < 0)
		found.is_incomplete = true;
	else
		return;
	c->failed_scans = found.is_incomplete ? c->failed_scans + 1 : 0;
	if (found.is_incomplete && c->failed_scans < SCAN_FAILURES_MIN)
		return;
	if (c->failed_scans == SCAN_FAILURES_MIN)
		(void)dprintf(STDERR_FILENO, "cannot check a database: %s\n", r->code ? r->reason : r->errors);
	else if (found.reported.differences[0] &&
		 strcmp(found.reported.differences, c->inventory.reported.differences) != 0)
		(void)dprintf(STDERR_FILENO, "differences from the primary: %s\n", r->errors);
	c->inventory = found;
	if (c->scan_due_ms != 0) /* otherwise this server or the primary has changed during the scan */
		c->scan_due_ms = now_ms + SCAN_INTERVAL_MS + (int64_t)found.database_count * SCAN_DATABASE_MS;
}

static void collect_server_check(struct pg_checker *c)
{
	const struct child_result *r = &c->server_child.result;
	struct server_result result;

	if (r->output_len != sizeof(result))
		return;
	memcpy(&result, r->output, sizeof(result));
	if (r->errors[0] &&
		(result.checks.unmet & ~c->found.unmet & (PG_BIT(PG_NEED_START) | PG_BIT(PG_NEED_VALID_FILES))))
		(void)dprintf(STDERR_FILENO, "a start of PostgreSQL would fail: %s\n", r->errors);
	c->found = result.checks;
	c->inspection = result.inspection;
	c->pending = result.pending;
	c->stamp = result.stamp;
}

static void collect_results(struct pg_checker *c, int64_t now_ms)
{
	if (child_step(&c->server_child))
		collect_server_check(c);
	if (child_step(&c->scan_child))
		collect_scan(c, now_ms);
	if (child_step(&c->files_child)) {
		c->has_obstacle = c->files_child.result.code == FILES_BAD;
		c->files_due_ms = now_ms + (c->has_obstacle ? INTERVAL_MS : FILES_INTERVAL_MS);
	}
}

void pg_checker_step(struct pg_checker *c, struct pg_node *n, const struct pg_machine *m, const struct pg_facts *f)
{
	const struct job job = {c, n};

	if (f->disk.directory != PG_DIRECTORY_USABLE || f->server.runs == PG_RUNS_NOTHING) {
		child_cancel(&c->files_child); /* an operator may want to unmount the disk */
		return;
	}
	if (m->state != PG_PRIMARY && !f->cluster.is_holder_running)
		return;
	if (m->state != PG_PRIMARY && pg_machine_has_lease(m))
		return;
	if (c->reloaded != c->checked_reload)
		c->server_due_ms = c->scan_due_ms = 0;
	if (c->primary.software.profile != c->checked_profile)
		c->scan_due_ms = 0;
	c->is_outdated = f->server.program != PG_PROGRAM_CURRENT;
	c->checked_reload = c->reloaded;
	c->checked_profile = c->primary.software.profile;
	if (!c->server_child.is_running && f->now_ms >= c->server_due_ms) {
		c->server_due_ms = f->now_ms + INTERVAL_MS;
		child_start(&c->server_child,
			&(struct child_opts){.function = check_server, .arg = &job, .timeout_ms = TIMEOUT_MS});
	}
	if (!c->scan_child.is_running && f->now_ms >= c->scan_due_ms) {
		c->scan_due_ms = f->now_ms + INTERVAL_MS;
		child_start(&c->scan_child,
			&(struct child_opts){.function = scan_databases, .arg = &job, .timeout_ms = SCAN_TIMEOUT_MS});
	}
	if (!c->files_child.is_running && f->now_ms >= c->files_due_ms)
		child_start(&c->files_child,
			&(struct child_opts){.function = check_files, .arg = &job, .timeout_ms = FILES_INTERVAL_MS});
}

/* ---- the result ---- */

static bool has_other_port(const struct pg_checker *c, const struct pg_facts *f)
{
	if (definition_count(c->definition, DEFINITION_ADDRESS) == 0 || f->server.port == 0)
		return false;
	return c->primary.port != 0 && c->primary.port != f->server.port;
}

static struct pg_checks sum_up(const struct pg_checker *c, const struct pg_facts *f)
{
	struct pg_checks checks = c->found;

	checks.slots = c->slots;
	if (c->has_obstacle)
		checks.unmet |= PG_BIT(PG_NEED_REWIND_FILES);
	checks.unmet |= c->reported | pg_inventory_check(&c->inventory, &c->primary.software);
	if (has_other_port(c, f))
		checks.unmet |= PG_BIT(PG_NEED_SAME_PORT);
	if (f->server.runs != PG_RUNS_STANDBY)
		return checks;
	checks.unmet |= pg_compare_checks(&checks, &c->primary.checks);
	checks.unmet = pg_apply_profiles(checks.unmet, &c->inventory.reported, &c->primary.software);
	if (f->server.recovery.is_delayed)
		checks.unmet |= PG_BIT(PG_NEED_NO_DELAY);
	return checks;
}

static bool is_fit_rival(const struct pg_checker *c, const struct view_candidate *other)
{
	struct pg_status status;

	if (!pg_read_other_status(other, &status) || other->is_drained)
		return false;
	if (other->state != REPORT_STANDBY && other->state != REPORT_ELECTING && other->state != REPORT_STARTING)
		return false;
	return pg_select_unfit(status.checks.unmet, &c->primary.checks) == 0;
}

/* A copy that has taken over on another port keeps that problem, so that the service can be moved back. Once a second
 * copy has the new port, the change is intended. */
static void forget_primary(struct pg_checker *c, const struct pg_node *n, uint32_t port)
{
	struct pg_status status;

	c->primary = (struct pg_status){.port = c->primary.port};
	view_each_candidate (&n->view, other)
		if (pg_read_other_status(other, &status) && status.port == port)
			c->primary.port = 0;
}

/* A copy that has taken over as the last resort must not become the standard for the others. */
static uint64_t compare_with_standbys(const struct pg_checker *c, const struct pg_node *n)
{
	struct pg_status status;
	uint64_t unmet = 0;

	view_each_candidate (&n->view, other) {
		if (!pg_read_other_status(other, &status) || !status.software.is_known)
			continue;
		unmet |= pg_compare_checks(&c->found, &status.checks) & PG_BIT(PG_NEED_WRITABLE);
		if (pg_inventory_lacks(&c->inventory, &status.software, PG_ITEM_PRELOAD))
			unmet |= PG_BIT(PG_NEED_PRELOAD);
	}
	return unmet;
}

/* A new port is intended once another copy has it. */
static void predict_restart(struct pg_checker *c, const struct pg_node *n, bool is_primary)
{
	const struct pg_inspection *own = &c->inspection;
	struct pg_status status;

	c->regressions = pg_find_regressions(&own->running, &own->next);
	view_each_candidate (&n->view, other) {
		if (!pg_read_other_status(other, &status))
			continue;
		if (status.port == own->next.port)
			c->regressions &= ~PG_BIT(PG_NEED_SAME_PORT);
		if (is_primary && pg_would_exceed_limits(&own->running, &own->next, &status))
			c->reported |= PG_BIT(PG_NEED_STANDBY_LIMITS);
	}
}

/* Any other resource may be what the clients connect to, such as a connection pooler. */
static bool misses_virtual_ip(const struct pg_checker *c)
{
	if (c->definition->resource_count > definition_count(c->definition, DEFINITION_ADDRESS) + 1)
		return false;
	return c->inspection.running.checks.unmet & PG_BIT(PG_NEED_VIRTUAL_IP);
}

void pg_checker_observe(struct pg_checker *c, const struct pg_node *n, struct pg_facts *f)
{
	const struct view_candidate *holder = n->view.holder;
	struct pg_status status;
	uint64_t unmet;

	collect_results(c, f->now_ms);
	c->reported = n->view.self ? pg_access_find_failure(n, &(struct pg_reason){0}) : 0;
	if (f->server.runs == PG_RUNS_PRIMARY)
		c->reported |= compare_with_standbys(c, n);
	predict_restart(c, n, f->server.runs == PG_RUNS_PRIMARY);
	if (holder)
		c->held_ms = f->now_ms;
	if (f->server.runs == PG_RUNS_PRIMARY)
		forget_primary(c, n, f->server.port);
	else if (holder && pg_read_other_status(holder, &status) && status.role == PG_STATUS_PRIMARY)
		c->primary = status;
	if (c->primary.software.profile == 0) /* it has not checked them yet, so it may have the problem too */
		c->primary.checks.unmet |= PG_BIT(PG_NEED_COLLATIONS);
	unmet = sum_up(c, f).unmet;
	if (f->server.program == PG_PROGRAM_RENEWABLE && (unmet & PG_BIT(PG_NEED_VALID_FILES)))
		f->server.program = PG_PROGRAM_REPLACED;
	f->cluster.unfit = pg_select_unfit(unmet, &c->primary.checks);
	if (f->cluster.unfit == 0 || f->now_ms - c->held_ms > PG_RIVAL_MS)
		return;
	view_each_candidate (&n->view, other)
		f->cluster.has_fit_rival |= is_fit_rival(c, other);
}

void pg_checker_publish(
	struct pg_checker *c, const struct pg_access *access, const struct pg_facts *f, struct pg_status *status)
{
	uint64_t unmet;

	if (status->role == PG_STATUS_STOPPED)
		return;
	status->checks = sum_up(c, f);
	status->software = c->inventory.reported;
	status->regressions = c->regressions;
	status->misses_virtual_ip = misses_virtual_ip(c);
	memcpy(status->error_at, c->inspection.error_at, sizeof(status->error_at));
	unmet = status->checks.unmet | access->unmet;
	for (enum pg_need need = 0; need < PG_NEEDS; need++)
		if (unmet & ~c->logged & PG_BIT(need))
			(void)dprintf(
				STDERR_FILENO, "%swarning: %s\n", journal_warning(), pg_prerequisite(need)->problem);
	c->logged = unmet;
	status->checks.unmet = unmet;
	status->has_problem[PG_PROBLEM_PREREQUISITE] = status->checks.unmet != 0;
	status->has_problem[PG_PROBLEM_NOT_RELOADED] = c->pending & PG_NEEDS_RELOAD;
	status->has_problem[PG_PROBLEM_RESTART_PENDING] = c->pending & PG_NEEDS_RESTART;
}
