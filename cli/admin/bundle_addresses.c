/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/bundle_addresses.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/admin/trust.h"
#include "cli/local/edit.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/multi/maddr.h"
#include "proto/view/peer.h"

#define LOOKUPS_MAX 32 /* members whose addresses are requested; the others are left out */

static bool is_same_cluster(struct cli *c, const struct admin_bundle *b)
{
	struct key_public system;

	return trust_find_signer(c, &b->proof, &system);
}

/* The first direct address, preferably not a loopback address. NULL if there is none. */
static const char *choose_address(const json_t *addresses)
{
	const char *loopback = NULL;
	const json_t *entry;
	struct maddr addr;
	size_t i;

	json_array_foreach(addresses, i, entry) {
		const char *text = json_string_value(entry);

		if (!text || strstr(text, "/p2p") || maddr_parse(bytes_str(text), &addr))
			continue;
		if (maddr_reach(&addr) != MADDR_REACH_LOOPBACK)
			return text;
		loopback = loopback ? loopback : text;
	}
	return loopback;
}

static void add_member(struct cli *c, const struct view_member *member, const char *current, struct admin_bundle *b)
{
	const char *id = member->peer_id, *address;
	json_t *r = member->is_self ? reply_try(c, "node.addresses", NULL)
			    : reply_try(c, "member.get", json_pack("{s:s}", "peer", id));
	json_t *known = view_read_addresses(r);
	char text[BOOTSTRAP_TEXT_MAX + 1];

	/* QUIC sends from the port on which it listens, so the address in use is known to work. */
	if (current && strstr(current, "/quic-v1"))
		(void)json_array_insert_new(known, 0, json_string(current));
	address = choose_address(known);
	if (address) {
		(void)snprintf(text, sizeof(text), "%s/p2p/%s", address, id);
		(void)admin_bundle_add_address(b, bytes_str(text)); /* a full bundle has enough of them */
	}
	json_decref(r);
}

bool bundle_fetch_addresses(struct cli *c, struct admin_bundle *b)
{
	json_t *r = is_same_cluster(c, b) ? reply_try(c, "member.list", NULL) : NULL;
	struct view_members members;
	const int err = view_decode_members(r, &members, &(struct view_error){0});
	size_t lookups = 0;

	json_decref(r);
	if (err)
		return false;
	b->address_count = 0;
	for (int k = 0; k < 3; k++)
		for (size_t i = 0; i < members.count && b->address_count < BUNDLE_ADDRESSES_MAX; i++) {
			const struct view_member *m = &members.at[i];
			const bool is_in_pass[3] = {m->is_self, m->is_online && !m->is_self, m->is_offline};

			if (!m->is_non_voting && is_in_pass[k] && lookups++ < LOOKUPS_MAX)
				add_member(c, m, view_read_peer(json_array_get(members.json, i)).address, b);
		}
	view_members_deinit(&members);
	return true;
}

/* Not file_replace(), which would follow a link and adopt the owner of a file that was swapped in since the check. */
bool bundle_replace_file(const char *path, struct bytes text)
{
	struct buf fresh = BUF_INIT;
	bool is_replaced = false;

	(void)buf_printf(&fresh, "%s.%ld", path, (long)getpid());
	if (file_create(buf_cstr(&fresh), text, S_IRUSR | S_IWUSR) == 0) {
		is_replaced = rename(buf_cstr(&fresh), path) == 0;
		if (!is_replaced)
			(void)unlink(buf_cstr(&fresh));
	}
	buf_deinit(&fresh);
	return is_replaced;
}

void bundle_update_file(struct cli *c)
{
	const char *key = cli_value(c, "admin-key");
	struct buf before = BUF_SECRET(BUNDLE_TEXT_MAX), after = BUF_SECRET(0);
	struct admin_bundle b = {0};
	struct file_info info;
	char *key_path, *path;

	if (!key || key[0] != '@')
		return;
	key_path = xstrndup(key + 1, strlen(key + 1));
	path = secret_path(dirname(key_path), "admin.bundle");
	if (edit_try_lock(c, path) && file_read_nofollow(path, &before, &info) == 0 && info.owner == geteuid() &&
		(info.mode & S_IWUSR) &&
		admin_bundle_parse(buf_bytes(&before), &b) == 0 && bundle_fetch_addresses(c, &b) &&
		b.address_count > 0 && admin_bundle_print(&after, &b) == 0 && buf_put_u8(&after, '\n') == 0 &&
		!bytes_eq(buf_bytes(&before), buf_bytes(&after)))
		(void)bundle_replace_file(path, buf_bytes(&after));
	edit_unlock();
	admin_bundle_deinit(&b);
	buf_deinit(&before);
	buf_deinit(&after);
	free(key_path);
	free(path);
}
