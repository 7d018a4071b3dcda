/* SPDX-License-Identifier: Apache-2.0 */
/* promote.c: makes the lease holder's copy the primary.
 *
 * The standby keeps running. It is taken into custody (postmaster.h) only once it has won, so a refusal costs it
 * nothing. standby.signal is put back after the promotion: PostgreSQL reads it only when it starts, so whatever starts
 * this copy next gets a standby. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/postgres/archive.h"
#include "cli/supervisor/postgres/identity.h"
#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/postgres/postmaster.h"
#include "cli/supervisor/postgres/slots.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"

#define ANSWERS_MS      30000
#define ANSWERS_POLL_MS 50
#define FETCH_MS        5000 /* without progress, fetching WAL from another standby has failed */
#define WAKE_POLLS      10

/* Returns false if the supervisor has asked for a stop. Its --start-timeout limits every wait. */
static bool pause_briefly(void)
{
	cli_pause_ms(PG_POLL_MS);
	return !postmaster_must_stop();
}

/* ---- the election ---- */

struct election {
	uint64_t received;      /* the end of this copy's WAL, including an incomplete record that a restart drops */
	struct pg_answer donor; /* its rank is 0 if there is none */
	bool has_fetched;
};

static bool has_answered(const struct pg_node *n, const json_t *candidate)
{
	return json_is_integer(json_object_get(candidate, "rank")) &&
	       (uint64_t)out_number(candidate, "rank_token") == n->token;
}

static enum pg_verdict judge_election(struct pg_node *n, struct election *e)
{
	const json_t *candidates = json_object_get(n->view, "candidates"), *candidate;
	struct pg_answer *answers = xcalloc(json_array_size(candidates), sizeof(*answers));
	const struct pg_answer *donor;
	struct pg_copy copy = n->copy;
	struct pg_reason why;
	enum pg_verdict verdict;
	size_t i, count = 0;

	json_array_foreach (candidates, i, candidate) {
		if (candidate != n->self && has_answered(n, candidate))
			answers[count++] = (struct pg_answer){pg_name_of_peer(out_text(candidate, "peer_id")),
				out_number(candidate, "rank"), strcmp(out_text(candidate, "state"), "standby") != 0};
	}
	if (copy.position > e->received)
		e->received = copy.position;
	copy.position = e->received;
	verdict = pg_judge_election(n->last, &copy, n->max_lag, answers, count, &why);
	donor = pg_find_donor(n->last, &copy, answers, count);
	e->donor = donor ? *donor : (struct pg_answer){0};
	free(answers);
	if (verdict != PG_PROMOTE)
		(void)pg_fail(&n->server, "refusing to promote %s: %s", n->server.datadir, why.text);
	return verdict;
}

/* Streams from a detached standby. The election is judged again afterwards, whatever has arrived. */
static bool fetch_wal(struct pg_node *n, const struct pg_answer *donor)
{
	const char *address = pg_find_address(n, &donor->name);
	int64_t until = cli_clock_ms() + FETCH_MS;

	if (!address)
		return true;
	out_note(n->c, "fetching WAL from the standby at %s, which has more and cannot take over", address);
	if (!pg_redirect_to_standby(n, address, pg_find_postmaster(&n->server).port))
		return false;
	for (unsigned i = 1; n->copy.position < (uint64_t)donor->rank && cli_clock_ms() < until && pause_briefly();
		i++) {
		uint64_t before = n->copy.position;

		if (pg_load_recovery(n, &(struct pg_recovery){0}) && n->copy.position > before)
			until = cli_clock_ms() + FETCH_MS;
		else if (i % WAKE_POLLS == 0)
			pg_reload(&n->server); /* ends a sleep for wal_retrieve_retry_interval */
	}
	return pg_detach(n) && pg_await_detached(n);
}

/* The supervisor has waited only for the nodes that were ready standbys at that moment. Others answer later. */
static bool win_election(struct pg_node *n, struct election *e)
{
	int64_t until = cli_clock_ms() + ANSWERS_MS;
	bool has_logged = false;

	while (!postmaster_must_stop() && pg_load_view(n)) {
		enum pg_verdict verdict = judge_election(n, e);

		if (verdict != PG_PROMOTE && e->donor.rank && !e->has_fetched) {
			e->has_fetched = true;
			if (!fetch_wal(n, &e->donor))
				return false;
			continue;
		}
		if (verdict != PG_NEED_ANSWERS || cli_clock_ms() >= until)
			return verdict == PG_PROMOTE;
		if (!has_logged)
			out_note(n->c, "%s; waiting for more", n->server.error);
		has_logged = true;
		cli_pause_ms(ANSWERS_POLL_MS);
	}
	return false;
}

/* ---- settings ---- */

/* After the crash of a backend, PostgreSQL would restart by itself and find standby.signal. */
static bool write_settings(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!pg_write_setting(s, PG_CRASH_SETTING, "off") || (!n->quorum && !pg_read_reloadable(s, PG_SYNC_SETTING)))
		return false;
	return (!n->quorum && !strstr(buf_cstr(&s->output), PG_NAME_PREFIX)) ||
	       pg_write_standbys(n, &(struct pg_sync){0});
}

/* Commits wait only once the checkpointer has seen synchronous_standby_names set. A restartpoint proves that. */
static bool load_settings(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool was_empty;

	if (!pg_query(s, "show " PG_SYNC_SETTING, PG_QUERY_MS))
		return false;
	was_empty = s->output.len == 0;
	if (!write_settings(n))
		return false;
	if (n->quorum == 0)
		return true;
	for (int64_t until = cli_clock_ms() + PG_QUERY_MS; !strstr(buf_cstr(&s->output), PG_NAME_PREFIX "none");) {
		if (cli_clock_ms() >= until)
			return pg_fail(s, "the standby does not load " PG_SYNC_SETTING " from its configuration files");
		if (!pause_briefly() || !pg_query(s, "show " PG_SYNC_SETTING, PG_QUERY_MS))
			return false;
	}
	while (was_empty && !pg_poll_checkpoint(s))
		if (!s->checkpoint || !pause_briefly())
			return false;
	return true;
}

/* ---- the promotion ---- */

/* Once the record is stored, no other copy is eligible. A server that is shutting down must not get that far. */
static bool store_first_record(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	n->record.has_slots = pg_prepare_slots(n);
	return pg_mark_primary(n) && !postmaster_must_stop() &&
	       (postmaster_is_running(s) || pg_fail(s, "PostgreSQL exited; see %s", s->log.text)) &&
	       pg_store_record(n, PG_STORE_MS);
}

/* The first start: the existing primary keeps its timeline, and its unlogged tables. Until the record is stored, no
 * standby can be promoted. */
static bool adopt_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	uint64_t position;

	if (!pg_stop(s) || !pg_detach(n) || !write_settings(n) || !pg_unblock_start(s) || !postmaster_restart(s) ||
		!pg_query(s, "select pg_current_wal_flush_lsn()", PG_QUERY_MS))
		return false;
	if (!pg_lsn_parse(buf_cstr(&s->output), &position))
		return pg_fail(s, "cannot understand PostgreSQL's WAL position");
	n->record = (struct pg_record){.primary = n->copy.name,
		.system = n->copy.system,
		.port = pg_find_postmaster(s).port,
		.timeline = pg_read_timeline(s),
		.fork = position,
		.position = position,
		.quorum = n->quorum};
	return pg_block_start(s) && store_first_record(n);
}

static bool await_replay(struct pg_node *n)
{
	for (struct pg_recovery r; pg_load_recovery(n, &r);) {
		if (!r.is_standby)
			return pg_fail(&n->server, "PostgreSQL was promoted outside the service");
		if (r.is_paused && !pg_query(&n->server, "select pg_wal_replay_resume()", PG_QUERY_MS))
			return false;
		if (r.is_idle) {
			n->copy.position = r.replayed;
			return true;
		}
		if (!pause_briefly())
			break;
	}
	return false;
}

/* PostgreSQL chooses the first timeline that has no history file, so each one to be skipped gets an empty file. */
static bool skip_timelines(struct pg_server *s, const struct pg_record *r)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	for (uint32_t timeline = r->parent + 1; timeline < r->timeline; timeline++) {
		char name[32];

		(void)snprintf(name, sizeof(name), "%08" PRIX32 ".history", timeline);
		if (!pg_write_file(s, wal.text, name, bytes_str("# skipped by p2pos\n")))
			return false;
	}
	return true;
}

/* The request is repeated, because a standby that is about to sleep for wal_retrieve_retry_interval misses it. */
static bool end_recovery(struct pg_server *s)
{
	if (!pg_query(s, "select pg_promote(false)", PG_QUERY_MS))
		return false;
	for (unsigned i = 1; pause_briefly() && pg_query(s, "select pg_is_in_recovery()", PG_QUERY_MS); i++) {
		if (strcmp(buf_cstr(&s->output), "f") == 0) {
			pg_remove_file(s->datadir, "promote");
			return true;
		}
		if (i % WAKE_POLLS == 0)
			(void)pg_query(s, "select pg_promote(false) where pg_is_in_recovery()", PG_QUERY_MS);
	}
	return pg_fail(s, "the promotion failed; see %s", s->log.text);
}

/* The timeline differs if the WAL archive had a history file of the recorded number. No copy is on that one, so none
 * was promoted. The fork is later if the standby was idle only between two attempts to read WAL. */
static bool correct_record(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	uint32_t timeline = pg_read_timeline(s);
	char name[32], text[PG_LSN_SIZE], *rest, *line;
	uint64_t fork = n->record.fork;

	(void)snprintf(name, sizeof(name), "pg_wal/%08" PRIX32 ".history", timeline);
	if (!pg_read_file(s, s->datadir, name, &s->output))
		return false;
	for (rest = (char *)buf_cstr(&s->output); (line = strsep(&rest, "\n"));)
		if (sscanf(line, "%*[0-9] %17s", text) == 1)
			(void)pg_lsn_parse(text, &fork);
	if (timeline == n->record.timeline && fork == n->record.fork)
		return true;
	n->record.timeline = timeline;
	n->record.fork = n->record.position = fork;
	return pg_store_record(n, PG_STORE_MS);
}

/* A standby that has missed a timeline may be heading for it. Only a restart pins it to its own. */
static bool take_custody(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool is_current = n->last && n->last->timeline == n->copy.timeline;

	if (postmaster_is_running(s) || (is_current && postmaster_adopt(s, n->service)))
		return true;
	out_note(n->c, "restarting the standby for its promotion, because %s",
		is_current ? "the service could not kill it otherwise" : "it is not on the recorded timeline");
	return postmaster_restart(s);
}

static bool promote_standby(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	struct pg_record previous = n->last ? *n->last : (struct pg_record){0};
	struct election e = {0};

	if ((n->copy.is_writable && !pg_demote(n)) || !pg_make_standby(s) || !pg_detach(n))
		return false;
	s->only_pid = pg_find_postmaster(s).pid;
	if (!pg_find_postmaster(s).accepts_connections && !postmaster_restart(s))
		return false;
	if (!await_replay(n) || !pg_await_detached(n) || !win_election(n, &e) || !load_settings(n) ||
		!take_custody(n) || !await_replay(n) || judge_election(n, &e) != PG_PROMOTE)
		return false;
	n->record = pg_record_promotion(n->last, &n->copy,
		&(struct pg_promotion){pg_find_postmaster(s).port, n->quorum, .received = e.received});
	if (!skip_timelines(s, &n->record) || !store_first_record(n))
		return false;
	if (previous.unarchived[0] && !pg_archive_take_backlog(s, previous.unarchived))
		out_note(n->c, "warning: the WAL archive lacks %s, and so does this server; take a new base backup",
			previous.unarchived);
	return pg_block_start(s) && end_recovery(s) && pg_make_standby(s) && correct_record(n);
}

/* A copy that was stopped may have been restored from an older state since. */
static bool has_last_checkpoint(struct pg_node *n)
{
	uint64_t checkpoint;

	return pg_read_control(&n->server, "Latest checkpoint location") &&
	       pg_lsn_parse(buf_cstr(&n->server.output), &checkpoint) && checkpoint + 1 >= n->record.position;
}

/* Was this copy the primary under this very lease? Then there has been no election, and the record still holds. */
static bool can_resume(struct pg_node *n)
{
	return pg_is_recorded_primary(n->last, &n->copy) && n->record_token == n->token &&
	       n->record.timeline == n->copy.timeline && n->record.quorum == n->quorum &&
	       (!n->record.is_stopped || has_last_checkpoint(n));
}

static bool resume_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (n->record.unarchived[0])
		(void)pg_archive_take_backlog(s, n->record.unarchived);
	n->record.unarchived[0] = '\0';
	n->record.is_stopped = false;
	return pg_mark_primary(n) && pg_make_standby(s) && write_settings(n) && pg_store_record(n, PG_STORE_MS) &&
	       postmaster_resume(s, n->record.timeline);
}

bool pg_become_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool is_first, ok;

	if (!pg_load_view(n) || !pg_load_copy(n) || !pg_load_record(n))
		return false;
	if (can_resume(n))
		return resume_primary(n);
	is_first = n->copy.is_writable && (!n->last || (n->copy.is_forced && n->last->system != n->copy.system));
	if (n->copy.is_writable && !is_first && n->last->system != n->copy.system)
		return judge_election(n, &(struct election){0}) == PG_PROMOTE; /* it refuses another database */
	ok = is_first ? adopt_primary(n) : promote_standby(n);
	if (ok)
		pg_remove_file(s->statedir, "force");
	return ok && pg_make_standby(s);
}
