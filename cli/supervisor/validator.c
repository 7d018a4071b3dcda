/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/validator.h"

#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/check/host.h"
#include "proto/base/evidence.h"

#define ROUTE_IPV4 1u
#define ROUTE_IPV6 2u

_Static_assert(sizeof(struct plan_finding) < CHILD_OUTPUT_SIZE, "a finding is the output of the child");

void validator_init(struct validator *v, const struct plan *plan, const struct cli *c)
{
	*v = (struct validator){.child = CHILD_INIT, .plan = plan, .c = c, .is_suspended = true};
}

void validator_deinit(struct validator *v)
{
	child_cancel(&v->child);
}

/* ---- default routes ---- */

/* Connecting a UDP socket looks the route up, and sends nothing. No network uses these reserved addresses. The source
 * is the virtual IP, as in a reply to a client, because a routing rule may depend on it. */
static bool has_default_route(const char *virtual_ip)
{
	static const int on = 1;
	union check_address from, to;
	const socklen_t len = check_address_parse(virtual_ip, 0, &from);
	const bool is_ipv6 = from.any.sa_family == AF_INET6;
	const int fd = socket(from.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool has_route;

	if (fd < 0)
		return false;
	(void)check_address_parse(is_ipv6 ? "3fff:f00::1" : "240.0.0.1", 9, &to);
	if (setsockopt(fd, is_ipv6 ? SOL_IPV6 : SOL_IP, is_ipv6 ? IPV6_TRANSPARENT : IP_TRANSPARENT, &on, sizeof(on)) ==
		0)
		(void)bind(fd, &from.any, len);
	has_route = connect(fd, &to.any, len) == 0;
	close(fd);
	return has_route;
}

/* A route that appears while the service runs may be a part of the service, which a standby does not need. */
static void read_routes(struct validator *v, enum report_state state)
{
	uint64_t families = 0, routes = 0;

	for (size_t i = 0; i < v->plan->policy.resource_count; i++) {
		const bool is_address = v->plan->policy.resources[i].kind == POLICY_ADDRESS;
		const char *ip = is_address ? address_text(v->plan->resources[i]) : "";
		const uint64_t family = strchr(ip, ':') ? ROUTE_IPV6 : ROUTE_IPV4;

		if (!is_address || (families & family))
			continue;
		families |= family;
		if (has_default_route(ip))
			routes |= family;
	}
	if (!report_state_has_service(state))
		v->standby_routes = routes;
	v->routes = v->standby_routes & routes;
	v->lost_routes = v->standby_routes & ~routes;
	v->knows_routes = families != 0;
}

/* ---- validations ---- */

static int run_validation(const void *arg)
{
	const struct validator *v = arg;
	const struct plan_finding finding = plan_validate(v->plan, v->c);

	return write(STDOUT_FILENO, &finding, sizeof(finding)) == sizeof(finding) ? 0 : 1;
}

static bool finish_validation(struct validator *v)
{
	const struct child_result *result = &v->child.result;
	const bool is_complete = result->code == 0 && result->output_len == sizeof(struct plan_finding);
	struct plan_finding finding = {.validity = RESOURCE_CANNOT_START};
	bool is_new;

	if (is_complete)
		memcpy(&finding, result->output, sizeof(finding));
	else
		resource_format(finding.text, "the validation %s", result->reason);
	/* A package upgrade or a reload of systemd can make a single run fail. */
	if (is_complete && finding.validity != RESOURCE_VALID && !v->has_failed) {
		v->has_failed = true;
		v->due_at = process_now() + EVIDENCE_VALIDATION_RETRY_MS * NS_PER_MS;
		return false;
	}
	v->has_failed = finding.validity != RESOURCE_VALID;
	is_new = finding.validity != v->finding.validity || strcmp(finding.text, v->finding.text) != 0;
	v->finding = finding;
	v->has_result = true;
	return is_new;
}

static bool is_changing(enum report_state state)
{
	return state == REPORT_ELECTING || state == REPORT_STARTING || state == REPORT_STOPPING ||
	       state == REPORT_STUCK || state == REPORT_STOPPED;
}

bool validator_step(struct validator *v, enum report_state state)
{
	const int64_t now = process_now();

	if (is_changing(state)) {
		child_cancel(&v->child);
		v->is_suspended = true;
		return false;
	}
	if (v->is_suspended) { /* a failover that is under way gets the CPU first */
		v->is_suspended = false;
		v->due_at = now + EVIDENCE_VALIDATION_RETRY_MS * NS_PER_MS;
		if (!v->knows_routes)
			read_routes(v, state);
	}
	if (v->child.is_running)
		return child_step(&v->child) && finish_validation(v);
	if (now < v->due_at)
		return false;
	v->due_at = now + EVIDENCE_VALIDATION_INTERVAL_MS * NS_PER_MS;
	read_routes(v, state);
	child_start(
		&v->child, &(struct child_opts){
				   .function = run_validation, .arg = v, .timeout_ms = EVIDENCE_VALIDATION_TIMEOUT_MS});
	return false;
}

int64_t validator_wakeup(const struct validator *v)
{
	if (v->child.is_running)
		return v->child.fd < 0 ? 0 : v->child.wakeup;
	return v->is_suspended ? INT64_MAX : v->due_at;
}
