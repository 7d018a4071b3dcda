/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job/job.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/number.h"
#include "proto/base/scan.h"
#include "proto/base/text.h"
#include "proto/service/job/job_schedule.h"

#define TIME_MS_MAX   INT64_C(99999999999999)
#define FIELDS        7
#define JITTER_MS     90000 /* between scheduled starts; a systemd timer may be a minute late */
#define MINUTE_MS     INT64_C(60000)
#define ZONE_MIN_MAX  1500
#define ZONE_SLACK_MS (30 * MINUTE_MS) /* starts that differ by more were not scheduled for the same local time */
#define FILTER_BITS   (JOB_FILTER_BYTES * 8)
#define FILTER_PROBES 6
#define FORGOTTEN_KEY "forgotten" /* no hash looks like this */

static const char *const state_names[] = {[JOB_STARTED] = "started", [JOB_ENDED] = "ended", [JOB_UNKNOWN] = "unknown"};

void job_set_key(struct job_invocation *i, const char *text)
{
	uint8_t hash[crypto_generichash_BYTES];

	memset(i->rank, 0, sizeof(i->rank));
	if (!text) {
		memcpy(i->key, "-", 2);
		return;
	}
	crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text), NULL, 0);
	sodium_bin2hex(i->key, JOB_KEY_SIZE, hash, JOB_KEY_SIZE / 2);
	for (size_t k = 0; text[k] && k < JOB_RANK_SIZE - 1; k++)
		i->rank[k] = (char)(text[k] > ' ' && text[k] <= '~' ? text[k] : '?');
}

void job_set_command(struct job_invocation *i, char *const *argv, size_t count)
{
	uint8_t hash[crypto_generichash_BYTES] = {0};

	for (size_t k = 0; k < count; k++)
		crypto_generichash(hash, sizeof(hash), (const uint8_t *)argv[k], strlen(argv[k]), hash, sizeof(hash));
	sodium_bin2hex(i->command, JOB_COMMAND_SIZE, hash, JOB_COMMAND_SIZE / 2);
}

static bool has_key(const char key[JOB_KEY_SIZE])
{
	return strcmp(key, "-") != 0;
}

static bool has_succeeded(const struct job_run *run)
{
	return run->state == JOB_ENDED && run->exit_code == 0;
}

bool job_is_same_attempt(const struct job_run *a, const struct job_run *b)
{
	return a->started_ms == b->started_ms && strcmp(a->key, b->key) == 0 && a->failures == b->failures &&
	       a->exit_code == b->exit_code && peer_id_eq(&a->node, &b->node);
}

bool job_is_open_key(const struct job_run *run)
{
	if (run->state == JOB_ENDED && run->exit_code != 0 && !run->will_retry)
		return has_key(run->key) && !run->is_dismissed;
	return job_is_unresolved(run);
}

bool job_is_unresolved(const struct job_run *run)
{
	return run->state == JOB_UNKNOWN && has_key(run->key) && !run->is_dismissed;
}

/* ---- the history ---- */

/* Returns whether all bits of the key were set already. */
static bool add_to_filter(uint8_t filter[JOB_FILTER_BYTES], const char *key)
{
	uint8_t hash[crypto_generichash_BYTES];
	bool was_set = true;

	crypto_generichash(hash, sizeof(hash), (const uint8_t *)key, strlen(key), NULL, 0);
	for (size_t k = 0; k < FILTER_PROBES; k++) {
		const unsigned bit = (hash[2 * k] * 256U + hash[2 * k + 1]) % FILTER_BITS;

		was_set &= (filter[bit / 8] >> bit % 8) & 1;
		filter[bit / 8] |= (uint8_t)(1U << bit % 8);
	}
	return was_set;
}

static int count_filter_bits(const struct job_runs *runs)
{
	int count = 0;

	for (size_t k = 0; k < JOB_FILTER_BYTES; k++)
		count += __builtin_popcount(runs->filter[k]);
	return count;
}

static bool is_higher(const char *rank, const char *other)
{
	return strlen(rank) == strlen(other) ? strcmp(rank, other) > 0 : strlen(rank) > strlen(other);
}

static bool may_be_in_history(const struct job_runs *runs, const struct job_invocation *i)
{
	struct job_runs copy = *runs;

	if (!add_to_filter(copy.filter, i->key))
		return false;
	/* A sparse filter almost never errs. It also has keys of earlier releases, which `highest` does not cover. */
	if (count_filter_bits(runs) < FILTER_BITS / 8)
		return true;
	return !is_higher(i->rank, runs->highest);
}

static void remove_run(struct job_runs *runs, struct job_run *run)
{
	runs->count--;
	memmove(run, run + 1, (size_t)(runs->at + runs->count - run) * sizeof(*run));
}

/* Evicts the oldest run that is not unresolved, or else the oldest. The newest always stays. */
static void evict_run(struct job_runs *runs)
{
	size_t k = runs->count - 1;

	assert(runs->count > 1);
	while (k > 0 && job_is_unresolved(&runs->at[k]))
		k--;
	if (k == 0)
		k = runs->count - 1;
	if (has_key(runs->at[k].key))
		(void)add_to_filter(runs->filter, runs->at[k].key);
	remove_run(runs, &runs->at[k]);
}

/* ---- the text ---- */

static bool parse_number(struct bytes text, int64_t max, int64_t *ret)
{
	uint64_t n;

	if (!number_parse(text, (uint64_t)max, &n))
		return false;
	*ret = (int64_t)n;
	return true;
}

static bool parse_filter(struct bytes text, uint8_t ret[JOB_FILTER_BYTES])
{
	struct buf raw = BUF_WITH_MAX(JOB_FILTER_BYTES);
	const bool is_valid = text_unbase64(&raw, text) == 0 && raw.len == JOB_FILTER_BYTES;

	if (is_valid)
		memcpy(ret, raw.data, JOB_FILTER_BYTES);
	buf_deinit(&raw);
	return is_valid;
}

static bool parse_zone(struct bytes text, struct job_run *run)
{
	const bool is_negative = bytes_starts(text, BYTES_LIT("-"));
	int64_t minutes = 0;

	run->has_zone = parse_number(bytes_from(text, is_negative), ZONE_MIN_MAX, &minutes);
	run->zone_min = (int)(is_negative ? -minutes : minutes);
	return run->has_zone;
}

/* Unknown fields are left to later releases. */
static bool parse_optional_field(struct bytes field, struct job_run *run, struct job_runs *runs)
{
	run->will_retry |= bytes_eq(field, BYTES_LIT("r"));
	run->is_dismissed |= bytes_eq(field, BYTES_LIT("d"));
	run->is_assumed |= bytes_eq(field, BYTES_LIT("b"));
	runs->schedule.is_dismissed |= bytes_eq(field, BYTES_LIT("o"));
	if (bytes_starts(field, BYTES_LIT("s")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &runs->schedule.started_ms);
	if (bytes_starts(field, BYTES_LIT("g")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &runs->schedule.gap_ms);
	if (bytes_starts(field, BYTES_LIT("p")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &runs->schedule.previous_gap_ms);
	if (bytes_starts(field, BYTES_LIT("w")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &runs->schedule.within_ms);
	if (bytes_starts(field, BYTES_LIT("x")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &runs->forgotten_ms);
	if (bytes_starts(field, BYTES_LIT("z")))
		return parse_zone(bytes_from(field, 1), run);
	if (bytes_starts(field, BYTES_LIT("l")))
		return parse_number(bytes_from(field, 1), TIME_MS_MAX, &run->late_ms);
	if (bytes_starts(field, BYTES_LIT("c")))
		return text_copy(runs->command, JOB_COMMAND_SIZE, bytes_from(field, 1));
	if (bytes_starts(field, BYTES_LIT("h")))
		return text_copy(runs->highest, JOB_RANK_SIZE, bytes_from(field, 1));
	if (bytes_starts(field, BYTES_LIT("f")))
		return parse_filter(bytes_from(field, 1), runs->filter);
	return true;
}

static bool parse_run(struct bytes line, struct job_runs *runs)
{
	struct job_run *ret = &runs->at[runs->count++];
	struct bytes f[FIELDS];
	int64_t exit_code, failures;
	unsigned state = 0;

	for (size_t i = 0; i < FIELDS; i++)
		f[i] = scan_until(&line, ' ');
	while (state <= JOB_UNKNOWN && !bytes_eq(f[2], bytes_str(state_names[state])))
		state++;
	if (!lease_name_is_valid(f[0]) || !text_copy(ret->key, JOB_KEY_SIZE, f[0]) || state > JOB_UNKNOWN ||
		!parse_number(f[1], TIME_MS_MAX, &ret->started_ms) ||
		!parse_number(f[3], TIME_MS_MAX, &ret->duration_ms) || !parse_number(f[4], 255, &exit_code) ||
		!parse_number(f[5], JOB_RETRIES_MAX + 1, &failures) || peer_id_parse(f[6], &ret->node) != 0)
		return false;
	ret->state = (enum job_state)state;
	ret->exit_code = (int)exit_code;
	ret->failures = (int)failures;
	while (line.len > 0)
		if (!parse_optional_field(scan_until(&line, ' '), ret, runs))
			return false;
	if (strcmp(ret->key, FORGOTTEN_KEY) != 0)
		return true;
	runs->forgotten_ms = ret->started_ms;
	runs->forgotten_by = ret->node;
	runs->count--;
	*ret = (struct job_run){0};
	return true;
}

bool job_runs_parse(struct bytes text, struct job_runs *ret)
{
	*ret = (struct job_runs){0};
	while (text.len > 0)
		if (ret->count == JOB_RUNS_MAX || !parse_run(scan_until(&text, '\n'), ret))
			return false;
	return true;
}

static void print_history(struct buf *out, const struct job_runs *runs)
{
	const struct job_schedule *s = &runs->schedule;

	if (s->within_ms > 0)
		(void)buf_printf(out, " s%lld g%lld p%lld w%lld", (long long)s->started_ms, (long long)s->gap_ms,
			(long long)s->previous_gap_ms, (long long)s->within_ms);
	if (s->is_dismissed)
		(void)buf_printf(out, " o");
	if (runs->forgotten_ms)
		(void)buf_printf(out, " x%lld", (long long)runs->forgotten_ms);
	if (runs->command[0])
		(void)buf_printf(out, " c%s", runs->command);
	if (runs->highest[0])
		(void)buf_printf(out, " h%s", runs->highest);
	if (count_filter_bits(runs) == 0)
		return;
	(void)buf_printf(out, " f");
	(void)text_base64(out, bytes_of(runs->filter, JOB_FILTER_BYTES));
}

static void print_runs(struct buf *out, const struct job_runs *runs)
{
	char node[PEER_ID_TEXT_SIZE];

	if (runs->count == 0 && runs->forgotten_ms)
		(void)buf_printf(out, FORGOTTEN_KEY " %lld ended 0 0 0 %s", (long long)runs->forgotten_ms,
			peer_id_text(&runs->forgotten_by, node));
	for (size_t i = 0; i < runs->count; i++) {
		const struct job_run *r = &runs->at[i];

		(void)buf_printf(out, "%s%s %lld %s %lld %d %d %s%s%s", i ? "\n" : "", r->key, (long long)r->started_ms,
			state_names[r->state], (long long)r->duration_ms, r->exit_code, r->failures,
			peer_id_text(&r->node, node), r->will_retry ? " r" : "", r->is_dismissed ? " d" : "");
		if (r->is_assumed)
			(void)buf_printf(out, " b");
		if (r->has_zone)
			(void)buf_printf(out, " z%d", r->zone_min);
		if (r->late_ms > 0)
			(void)buf_printf(out, " l%lld", (long long)r->late_ms);
		if (i == 0)
			print_history(out, runs);
	}
}

void job_runs_print(struct buf *out, const struct job_runs *runs)
{
	struct job_runs kept = *runs;
	struct buf text = BUF_INIT;

	for (print_runs(&text, &kept); text.len > LEASE_VALUE_BYTES_MAX; print_runs(&text, &kept)) {
		evict_run(&kept);
		buf_reset(&text);
	}
	(void)buf_printf(out, "%s", buf_cstr(&text));
	buf_deinit(&text);
}

/* ---- decisions ---- */

/* The time between the last two starts in a zone, in steps of five minutes to hide jitter; -1 if it is unknown. */
static int64_t find_interval_min(const struct job_runs *runs, int zone_min)
{
	const struct job_run *newest = NULL;

	for (const struct job_run *r = runs->at; r < runs->at + runs->count; r++) {
		if (!r->has_zone || r->zone_min != zone_min)
			continue;
		if (newest)
			return (llabs(newest->started_ms - r->started_ms) + 5 * MINUTE_MS / 2) / (5 * MINUTE_MS) * 5;
		newest = r;
	}
	return -1;
}

/* Cron starts a job by the local time, so a server further west invokes the same run hours later. */
static bool is_same_local_time(const struct job_runs *runs, const struct job_run *r, const struct job_invocation *i)
{
	const int64_t shift_min = r->zone_min - i->zone_min, interval_min = find_interval_min(runs, r->zone_min);
	const int64_t distance_ms = llabs(i->invoked_ms - r->started_ms - shift_min * MINUTE_MS);

	if (!r->has_zone || shift_min <= 0)
		return false;
	if (distance_ms >= i->within_ms || distance_ms >= ZONE_SLACK_MS)
		return false;
	if (interval_min < 0) /* on the same node, daylight saving time has ended */
		return !peer_id_eq(&r->node, &i->node);
	/* Otherwise both zones invoke the job at the same moments, as with an hourly job, and a new run is due. That
	 * also applies to the hour that repeats at the end of daylight saving time. */
	return interval_min > 0 && shift_min % interval_min != 0;
}

/* A run that started late, or a rerun, must not swallow the next scheduled one. But it serves those that waited for it.
 */
static int64_t find_window_end_ms(const struct job_run *r, const struct job_invocation *i)
{
	const int64_t late_ms = i->is_rerun ? 0 : r->late_ms;

	return r->started_ms + (late_ms < i->within_ms ? i->within_ms - late_ms : 0);
}

static int64_t measure_lateness_ms(const struct job_run *replaced, const struct job_invocation *i, int64_t now_ms)
{
	const int64_t waited_ms = now_ms - i->invoked_ms;

	if (has_key(i->key))
		return 0;
	if (i->is_rerun && replaced && replaced->started_ms <= now_ms)
		return now_ms - replaced->started_ms + replaced->late_ms;
	if (i->is_rerun)
		return i->within_ms;
	return waited_ms > JITTER_MS || waited_ms > i->within_ms / 2 ? waited_ms : 0;
}

/* An invocation that has waited joins the first run whose window had not closed when it was made. A run that a wrong
 * clock has dated beyond the window is ignored, or it would suppress the job until that date. */
struct job_run *job_find_run(struct job_runs *runs, const struct job_invocation *i, int64_t now_ms)
{
	struct job_run *in_other_zone = NULL;

	for (size_t k = runs->count; k-- > 0;) {
		struct job_run *r = &runs->at[k];

		if (strcmp(r->key, i->key) != 0)
			continue;
		if (has_key(i->key) ||
			(i->invoked_ms < find_window_end_ms(r, i) && r->started_ms <= now_ms + i->within_ms))
			return r;
		if (is_same_local_time(runs, r, i))
			in_other_zone = r;
	}
	return in_other_zone;
}

bool job_is_in_other_zone(const struct job_run *run, const struct job_invocation *i)
{
	if (!run->has_zone || run->zone_min <= i->zone_min)
		return false;
	return i->invoked_ms - run->started_ms > (run->zone_min - i->zone_min) * MINUTE_MS / 2;
}

bool job_is_at_window_end(const struct job_run *run, const struct job_invocation *i)
{
	int64_t left_ms = find_window_end_ms(run, i) - i->invoked_ms;

	return !has_key(i->key) && i->invoked_ms > run->started_ms && left_ms <= i->within_ms / 4 &&
	       left_ms <= JITTER_MS;
}

bool job_is_repeated_by_runner(const struct job_run *run, const struct job_invocation *i)
{
	if (has_key(i->key) || !peer_id_eq(&run->node, &i->node))
		return false;
	return i->invoked_ms - run->started_ms >= MINUTE_MS / 2; /* cron's shortest interval is a minute */
}

/* Runs are evicted in order. So if the anchor is still listed, so is every run that has started since the last read.
 * That lets a waiting key run after a higher one, however full the filter is. */
bool job_may_be_evicted(struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i)
{
	const struct job_watch last = *w;
	bool is_listed = false, has_anchor = false;

	*w = (struct job_watch){.has_read = last.has_read, .first = last.first, .forgotten_ms = last.forgotten_ms};
	for (size_t k = runs->count; k-- > 0;) {
		is_listed |= strcmp(runs->at[k].key, i->key) == 0;
		has_anchor |= job_is_same_attempt(&runs->at[k], &last.anchor);
		if (has_succeeded(&runs->at[k]))
			w->anchor = runs->at[k];
	}
	if (!has_key(i->key) || is_listed || i->is_rerun)
		return false;
	if (last.was_new && has_anchor)
		w->was_new = true;
	else if (!runs->highest[0] && runs->count == JOB_RUNS_MAX) /* from an earlier release: only the clocks tell */
		w->was_new = runs->at[JOB_RUNS_MAX - 1].started_ms < i->invoked_ms && !may_be_in_history(runs, i);
	else
		w->was_new = !may_be_in_history(runs, i);
	return !w->was_new;
}

/* A server without quorum has no first read to compare with, so the clocks decide. A later date is a wrong clock. */
bool job_may_be_deleted(
	struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i, int64_t now_ms)
{
	if (!w->has_read)
		w->forgotten_ms = runs->forgotten_ms;
	if (i->is_rerun || runs->forgotten_ms == 0)
		return false;
	if (runs->forgotten_ms != w->forgotten_ms)
		return true;
	return i->barred_ms > 0 && i->invoked_ms <= runs->forgotten_ms && runs->forgotten_ms <= now_ms + JITTER_MS;
}

void job_join_rerun(struct job_watch *w, const struct job_run *run, struct job_invocation *i)
{
	if (!w->has_read && run)
		w->first = *run;
	w->has_read = true;
	if (!run)
		return;
	if (run->started_ms != w->first.started_ms)
		i->is_rerun = false;
	if (run->state == JOB_ENDED && w->first.state == JOB_STARTED)
		i->is_rerun = false;
}

bool job_is_overtaken(const struct job_runs *runs, const struct job_invocation *i)
{
	if (!has_key(i->key) || i->is_rerun || !is_higher(runs->highest, i->rank))
		return false;
	for (const struct job_run *r = runs->at; r < runs->at + runs->count; r++)
		if (r->started_ms > i->invoked_ms && r->started_ms <= i->barred_ms)
			return true;
	return false;
}

bool job_is_superseded(const struct job_runs *runs, const struct job_run *run, const struct job_invocation *i)
{
	return has_key(i->key) && run != &runs->at[0] && runs->at[0].started_ms <= i->invoked_ms;
}

bool job_has_other_window(const struct job_runs *runs, const struct job_invocation *i)
{
	const struct job_run *newest = &runs->at[0];
	const int64_t distance_ms = llabs(i->invoked_ms - newest->started_ms);

	if (runs->count == 0 || i->is_rerun)
		return false;
	if (newest->state == JOB_ENDED && newest->exit_code != 0 && newest->failures == 0) /* it never started */
		return false;
	if (has_key(newest->key))
		return !has_key(i->key) && distance_ms < i->within_ms;
	if (!has_key(i->key) && i->within_ms >= runs->schedule.within_ms)
		return false;
	if (!has_key(i->key) && peer_id_eq(&newest->node, &i->node)) /* that server's schedule has been changed */
		return false;
	return distance_ms < runs->schedule.within_ms;
}

bool job_has_other_command(const struct job_runs *runs, const struct job_run *run, const struct job_invocation *i)
{
	if (run != &runs->at[0] || !runs->command[0])
		return false;
	return strcmp(runs->command, i->command) != 0;
}

bool job_may_be_forgotten(const struct job_runs *runs, const struct job_invocation *i, int64_t restored_ms)
{
	if (restored_ms == 0 || i->is_rerun || i->is_at_least_once)
		return false;
	if (!has_key(i->key) && i->invoked_ms >= restored_ms + i->within_ms)
		return false;
	if (runs->count == 0 && i->invoked_ms >= restored_ms + JOB_UNSEEN_MS)
		return false;
	for (const struct job_run *r = runs->at; r < runs->at + runs->count; r++)
		if (r->started_ms >= restored_ms && (has_succeeded(r) || r->failures > 0 || r->is_dismissed))
			return false;
	return true;
}

enum job_verdict job_decide(const struct job_run *run, const struct job_invocation *i)
{
	if (!run || i->is_rerun)
		return JOB_RUN;
	if (has_succeeded(run))
		return JOB_SUCCEEDED;
	if (run->state == JOB_ENDED)
		return run->failures <= i->retries && !run->is_dismissed ? JOB_RUN : JOB_FAILED;
	if (job_is_same_attempt(run, &i->unused_start))
		return JOB_RUN;
	return i->is_at_least_once && !run->is_dismissed ? JOB_RUN : JOB_OUTCOME_UNKNOWN;
}

void job_abandon(struct job_runs *runs)
{
	for (struct job_run *r = runs->at; r < runs->at + runs->count; r++)
		if (r->state == JOB_STARTED)
			r->state = JOB_UNKNOWN;
}

void job_dismiss(struct job_runs *runs, int64_t now_ms)
{
	runs->schedule.is_dismissed |= job_schedule_find_deadline_ms(runs, false) <= now_ms;
	job_abandon(runs);
	for (struct job_run *r = runs->at; r < runs->at + runs->count; r++) {
		r->is_dismissed = !has_succeeded(r);
		r->will_retry = false;
	}
}

/* The tracker follows only the newest run, so a key moves to the front. Runs without a key stay ordered by time. */
struct job_run *job_start(struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int64_t now_ms)
{
	struct job_run next = {.started_ms = now_ms > 0 ? now_ms : 0, .has_zone = !has_key(i->key)};

	memcpy(next.key, i->key, sizeof(next.key));
	next.late_ms = measure_lateness_ms(run, i, now_ms);
	next.zone_min = next.has_zone ? i->zone_min : 0;
	job_abandon(runs);
	if (has_key(i->key))
		runs->schedule = (struct job_schedule){0};
	else if (!run || i->is_rerun)
		job_schedule_note_start(&runs->schedule, i, next.started_ms);
	if (run && !i->is_rerun)
		next = *run;
	if (!run || i->is_rerun || has_key(i->key)) {
		if (run)
			remove_run(runs, run);
		else if (runs->count == JOB_RUNS_MAX)
			evict_run(runs);
		memmove(&runs->at[1], &runs->at[0], runs->count++ * sizeof(runs->at[0]));
		run = &runs->at[0];
	}
	if (run == &runs->at[0])
		memcpy(runs->command, i->command, sizeof(runs->command));
	if (is_higher(i->rank, runs->highest))
		memcpy(runs->highest, i->rank, sizeof(runs->highest));
	next.state = JOB_STARTED;
	next.node = i->node;
	next.will_retry = next.is_dismissed = next.is_assumed = false;
	*run = next;
	return run;
}

struct job_run *job_assume_run(
	struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int64_t now_ms)
{
	run = job_start(runs, run, i, now_ms);
	run->state = JOB_UNKNOWN;
	run->is_assumed = true;
	return run;
}

void job_end(struct job_run *run, int exit_code, int64_t duration_ms)
{
	run->state = JOB_ENDED;
	run->exit_code = exit_code;
	run->duration_ms = duration_ms;
	run->failures += exit_code != 0;
}

void job_end_unstarted(struct job_run *run, int exit_code)
{
	assert(exit_code != 0);
	job_end(run, exit_code, 0);
	run->failures--;
}

void job_refuse(
	struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int exit_code, int64_t now_ms)
{
	if (run && !(run->state == JOB_ENDED && run->exit_code != 0 && run->failures == 0))
		return;
	job_end_unstarted(job_start(runs, run, i, now_ms), exit_code);
}

/* The holder executes one run at a time. Its older runs without a result were abandoned. */
static const struct job_run *find_active_run(const struct job_runs *runs, const struct peer_id *holder)
{
	for (size_t i = 0; holder && i < runs->count; i++)
		if (runs->at[i].state == JOB_STARTED && peer_id_eq(&runs->at[i].node, holder))
			return &runs->at[i];
	return NULL;
}

struct job_summary job_summarize(const struct job_runs *runs, const struct peer_id *holder)
{
	const struct job_run *active = find_active_run(runs, holder);
	struct job_summary s = {0};
	bool is_scheduled = runs->count >= 3, is_unresolved = false;

	for (size_t i = runs->count; i-- > 0;) {
		const struct job_run *r = &runs->at[i];

		if (has_succeeded(r))
			s.succeeded_ms = r->started_ms + r->duration_ms;
		else if (!r->is_dismissed && (r->state != JOB_STARTED || (holder && r != active)))
			s.failed_ms = r->started_ms;
		if (i + 1 < runs->count && r->started_ms - r[1].started_ms > s.longest_gap_ms)
			s.longest_gap_ms = r->started_ms - r[1].started_ms;
		is_scheduled &= !has_key(r->key);
		is_unresolved |= job_is_open_key(r);
	}
	if (is_unresolved && s.failed_ms <= s.succeeded_ms)
		s.failed_ms = s.succeeded_ms + 1000;
	if (!is_scheduled)
		s.longest_gap_ms = 0;
	return s;
}
