/* SPDX-License-Identifier: Apache-2.0 */
/* removal.c: deletes the stored value of a service that has no candidate left. */
#include "cli/rpc.h"
#include "cli/supervisor/postgres/replication/node.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/ui/out.h"

#define CALL_MS  6000 /* the daemon gives up on a quorum after 5 s */
#define LEASE_MS 5000 /* to get the lease, which the last holder has usually released */
#define POLL_MS  100

/* False also if p2posd does not answer. */
static bool has_other_candidate(struct cli *c, const char *service)
{
	struct pg_node n = {.c = c, .service = service};
	struct view_services services = {0};
	const struct view_service *found;
	bool has_other;

	if (!pg_list_services(&n, &services))
		return false;
	found = view_find_service(&services, service);
	has_other = found && found->candidate_count > (found->self ? 1U : 0U);
	view_services_deinit(&services);
	return has_other;
}

static bool call_on_lease(struct cli *c, const char *method, const char *lease)
{
	json_t *reply = NULL;
	char reason[32];
	int code = rpc_try(c, method, json_pack("{s:s}", "lease", lease), CALL_MS, &reply, reason);

	json_decref(reply);
	return code == 0;
}

/* Only the holder of the lease can store, so the value of a running primary is never deleted. */
static bool delete_value(struct cli *c, const char *service)
{
	int64_t until = cli_clock_ms() + LEASE_MS;
	bool is_deleted = false;

	if (!call_on_lease(c, "lease.take", service))
		return false;
	while (!is_deleted && cli_clock_ms() < until) {
		cli_pause_ms(POLL_MS);
		if (has_other_candidate(c, service))
			break;
		is_deleted = call_on_lease(c, "lease.store", service);
	}
	(void)call_on_lease(c, "lease.leave", service);
	return is_deleted;
}

static int refuse_removal(struct cli *c, const char *service, const char *state)
{
	return out_fail(c, CLI_TEMPFAIL, NULL,
		"%s: the stored value of '%s' must go with its last copy, which needs p2posd and a quorum; repeat "
		"this command then, or leave the value with --yes",
		state, service);
}

int postgres_check_removal(struct cli *c, const char *service)
{
	if (c->yes || has_other_candidate(c, service) || call_on_lease(c, "lease.value", service))
		return CLI_OK;
	return refuse_removal(c, service, "nothing was changed");
}

int postgres_delete_record(struct cli *c, const char *service)
{
	if (has_other_candidate(c, service))
		return CLI_OK;
	if (delete_value(c, service))
		out_note(c, "this was the last copy, so the stored value of '%s' was deleted", service);
	else if (c->yes)
		out_note(
			c, "warning: cannot delete the stored value; see 'Remove the service' in the guide postgresql");
	else
		return refuse_removal(c, service, "the service is stopped, but still defined");
	return CLI_OK;
}
