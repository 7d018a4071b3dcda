/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job.h"

#include <sodium.h>
#include <string.h>

#include "proto/base/text.h"

#define TIME_MS_MAX INT64_C(99999999999999) /* keeps eight lines within a stored value */
#define FIELDS      7
#define JITTER_MS   90000 /* between scheduled starts; a systemd timer may be a minute late */

static const char *const state_names[] = {[JOB_STARTED] = "started", [JOB_ENDED] = "ended", [JOB_UNKNOWN] = "unknown"};

const char *job_name_of(const char *lease)
{
	return strncmp(lease, LEASE_JOB_PREFIX, strlen(LEASE_JOB_PREFIX)) == 0 ? lease + strlen(LEASE_JOB_PREFIX)
									       : NULL;
}

void job_make_key(const char *text, char ret[JOB_KEY_SIZE])
{
	uint8_t hash[crypto_generichash_BYTES];

	if (!text) {
		memcpy(ret, "-", 2);
		return;
	}
	crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text), NULL, 0);
	sodium_bin2hex(ret, JOB_KEY_SIZE, hash, JOB_KEY_SIZE / 2);
}

static bool has_key(const char key[JOB_KEY_SIZE])
{
	return strcmp(key, "-") != 0;
}

/* ---- the text ---- */

/* Removes the part before the first `separator` from `text`, and returns it. */
static struct bytes cut(struct bytes *text, char separator)
{
	const uint8_t *end = text->len ? memchr(text->at, separator, text->len) : NULL;
	struct bytes part = bytes_of(text->at, end ? (size_t)(end - text->at) : text->len);

	*text = end ? bytes_from(*text, part.len + 1) : BYTES_NONE;
	return part;
}

static bool parse_number(struct bytes text, int64_t max, int64_t *ret)
{
	*ret = 0;
	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] < '0' || text.at[i] > '9' || *ret > max)
			return false;
		*ret = *ret * 10 + (text.at[i] - '0');
	}
	return text.len > 0 && *ret <= max;
}

static bool parse_run(struct bytes line, struct job_run *ret)
{
	struct bytes f[FIELDS];
	int64_t exit_code, failures;
	unsigned state = 0;

	for (size_t i = 0; i < FIELDS; i++)
		f[i] = cut(&line, ' ');
	while (state <= JOB_UNKNOWN && !bytes_eq(f[2], bytes_str(state_names[state])))
		state++;
	if (!lease_name_is_valid(f[0]) || !text_copy(ret->key, JOB_KEY_SIZE, f[0]) || state > JOB_UNKNOWN ||
		!parse_number(f[1], TIME_MS_MAX, &ret->started_ms) || !parse_number(f[3], TIME_MS_MAX, &ret->duration_ms) ||
		!parse_number(f[4], 255, &exit_code) || !parse_number(f[5], JOB_RETRIES_MAX + 1, &failures) ||
		peer_id_parse(f[6], &ret->node) != 0)
		return false;
	ret->state = (enum job_state)state;
	ret->exit_code = (int)exit_code;
	ret->failures = (int)failures;
	ret->will_retry = bytes_eq(cut(&line, ' '), BYTES_LIT("r"));
	return true;
}

bool job_runs_parse(struct bytes text, struct job_runs *ret)
{
	*ret = (struct job_runs){0};
	while (text.len > 0)
		if (ret->count == JOB_RUNS_MAX || !parse_run(cut(&text, '\n'), &ret->at[ret->count++]))
			return false;
	return true;
}

void job_runs_print(struct buf *out, const struct job_runs *runs)
{
	for (size_t i = 0; i < runs->count; i++) {
		const struct job_run *r = &runs->at[i];
		char node[PEER_ID_TEXT_SIZE];

		(void)buf_printf(out, "%s%s %lld %s %lld %d %d %s%s", i ? "\n" : "", r->key, (long long)r->started_ms,
			state_names[r->state], (long long)r->duration_ms, r->exit_code, r->failures,
			peer_id_text(&r->node, node), r->will_retry ? " r" : "");
	}
}

/* ---- decisions ---- */

/* An invocation that has waited joins the first run whose window had not closed when it was made. A run that a wrong
 * clock has dated beyond the window is ignored, or it would suppress the job until that date. */
struct job_run *job_find_run(struct job_runs *runs, const struct job_invocation *i, int64_t now_ms)
{
	for (size_t k = runs->count; k-- > 0;) {
		struct job_run *r = &runs->at[k];

		if (strcmp(r->key, i->key) != 0)
			continue;
		if (has_key(i->key) ||
			(i->invoked_ms < r->started_ms + i->within_ms && r->started_ms <= now_ms + i->within_ms))
			return r;
	}
	return NULL;
}

bool job_is_at_window_end(const struct job_run *run, const struct job_invocation *i)
{
	int64_t left_ms = run->started_ms + i->within_ms - i->invoked_ms;

	return !has_key(i->key) && left_ms <= i->within_ms / 4 && left_ms <= JITTER_MS;
}

/* Without an earlier read, only the clocks tell what happened during the wait. --at-most-once allows no eviction at
 * all. Otherwise it is enough that the list reaches back to the invocation. */
static bool is_first_read_too_late(const struct job_runs *runs, const struct job_invocation *i, int64_t now_ms)
{
	const struct job_run *run = &runs->at[i->is_at_most_once ? 0 : runs->count - 1];

	return now_ms - i->invoked_ms > JOB_PROMPT_MS && run->started_ms >= i->invoked_ms;
}

/* If the newest run of the last read is still listed, so is every run that has started since. */
bool job_may_have_missed_run(
	struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i, int64_t now_ms)
{
	const struct job_watch last = *w;
	bool overlaps = false;

	*w = (struct job_watch){.has_read = true};
	if (runs->count > 0)
		w->newest = runs->at[0];
	for (const struct job_run *r = runs->at; r < runs->at + runs->count; r++) {
		w->has_seen_key |= strcmp(r->key, i->key) == 0;
		overlaps |= strcmp(r->key, last.newest.key) == 0 && r->started_ms == last.newest.started_ms;
	}
	if (!has_key(i->key) || w->has_seen_key || runs->count < JOB_RUNS_MAX)
		return false;
	return last.has_read ? last.has_seen_key || !overlaps : is_first_read_too_late(runs, i, now_ms);
}

enum job_verdict job_decide(const struct job_run *run, const struct job_invocation *i)
{
	if (!run)
		return JOB_RUN;
	if (run->state == JOB_UNKNOWN || (run->state == JOB_STARTED && i->is_at_most_once))
		return JOB_OUTCOME_UNKNOWN;
	if (run->state == JOB_STARTED)
		return JOB_RUN;
	if (run->exit_code == 0)
		return JOB_SUCCEEDED;
	return run->failures <= i->retries ? JOB_RUN : JOB_FAILED;
}

struct job_run *job_start(struct job_runs *runs, struct job_run *run, const struct job_invocation *i,
	const struct peer_id *node, int64_t now_ms)
{
	if (!run) {
		runs->count += runs->count < JOB_RUNS_MAX;
		memmove(&runs->at[1], &runs->at[0], (runs->count - 1) * sizeof(runs->at[0]));
		run = &runs->at[0];
		*run = (struct job_run){.started_ms = now_ms > 0 ? now_ms : 0};
		memcpy(run->key, i->key, sizeof(run->key));
	}
	run->state = JOB_STARTED;
	run->node = *node;
	run->will_retry = false;
	return run;
}

void job_end(struct job_run *run, int exit_code, int64_t duration_ms)
{
	run->state = JOB_ENDED;
	run->exit_code = exit_code;
	run->duration_ms = duration_ms;
	run->failures += exit_code != 0;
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
	bool is_scheduled = runs->count >= 3;

	for (size_t i = runs->count; i-- > 0;) {
		const struct job_run *r = &runs->at[i];

		if (r->state == JOB_ENDED && r->exit_code == 0)
			s.succeeded_ms = r->started_ms + r->duration_ms;
		else if (r->state != JOB_STARTED || (holder && r != active))
			s.failed_ms = r->started_ms;
		if (i + 1 < runs->count && r->started_ms - r[1].started_ms > s.longest_gap_ms)
			s.longest_gap_ms = r->started_ms - r[1].started_ms;
		is_scheduled &= !has_key(r->key);
	}
	if (!is_scheduled)
		s.longest_gap_ms = 0;
	return s;
}
