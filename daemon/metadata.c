/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.c: publishes this node's metadata to the members: name, tags, version, the drain and leave flags, its
 * system keys, and the results of its self-checks. */
#include <string.h>
#include <unistd.h>

#include "daemon/node_private.h"
#include "proto/base/text.h"
#include "proto/p2pos/versions.h"

/* Appends the characters of `text` that are valid in a name: letters, digits, '.', '_' and '-'. */
static void append_to_name(char name[NODE_NAME_SIZE], const char *text)
{
	size_t len = strlen(name);

	for (; *text && len + 1 < NODE_NAME_SIZE; text++) {
		name[len] = *text;
		name[len + 1] = '\0';
		if (metadata_name_is_valid(bytes_str(name)))
			len++;
	}
	name[len] = '\0';
}

/* The default name is the host name. A host can run several user nodes, so those add the name of their directory. */
static void make_default_name(const struct node *n, char name[NODE_NAME_SIZE])
{
	char host[256] = "", dir[256];
	size_t len = strlen(n->paths.data_dir);

	(void)gethostname(host, sizeof(host) - 1); /* on failure, only the directory is used */
	append_to_name(name, host);
	if (n->paths.is_system)
		return;
	while (len > 0 && n->paths.data_dir[len - 1] == '/')
		len--;
	(void)text_copy(dir, sizeof(dir), bytes_of(n->paths.data_dir, len)); /* truncation is fine */
	if (name[0])
		append_to_name(name, "-");
	append_to_name(name, strrchr(dir, '/') ? strrchr(dir, '/') + 1 : dir);
}

bool node_set_leaving(struct node *n, bool on)
{
	if (n->leaves == on)
		return false;
	n->leaves = on;
	node_publish_metadata(n);
	return true;
}

static void on_republish(void *arg)
{
	node_publish_metadata(arg);
}

void node_publish_metadata_soon(struct node *n)
{
	if (n->face.is_stopping)
		return;
	n->describe.run = on_republish;
	n->describe.arg = n;
	loop_at_turn_end(n->loop, &n->describe);
}

void node_note_removed(struct node *n)
{
	if (!n->leaves)
		return;
	n->leaves = false;
	node_publish_metadata_soon(n);
}

void node_publish_metadata(struct node *n)
{
	const struct config_tags *tags = &n->config->node.tags;
	const char *granted = description_get_name(core_description(n->core), &n->key.id);
	struct metadata meta = {.version = BYTES_LIT(P2POS_VERSION), .leaves = n->leaves,
		.drained_sec = wall_is_zero(n->drain.since) ? 0 : n->drain.since.sec};
	char name[NODE_NAME_SIZE] = "";
	struct store_figures disk;
	bool is_renamed;

	store_figures(n->store, &disk);
	meta.drained_by = bytes_str(meta.drained_sec ? n->face.drain_users.text : n->face.undrained_by);
	meta.protocol = CLUSTER_PROTOCOL_VERSION;
	meta.slow_sync_ms = disk.slow_sync_ms;
	meta.cannot_vote = disk.is_disk_full || !self_check_allows_vote(self_checker_result(n->checker));
	meta.start_obstacle = self_checker_result(n->checker)->obstacle;
	features_call(&n->face, describe, &meta);
	meta.system_keys = system_keys_encode(&n->config->system_keys);
	if (granted)
		(void)text_copy(name, sizeof(name), bytes_str(granted)); /* a valid name fits */
	else if (*n->config->node.name)
		(void)text_copy(name, sizeof(name), bytes_str(n->config->node.name)); /* both have the same size */
	else if (!n->config->proxy.settings.hides_addresses) /* a host name such as ip-10-0-0-7 is an address */
		make_default_name(n, name);
	is_renamed = n->name[0] && strcmp(n->name, name) != 0;
	memcpy(n->name, name, sizeof(n->name));
	meta.name = bytes_str(n->name);
	for (; meta.tag_count < tags->count; meta.tag_count++)
		meta.tags[meta.tag_count] = (struct metadata_tag){bytes_str(tags->at[meta.tag_count].key),
			bytes_str(tags->at[meta.tag_count].value)};
	drive_describe(n->drive, &meta);
	if (is_renamed && n->invites)
		invite_drive_present_again(n->invites);
}
