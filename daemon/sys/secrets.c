/* SPDX-License-Identifier: Apache-2.0 */
/* secrets.c: finds, checks, or makes the node's key. */
#include "daemon/sys/secrets.h"

#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define KEY_FILE_MODE 0600

static void hold(struct node_key *k, const struct key_pair *pair, enum node_key_source source)
{
	k->pair = sodium_malloc(sizeof(*k->pair));
	if (!k->pair) { /* no guarded pages left: ordinary memory, which is wiped all the same */
		k->pair = xmalloc(sizeof(*k->pair));
		k->is_guarded = false;
	} else {
		k->is_guarded = true;
	}
	k->is_locked = k->is_guarded && sodium_mlock(k->pair, sizeof(*k->pair)) == 0;
	*k->pair = *pair;
	key_pair_peer_id(k->pair, &k->id);
	k->source = source;
}

static int load(const struct secrets_opts *o, struct node_key *ret, char *why)
{
	enum node_key_source source;
	struct key_pair pair;
	int err = node_key_find(o, geteuid(), &pair, &source, why);

	if (!err)
		hold(ret, &pair, source);
	key_pair_deinit(&pair);
	return err;
}

static int create(const struct secrets_opts *o, struct rng *rng, struct node_key *ret, char *why)
{
	struct buf line = BUF_SECRET(0);
	char text[KEY_TEXT_SIZE], path[PATH_MAX];
	struct key_pair pair;
	int err;

	snprintf(path, sizeof(path), "%s/" NODE_KEY_FILE_NAME, o->data_dir); /* load() has checked the length */
	key_generate(rng, &pair);
	err = buf_printf(&line, "%s\n", key_private_text(&pair, text));
	mem_wipe(text, sizeof(text));
	if (!err)
		err = file_create(path, buf_bytes(&line), KEY_FILE_MODE);
	buf_deinit(&line);
	if (!err)
		hold(ret, &pair, NODE_KEY_CREATED);
	key_pair_deinit(&pair);
	if (err == P2P_ERR_EXISTS) /* somebody was faster: that one counts */
		return load(o, ret, why);
	if (err) {
		snprintf(why, SECRETS_WHY_SIZE, "cannot write %.400s: %s", path, err_text(err));
		return P2P_ERR_IO;
	}
	return 0;
}

int secrets_load_node_key(const struct secrets_opts *opts, struct rng *rng, struct node_key *ret,
	char why[SECRETS_WHY_SIZE])
{
	struct node_key fresh = {0};
	int err;

	if (sodium_init() < 0) {
		snprintf(why, SECRETS_WHY_SIZE, "libsodium initialisation failed");
		return P2P_ERR_IO;
	}
	err = load(opts, &fresh, why);
	if (err == P2P_ERR_NOT_FOUND)
		err = create(opts, rng, &fresh, why);
	if (!err)
		*ret = fresh;
	return err;
}

void node_key_deinit(struct node_key *k)
{
	if (k->pair) {
		key_pair_deinit(k->pair);
		if (k->is_guarded)
			sodium_free(k->pair);
		else
			free(k->pair);
	}
	*k = (struct node_key){0};
}

const char *node_key_source_name(enum node_key_source source)
{
	switch (source) {
	case NODE_KEY_CREDENTIAL: return "credential";
	case NODE_KEY_CONFIG: return "config";
	case NODE_KEY_FILE: return "file";
	case NODE_KEY_CREATED: return "created";
	}
	return "unknown";
}
