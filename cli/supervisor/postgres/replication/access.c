/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/access.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/identity.h"
#include "cli/supervisor/postgres/checks/inspect.h"

#define REWIND_MS    30000 /* between two attempts that also connect as pg_rewind does */
#define INTERVAL_MS  5000 /* after a failure, the next step tries again */
#define TIMEOUT_MS   (6 * PG_QUERY_MS) /* for the six programs of try_connection() */
#define FAILURES_MIN 2  /* a single failure may be a restart that the standby has not reported yet */
#define NAME_LEN_MAX 44 /* of a node in the reason; a longer name is cut */

enum outcome {
	REACHABLE,
	UNREACHABLE,
	WRONG_PASSWORD,
	NO_FREE_SENDER,
	NO_FREE_SESSION,
	NO_REWIND_LOGIN,
	NO_REWIND_GRANT,
	NOT_TRIED
};

struct target {
	struct pg_server *server;
	const char *host;
	uint32_t port;
	bool tries_rewind;
	const struct pg_name *name; /* the copy that must answer, if an operator has named the host; or NULL */
};

bool pg_read_other_status(const struct view_candidate *candidate, struct pg_status *ret)
{
	if (candidate->is_self)
		return false;
	if (!candidate->is_online)
		return false;
	if (candidate->state == REPORT_STOPPED)
		return false;
	return pg_status_decode(view_find_detail(candidate, PG_STATUS_KEY), ret);
}

static enum outcome try_rewind(const struct target *t)
{
	if (!pg_query_remote(t->server, t->host, t->port, "", PG_REWIND_QUERY)) {
		(void)dprintf(STDOUT_FILENO, "%s", t->server->error);
		return t->server->refusal == PG_REFUSAL_FULL ? NO_FREE_SESSION : NO_REWIND_LOGIN;
	}
	if (strcmp(buf_cstr(&t->server->output), "t") != 0)
		return NO_REWIND_GRANT;
	if (!t->name || pg_has_remote_identity(t->server, t->host, t->port, t->name))
		return REACHABLE;
	(void)dprintf(STDOUT_FILENO, "%s", t->server->error);
	return UNREACHABLE;
}

/* Runs in the child, which has none of the caller's descriptors and so must not use the server's session. */
static int try_connection(const void *arg)
{
	const struct target *t = arg;

	if (pg_query_remote(t->server, t->host, t->port, "replication=true", "IDENTIFY_SYSTEM"))
		return t->tries_rewind ? (int)try_rewind(t) : REACHABLE;
	(void)dprintf(STDOUT_FILENO, "%s", t->server->error);
	if (t->server->refusal == PG_REFUSAL_FULL)
		return NO_FREE_SENDER;
	if (t->server->refusal == PG_REFUSAL_PASSWORD)
		return WRONG_PASSWORD;
	/* An error in the local configuration files says nothing about the standby. */
	return pg_read_setting(t->server, "primary_conninfo") ? UNREACHABLE : NOT_TRIED;
}

/* Takes a free entry for a new name. Returns NULL if there is none. */
static struct pg_access_probe *find_probe(struct pg_access *a, const struct pg_name *name)
{
	struct pg_access_probe *unused = NULL;

	for (struct pg_access_probe *p = a->probes; p < a->probes + PG_ACCESS_PROBES_MAX; p++) {
		if (strcmp(p->name.text, name->text) == 0)
			return p;
		if (!p->name.text[0])
			unused = p;
	}
	if (unused)
		*unused = (struct pg_access_probe){.name = *name, .child = CHILD_INIT};
	return unused;
}

static void note_outcome(struct pg_access_probe *p, const char *node)
{
	int outcome = p->child.result.code;

	if (outcome != p->outcome)
		p->failures = 0;
	p->outcome = outcome;
	if (outcome == REACHABLE && p->tries_rewind)
		p->rewind_due_ms = cli_clock_ms() + REWIND_MS;
	if (outcome != UNREACHABLE && outcome != WRONG_PASSWORD)
		p->due_ms = cli_clock_ms() + INTERVAL_MS;
	if (outcome == REACHABLE || ++p->failures != FAILURES_MIN)
		return;
	if (outcome == UNREACHABLE || outcome == WRONG_PASSWORD || outcome == NO_FREE_SENDER)
		(void)dprintf(STDERR_FILENO, "cannot open a replication connection to the %s %s: %s\n",
			p->role == PG_STATUS_PRIMARY ? "primary" : "standby", node, p->child.result.output);
	if (outcome == NO_REWIND_LOGIN || outcome == NO_FREE_SESSION)
		(void)dprintf(STDERR_FILENO, "pg_rewind could not connect to %s: %s\n", node, p->child.result.output);
}

static void step_probe(struct pg_access_probe *p, struct target *t, const char *node)
{
	if (child_step(&p->child))
		note_outcome(p, node);
	if (p->child.is_running || cli_clock_ms() < p->due_ms)
		return;
	t->tries_rewind = p->tries_rewind = cli_clock_ms() >= p->rewind_due_ms;
	child_start(&p->child, &(struct child_opts){.function = try_connection, .arg = t, .timeout_ms = TIMEOUT_MS});
}

void pg_access_init(struct pg_access *a)
{
	for (size_t i = 0; i < PG_ACCESS_PROBES_MAX; i++)
		a->probes[i] = (struct pg_access_probe){.child = CHILD_INIT};
}

void pg_access_step(struct pg_access *a, struct pg_node *n, struct pg_status *status)
{
	bool is_admitted = false;

	status->unreachable_count = 0;
	a->unmet = 0;
	view_each_candidate (&n->view, candidate) {
		const char *peer_id = candidate->peer_id;
		struct pg_name name = pg_name_of_peer(peer_id);
		const char *named = pg_find_named_address(candidate);
		const char *host = named ? named : pg_find_address(n, &name);
		struct pg_access_probe *p;
		struct pg_status other;

		if (!host || !pg_read_other_status(candidate, &other))
			continue;
		if (other.role != PG_STATUS_STANDBY && other.role != PG_STATUS_PRIMARY)
			continue;
		if (other.port == 0)
			continue;
		p = find_probe(a, &name);
		if (!p)
			continue;
		p->is_wanted = true;
		if (p->role != other.role)
			p->failures = 0;
		p->role = other.role;
		step_probe(p, &(struct target){&n->server, host, other.port, false, named ? &name : NULL},
			view_name_candidate(candidate));
		is_admitted |= p->outcome == REACHABLE;
		if (p->failures < FAILURES_MIN)
			continue;
		if (p->outcome == NO_FREE_SENDER || p->outcome == NO_FREE_SESSION)
			a->unmet |= PG_BIT(PG_NEED_CONNECTIONS);
		if (p->outcome == WRONG_PASSWORD)
			a->unmet |= PG_BIT(PG_NEED_PASSWORD);
		if (p->outcome == UNREACHABLE || p->outcome == WRONG_PASSWORD || p->outcome == NO_FREE_SENDER)
			pg_status_add_unreachable(status, peer_id);
		if (p->outcome == NO_REWIND_LOGIN)
			a->unmet |= PG_BIT(PG_NEED_REWIND_LOGIN);
		if (p->outcome == NO_REWIND_GRANT)
			a->unmet |= PG_BIT(PG_NEED_REWIND_GRANT);
	}
	if (is_admitted) /* so the refusal is due to the other copy's rule */
		a->unmet &= ~PG_BIT(PG_NEED_PASSWORD);
	/* A copy that has stopped starts without failures when it returns. */
	for (struct pg_access_probe *p = a->probes; p < a->probes + PG_ACCESS_PROBES_MAX; p++) {
		if (!p->is_wanted) {
			child_cancel(&p->child);
			p->name.text[0] = '\0';
		}
		p->is_wanted = false;
	}
}

/* Roles are replicated, so a wrong password is the fault of the standby that has it. It keeps another standby from
 * being ready only if too few copies could then acknowledge commits. */
static bool can_do_without(const struct pg_node *n, const struct pg_status *refused)
{
	size_t followers = n->view.candidate_count - 1;
	struct pg_status other;

	if (refused->role == PG_STATUS_PRIMARY)
		return false;
	if (n->view.holder == n->view.self)
		return true;
	view_each_candidate (&n->view, candidate)
		followers -= pg_read_other_status(candidate, &other) && (other.checks.unmet & PG_BIT(PG_NEED_PASSWORD));
	return n->last && followers >= n->last->quorum;
}

uint64_t pg_access_find_failure(const struct pg_node *n, struct pg_reason *ret)
{
	view_each_candidate (&n->view, candidate) {
		struct pg_status other;
		bool is_full;

		if (!pg_read_other_status(candidate, &other))
			continue;
		if (!pg_status_is_unreachable(&other, n->view.self->peer_id))
			continue;
		if (other.checks.unmet & PG_BIT(PG_NEED_PASSWORD)) {
			if (can_do_without(n, &other))
				continue;
			(void)snprintf(ret->text, sizeof(ret->text), "%.*s has the wrong replication password",
				NAME_LEN_MAX, view_name_candidate(candidate));
			return PG_BIT(PG_NEED_REPLICATION);
		}
		is_full = other.checks.unmet & PG_BIT(PG_NEED_CONNECTIONS);
		(void)snprintf(ret->text, sizeof(ret->text), "%.*s cannot replicate from this copy; check %s",
			NAME_LEN_MAX, view_name_candidate(candidate),
			is_full ? "max_wal_senders" : "listen_addresses, pg_hba.conf and the firewall");
		return PG_BIT(is_full ? PG_NEED_FREE_SENDER : PG_NEED_REPLICATION);
	}
	return 0;
}
