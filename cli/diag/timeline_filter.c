/* SPDX-License-Identifier: Apache-2.0 */
/* The options --peer and --service of `timeline`. */
#include <string.h>

#include "cli/diag/timeline.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/p2pos/metadata.h"
#include "proto/rpc/events.h"
#include "proto/service/job/job.h"

#define MEMBERS_HINT "list the members and their names: p2posctl member list"

bool timeline_has_filter(const struct cli *c)
{
	return cli_given(c, "peer") || cli_given(c, "service");
}

/* Returns how many nodes have this short host name, and selects the last of them. */
static size_t find_short_named(const json_t *nodes, const char *word, struct timeline_filter *f)
{
	const json_t *node;
	size_t i, found = 0;

	json_array_foreach (nodes, i, node)
		if (metadata_name_has_short_form(bytes_str(out_text(node, "name")), bytes_str(word)))
			found += text_copy(f->peer, sizeof(f->peer), bytes_str(out_text(node, "peer_id")));
	return found;
}

int timeline_parse_filter(struct cli *c, const json_t *nodes, struct timeline_filter *ret)
{
	const char *peer = cli_value(c, "peer");
	const json_t *node;
	struct peer_id id;
	size_t i, found = 0;

	*ret = (struct timeline_filter){.service = cli_value(c, "service")};
	if (ret->service && !lease_name_is_valid(bytes_str(ret->service)))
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

static bool is_about_peer(const json_t *e, const char *recorder, const char *peer)
{
	if (event_has(e, "kind", "state"))
		return strcmp(recorder, peer) == 0;
	return event_has(e, "peer_id", peer) || event_has(e, "previous", peer) || event_has(e, "issuer_peer_id", peer);
}

/* A node's own lease events have the name at the start of their reason. */
static bool is_about_service(const json_t *e, const char *name)
{
	const char *lease = out_text(e, "reason"), *job = job_name_of(lease);

	if (json_object_get(e, "subject"))
		return strcmp(out_text(e, "subject"), name) == 0;
	return bytes_starts(bytes_str(out_text(e, "what")), BYTES_LIT("lease_")) &&
	       (bytes_eq(bytes_of(lease, strcspn(lease, ":")), bytes_str(name)) || (job && strcmp(job, name) == 0));
}

bool timeline_passes(const struct timeline_filter *f, const json_t *event, const json_t *recorder)
{
	return (!f->peer[0] || is_about_peer(event, out_text(recorder, "peer_id"), f->peer)) &&
	       (!f->service || is_about_service(event, f->service));
}
