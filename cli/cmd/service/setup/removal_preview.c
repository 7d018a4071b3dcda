/* SPDX-License-Identifier: Apache-2.0 */
/* removal_preview.c: `service remove --dry-run`. */
#include <stdio.h>
#include <unistd.h>

#include "cli/supervisor/commands.h"
#include "cli/cmd/service/setup/update.h"
#include "cli/ui/out.h"
#include "cli/ui/wrap.h"

/* Returns NULL if the other servers are not affected. */
static const char *describe_effect(const struct view_service *view)
{
	if (!view->self)
		return view->name && view->candidate_count == 0 ? "the service ends for the whole cluster" : NULL;
	if (view->candidate_count == 1 && view->self->copy.is_known)
		return "this is the last copy, so the database stops and its stored value is deleted";
	if (view->candidate_count == 1)
		return "this is the last candidate, so the service ends for the whole cluster";
	if (view->self->is_holder && view->standby_count == 0)
		return "this server holds the service and no standby is ready, so it goes down";
	if (view->self->is_holder)
		return "this server holds the service, so a standby starts it next";
	if (view->self->state == REPORT_STANDBY && view->standby_count == 1)
		return "this is the last ready standby, so the service cannot fail over afterwards";
	return NULL;
}

static void print_preview(struct cli *c, json_t *r)
{
	(void)c;
	if (!json_is_true(json_object_get(r, "changed")))
		printf("Service %s is not defined on this server.\n", out_text(r, "service"));
	else
		printf("Would stop service %s on this server, and delete %s.\n", out_text(r, "service"),
			out_text(r, "file"));
	if (json_is_string(json_object_get(r, "effect")))
		wrap_print("! ", out_text(r, "effect"));
	puts("dry run: nothing was changed");
}

int removal_preview(struct cli *c, const char *service, const char *path)
{
	const char *effect = "p2posd does not answer, so the effect on the cluster is unknown";
	struct view_service view;
	bool is_changed;

	if (plan_fetch_view(c, service, &view))
		effect = describe_effect(&view);
	is_changed = access(path, F_OK) == 0 || view.self || (view.name && view.candidate_count == 0);
	view_service_deinit(&view);
	return out_result(c,
		json_pack("{s:s, s:s, s:b, s:b, s:s?}", "service", service, "file", path, "changed", is_changed,
			"dry_run", true, "effect", effect),
		CLI_OK, print_preview);
}
