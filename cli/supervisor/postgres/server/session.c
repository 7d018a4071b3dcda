/* SPDX-License-Identifier: Apache-2.0 */
/* session.c: queries through libpq. The library is loaded on first use, so other services do not need it. */
#include <dlfcn.h>
#include <inttypes.h>
#include <libpq-fe.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/local/service_file.h"
#include "cli/supervisor/postgres/server/server.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define LIBRARY "libpq.so.5"
/* These keep the operator's settings from changing or cancelling a query. A standby rejects serializable ones. */
#define READ_OPTIONS "-csearch_path=pg_catalog -cstatement_timeout=0 -cdefault_transaction_isolation=read\\ committed"
#define OPTIONS      READ_OPTIONS " -csynchronous_commit=local"
#define REFUSAL      "refusal " /* and its number are the output of a remote query that has failed */
/* clang-format off */
#define FUNCTIONS(X) \
	X(PQclear) X(PQconnectdb) X(PQconsumeInput) X(PQerrorMessage) X(PQexec) X(PQfinish) \
	X(PQgetResult) X(PQgetvalue) X(PQisBusy) X(PQnfields) X(PQntuples) X(PQpingParams) X(PQresultStatus) \
	X(PQsendQuery) X(PQsetNoticeProcessor) X(PQsocket) X(PQstatus) X(PQencryptPasswordConn) X(PQfreemem) \
	X(PQconnectionNeedsPassword) X(PQconnectPoll) X(PQconnectStartParams) X(PQsetErrorVerbosity) X(PQreset)
/* clang-format on */
#define DECLARE(name) __typeof__(name) *(name);
#define RESOLVE(name) missing += (pq.name = (__typeof__(pq.name))dlsym(library, #name)) == NULL;

static struct {
	bool is_loaded;
	FUNCTIONS(DECLARE)
} pq;

static bool load_library(struct pg_server *s)
{
	char bundled[PATH_MAX], flaw[SERVICE_FILE_ERROR_SIZE];
	unsigned missing = 0;
	void *library = NULL;

	if (pq.is_loaded)
		return true;
	/* An older library rejects the keywords that pg_basebackup writes, so the one beside the server comes first.
	 * Root does not run code that another user can replace. */
	pg_act_as_owner(s, false);
	if (realpath(pg_path_in(s->bindir, "../lib/" LIBRARY).text, bundled) &&
		(!s->is_root || service_file_check_access(bundled, flaw) == CLI_OK))
		library = dlopen(bundled, RTLD_NOW);
	pg_act_as_owner(s, true);
	if (!library)
		library = dlopen(LIBRARY, RTLD_NOW);
	if (!library)
		return pg_fail(s, "cannot load PostgreSQL's client library: %s", dlerror());
	FUNCTIONS(RESOLVE)
	pq.is_loaded = missing == 0;
	return pq.is_loaded || pg_fail(s, LIBRARY " lacks %u of the functions that are needed", missing);
}

static void close_connection(PGconn **conn)
{
	if (*conn)
		pq.PQfinish(*conn);
	*conn = NULL;
}

void pg_forget_checkpoint(struct pg_server *s)
{
	close_connection(&s->checkpoint);
}

void pg_disconnect(struct pg_server *s)
{
	close_connection(&s->session);
	close_connection(&s->checkpoint);
}

static bool fail_with_message(struct pg_server *s, const PGconn *conn)
{
	const char *all = pq.PQerrorMessage(conn), *fatal = strstr(all, "FATAL:"), *text = fatal ? fatal : all;
	struct buf line = BUF_INIT;

	(void)text_escape(&line, bytes_of(text, strcspn(text, "\n")), PG_REASON_SIZE);
	(void)pg_fail(s, "the query failed: %s", buf_cstr(&line));
	buf_deinit(&line);
	return false;
}

/* ---- connecting ---- */

static const char *const keywords[] = {
	"host", "port", "passfile", "dbname", "application_name", "connect_timeout", "options", NULL};

struct target {
	struct pg_postmaster postmaster;
	struct pg_path passfile;
	char port[16];
	const char *values[sizeof(keywords) / sizeof(keywords[0])];
};

static bool find_target(struct pg_server *s, const char *database, const char *options, struct target *t)
{
	struct pg_postmaster m = pg_find_postmaster(s);

	*t = (struct target){m, pg_path_in(s->home, ".pgpass"), "",
		{m.host[0] ? t->postmaster.host : "localhost", t->port, t->passfile.text, database, "p2pos", "10",
			options}};
	(void)snprintf(t->port, sizeof(t->port), "%" PRIu32, m.port);
	if (!m.accepts_connections)
		return pg_fail(s, m.pid ? "PostgreSQL is starting or shutting down" : "PostgreSQL is not running");
	return load_library(s);
}

static void ignore_notice(void *arg, const char *message)
{
	(void)arg;
	(void)message;
}

/* PostgreSQL translates its messages. libpq gives the SQLSTATE of a refused connection only in a verbose one. */
static enum pg_refusal classify_refusal(const PGconn *conn)
{
	const char *message = pq.PQerrorMessage(conn);

	if (strstr(message, " 53300: "))
		return PG_REFUSAL_FULL;
	if (pq.PQconnectionNeedsPassword(conn))
		return PG_REFUSAL_LOGIN;
	if (strstr(message, " 28000: ") || strstr(message, " 28P01: "))
		return PG_REFUSAL_LOGIN;
	if (strstr(message, " 55000: ")) /* ALLOW_CONNECTIONS false */
		return PG_REFUSAL_LOGIN;
	if (strstr(message, "setlocale()")) /* it has no SQLSTATE of its own */
		return PG_REFUSAL_LOCALE;
	return PG_REFUSAL_OTHER;
}

static bool finish_connection(struct pg_server *s, PGconn *conn)
{
	PostgresPollingStatusType state = PGRES_POLLING_WRITING;
	int64_t until = cli_clock_ms() + PG_QUERY_MS;

	(void)pq.PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	while (state != PGRES_POLLING_OK) {
		struct pollfd fd = {pq.PQsocket(conn), state == PGRES_POLLING_READING ? POLLIN : POLLOUT, 0};
		int64_t left = until - cli_clock_ms();

		if (state == PGRES_POLLING_FAILED || pq.PQstatus(conn) == CONNECTION_BAD)
			return fail_with_message(s, conn);
		if (left <= 0)
			return pg_fail(s, "PostgreSQL did not accept a connection in time");
		if (poll(&fd, 1, (int)left) > 0)
			state = pq.PQconnectPoll(conn);
	}
	(void)pq.PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
	return true;
}

static PGconn *open_connection(struct pg_server *s, const char *database, const char *options)
{
	struct target t;
	PGconn *conn;

	s->refusal = PG_REFUSAL_OTHER;
	if (!find_target(s, database, options, &t))
		return NULL;
	conn = pq.PQconnectStartParams(keywords, t.values, 0);
	(void)pq.PQsetNoticeProcessor(conn, ignore_notice, NULL);
	if (!finish_connection(s, conn))
		s->refusal = classify_refusal(conn);
	else if (s->only_pid && pg_find_postmaster(s).pid != s->only_pid)
		(void)pg_fail(s, "PostgreSQL was restarted outside the service");
	else
		return conn;
	pq.PQfinish(conn);
	return NULL;
}

bool pg_connect_as_client(struct pg_server *s)
{
	close_connection(&s->session);
	s->session = open_connection(s, "postgres", READ_OPTIONS);
	return s->session != NULL;
}

bool pg_connect_to_database(struct pg_server *s, const char *database)
{
	close_connection(&s->session);
	s->session = open_connection(s, database,
		OPTIONS
		" -crole=none -cjit=off -clock_timeout=5s -csession_preload_libraries= -clocal_preload_libraries=");
	return s->session != NULL;
}

bool pg_ping(struct pg_server *s)
{
	struct target t;

	if (!find_target(s, "postgres", OPTIONS, &t))
		return false;
	return pq.PQpingParams(keywords, t.values, 0) == PQPING_OK ||
	       pg_fail(s, "PostgreSQL does not accept connections");
}

static bool await_input(const PGconn *conn, int timeout_ms)
{
	return poll(&(struct pollfd){conn ? pq.PQsocket(conn) : -1, POLLIN, 0}, 1, timeout_ms) > 0;
}

void pg_await_close(const struct pg_server *s, int fd, int other_fd, int timeout_ms)
{
	struct pollfd fds[] = {{fd, POLLIN, 0}, {other_fd, POLLIN, 0}, {s->session ? pq.PQsocket(s->session) : -1, POLLIN, 0}};

	(void)poll(fds, 3, timeout_ms);
}

/* ---- queries ---- */

/* Returns false for an error. */
static bool append_rows(struct buf *out, PGresult *take_result)
{
	ExecStatusType status = pq.PQresultStatus(take_result);

	for (int row = 0; row < pq.PQntuples(take_result); row++)
		for (int i = 0, count = pq.PQnfields(take_result); i < count; i++)
			(void)buf_printf(out, "%s%c", pq.PQgetvalue(take_result, row, i), i + 1 < count ? '|' : '\n');
	pq.PQclear(take_result);
	return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK;
}

static bool await_result(struct pg_server *s, int64_t until)
{
	while (pq.PQisBusy(s->session)) {
		int64_t left = until - cli_clock_ms();

		if (left <= 0)
			return pg_fail(s, "PostgreSQL did not answer a query in time");
		if (await_input(s->session, left > INT_MAX ? -1 : (int)left) && !pq.PQconsumeInput(s->session))
			return fail_with_message(s, s->session);
	}
	return true;
}

bool pg_query(struct pg_server *s, const char *sql, int timeout_ms)
{
	int64_t until = timeout_ms == PG_NO_TIMEOUT ? INT64_MAX : cli_clock_ms() + timeout_ms;
	bool is_sent, ok = true;

	s->refusal = PG_REFUSAL_OTHER;
	/* An idle session gets input only when the server ends it. */
	if (await_input(s->session, 0))
		close_connection(&s->session);
	if (!s->session)
		s->session = open_connection(s, "postgres", OPTIONS);
	if (!s->session)
		return false;
	is_sent = pq.PQsendQuery(s->session, sql) || fail_with_message(s, s->session);
	buf_reset(&s->output);
	while (is_sent && await_result(s, until)) {
		PGresult *result = pq.PQgetResult(s->session);

		if (!result) {
			buf_truncate(&s->output, s->output.len ? s->output.len - 1 : 0);
			return ok;
		}
		if (!append_rows(&s->output, result))
			ok = fail_with_message(s, s->session);
	}
	close_connection(&s->session);
	return false;
}

bool pg_hash_password(struct pg_server *s, const char *password)
{
	char *verifier = pq.PQencryptPasswordConn(s->session, password, "", "scram-sha-256");

	if (!verifier)
		return fail_with_message(s, s->session);
	buf_reset(&s->output);
	(void)buf_put_str(&s->output, verifier);
	pq.PQfreemem(verifier);
	return true;
}

bool pg_parse_numbers(struct pg_server *s, const char *row, uint64_t *to, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const char *end = row;

		to[i] = (uint64_t)number_next(&end); /* PostgreSQL has no unsigned types */
		if (end == row || *end != (i + 1 < count ? '|' : '\0'))
			return pg_fail(s, "cannot understand column %zu of PostgreSQL's answer", i + 1);
		row = end + 1;
	}
	return true;
}

bool pg_poll_checkpoint(struct pg_server *s)
{
	bool ok;

	if (!s->checkpoint) {
		s->checkpoint = open_connection(s, "postgres", OPTIONS);
		if (s->checkpoint && !pq.PQsendQuery(s->checkpoint, "checkpoint"))
			close_connection(&s->checkpoint);
		return false;
	}
	ok = pq.PQconsumeInput(s->checkpoint);
	if (ok && pq.PQisBusy(s->checkpoint))
		return false;
	ok = ok && append_rows(&s->output, pq.PQgetResult(s->checkpoint));
	close_connection(&s->checkpoint);
	return ok;
}

/* Only a blocking connection applies connect_timeout to each address, and only its repetition can be verbose. A message
 * from the server has two spaces after its severity. */
static enum pg_refusal classify_remote_refusal(PGconn *conn)
{
	if (pq.PQconnectionNeedsPassword(conn))
		return PG_REFUSAL_PASSWORD;
	if (pq.PQstatus(conn) == CONNECTION_OK || !strstr(pq.PQerrorMessage(conn), ":  "))
		return PG_REFUSAL_OTHER;
	(void)pq.PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	pq.PQreset(conn);
	/* If it works now, a connection has become free. */
	if (pq.PQstatus(conn) == CONNECTION_OK || classify_refusal(conn) == PG_REFUSAL_FULL)
		return PG_REFUSAL_FULL;
	return strstr(pq.PQerrorMessage(conn), " 28P01: ") ? PG_REFUSAL_PASSWORD : PG_REFUSAL_OTHER;
}

static int print_remote_rows(const char *const *argv)
{
	PGconn *conn = pq.PQconnectdb(argv[1]);
	struct buf rows = BUF_INIT;
	bool ok = pq.PQstatus(conn) == CONNECTION_OK && append_rows(&rows, pq.PQexec(conn, argv[2]));

	(void)dprintf(ok ? STDOUT_FILENO : STDERR_FILENO, "%s", ok ? buf_cstr(&rows) : pq.PQerrorMessage(conn));
	if (!ok)
		(void)dprintf(STDOUT_FILENO, REFUSAL "%d", (int)classify_remote_refusal(conn));
	buf_deinit(&rows);
	pq.PQfinish(conn);
	return !ok;
}

/* The owner chooses primary_conninfo, which can make libpq load code. So a process without privileges connects. */
bool pg_query_remote(struct pg_server *s, const char *host, uint32_t port, const char *options, const char *sql)
{
	static const char variables[] = "PGOPTIONS=" OPTIONS;
	struct buf conninfo = BUF_SECRET(0);
	bool ok = load_library(s) && pg_read_setting(s, "primary_conninfo") &&
		  (pg_conninfo_redirect(&conninfo, NULL, buf_cstr(&s->output), host, port, "p2pos") == 0 ||
			  pg_fail(s, "primary_conninfo is not a list of keyword=value pairs"));

	(void)buf_printf(&conninfo, " connect_timeout=3 dbname=postgres %s", options);
	ok = ok && pg_run(s, &(struct pg_program){(const char *[]){"the query", buf_cstr(&conninfo), sql, NULL},
				     .variables = bytes_of(variables, sizeof(variables)),
				     .function = print_remote_rows, .timeout_ms = PG_QUERY_MS});
	s->refusal = PG_REFUSAL_OTHER;
	if (!ok && strncmp(buf_cstr(&s->output), REFUSAL, strlen(REFUSAL)) == 0)
		s->refusal = (enum pg_refusal)number_first(buf_cstr(&s->output) + strlen(REFUSAL));
	buf_deinit(&conninfo);
	return ok;
}
