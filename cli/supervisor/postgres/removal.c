/* SPDX-License-Identifier: Apache-2.0 */
/* removal.c: deletes the stored value of a service that has no candidate left. */
#include "cli/rpc.h"
#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/ui/out.h"

#define CALL_MS  6000 /* the daemon gives up on a quorum after 5 s */
#define LEASE_MS 5000 /* to get the lease, which the last holder has usually released */
#define POLL_MS  100

static bool has_no_candidate(struct cli *c, const char *service)
{
	struct pg_node n = {.c = c, .service = service};
	struct view_services services = {0};
	const struct view_service *found;
	bool has_none;

	if (!pg_list_services(&n, &services))
		return false;
	found = view_find_service(&services, service);
	has_none = !found || found->candidate_count == 0;
	view_services_deinit(&services);
	return has_none;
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
		if (!has_no_candidate(c, service))
			break;
		is_deleted = call_on_lease(c, "lease.store", service);
	}
	(void)call_on_lease(c, "lease.leave", service);
	return is_deleted;
}

void postgres_delete_record(struct cli *c, const char *service)
{
	if (!has_no_candidate(c, service))
		return;
	if (delete_value(c, service))
		out_note(c, "this was the last copy, so the stored value of '%s' was deleted", service);
	else
		out_note(
			c, "warning: cannot delete the stored value; see 'Remove the service' in the guide postgresql");
}
