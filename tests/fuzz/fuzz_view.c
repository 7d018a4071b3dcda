/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_view.c: any JSON text as a reply of the daemon. A decoder gives a reason, or a struct whose required fields are
 * set and whose strings outlive the caller's reference. */
#include <string.h>

#include "proto/view/lease.h"
#include "proto/view/node.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_decoded(int err, const struct view_error *error)
{
	CHECK(!err || error->text[0]);
	return !err;
}

static void check_service(const struct view_service *s)
{
	CHECK(s->name && s->state_name);
	CHECK(!s->self || s->self->is_self);
	CHECK(!s->holder || strcmp(s->holder->peer_id, s->holder_id) == 0);
	view_each_candidate (s, c) {
		CHECK(view_name_candidate(c) && json_is_object(c->details));
		CHECK(!c->has_unknown_state || c->state == REPORT_NOT_READY);
	}
}

static void check_status(const struct view_status *s)
{
	CHECK(s->peer_id && s->leases.online_voter_count <= s->leases.voter_count);
	CHECK(!s->failed_job_count || s->failed_jobs[0]);
	for (size_t i = 0; i < s->leases.vacant_count; i++)
		CHECK(s->leases.vacant[i]);
	for (size_t i = 0; i < s->members.count; i++)
		CHECK(view_find_member(&s->members, s->members.at[i].peer_id));
}

static void check_small_replies(const json_t *reply)
{
	struct view_service_event service_event;
	struct view_lease_event event;
	struct view_lease_value value;
	struct view_member_details details;
	struct view_health health;
	struct view_error error;
	struct view_lease lease;

	if (is_decoded(view_decode_member_details(reply, &details, &error), &error)) {
		CHECK(!details.member.is_online || !details.member.is_offline);
		view_member_details_deinit(&details);
	}
	if (is_decoded(view_decode_health(reply, &health, &error), &error))
		CHECK(health.state_name);
	if (is_decoded(view_decode_lease(reply, &lease, &error), &error))
		CHECK(lease.name);
	if (is_decoded(view_decode_lease_renewal(reply, &lease, &error), &error))
		CHECK(lease.token || lease.here != LEASES_HELD);
	if (is_decoded(view_decode_lease_event(reply, &event, &error), &error))
		CHECK(event.lease || !event.is_wanted);
	if (is_decoded(view_decode_service_event(reply, &service_event, &error), &error))
		CHECK(service_event.service || !service_event.is_reload);
	(void)is_decoded(view_decode_lease_value(reply, &value, &error), &error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *reply = json_loadb((const char *)data, size, JSON_DECODE_ANY, NULL);
	struct view_services list = {0};
	struct view_service service = {0};
	struct view_status status = {0};
	struct view_error error;
	bool has_service = is_decoded(view_decode_service(reply, &service, &error), &error);
	bool has_status = is_decoded(view_decode_status(reply, &status, &error), &error);

	(void)is_decoded(view_decode_services(reply, &list, &error), &error);
	check_small_replies(reply);
	json_decref(reply);
	if (has_service)
		check_service(&service);
	if (has_status)
		check_status(&status);
	for (size_t i = 0; i < list.count; i++)
		check_service(&list.at[i]);
	view_service_deinit(&service);
	view_status_deinit(&status);
	view_services_deinit(&list);
	return 0;
}
