/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/buf.h"
#include "proto/base/enum.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

#define LAG_MAX ((UINT64_C(1) << 53) - 1) /* the largest number in JSON-RPC; a larger lag is reported as this */

#define UNREACHABLE_KEY " unreachable="
#define CHECKS_KEY      " chk="
#define MODE_KEY        " mode="
#define LOSS_KEY        " lost="
#define SOFTWARE_KEY    " sw="
#define MISSING_KEY     " miss="
#define PROFILE_KEY     " pro="
#define DIFFERENCES_KEY " diff="
#define COLLATIONS_KEY  " coll="
#define REGRESSIONS_KEY " regr="
#define ERROR_AT_KEY    " err="

const char *const pg_status_settings[PG_STATUS_SETTINGS] = {"max_connections", "max_worker_processes",
	"max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction"};

static const char *const role_names[] = {[PG_STATUS_STOPPED] = "stopped",
	[PG_STATUS_UNAVAILABLE] = "unavailable",
	[PG_STATUS_STANDBY] = "standby",
	[PG_STATUS_PRIMARY] = "primary",
	[PG_STATUS_REBUILDING] = "rebuilding"};

static const struct enum_label problems[] = {PG_PROBLEMS(ENUM_LABEL)};

/* A switch and not a table, so that the compiler reports a problem without a fix. */
const char *pg_problem_fix(enum pg_problem problem)
{
	switch (problem) {
	case PG_PROBLEM_COMMITS_BLOCKED:
		return "start or repair a standby; the primary cannot commit alone while its configuration has an "
		       "error";
	case PG_PROBLEM_ALONE: return "start or repair a standby, or add the service on one";
	case PG_PROBLEM_REPLAY_STOPPED:
		return "raise the setting if PostgreSQL's log names one; then SELECT pg_wal_replay_resume();";
	case PG_PROBLEM_WAL_MISSING:
	case PG_PROBLEM_NEEDS_REBUILD: return "on that server: p2posctl service postgres rebuild DATADIR";
	case PG_PROBLEM_NOT_STREAMING: return "correct the error of the WAL receiver in PostgreSQL's log";
	case PG_PROBLEM_SETTINGS_DIFFER: return "set the same value on every server; then restart PostgreSQL";
	case PG_PROBLEM_OPENED: return "follow 'Return to the service' in the guide postgresql-no-quorum";
	case PG_PROBLEM_OUTDATED: return "finish the upgrade, correct any invalid setting, and resume a paused service";
	case PG_PROBLEM_DISK_LOW: return "enlarge the disk or free up space, but delete nothing in pg_wal";
	case PG_PROBLEM_ARCHIVE_FAILING:
		return "repair archive_command or its destination; PostgreSQL's log has the error";
	case PG_PROBLEM_START_STALLED:
		return "correct what PostgreSQL's log or the candidate's reason names, and check the disk; "
		       "if the data is damaged, rebuild the copy";
	case PG_PROBLEM_CATCH_UP_STALLED:
		return "read PostgreSQL's log, and end any query that holds up the replay; "
		       "if the data is damaged, rebuild the copy";
	case PG_PROBLEM_REWIND_STALLED: return "check the disk and the connection to the primary";
	case PG_PROBLEM_REBUILD_STALLED: return "check the disk and the primary; repeat a rebuild that was interrupted";
	case PG_PROBLEM_NOT_RELOADED: return "reload PostgreSQL on that server: SELECT pg_reload_conf();";
	case PG_PROBLEM_RESTART_PENDING: return "restart that copy as in 'Maintenance' in the guide postgresql";
	case PG_PROBLEM_PREREQUISITE: /* one that only a later release knows */
	case PG_PROBLEM_COUNT: break;
	}
	return "correct what the supervisor's log on that server names";
}

const char *pg_problem_code(enum pg_problem problem)
{
	return ENUM_GET(problems, problem).name;
}

const char *pg_problem_text(enum pg_problem problem)
{
	return ENUM_GET(problems, problem).text;
}

/* ---- unreachable standbys ---- */

static const char *find_tag(const char *peer_id)
{
	size_t len = strlen(peer_id);

	return len > PG_STATUS_TAG_LEN ? peer_id + len - PG_STATUS_TAG_LEN : peer_id;
}

static void add_tag(struct pg_status *s, const char *tag)
{
	if (s->unreachable_count < PG_STATUS_UNREACHABLE_MAX)
		(void)snprintf(
			s->unreachable[s->unreachable_count++], PG_STATUS_TAG_LEN + 1, "%.*s", PG_STATUS_TAG_LEN, tag);
}

void pg_status_add_unreachable(struct pg_status *s, const char *peer_id)
{
	add_tag(s, find_tag(peer_id));
}

bool pg_status_is_unreachable(const struct pg_status *s, const char *peer_id)
{
	for (size_t i = 0; i < s->unreachable_count; i++)
		if (strcmp(s->unreachable[i], find_tag(peer_id)) == 0)
			return true;
	return false;
}

/* ---- the line ---- */

void pg_status_encode(const struct pg_status *s, char to[PG_STATUS_SIZE])
{
	struct buf line = BUF_INIT;
	unsigned bits = 0;

	for (unsigned i = 0; i < PG_PROBLEM_COUNT; i++)
		bits |= (unsigned)s->has_problem[i] << i;
	(void)buf_printf(&line, "%s t=%" PRIu32, role_names[s->role], s->timeline);
	if (s->has_lag)
		(void)buf_printf(&line, " lag=%" PRIu64, s->lag < LAG_MAX ? s->lag : LAG_MAX);
	(void)buf_printf(&line, " sync=%d p=%u", s->is_synchronous, bits);
	if (s->has_local_slots)
		(void)buf_put_str(&line, " local=1");
	for (size_t i = 0; s->settings[0] && i < PG_STATUS_SETTINGS; i++)
		(void)buf_printf(&line, "%s%" PRIu32, i ? "," : " set=", s->settings[i]);
	if (s->port)
		(void)buf_printf(&line, " port=%" PRIu32, s->port);
	if (s->syncs_slots)
		(void)buf_put_str(&line, " slots=1");
	if (s->is_joining)
		(void)buf_put_str(&line, " join=1");
	if (s->ignores_reloads)
		(void)buf_put_str(&line, " noreload=1");
	if (s->checks.is_known || s->checks.unmet)
		(void)buf_printf(&line, CHECKS_KEY "%d,%" PRIu64 ",%" PRIu64 ",0,%" PRIu32, s->checks.is_known,
			s->checks.unmet, s->checks.absent, s->checks.slots);
	if (s->misses_virtual_ip)
		(void)buf_put_str(&line, " vip=0");
	if (s->regressions)
		(void)buf_printf(&line, REGRESSIONS_KEY "%" PRIu64, s->regressions);
	if (s->error_at[0])
		(void)buf_printf(&line, ERROR_AT_KEY "%s", s->error_at);
	if (s->mode.is_known)
		(void)buf_printf(&line, MODE_KEY "%" PRIu32 ",%d,%d,%" PRIu32 ",%" PRIu32 ",%d,%d", s->mode.quorum,
			s->mode.async_fallback, s->mode.no_sync, s->mode.recorded_quorum, s->mode.recorded_count,
			s->mode.can_answer, s->mode.may_compete);
	if (s->loss.time_ms)
		(void)buf_printf(&line, LOSS_KEY "%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%d", s->loss.time_ms,
			s->loss.commits, s->loss.bytes, s->loss.is_forced);
	if (s->software.is_known)
		(void)buf_printf(&line, SOFTWARE_KEY "%s", s->software.tags);
	if (s->software.missing[0])
		(void)buf_printf(&line, MISSING_KEY "%s", s->software.missing);
	if (s->software.profile)
		(void)buf_printf(&line, PROFILE_KEY "%" PRIu32, s->software.profile);
	if (s->software.differences[0])
		(void)buf_printf(&line, DIFFERENCES_KEY "%s", s->software.differences);
	if (s->software.collations[0])
		(void)buf_printf(&line, COLLATIONS_KEY "%s", s->software.collations);
	for (size_t i = 0; i < s->unreachable_count; i++)
		(void)buf_printf(&line, "%s%s", i ? "," : UNREACHABLE_KEY, s->unreachable[i]);
	(void)snprintf(to, PG_STATUS_SIZE, "%s", buf_cstr(&line));
	buf_deinit(&line);
}

/* Reads the first `count` numbers after `key` into `to`, which is zeroed. A missing key is no error. */
static bool read_numbers(const char *line, const char *key, uint64_t max, uint64_t *to, size_t count)
{
	const char *at = strstr(line, key);

	if (!at)
		return true;
	at += strlen(key);
	for (size_t i = 0; i < count; i++) {
		if ((i > 0 && *at++ != ',') || *at < '0' || *at > '9')
			return false;
		to[i] = number_next_unsigned(&at, 10); /* after an overflow, a digit remains and is refused */
		if (to[i] > max)
			return false;
	}
	return *at == '\0' || *at == ' ' || *at == ',';
}

/* Copies the printable ASCII after `key`, up to a space and cut to fit. Returns false if the key is missing. */
static bool read_word(const char *line, const char *key, char *to, size_t size)
{
	const char *at = strstr(line, key);
	size_t len = 0;

	if (!at)
		return false;
	at += strlen(key);
	while (at[len] > ' ' && at[len] <= '~')
		len++;
	(void)text_copy(to, size, bytes_of(at, len));
	return true;
}

static bool read_role(const char *line, enum pg_status_role *ret)
{
	for (size_t i = 0; i < sizeof(role_names) / sizeof(role_names[0]); i++)
		if (bytes_eq(bytes_of(line, strcspn(line, " ")), bytes_str(role_names[i]))) {
			*ret = (enum pg_status_role)i;
			return true;
		}
	return false;
}

/* Skips entries of another length, which a later release may write. */
static void read_unreachable(const char *line, struct pg_status *s)
{
	const char *at = strstr(line, UNREACHABLE_KEY);

	if (!at)
		return;
	at += strlen(UNREACHABLE_KEY);
	do {
		size_t len = strcspn(at, ", ");

		if (len == PG_STATUS_TAG_LEN)
			add_tag(s, at);
		at += len;
	} while (*at++ == ',');
}

static bool read_checks(const char *line, struct pg_checks *ret)
{
	enum { IS_KNOWN, UNMET, ABSENT, UNUSED, SLOTS, COUNT }; /* 20270104-2200 counts the position */
	uint64_t n[COUNT] = {0};

	if (!read_numbers(line, CHECKS_KEY, LAG_MAX, n, COUNT))
		return false;
	*ret = (struct pg_checks){n[IS_KNOWN] != 0, n[UNMET], n[ABSENT], (uint32_t)n[SLOTS]};
	return true;
}

static bool read_mode(const char *line, struct pg_mode *ret)
{
	enum { QUORUM, FALLBACK, NO_SYNC, RECORDED_QUORUM, RECORDED_COUNT, CAN_ANSWER, MAY_COMPETE, COUNT };
	uint64_t n[COUNT] = {0};

	if (!read_numbers(line, MODE_KEY, UINT8_MAX, n, COUNT))
		return false;
	*ret = (struct pg_mode){strstr(line, MODE_KEY) != NULL, (uint32_t)n[QUORUM], n[FALLBACK] != 0, n[NO_SYNC] != 0,
		(uint32_t)n[RECORDED_QUORUM], (uint32_t)n[RECORDED_COUNT], n[CAN_ANSWER] != 0, n[MAY_COMPETE] != 0};
	return true;
}

static bool read_loss(const char *line, struct pg_loss *ret)
{
	enum { TIME, COMMITS, BYTES, IS_FORCED, COUNT };
	uint64_t n[COUNT] = {0};

	if (!read_numbers(line, LOSS_KEY, LAG_MAX, n, COUNT))
		return false;
	*ret = (struct pg_loss){n[TIME], n[COMMITS], n[BYTES], n[IS_FORCED] != 0};
	return true;
}

bool pg_status_decode(const char *text, struct pg_status *ret)
{
	uint64_t timeline = 0, sync = 0, bits = 0, port = 0, profile = 0, settings[PG_STATUS_SETTINGS] = {0};
	struct pg_status s = {0};

	if (!text || !read_role(text, &s.role) || !read_numbers(text, " t=", UINT32_MAX, &timeline, 1) ||
		!read_numbers(text, " lag=", LAG_MAX, &s.lag, 1) || !read_numbers(text, " sync=", 1, &sync, 1) ||
		!read_numbers(text, " p=", UINT32_MAX, &bits, 1) ||
		!read_numbers(text, " port=", UINT16_MAX, &port, 1) ||
		!read_numbers(text, PROFILE_KEY, UINT32_MAX, &profile, 1) ||
		!read_numbers(text, REGRESSIONS_KEY, LAG_MAX, &s.regressions, 1) ||
		!read_numbers(text, " set=", UINT32_MAX, settings, PG_STATUS_SETTINGS))
		return false;
	if (!read_checks(text, &s.checks) || !read_mode(text, &s.mode) || !read_loss(text, &s.loss))
		return false;
	s.timeline = (uint32_t)timeline;
	s.has_lag = strstr(text, " lag=") != NULL;
	s.is_synchronous = sync;
	s.has_local_slots = strstr(text, " local=1") != NULL;
	s.syncs_slots = strstr(text, " slots=1") != NULL;
	s.is_joining = strstr(text, " join=1") != NULL;
	s.ignores_reloads = strstr(text, " noreload=1") != NULL;
	s.misses_virtual_ip = strstr(text, " vip=0") != NULL;
	(void)read_word(text, ERROR_AT_KEY, s.error_at, sizeof(s.error_at));
	for (unsigned i = 0; i < PG_PROBLEM_COUNT; i++)
		s.has_problem[i] = bits >> i & 1;
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		s.settings[i] = (uint32_t)settings[i];
	s.port = (uint32_t)port;
	read_unreachable(text, &s);
	s.software.is_known = read_word(text, SOFTWARE_KEY, s.software.tags, sizeof(s.software.tags));
	(void)read_word(text, MISSING_KEY, s.software.missing, sizeof(s.software.missing));
	s.software.profile = (uint32_t)profile;
	(void)read_word(text, DIFFERENCES_KEY, s.software.differences, sizeof(s.software.differences));
	(void)read_word(text, COLLATIONS_KEY, s.software.collations, sizeof(s.software.collations));
	*ret = s;
	return true;
}

static bool is_same_line(const struct pg_status *a, const struct pg_status *b)
{
	char x[PG_STATUS_SIZE], y[PG_STATUS_SIZE];

	pg_status_encode(a, x);
	pg_status_encode(b, y);
	return strcmp(x, y) == 0;
}

mono_t pg_status_due(const struct pg_status *published, mono_t published_at, const struct pg_status *current)
{
	struct pg_status with_old_lag = *current;

	if (is_same_line(published, current))
		return MONO_NEVER;
	with_old_lag.lag = published->lag;
	return mono_add_ms(published_at, is_same_line(published, &with_old_lag) ? PG_STATUS_LAG_MS : 0);
}

/* ---- views ---- */

static bool differs_in(const struct pg_status *s, const struct pg_status *primary, size_t setting)
{
	return s->settings[0] && primary->settings[0] && s->settings[setting] != primary->settings[setting];
}

void pg_status_compare(struct pg_status *s, const struct pg_status *primary)
{
	s->has_problem[PG_PROBLEM_SETTINGS_DIFFER] = false;
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		s->has_problem[PG_PROBLEM_SETTINGS_DIFFER] |= differs_in(s, primary, i);
}

static json_t *describe_problem(const struct pg_status *s, const struct pg_status *primary, enum pg_problem problem)
{
	const char *separator = ":";
	struct buf text = BUF_INIT;
	json_t *object;

	(void)buf_put_str(&text, ENUM_GET(problems, problem).text);
	for (size_t i = 0; problem == PG_PROBLEM_SETTINGS_DIFFER && i < PG_STATUS_SETTINGS; i++)
		if (differs_in(s, primary, i)) {
			(void)buf_printf(&text, "%s %s is %" PRIu32 ", not %" PRIu32, separator, pg_status_settings[i],
				s->settings[i], primary->settings[i]);
			separator = ";";
		}
	object = json_pack(
		"{s:s, s:s, s:s}", "code", ENUM_GET(problems, problem).name, "text", buf_cstr(&text), "fix", pg_problem_fix(problem));
	buf_deinit(&text);
	return object;
}

static const char *find_names(const struct pg_status *status, enum pg_need need)
{
	const struct pg_software *s = &status->software;

	if (need == PG_NEED_VALID_FILES)
		return status->error_at;
	if (need == PG_NEED_SAME_SETTINGS)
		return s->differences;
	if (need == PG_NEED_COLLATIONS)
		return s->collations;
	return need == PG_NEED_FILES || need == PG_NEED_SAME_FILES ? s->missing : "";
}

static void add_prerequisites(json_t *list, const struct pg_status *s)
{
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);
		const char *names = find_names(s, need);

		if (s->checks.unmet & PG_BIT(need))
			json_array_append_new(list,
				json_pack("{s:s, s:s++++, s:s+}", "code", problems[PG_PROBLEM_PREREQUISITE].name, "text",
					problems[PG_PROBLEM_PREREQUISITE].text, ": ", p->problem, names[0] ? ": " : "",
					names, "fix", p->fix, pg_advise_setup(need)));
	}
}

static json_t *describe_loss(const struct pg_loss *l)
{
	char time[RFC3339_SIZE];

	if (l->time_ms == 0)
		return NULL;
	return json_pack("{s:s, s:s, s:o?, s:o?, s:o}", "time", rfc3339_text(wall_from_ms((int64_t)l->time_ms), time),
		"cause", pg_loss_cause(l), "commits", l->commits ? json_integer((json_int_t)l->commits) : NULL,
		"wal_bytes", l->bytes ? json_integer((json_int_t)l->bytes) : NULL, "text", pg_loss_explain(l));
}

json_t *pg_status_describe(const struct pg_status *s, const struct pg_status *primary)
{
	json_t *list = json_array(), *settings = json_object();

	for (enum pg_problem p = 0; p < PG_PROBLEM_COUNT; p++)
		if (p == PG_PROBLEM_PREREQUISITE && pg_describe_unmet(s->checks.unmet))
			add_prerequisites(list, s);
		else if (s->has_problem[p])
			json_array_append_new(list, describe_problem(s, primary, p));
	for (size_t i = 0; s->settings[0] && i < PG_STATUS_SETTINGS; i++)
		json_object_set_new(settings, pg_status_settings[i], json_integer(s->settings[i]));
	return json_pack("{s:s, s:o?, s:o?, s:b, s:b, s:o, s:o, s:o*}", "role", role_names[s->role], "timeline",
		s->timeline ? json_integer(s->timeline) : NULL, "lag_bytes",
		s->has_lag ? json_integer((json_int_t)s->lag) : NULL, "synchronous", s->is_synchronous, "local_slots",
		s->has_local_slots, "settings", settings, "problems", list, "discarded", describe_loss(&s->loss));
}
