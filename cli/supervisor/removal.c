/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/removal.h"

#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/reply.h"
#include "cli/supervisor/plan.h"
#include "cli/supervisor/systemctl.h"
#include "cli/supervisor/resource/unit/unit.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"

#define POLL_MS    500
#define SETTLE_MS  5000   /* for a daemon that has lost its database to learn of the services */
#define RELEASE_MS 300000 /* for the reload of systemd; after that, the next reload applies the release */

/* Does another server have a resource that `keep` lacks? `keep` is NULL if the service was removed here. */
static bool has_more_elsewhere(const struct view_service *view, const struct definition *keep)
{
	char loss[RESOURCE_LIST_LOSS_SIZE];
	struct buf summary = BUF_INIT;
	struct resource_list own;
	bool has_more = false;

	if (keep)
		definition_put_summary(&summary, keep);
	own = resource_list_parse(buf_cstr(&summary), NULL);
	view_each_candidate (view, other) {
		if (other->is_self)
			continue;
		if (!own.is_complete || !other->resources.keys.is_complete)
			has_more = true;
		else if (resource_list_describe_loss(&other->resources.keys, other->summary, &own, loss))
			has_more = true;
	}
	resource_list_deinit(&own);
	buf_deinit(&summary);
	return has_more;
}

/* ---- units that were taken out of a service ---- */

static bool may_release(const struct plan *p, const struct view_service *view)
{
	if (view->is_catching_up) /* it may not know all candidates */
		return false;
	return !has_more_elsewhere(view, &p->definition);
}

static int release_units(const void *plan)
{
	const struct plan *p = plan;

	unit_unbind(p->name, &p->definition);
	return 0;
}

void removal_begin(struct removal *r, const struct plan *p, const struct view_service *view)
{
	if (!p->context.is_installed)
		return;
	if (may_release(p, view))
		(void)release_units(p);
	else
		r->is_pending = unit_is_bound(p->name);
}

void removal_note_view(struct removal *r, const struct plan *p, const struct view_service *view)
{
	if (!r->is_pending || !may_release(p, view))
		return;
	r->is_pending = false;
	child_start(&r->child, &(struct child_opts){.function = release_units, .arg = p, .timeout_ms = RELEASE_MS});
}

/* ---- a removed service ---- */

enum presence { PRESENCE_UNKNOWN, PRESENCE_LISTED, PRESENCE_ABSENT }; /* on other servers */

static enum presence fetch_presence(struct cli *c)
{
	struct view_service view;
	enum presence presence = PRESENCE_UNKNOWN;

	if (plan_fetch_view(c, c->argv[0], &view))
		presence = has_more_elsewhere(&view, NULL) ? PRESENCE_LISTED : PRESENCE_ABSENT;
	view_service_deinit(&view);
	return presence;
}

static bool is_healthy(struct cli *c)
{
	json_t *reply = reply_try(c, "node.health", NULL);
	struct view_health health;
	struct view_error error;
	const bool has_quorum =
		reply && view_decode_health(reply, &health, &error) == 0 && health.state == VIEW_NODE_HEALTHY;

	json_decref(reply);
	return has_quorum;
}

void removal_delete_marker(const char *service)
{
	char path[PATH_MAX];

	(void)unlink(service_file_name_marker(service, path));
}

int removal_finish(struct cli *c, const char *unit, bool *ret_is_guarded)
{
	const char *service = c->argv[0];
	char path[PATH_MAX];
	int err;

	*ret_is_guarded = !cli_given(c, "force") && unit_is_bound(service) && fetch_presence(c) != PRESENCE_ABSENT;
	if (!*ret_is_guarded) {
		unit_unbind(service, NULL);
		removal_delete_marker(service);
		return 0;
	}
	err = file_replace(service_file_name_marker(service, path), BYTES_NONE, 0644);
	if (err)
		return out_fail(c, CLI_CANTCREAT, NULL, "cannot write %s: %s", path, err_text(err));
	return run_systemctl(c, "enable", unit, "--now");
}

void removal_wait(struct cli *c, const struct notifier *n)
{
	const char *service = c->argv[0];
	int64_t informed_at_ms = cli_clock_ms() + SETTLE_MS; /* from then on, an absent service has ended */
	char unit[RESOURCE_TEXT_SIZE];

	c->wait_ms = 0; /* a wait for the daemon would outlast the watchdog */
	notifier_set_status(n, "removed; its units cannot start until the service is removed on every server");
	for (;; cli_pause_ms(POLL_MS)) {
		const enum presence presence = fetch_presence(c);

		notifier_send(n, "READY=1\nWATCHDOG=1");
		if (!service_file_is_removed(service))
			return;
		if (presence == PRESENCE_LISTED)
			informed_at_ms = 0;
		else if (presence == PRESENCE_UNKNOWN || !is_healthy(c))
			informed_at_ms = cli_clock_ms() + SETTLE_MS;
		else if (cli_clock_ms() >= informed_at_ms)
			break;
	}
	resource_format(unit, "p2pos-service@%s.service", service);
	unit_unbind(service, NULL);
	removal_delete_marker(service);
	(void)try_systemctl("disable", unit, NULL);
	(void)try_systemctl("stop", unit, "--no-block");
}
