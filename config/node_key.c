/* SPDX-License-Identifier: Apache-2.0 */
#include "config/node_key.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/key_access.h"
#include "proto/base/err.h"
#include "proto/base/normalize.h"

#define KEY_FILE_BYTES_MAX 1024 /* a key text has under 100 */

static int fail(char *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static int fail(char *why, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(why, SECRETS_WHY_SIZE, fmt, args); /* a very long path is cut */
	va_end(args);
	return P2P_ERR_CONFIG;
}

static int parse_key(struct bytes text, const char *where, struct key_pair *ret, char *why)
{
	if (plain_word(text, &text) || key_private_parse_text(text, ret) != 0)
		return fail(why,
			"%s does not contain a valid Ed25519 node key (libp2p format, base64); p2posd never "
			"overwrites it, so restore it or move it away",
			where);
	return 0;
}

static int refuse_file(const char *path, const struct key_access *access, char *why)
{
	if (access->flaw == KEY_FOREIGN)
		return fail(why, "%s belongs to another user; run: chown $(id -un) %s", path, path);
	if (access->flaw == KEY_EXPOSED)
		return fail(why, "%s is accessible to other users; run: chmod 600 %s", path, path);
	return fail(why, "%s %s", path, access->why);
}

/* 0, P2P_ERR_NOT_FOUND, or P2P_ERR_CONFIG with `why`. */
static int load_file(
	const char *dir, const char *name, enum key_origin origin, uid_t user, struct key_pair *ret, char *why)
{
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	struct key_access access;
	char path[PATH_MAX];
	int err;

	if (snprintf(path, sizeof(path), "%s/%s", dir, name) >= PATH_MAX)
		return fail(why, "the path of %s is too long", name);
	err = key_access_read(path, origin, user, &text, &access);
	if (err == P2P_ERR_NOT_FOUND)
		return err;
	if (access.flaw != KEY_SAFE)
		err = refuse_file(path, &access, why);
	else if (err)
		err = fail(why, "cannot read %s: %s", path, err_text(err));
	if (!err)
		err = parse_key(buf_bytes(&text), path, ret, why);
	buf_deinit(&text);
	return err;
}

int node_key_find(const struct secrets_opts *o, uid_t user, struct key_pair *ret, enum node_key_source *ret_source,
	char why[SECRETS_WHY_SIZE])
{
	int err = P2P_ERR_NOT_FOUND;

	*ret_source = NODE_KEY_CREDENTIAL;
	if (o->credentials_dir && *o->credentials_dir)
		err = load_file(o->credentials_dir, NODE_KEY_CREDENTIAL_NAME, KEY_CREDENTIAL, user, ret, why);
	if (err == P2P_ERR_NOT_FOUND && o->config_key && *o->config_key) {
		*ret_source = NODE_KEY_CONFIG;
		err = parse_key(bytes_str(o->config_key), "node_private_key in the configuration", ret, why);
	}
	if (err != P2P_ERR_NOT_FOUND)
		return err;
	*ret_source = NODE_KEY_FILE;
	if (o->data_dir)
		err = load_file(o->data_dir, NODE_KEY_FILE_NAME, KEY_OWN_FILE, user, ret, why);
	return err;
}
