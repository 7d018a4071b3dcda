/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/bundle_addresses.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/admin/trust.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/multi/maddr.h"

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

static void add_member(struct cli *c, const json_t *member, struct admin_bundle *b)
{
	const char *id = out_text(member, "peer_id"), *current = out_text(member, "address"), *address;
	bool is_self = strcmp(out_text(member, "state"), "self") == 0;
	json_t *r = is_self ? reply_try(c, "node.addresses", NULL)
			    : reply_try(c, "member.get", json_pack("{s:s}", "peer", id));
	json_t *known = is_self ? json_object_get(r, "announce")
				: json_object_get(json_object_get(r, "member"), "addresses");
	char text[BOOTSTRAP_TEXT_MAX + 1];

	/* QUIC sends from the port on which it listens, so the address in use is known to work. */
	if (strstr(current, "/quic-v1"))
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
	static const char *const states[] = {"self", "online", "offline"};
	json_t *r = is_same_cluster(c, b) ? reply_try(c, "member.list", NULL) : NULL;
	const json_t *member;
	size_t i, lookups = 0;

	if (!r)
		return false;
	b->address_count = 0;
	for (size_t k = 0; k < sizeof(states) / sizeof(states[0]); k++)
		json_array_foreach(json_object_get(r, "members"), i, member)
			if (b->address_count < BUNDLE_ADDRESSES_MAX && roles_is_voting(member) &&
				strcmp(out_text(member, "state"), states[k]) == 0 && lookups++ < LOOKUPS_MAX)
				add_member(c, member, b);
	json_decref(r);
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
	if (file_read_nofollow(path, &before, &info) == 0 && info.owner == geteuid() && (info.mode & S_IWUSR) &&
		admin_bundle_parse(buf_bytes(&before), &b) == 0 && bundle_fetch_addresses(c, &b) &&
		b.address_count > 0 && admin_bundle_print(&after, &b) == 0 && buf_put_u8(&after, '\n') == 0 &&
		!bytes_eq(buf_bytes(&before), buf_bytes(&after)))
		(void)bundle_replace_file(path, buf_bytes(&after));
	admin_bundle_deinit(&b);
	buf_deinit(&before);
	buf_deinit(&after);
	free(key_path);
	free(path);
}
