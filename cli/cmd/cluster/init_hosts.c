/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/cluster/init_hosts.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/admin/signer.h"
#include "cli/local/backup.h"
#include "cli/local/host_list.h"
#include "cli/local/json_input.h"
#include "cli/local/node_paths.h"
#include "cli/local/secret.h"
#include "cli/local/system_key.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "config/config.h"
#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/mesh/entry_points.h"
#include "proto/multi/endpoint.h"
#include "proto/p2pos/snapshot.h"

#define MANIFEST       "cluster.json"
#define ARCHIVE_FORMAT "%s/servers/%s.tar.gz"
/* Each takes two entries of init_connections. A server learns the addresses of further members from these. */
#define BOOTSTRAP_PEERS_MAX 24
_Static_assert(2 * BOOTSTRAP_PEERS_MAX + 1 < CONFIG_BOOTSTRAP_MAX, "the operator can still add entries");

struct generator {
	struct cli *c;
	const char *cluster_id;
	char *out;
	struct host_list list;
	struct buf passphrase; /* for the system key; empty for none */

	/* Only while a new cluster is written. */
	char *staging;
	char system_pubkey[KEY_TEXT_SIZE];
	struct key_pair *keys; /* in the order of the list */
	char snapshot_sha256[BACKUP_HASH_SIZE]; /* computed for the first archive */
	struct snapshot snapshot;
};

/* ---- one server ---- */

static const char *format_peer_id(const struct key_pair *key, char to[PEER_ID_TEXT_SIZE])
{
	struct peer_id id;

	key_pair_peer_id(key, &id);
	return peer_id_text(&id, to);
}

static void add_bootstrap(json_t *entries, const struct maddr *address, const struct key_pair *key)
{
	char text[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE];

	json_array_append_new(entries, json_pack("{s:s, s:s++}", "type", "multiaddr", "address",
					       maddr_text(address, text), "/p2p/", format_peer_id(key, id)));
}

static json_t *build_config(const struct generator *g, size_t index)
{
	const struct listed_host *h = &g->list.hosts[index];
	json_t *entries = json_array();
	json_t *config = json_pack("{s:s, s:s, s:{s:s}}", "cluster_id", g->cluster_id, "system_pubkey",
		g->system_pubkey, "node", "name", h->name);
	char endpoint[CONFIG_ENDPOINT_SIZE];
	struct maddr_ip ip;

	/* Only a loopback address is bound. Any other may belong to a NAT router, as in most clouds. */
	if (maddr_to_ip(&h->tcp, &ip) == 0 && maddr_ip_reach(&ip) == MADDR_REACH_LOOPBACK)
		json_object_set_new(config, "listen", json_pack("[s]", config_endpoint_text(&ip, endpoint)));
	else if (h->port != ENDPOINT_PORT_DEFAULT)
		json_object_set_new(config, "listen", json_pack("[o]", json_sprintf(":%u", h->port)));
	/* The voters that follow it in the list, so that the cluster depends on no particular server. */
	for (size_t step = 1; step < g->list.count && json_array_size(entries) / 2 < BOOTSTRAP_PEERS_MAX; step++) {
		size_t other = (index + step) % g->list.count;

		if (g->list.hosts[other].is_non_voting)
			continue;
		add_bootstrap(entries, &g->list.hosts[other].quic, &g->keys[other]);
		add_bootstrap(entries, &g->list.hosts[other].tcp, &g->keys[other]);
	}
	if (cli_given(g->c, "dns"))
		json_array_insert_new(
			entries, 0, json_pack("{s:s, s:s}", "type", "dns", "address", cli_value(g->c, "dns")));
	json_object_set_new(config, "init_connections", entries);
	return config;
}

static struct buf *add_state_file(struct backup *b, const char *path)
{
	return &backup_add(b, path, 0600, PLACE_SERVICE_USER, PLACE_SERVICE_USER)->content;
}

/* Most of a large archive is the snapshot, whose random peer IDs are slow to compress and hardly shrink. The write to
 * the disk only starts here, so that the later fsyncs need few journal commits. */
static bool create_archive(const struct backup *b, const char *path)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const bool ok = fd >= 0 && backup_write(b, cli_now().sec, false, fd);

	if (ok)
		(void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE); /* the fsync reports any error */
	return fd >= 0 && close(fd) == 0 && ok;
}

static int sync_archive(const char *path, const struct stat *st, int type)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const bool ok = fd >= 0 && fsync(fd) == 0;

	(void)st;
	(void)type;
	return fd >= 0 && close(fd) == 0 && ok ? 0 : -1;
}

static int write_archive(struct generator *g, size_t index)
{
	const char *name = g->list.hosts[index].name;
	char key[KEY_TEXT_SIZE], id[PEER_ID_TEXT_SIZE], created[RFC3339_SIZE];
	struct buf path = BUF_INIT;
	wall_t time = {.sec = g->snapshot.issued_at.sec};
	json_t *config = build_config(g, index);
	char *config_text = json_dumps(config, JSON_INDENT(2));
	struct backup b = {0};
	int code = 0;

	b.node = json_pack("{s:s, s:s, s:s, s:i, s:[]}", "peer_id", format_peer_id(&g->keys[index], id), "name", name,
		"created_at", rfc3339_text(time, created), "data_format", 0, "units");
	(void)buf_printf(add_state_file(&b, BACKUP_KEY), "%s\n", key_private_text(&g->keys[index], key));
	mem_wipe(key, sizeof(key));
	(void)buf_put(add_state_file(&b, BACKUP_SNAPSHOT), buf_bytes(&g->snapshot.raw));
	(void)buf_printf(
		&backup_add(&b, BACKUP_CONFIG, 0640, "root", PLACE_SERVICE_USER)->content, "%s\n", config_text);
	(void)buf_printf(&path, ARCHIVE_FORMAT, g->staging, name);
	memcpy(b.entries[1].sha256, g->snapshot_sha256, BACKUP_HASH_SIZE);
	if (!backup_prepare(&b))
		code = out_fail(g->c, CLI_SOFTWARE, NULL, "cannot generate the files of %s: %s", name, b.error);
	else if (!create_archive(&b, buf_cstr(&path)))
		code = out_fail(g->c, CLI_CANTCREAT, NULL, "cannot write %s: %s", buf_cstr(&path), strerror(errno));
	memcpy(g->snapshot_sha256, b.entries[1].sha256, BACKUP_HASH_SIZE);
	backup_deinit(&b);
	buf_deinit(&path);
	free(config_text);
	json_decref(config);
	return code;
}

/* ---- a new cluster ---- */

static int create_admin(struct generator *g, struct admin *admin)
{
	char *dir = secret_path(g->staging, "admin"), *system_path = secret_path(dir, "system.key");
	struct key_pair system = {0};
	struct key_public system_public;
	json_t *paths = json_object();
	int code = secret_mkdir(g->c, dir);

	key_generate(g->c->rng, &admin->key);
	key_pair_peer_id(&admin->key, &admin->id);
	if (!code)
		code = system_key_keep(g->c, system_path, buf_bytes(&g->passphrase), &system);
	if (!code)
		code = admin_make_proof(
			g->c, &system, &admin->key, g->cluster_id, cli_value(g->c, "admin-ttl"), &admin->proof);
	if (!code)
		code = admin_write_files(g->c, dir, &admin->key, &admin->proof, paths);
	key_public_of(&system, &system_public);
	(void)key_public_text(&system_public, g->system_pubkey);
	key_pair_deinit(&system);
	json_decref(paths);
	free(system_path);
	free(dir);
	return code;
}

/* A list without tags needs no description. */
static void describe_hosts(struct generator *g)
{
	json_t *members = json_object(), *description = json_pack("{s:o}", "members", members);
	char id[PEER_ID_TEXT_SIZE];
	bool has_tags = false;

	for (size_t i = 0; i < g->list.count; i++) {
		const struct listed_host *h = &g->list.hosts[i];

		json_object_set_new(members, format_peer_id(&g->keys[i], id),
			json_pack("{s:s, s:O*}", "name", h->name, "tags", h->tags));
		has_tags |= h->tags != NULL;
	}
	snapshot_put_description(&g->snapshot, has_tags ? description : NULL);
	json_decref(description);
}

static int sign_snapshot(struct generator *g, const struct admin *admin)
{
	const struct chain link = chain_after(NULL, NULL);
	struct member_list members = {0};
	enum snapshot_reason why;
	int err;

	for (size_t i = 0; i < g->list.count; i++) {
		struct peer_id id;

		key_pair_peer_id(&g->keys[i], &id);
		(void)member_list_add(&members, &id); /* the keys are new, and fewer than MEMBERS_MAX */
		(void)member_list_set_voting(&members, &id, !g->list.hosts[i].is_non_voting);
	}
	err = snapshot_prepare(&g->snapshot, g->cluster_id, cli_now(), &members, &admin->proof, &admin->id, &why);
	member_list_deinit(&members);
	if (err)
		return out_fail(
			g->c, CLI_SOFTWARE, NULL, "cannot sign the first snapshot: %s", snapshot_reason_text(why));
	describe_hosts(g);
	return signer_sign_snapshot(g->c, admin, &link, &g->snapshot);
}

static json_t *list_records(const struct generator *g, const char *domain)
{
	struct entry_points points = {0};
	json_t *records;

	for (size_t i = 0; i < g->list.count; i++) {
		const struct listed_host *h = &g->list.hosts[i];
		struct entry_member m = {.is_voting = !h->is_non_voting, .is_online = true};

		key_pair_peer_id(&g->keys[i], &m.peer);
		entry_list_add(&m.addrs, &h->quic, ENTRY_ADVERTISED);
		entry_list_add(&m.addrs, &h->tcp, ENTRY_ADVERTISED);
		entry_list_add(&m.addrs, &h->tcp, ENTRY_SEEN); /* the others will connect to it */
		(void)entry_points_add_member(&points, &m);
	}
	records = entry_points_list_records(&points, domain);
	entry_points_deinit(&points);
	return records;
}

static int write_manifest(const struct generator *g)
{
	char address[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE], *path = secret_path(g->staging, MANIFEST), *text;
	json_t *servers = json_array(), *manifest;
	int code;

	for (size_t i = 0; i < g->list.count; i++) {
		const struct listed_host *h = &g->list.hosts[i];
		json_t *server = json_pack("{s:s, s:s, s:s, s:b, s:O*}", "name", h->name, "address",
			maddr_text(&h->tcp, address), "peer_id", format_peer_id(&g->keys[i], id), "voting",
			!h->is_non_voting, "tags", h->tags);

		json_array_append_new(servers, server);
	}
	manifest = json_pack("{s:{s:s, s:s}, s:o}", "cluster", "id", g->cluster_id, "system_pubkey", g->system_pubkey,
		"servers", servers);
	if (cli_given(g->c, "dns")) {
		json_object_set_new(manifest, "domain", json_string(cli_value(g->c, "dns")));
		json_object_set_new(manifest, "dns", list_records(g, cli_value(g->c, "dns")));
	}
	text = json_dumps(manifest, JSON_INDENT(2));
	code = secret_write_line(g->c, path, text);
	json_decref(manifest);
	free(text);
	free(path);
	return code;
}

/* While the temporary directory has private keys, these signals are blocked, and only end the work early. */
static const int stop_signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, 0};

static void block_stop_signals(sigset_t *ret_before)
{
	struct sigaction action;
	sigset_t set;

	(void)sigemptyset(&set);
	for (const int *s = stop_signals; *s; s++)
		if (sigaction(*s, NULL, &action) == 0 && action.sa_handler != SIG_IGN) /* nohup */
			(void)sigaddset(&set, *s);
	(void)sigprocmask(SIG_BLOCK, &set, ret_before);
}

static bool is_interrupted(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && !sigisemptyset(&pending);
}

static int fill_staging(struct generator *g)
{
	char *servers = secret_path(g->staging, "servers");
	struct admin admin = {0};
	int code = create_admin(g, &admin);

	g->keys = xcalloc(g->list.count, sizeof(*g->keys));
	for (size_t i = 0; i < g->list.count; i++)
		key_generate(g->c->rng, &g->keys[i]);
	if (!code)
		code = sign_snapshot(g, &admin);
	if (!code)
		code = secret_mkdir(g->c, servers);
	for (size_t i = 0; !code && i < g->list.count; i++)
		code = is_interrupted() ? CLI_FAILED : write_archive(g, i);
	if (!code && ftw(servers, sync_archive, 1)) /* the directory too */
		code = out_fail(g->c, CLI_CANTCREAT, NULL, "cannot sync %s to disk: %s", g->out, strerror(errno));
	if (!code)
		code = write_manifest(g);
	for (size_t i = 0; i < g->list.count; i++)
		key_pair_deinit(&g->keys[i]);
	free(g->keys);
	snapshot_deinit(&g->snapshot);
	admin_deinit(&admin);
	free(servers);
	return code;
}

static int refuse_directory(const struct generator *g, const char *cause)
{
	return out_fail(g->c, CLI_CANTCREAT, "nothing was written; name a new directory: --out DIR",
		"cannot create the directory %s: %s", g->out, cause);
}

/* Also returns 0 if the directory has content already, which may be that of a concurrent run. */
static int create_cluster(struct generator *g, bool *ret_created)
{
	struct buf pattern = BUF_INIT;
	bool is_created = false;
	int code;

	(void)buf_printf(&pattern, "%s.tmp-XXXXXX", g->out);
	g->staging = xstrdup(buf_cstr(&pattern));
	buf_deinit(&pattern);
	if (!mkdtemp(g->staging))
		return refuse_directory(g, strerror(errno));
	code = fill_staging(g);
	if (!code) {
		is_created = rename(g->staging, g->out) == 0;
		if (!is_created && errno != ENOTEMPTY && errno != EEXIST)
			code = refuse_directory(g, errno == EBUSY ? "it exists and is in use" : strerror(errno));
	}
	if (!is_created)
		file_remove_tree(g->staging);
	if (!code && file_sync_dir(dirname(g->staging)))
		code = out_fail(g->c, CLI_CANTCREAT, NULL, "cannot sync %s to disk: %s", g->out, strerror(errno));
	*ret_created = is_created;
	return code;
}

/* ---- the cluster that the directory holds ---- */

static int refuse_other_list(const struct generator *g, const char *name, const char *difference)
{
	return out_fail(g->c, CLI_CANTCREAT,
		"nothing was changed; use the member commands to change a running cluster, or start over: --out DIR",
		"%s was generated from another list: %s %s", g->out, name, difference);
}

static bool is_listed(const struct host_list *l, const char *name)
{
	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->hosts[i].name, name) == 0)
			return true;
	return false;
}

static const json_t *find_server(const json_t *servers, const char *name)
{
	for (size_t i = 0; i < json_array_size(servers); i++)
		if (strcmp(out_text(json_array_get(servers, i), "name"), name) == 0)
			return json_array_get(servers, i);
	return NULL;
}

/* The order of the servers does not matter. */
static int compare_manifest(const struct generator *g, const json_t *manifest)
{
	const json_t *servers = json_object_get(manifest, "servers"), *server;
	char address[MADDR_TEXT_MAX + 1];
	size_t i;

	if (!json_is_array(servers))
		return refuse_directory(g, "it has other content, and no readable " MANIFEST);
	if (strcmp(out_text(json_object_get(manifest, "cluster"), "id"), g->cluster_id) != 0)
		return refuse_directory(g, "it holds a cluster with another ID");
	if (cli_given(g->c, "dns") && strcmp(out_text(manifest, "domain"), cli_value(g->c, "dns")) != 0)
		return refuse_directory(g, "it holds a cluster that was generated without this --dns");
	for (i = 0; i < g->list.count; i++) {
		const struct listed_host *h = &g->list.hosts[i];

		server = find_server(servers, h->name);
		if (!server)
			return refuse_other_list(g, h->name, "is new");
		if (strcmp(out_text(server, "address"), maddr_text(&h->tcp, address)) != 0)
			return refuse_other_list(g, h->name, "had another address");
		if (roles_is_voting(server) == h->is_non_voting)
			return refuse_other_list(g, h->name, "had another role");
		if (json_object_get(server, "tags") != h->tags && !json_equal(json_object_get(server, "tags"), h->tags))
			return refuse_other_list(g, h->name, "had other tags");
	}
	json_array_foreach (servers, i, server)
		if (!is_listed(&g->list, out_text(server, "name")))
			return refuse_other_list(g, out_text(server, "name"), "is no longer listed");
	return 0;
}

/* The field is null if the file was moved away. Returns whether the file exists. */
static bool set_path(json_t *object, const char *key, json_t *take_path)
{
	bool exists = take_path && access(json_string_value(take_path), F_OK) == 0;

	json_object_set(object, key, exists ? take_path : json_null());
	json_decref(take_path);
	return exists;
}

static void print_cluster(struct cli *c, json_t *r)
{
	const json_t *files = json_object_get(r, "files"), *server;
	size_t i;

	(void)c;
	printf("Cluster   %s%s\n", out_text(json_object_get(r, "cluster"), "id"),
		json_is_true(json_object_get(r, "changed")) ? "" : " (already generated; nothing was changed)");
	json_array_foreach (json_object_get(r, "servers"), i, server)
		printf("%-10s%s\n", i == 0 ? "Servers" : "", out_text(server, "archive"));
	printf("Admin     %s\n", out_text(files, "admin_key"));
	if (json_is_string(json_object_get(files, "system_key")))
		printf("System    %s\n          Keep this key offline: anyone who has it controls the cluster.\n",
			out_text(files, "system_key"));
	printf("\nLeases and services become available after every %s server has started.\n",
		roles_heading(json_object_get(r, "servers")) ? "voting" : "listed");
	printf("\nEach archive contains a private key. Copy it to its server only, and run there as root:\n"
	       "  p2posctl node restore FILE && systemctl enable --now p2posd\n");
	place_print_records(r);
}

static int report_cluster(const struct generator *g, json_t *manifest, bool is_changed)
{
	json_t *files = json_object(), *server;
	size_t i;

	json_array_foreach (json_object_get(manifest, "servers"), i, server) {
		const char *name = out_text(server, "name");

		if (!set_path(server, "archive", json_sprintf(ARCHIVE_FORMAT, g->out, name)))
			out_note(g->c, "warning: the archive of %s was removed, and cannot be generated again", name);
	}
	(void)set_path(files, "system_key", json_sprintf("%s/admin/system.key", g->out));
	(void)set_path(files, "admin_key", json_sprintf("%s/admin/admin.key", g->out));
	(void)set_path(files, "admin_proof", json_sprintf("%s/admin/admin.proof", g->out));
	json_object_set_new(manifest, "files", files);
	json_object_set_new(manifest, "changed", json_boolean(is_changed));
	return out_result(g->c, json_incref(manifest), CLI_OK, print_cluster);
}

/* ---- the command ---- */

static int generate(struct generator *g)
{
	char *path = secret_path(g->out, MANIFEST), *system_path = secret_path(g->out, "admin/system.key");
	json_t *manifest = NULL;
	bool is_changed = false, is_new = access(path, F_OK) != 0;
	int code = system_key_read_passphrase(g->c, is_new && system_key_can_offer(g->c), &g->passphrase);

	if (!code && is_new) {
		sigset_t mask;

		block_stop_signals(&mask);
		code = create_cluster(g, &is_changed);
		(void)sigprocmask(SIG_SETMASK, &mask, NULL);
	}
	if (!code) {
		manifest = json_input_load(path, JSON_REJECT_DUPLICATES);
		code = compare_manifest(g, manifest);
	}
	if (!code && !is_changed)
		code = system_key_encrypt(g->c, system_path, buf_bytes(&g->passphrase), &is_changed);
	if (!code)
		code = report_cluster(g, manifest, is_changed);
	json_decref(manifest);
	free(system_path);
	free(path);
	return code;
}

int init_hosts(struct cli *c)
{
	static const char *const unused[] = {"join-ttl", "show-bundle", "data-dir", "listen", "announce"};
	struct generator g = {.c = c, .cluster_id = cli_value(c, "cluster"),
		.passphrase = BUF_SECRET(PASSPHRASE_TEXT_MAX)};
	const char *out = cli_value(c, "out");
	size_t len = out ? strlen(out) : 0;
	int code;

	for (size_t i = 0; i < sizeof(unused) / sizeof(unused[0]); i++)
		if (cli_given(c, unused[i]))
			return out_fail(c, CLI_USAGE, NULL, "--hosts cannot be combined with --%s", unused[i]);
	if (len == 0)
		return out_fail(c, CLI_USAGE, NULL, "--hosts needs --out DIR, a new directory for the generated files");
	while (len > 1 && out[len - 1] == '/') /* the temporary directory must be its sibling */
		len--;
	g.out = xstrndup(out, len);
	code = host_list_read(c, cli_value(c, "hosts"), &g.list);
	if (!code)
		code = generate(&g);
	host_list_deinit(&g.list);
	buf_deinit(&g.passphrase);
	free(g.staging);
	free(g.out);
	return code;
}
