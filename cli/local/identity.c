/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/identity.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "config/key_access.h"
#include "config/key_record.h"
#include "config/new_key.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define FLOOR_BYTES_MAX 4096 /* a larger file counts as written */

/* ---- the key ---- */

/* systemd passes the key to the service from the first of these directories that has it. */
static const char *find_credentials_dir(const struct place *p)
{
	static const char *const stores[] = {
		"/etc/credstore", "/run/credstore", "/usr/local/lib/credstore", "/usr/lib/credstore"};
	const char *given = getenv("CREDENTIALS_DIRECTORY");
	char path[64];

	for (size_t i = 0; !given && p && p->is_system && i < sizeof(stores) / sizeof(stores[0]); i++) {
		(void)snprintf(path, sizeof(path), "%s/" NODE_KEY_CREDENTIAL_NAME, stores[i]);
		if (access(path, F_OK) == 0)
			return stores[i];
	}
	return given;
}

static int find_key_as_owner(const struct place *p, struct secrets_opts opts, struct key_pair *ret,
	enum node_key_source *ret_source, char why[SECRETS_WHY_SIZE])
{
	uid_t user = geteuid();
	struct stat st;

	/* Only root and the node's user can judge the key in its directory. */
	if (p && access(p->dir, W_OK) == 0 && stat(p->dir, &st) == 0) {
		opts.data_dir = p->dir;
		user = user == 0 ? st.st_uid : user;
	}
	return node_key_find(&opts, user, ret, ret_source, why);
}

int identity_find_key(const struct place *p, const char *config_key, struct key_pair *ret,
	enum node_key_source *ret_source, char why[SECRETS_WHY_SIZE])
{
	return find_key_as_owner(
		p, (struct secrets_opts){find_credentials_dir(p), config_key, NULL}, ret, ret_source, why);
}

static const char *get_config_key(const json_t *config)
{
	return json_string_value(json_object_get(config, "node_private_key"));
}

int identity_find_peer(struct cli *c, const struct place *p, struct peer_id *ret, enum node_key_source *ret_source)
{
	char why[SECRETS_WHY_SIZE];
	struct key_pair key;
	json_t *config;
	const int code = place_read_config(c, p, &config);

	*ret = PEER_ID_NONE;
	if (identity_find_key(p, get_config_key(config), &key, ret_source, why) == 0)
		key_pair_peer_id(&key, ret);
	key_pair_deinit(&key);
	json_decref(config);
	return code;
}

bool identity_runs_with_credential(const struct place *p)
{
	return p->is_system && access(IDENTITY_CREDENTIALS_DIR "/" NODE_KEY_CREDENTIAL_NAME, F_OK) == 0;
}

static struct peer_id find_peer_with(const struct place *p, struct secrets_opts opts)
{
	char why[SECRETS_WHY_SIZE];
	struct peer_id found = PEER_ID_NONE;
	enum node_key_source source;
	struct key_pair key;

	if (find_key_as_owner(p, opts, &key, &source, why) == 0)
		key_pair_peer_id(&key, &found);
	key_pair_deinit(&key);
	return found;
}

bool identity_is_in_key_file(const struct place *p, const struct peer_id *id)
{
	const struct peer_id found = find_peer_with(p, (struct secrets_opts){0});

	return !peer_id_is_none(&found) && peer_id_eq(&found, id);
}

int identity_require_peer(struct cli *c, const struct place *p, const struct peer_id *id)
{
	const struct secrets_opts opts = {find_credentials_dir(p), NULL, NULL};
	const struct peer_id found = find_peer_with(NULL, opts);

	if (peer_id_is_none(&found) || peer_id_eq(&found, id))
		return 0;
	return out_fail(c, CLI_CONFIG, NULL,
		"p2posd would run with the key of another node, from %s/" NODE_KEY_CREDENTIAL_NAME "; move that away",
		opts.credentials_dir);
}

int identity_move_key(struct cli *c, const struct place *p, const char *config_key)
{
	const struct peer_id id = find_peer_with(NULL, (struct secrets_opts){NULL, config_key, NULL});
	const struct peer_id next = find_peer_with(p, (struct secrets_opts){find_credentials_dir(p), NULL, NULL});
	int code;

	if (peer_id_eq(&id, &next))
		return 0;
	code = secret_create_line(c, p->node_key, config_key);
	if (!code)
		out_note(c, "the node key is now in %s", p->node_key);
	return code ? code : place_hand_over(c, p, p->node_key);
}

int identity_keep_key(struct cli *c, const struct place *p, struct key_pair *ret)
{
	char why[SECRETS_WHY_SIZE];
	enum node_key_source source;
	struct peer_id id;
	json_t *config;
	int err, code = place_read_config(c, p, &config);

	if (code)
		return code;
	err = identity_find_key(p, get_config_key(config), ret, &source, why);
	json_decref(config);
	if (source != NODE_KEY_FILE)
		return err ? out_fail(c, CLI_CONFIG, NULL, "%s", why) : 0;
	code = err ? secret_keep_key(c, p->node_key, ret) : 0;
	if (!code && err == P2P_ERR_NOT_FOUND) {
		key_pair_peer_id(ret, &id);
		new_key_mark(p->dir, &id);
	}
	/* The run that created the key may have ended before it handed it over. */
	return code ? code : place_hand_over(c, p, p->node_key);
}

/* ---- the cluster ---- */

struct cluster_identity identity_get_cluster(const json_t *config)
{
	struct cluster_identity cluster = {.is_set = json_string_length(json_object_get(config, "system_pubkey")) > 0};

	(void)text_copy(cluster.id, sizeof(cluster.id), bytes_str(out_text(config, "cluster_id")));
	if (system_keys_parse(bytes_str(out_text(config, "system_pubkey")), &cluster.keys) != 0)
		cluster.keys.count = 0;
	return cluster;
}

bool identity_is_cluster(
	const struct place *p, const struct cluster_identity *cluster, const char *id, const struct key_public *key)
{
	return strcmp(cluster->id, id) == 0 && key_record_is_related(p->dir, &cluster->keys, key);
}

int identity_refuse_cluster(struct cli *c, const struct place *p)
{
	return out_fail(c, CLI_CANTCREAT,
		"nothing was changed; to start over, stop p2posd, move that file away and repeat this command",
		"%s already belongs to a node of another cluster, which counts on that node until an admin removes it",
		p->config);
}

int identity_check_cluster(
	struct cli *c, const struct place *p, const char *id, const struct key_public *key, bool *ret_is_set_up)
{
	json_t *config;
	const int code = place_read_config(c, p, &config);
	const struct cluster_identity cluster = identity_get_cluster(config);

	json_decref(config);
	*ret_is_set_up = identity_is_cluster(p, &cluster, id, key);
	return cluster.is_set && !*ret_is_set_up ? identity_refuse_cluster(c, p) : code;
}

/* p2posd fills the floor file with zeros, and writes to it when it accepts a snapshot. */
bool identity_has_had_membership(const struct place *p)
{
	char *path = secret_path(p->dir, "p2pos.floor");
	struct buf floor = BUF_WITH_MAX(FLOOR_BYTES_MAX);
	const int err = file_read(path, &floor, NULL);
	bool has_had = err && err != P2P_ERR_NOT_FOUND;

	for (size_t i = 0; i < floor.len; i++)
		has_had |= floor.data[i] != 0;
	buf_deinit(&floor);
	free(path);
	return has_had;
}

/* Another cluster would grant their leases anew, while the former one still runs them. */
static int refuse_services(struct cli *c)
{
	glob_t found;
	int code = 0;

	if (glob(CLI_SERVICES_DEFAULT "/*.json", 0, NULL, &found) == 0)
		code = out_fail(c, CLI_CANTCREAT, "remove each service first: p2posctl service remove NAME",
			"%s is a service of this server's former cluster, and could run twice", found.gl_pathv[0]);
	globfree(&found);
	return code;
}

static int withdraw_setup(struct cli *c, const struct place *p)
{
	char *invitation = secret_path(p->dir, PLACE_INVITATION), *marker = secret_path(p->dir, SETUP_MARKER);
	char *database = secret_path(p->dir, "p2pos.db");
	const bool has_had_membership = identity_has_had_membership(p);
	const bool needs_marker = (has_had_membership || access(database, F_OK) == 0) && access(marker, F_OK) != 0;
	int code = 0;

	if ((unlink(p->first_snapshot) != 0 && errno != ENOENT) || (unlink(invitation) != 0 && errno != ENOENT) ||
		(needs_marker && file_create(marker, BYTES_LIT(""), 0644) != 0))
		code = out_fail(c, CLI_CANTCREAT, NULL, "cannot write to %s: %s", p->dir, strerror(errno));
	else if (has_had_membership)
		out_note(c,
			"%s has the data of a cluster. Unless it is the same one, p2posd moves that data to a "
			"subdirectory at its next start. Restart p2posd if it is running.",
			p->dir);
	free(database);
	free(marker);
	free(invitation);
	return code;
}

int identity_begin_setup(struct cli *c, const struct place *p)
{
	const int code = p->is_system && identity_has_had_membership(p) ? refuse_services(c) : 0;

	return code ? code : withdraw_setup(c, p);
}
