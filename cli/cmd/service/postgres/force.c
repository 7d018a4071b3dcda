/* SPDX-License-Identifier: Apache-2.0 */
/* force.c: `service postgres force`. */
#include "cli/supervisor/postgres/replication/force.h"

#include "cli/cmd/service/postgres/command.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"

/* The consent is for the outage that the operator sees, and only the current record identifies that. */
static bool load_outage(struct pg_node *n, char service[LEASE_NAME_SIZE])
{
	struct pg_server *s = &n->server;
	const struct view_candidate *holder;

	if (!pg_read_file(s, s->statedir, PG_SERVICE_FILE, &s->output))
		return pg_fail(s, "no service has used %s yet; add the service on this server first", s->datadir);
	(void)text_copy(service, LEASE_NAME_SIZE, buf_bytes(&s->output));
	n->service = service;
	if (!pg_load_record(n))
		return pg_fail(s, "cannot read the last primary, which needs p2posd and a quorum: %s", s->error);
	holder = pg_load_view(n) ? n->view.holder : NULL;
	if (!holder || !holder->is_online || holder->state != REPORT_RUNNING)
		return true;
	if (holder->is_self && n->view.is_paused) /* it may have been restored */
		return true;
	if (!n->last || n->last->is_stopped)
		return true;
	return pg_fail(s, "'%s' has a primary on %s; move the service, or adopt this copy", service,
		view_name_candidate(holder));
}

int postgres_force(struct cli *c, const char *datadir)
{
	struct pg_node n = {.c = c};
	struct pg_server *s = &n.server;
	char service[LEASE_NAME_SIZE];
	bool asked, ok;

	if (!c->yes && !out_confirm(c, "Commits that this copy lacks will be lost on every server. Continue?", &asked))
		return out_fail(c, asked ? CLI_FAILED : CLI_USAGE, NULL,
			asked ? "cancelled"
			      : "commits that this copy lacks would be lost on every server; confirm with --yes");
	ok = pg_server_open(s, datadir) && pg_create_statedir(s) && load_outage(&n, service) && pg_give_force(&n);
	pg_server_close(s);
	view_service_deinit(&n.view);
	if (!ok)
		return out_fail(c, CLI_FAILED, NULL, "%s", s->error);
	out_note(c, "%s may be promoted even if it lacks data, until the service has a primary or %d minutes are over",
		s->datadir, PG_FORCE_MINUTES);
	return CLI_OK;
}
