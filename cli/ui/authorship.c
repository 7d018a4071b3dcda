/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/authorship.h"

#include <stdio.h>

#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/p2pos/author.h"

#define DRAINS_SHOWN_MAX 10 /* further ones are only in the table of members */

/* Prints "shop was stopped by alice on web1: new disk". Without a service, it is about the author's server. */
static bool print_line(struct cli *c, const char *service, const char *verb, const json_t *by)
{
	const struct author a = author_read_fields(by);
	struct buf text = BUF_INIT;
	char id[OUT_WHO_SIZE];
	const char *server;

	if (!a.name.len)
		return false;
	server = out_name(by, "peer_id") ? out_name(by, "peer_id") : out_who(c, by, "peer_id", id);
	(void)buf_printf(&text, "%s was %s by %s", service ? service : server, verb, out_text(by, "author"));
	if (service)
		(void)buf_printf(&text, " on %s", server);
	if (a.reason.len)
		(void)buf_printf(&text, ": %s", out_text(by, "author_reason"));
	if (c->tty)
		wrap_print("Note: ", buf_cstr(&text));
	else
		printf("Note: %s\n", buf_cstr(&text));
	buf_deinit(&text);
	return true;
}

void authorship_print_service(struct cli *c, const json_t *service)
{
	const json_t *user;
	size_t i;

	json_array_foreach (json_object_get(service, "stopped_by"), i, user)
		(void)print_line(c, out_text(service, "service"), "stopped", user);
	json_array_foreach (json_object_get(service, "paused_by"), i, user)
		(void)print_line(c, out_text(service, "service"), "paused", user);
}

void authorship_print_cluster(struct cli *c, const json_t *status, const json_t *services)
{
	const json_t *entry, *user;
	size_t i, k, shown = 0;

	json_array_foreach (json_object_get(status, "members"), i, entry)
		json_array_foreach (json_object_get(entry, "drained_by"), k, user)
			if (shown < DRAINS_SHOWN_MAX)
				shown += print_line(c, NULL, "drained", user);
	json_array_foreach (json_object_get(services, "services"), i, entry)
		authorship_print_service(c, entry);
}
