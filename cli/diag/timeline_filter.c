/* SPDX-License-Identifier: Apache-2.0 */
/* The options --peer and --service of `timeline`. */
#include <string.h>

#include "cli/diag/timeline.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/diagnose/timeline_filter.h"
#include "proto/lease/wire.h"
#include "proto/p2pos/metadata.h"
#include "proto/rpc/events.h"

#define MEMBERS_HINT "list the members and their names: p2posctl member list"

bool timeline_has_filter(const struct cli *c)
{
	return cli_given(c, "peer") || cli_given(c, "service");
}

/* Returns how many nodes have this short host name, and selects the last of them. */
static size_t find_short_named(const json_t *nodes, const char *word, struct history_filter *f)
{
	const json_t *node;
	size_t i, found = 0;

	json_array_foreach (nodes, i, node)
		if (metadata_name_has_short_form(bytes_str(out_text(node, "name")), bytes_str(word)))
			found += text_copy(f->peer, sizeof(f->peer), bytes_str(out_text(node, "peer_id")));
	return found;
}

int timeline_parse_filter(struct cli *c, const json_t *nodes, struct history_filter *ret)
{
	const char *peer = cli_value(c, "peer"), *service = cli_value(c, "service");
	const json_t *node;
	struct peer_id id;
	size_t i, found = 0;

	*ret = (struct history_filter){0};
	if (service && !(lease_name_is_valid(bytes_str(service)) &&
			       text_copy(ret->service, sizeof(ret->service), bytes_str(service))))
		return out_fail(c, CLI_USAGE, "list the services: p2posctl service list",
			"--service must be the name of a service, lease or job");
	if (!peer)
		return 0;
	json_array_foreach (nodes, i, node)
		if (event_has(node, "peer_id", peer))
			found += text_copy(ret->peer, sizeof(ret->peer), bytes_str(out_text(node, "peer_id")));
	if (found == 0)
		found = find_short_named(nodes, peer, ret);
	if (found == 0 && peer_id_parse(bytes_str(peer), &id) == 0)
		(void)peer_id_text(&id, ret->peer);
	else if (found != 1)
		return out_fail(c, CLI_FAILED, MEMBERS_HINT, "--peer: '%s' matches %s; a full peer id always works",
			peer, found ? "several nodes" : "no node");
	return 0;
}

bool timeline_passes(const struct history_filter *f, const json_t *event, const json_t *recorder)
{
	if (strcmp(out_text(event, "kind"), "presence") == 0)
		return timeline_filter_passes(
			f, out_text(event, "what"), out_text(event, "peer_id"), out_text(event, "reason"));
	if (strcmp(out_text(event, "kind"), "snapshot") == 0)
		return timeline_filter_passes(f, "", out_text(event, "issuer_peer_id"), "");
	return timeline_filter_passes(f, "", out_text(recorder, "peer_id"), "");
}
