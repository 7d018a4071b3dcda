/* SPDX-License-Identifier: Apache-2.0 */
/* init: from nothing to a node that will be healthy at its first start (p2pos.md section 10).
 *
 * Order matters: secrets first, then the node's key, then the first snapshot, the configuration
 * last. A run that was cut short is finished by running it again, with the keys that are there. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/cluster/init_hosts.h"
#include "cli/local/browser_address.h"
#include "cli/local/identity.h"
#include "cli/local/secret.h"
#include "cli/local/system_key.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "config/new_key.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/mesh/entry_points.h"
#include "proto/multi/endpoint.h"
#include "proto/p2pos/snapshot.h"
#include "proto/p2pos/tokens.h"

/* All that a new cluster has. */
struct founding {
	const char *cluster_id;
	struct place place;
	char *out; /* directory of the secret files */
	char *system_path;
	struct buf passphrase; /* for the system key; empty for none */
	struct key_pair system, admin, node;
	struct admin_proof proof;
	struct key_public system_pub;
	struct peer_id node_id;
	json_t *addresses; /* for the configuration: --listen and --announce */
	bool needs_reload; /* a repeated run has changed the configuration */
	bool lacks_keys;   /* the keys were moved off the first node, and this run only sets addresses */
};

static void print_start(const struct cli *c)
{
	if (cli_given(c, "data-dir"))
		printf("Start the node, unless it is running:\n  p2posd --data-dir '%s'\n", cli_value(c, "data-dir"));
	else
		printf("Start the node, unless install.sh does so:\n  systemctl enable --now p2posd\n");
}

static void print_init(struct cli *c, json_t *r)
{
	json_t *files = json_object_get(r, "files");

	printf("Cluster   %s\n", out_text(json_object_get(r, "cluster"), "id"));
	printf("Node      %s\n", out_text(json_object_get(r, "node"), "peer_id"));
	if (json_is_string(json_object_get(files, "system_key")))
		printf("Secrets   %s\n"
			"          %s\n"
			"          %s\n",
			out_text(files, "system_key"), out_text(files, "admin_key"),
			system_key_is_plain(out_text(files, "system_key"), NULL)
				? "Move system.key off this machine: anyone who has it controls the cluster."
				: "Back up system.key and its passphrase: neither can be recovered.");
	else if (json_is_string(json_object_get(files, "admin_key")))
		printf("Secrets   %s\n", out_text(files, "admin_key"));
	printf("Config    %s\n\n", out_text(files, "config"));
	print_start(c);
	if (!getenv("P2POS_INSTALLER_INVITES")) { /* install.sh prints an invitation once the node runs */
		putchar('\n');
		printf("To add a server, run this on it (the join string contains no secret):\n  p2posctl join '%s'\n",
			out_text(r, "join"));
	}
	place_say_left_out(c, r);
	place_print_records(r);
	if (json_object_get(r, "bundle"))
		printf("\nAdmin bundle for the web UI (a secret):\n  %s\n", out_text(r, "bundle"));
}

static int make_keys(struct cli *c, struct founding *f)
{
	char *admin = secret_path(f->out, "admin.key");
	int code = secret_mkdir(c, f->out);

	if (!code)
		code = system_key_keep(c, f->system_path, buf_bytes(&f->passphrase), &f->system);
	if (!code)
		code = secret_keep_key(c, admin, &f->admin);
	if (!code)
		code = identity_keep_key(c, &f->place, &f->node);
	free(admin);
	key_public_of(&f->system, &f->system_pub);
	key_pair_peer_id(&f->node, &f->node_id);
	return code;
}

static int write_proof(struct cli *c, struct founding *f)
{
	char *path = secret_path(f->out, "admin.proof");
	struct buf text = BUF_INIT;
	int code = admin_make_proof(c, &f->system, &f->admin, f->cluster_id, cli_value(c, "admin-ttl"),
		&f->proof);

	if (!code) {
		(void)admin_proof_print(&text, &f->proof);
		code = secret_write_line(c, path, buf_cstr(&text));
	}
	buf_deinit(&text);
	free(path);
	return code;
}

static int write_first_snapshot(struct cli *c, struct founding *f)
{
	struct member_list members = {0};
	struct snapshot s;
	enum snapshot_reason why;
	int code;

	(void)member_list_add(&members, &f->node_id);
	if (snapshot_build(&s, f->cluster_id, cli_now(), &members, &f->proof, &f->admin, &why)) {
		member_list_deinit(&members);
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot sign the first snapshot: %s",
			snapshot_reason_text(why));
	}
	snapshot_link(&s, chain_after(NULL, NULL), &f->admin);
	code = secret_write(c, f->place.first_snapshot, buf_bytes(&s.raw));
	if (!code)
		code = place_hand_over(c, &f->place, f->place.first_snapshot);
	snapshot_deinit(&s);
	member_list_deinit(&members);
	return code;
}

static json_t *new_config(const struct founding *f, const char *dns)
{
	char key[KEY_TEXT_SIZE];
	json_t *entries = json_array();

	if (dns)
		json_array_append_new(entries, json_pack("{s:s,s:s}", "type", "dns", "address", dns));
	return json_pack("{s:s,s:s,s:o}", "cluster_id", f->cluster_id, "system_pubkey",
		key_public_text(&f->system_pub, key), "init_connections", entries);
}

static int write_config(struct cli *c, struct founding *f)
{
	json_t *config = new_config(f, cli_value(c, "dns"));

	json_object_update(config, f->addresses);
	return place_extend_config(c, &f->place, config);
}

static bool read_proof(const struct founding *f, struct admin_proof *ret)
{
	char *path = secret_path(f->out, "admin.proof");
	struct buf text = BUF_WITH_MAX(ADMIN_PROOF_BYTES_MAX);
	const bool is_read =
		file_read(path, &text, NULL) == 0 && admin_proof_parse(text_trim(buf_bytes(&text)), ret) == 0;

	buf_deinit(&text);
	free(path);
	return is_read;
}

/* Has the system key of that configuration signed for the admin whose files are in `out`? So it has on
 * the machine that founded the cluster, also after system.key was moved away; makes nothing. */
static bool out_belongs_to(const struct founding *f, const struct system_keys *keys, struct key_public *ret_signer)
{
	struct admin_proof proof;

	if (keys->count == 0 || !read_proof(f, &proof) || strcmp(proof.cluster_id, f->cluster_id) != 0)
		return false;
	*ret_signer = *system_keys_select(keys, 0, &proof);
	return admin_proof_verify(&proof, ret_signer) == 0;
}

static bool has_file(const char *dir, const char *name)
{
	char *path = secret_path(dir, name);
	bool exists = access(path, F_OK) == 0;

	free(path);
	return exists;
}

/* Is the configuration that is there already the one this run would make? Nothing is made to find out. */
static int check_existing(struct cli *c, struct founding *f, bool *ret_done)
{
	json_t *config;
	int code = place_read_config(c, &f->place, &config);
	const struct cluster_identity cluster = identity_get_cluster(config);

	json_decref(config);
	*ret_done = false;
	if (code || !cluster.is_set)
		return code;
	if (strcmp(cluster.id, f->cluster_id) != 0)
		return identity_refuse_cluster(c, &f->place);
	f->lacks_keys = (cli_given(c, "dns") || cli_given(c, "announce")) && !cli_given(c, "show-bundle") &&
			!has_file(f->out, "admin.proof") && has_file(f->place.dir, PLACE_FIRST_SNAPSHOT) &&
			cluster.keys.count == 1;
	if (f->lacks_keys)
		f->system_pub = cluster.keys.at[0];
	else if (!out_belongs_to(f, &cluster.keys, &f->system_pub))
		return out_fail(c, CLI_CANTCREAT,
			"nothing was changed; specify the directory with that cluster's keys: --out DIR",
			"%s already belongs to a cluster with this name, but its admin proof is not in %s",
			f->place.config, f->out);
	*ret_done = true;
	return 0;
}

/* A second run: whatever the first one may have left undone. */
static int find_again(struct cli *c, struct founding *f)
{
	struct admin a = {0};
	int code = identity_keep_key(c, &f->place, &f->node);

	if (!code)
		code = place_hand_over_config(c, &f->place);
	if (!code && !f->lacks_keys)
		code = admin_read_files(c, f->out, &a);
	if (code)
		return code;
	key_pair_peer_id(&f->node, &f->node_id);
	/* The proof of the first run is still the one to hand out. */
	f->admin = a.key;
	f->proof = a.proof;
	return 0;
}

/* The approval of a voter adds its address to the bundle, and a repeated run must not drop that. */
static void keep_addresses(const char *path, struct admin_bundle *b)
{
	struct buf text = BUF_SECRET(BUNDLE_TEXT_MAX);
	struct admin_bundle old = {0};

	if (file_read(path, &text, NULL) == 0 && admin_bundle_parse(text_trim(buf_bytes(&text)), &old) == 0 &&
		strcmp(old.cluster_id, b->cluster_id) == 0)
		for (size_t i = 0; i < old.address_count; i++)
			(void)admin_bundle_add_address(b, bytes_str(old.addresses[i]));
	admin_bundle_deinit(&old);
	buf_deinit(&text);
}

static int make_bundle(struct cli *c, struct founding *f, const char *dns, const json_t *reachable, json_t *result)
{
	char *path = secret_path(f->out, "admin.bundle");
	struct buf text = BUF_SECRET(0);
	struct admin_bundle b = {.admin = f->admin, .proof = f->proof, .has_system = true,
		.system = f->system_pub};
	int code = 0;

	text_copy(b.cluster_id, sizeof(b.cluster_id), bytes_str(f->cluster_id));
	text_copy(b.bootstrap, sizeof(b.bootstrap),
		bytes_str(dns ? dns : json_string_value(json_array_get(reachable, 0))));
	keep_addresses(path, &b);
	if (admin_bundle_print(&text, &b) == 0)
		code = secret_write_line(c, path, buf_cstr(&text));
	if (!code && cli_given(c, "show-bundle")) {
		secret_protect_stdout();
		json_object_set_new(result, "bundle", json_string(buf_cstr(&text)));
	}
	json_object_set_new(json_object_get(result, "files"), "bundle", json_string(path));
	admin_bundle_deinit(&b);
	buf_deinit(&text);
	free(path);
	return code;
}

/* `addresses` are texts with the peer ID. */
static void add_own_addresses(struct entry_list *to, const json_t *addresses, enum entry_source source)
{
	struct maddr addr;

	for (size_t i = 0; i < json_array_size(addresses); i++)
		if (maddr_parse(bytes_str(json_string_value(json_array_get(addresses, i))), &addr) == 0 &&
			maddr_split_peer(&addr, NULL))
			entry_list_add(to, &addr, source);
}

/* Fills the join string, and returns the DNS records, as the node will once it runs. */
static json_t *list_entry_points(struct cli *c, const struct founding *f, const json_t *config, const json_t *reachable,
	struct join_token *token, json_t *left_out)
{
	const json_t *entries = json_object_get(config, "init_connections");
	const struct entry_member self = {.peer = f->node_id, .is_self = true, .is_voting = true, .is_online = true};
	json_t *advertised = json_deep_copy(reachable), *lan = json_array(), *records;
	struct entry_points points = {0};
	struct entry_list *own = entry_points_add_member(&points, &self);
	const char *dns = cli_given(c, "dns") ? cli_value(c, "dns") : points.names[0];

	for (size_t i = 0; i < json_array_size(entries); i++)
		if (strcmp(out_text(json_array_get(entries, i), "type"), "dns") == 0)
			entry_points_add_name(&points, bytes_str(out_text(json_array_get(entries, i), "address")));
	if (*dns)
		browser_address_append(c, &f->place, &f->node_id, advertised);
	place_add_lan_address(&f->place, &f->node_id, lan);
	add_own_addresses(own, advertised, ENTRY_ADVERTISED);
	add_own_addresses(own, lan, ENTRY_LAN);
	entry_points_fill_token(&points, token, left_out);
	records = *dns ? entry_points_list_records(&points, dns) : json_array();
	entry_points_deinit(&points);
	json_decref(advertised);
	json_decref(lan);
	return records;
}

/* The domain by which others find the cluster: --dns, also that of an earlier run; NULL = none. */
static const char *domain_of(struct cli *c, const json_t *config)
{
	const json_t *entry;
	size_t i;

	if (cli_given(c, "dns"))
		return cli_value(c, "dns");
	json_array_foreach(json_object_get(config, "init_connections"), i, entry)
		if (strcmp(out_text(entry, "type"), "dns") == 0)
			return json_string_value(json_object_get(entry, "address"));
	return NULL;
}

static int report(struct cli *c, struct founding *f, bool changed)
{
	struct join_token token = {.system = f->system_pub};
	char id[PEER_ID_TEXT_SIZE], key[KEY_TEXT_SIZE];
	json_t *reachable = json_array(), *left_out = json_array(), *config, *result, *records;
	struct buf text = BUF_INIT;
	const char *dns;
	bool has_system; /* not yet moved away */
	bool only_here, is_private;
	int64_t ms;
	int code = place_read_config(c, &f->place, &config);

	if (code)
		return code;
	dns = domain_of(c, config);
	text_copy(token.cluster_id, sizeof(token.cluster_id), bytes_str(f->cluster_id));
	if (cli_given(c, "join-ttl") && cli_duration_ms(cli_value(c, "join-ttl"), &ms) == 0)
		token.expires = wall_add_sec((wall_t){cli_now().sec, 0}, ms / 1000);
	place_reachable(config, &f->node_id, reachable);
	records = list_entry_points(c, f, config, reachable, &token, left_out);
	(void)join_token_print(&text, &token);
	is_private = place_find_ipv4_reach(reachable) == MADDR_REACH_PRIVATE &&
		     !json_array_size(json_object_get(config, "announce"));
	only_here = join_token_is_local(&token);
	has_system = access(f->system_path, F_OK) == 0;
	result = json_pack("{s:b,s:{s:s},s:{s:s,s:s},s:s,s:o,s:{s:s,s:s?,s:s+,s:s+}}", "changed", changed, "node",
		"peer_id", peer_id_text(&f->node_id, id), "cluster", "id", f->cluster_id, "system_pubkey",
		key_public_text(&f->system_pub, key), "join", buf_cstr(&text), "left_out", left_out,
		"files", "config",
		f->place.config, "system_key", has_system ? f->system_path : NULL, "admin_key", f->out, "/admin.key",
		"admin_proof", f->out, "/admin.proof");
	json_object_set_new(result, "dns", records);
	if (f->lacks_keys)
		json_object_update_new(
			json_object_get(result, "files"), json_pack("{s:n,s:n}", "admin_key", "admin_proof"));
	else
		code = make_bundle(c, f, dns, reachable, result);
	json_decref(config);
	buf_deinit(&text);
	join_token_deinit(&token);
	json_decref(reachable);
	if (code) {
		json_decref(result);
		return code;
	}
	code = out_result(c, result, CLI_OK, print_init);
	if (is_private)
		out_note(c,
			"\nwarning: the IPv4 address in the %s is private, which suits only a cluster within one "
			"network. On a cloud VM or behind a forwarded port, repeat this command with the public "
			"address: --announce ADDRESS",
			dns ? "DNS records" : "join string");
	if (only_here)
		out_note(c, "\nThis join string works only in the local network. If servers in other networks must join, "
			"start this node and let it ask the router to open its port to the internet: "
			"p2posctl config set port_mapping on\n"
			"The default (auto) opens the port only when members in other networks cannot dial this node; "
			"off never opens it.");
	return code;
}

/* A second first snapshot is newer than the cluster's membership, and the members accept it from a node that they know.
 */
static bool has_founded(const struct founding *f)
{
	const struct system_keys keys = system_keys_of(&f->system_pub);
	struct key_public signer;

	if (!has_file(f->out, "admin.bundle")) /* no earlier run has finished */
		return false;
	/* That run was here, and its node has never started. A rebuilt server has a new key too. */
	if (has_file(f->place.dir, NEW_KEY_MARKER) && has_file(f->place.dir, PLACE_FIRST_SNAPSHOT))
		return false;
	return out_belongs_to(f, &keys, &signer);
}

static int refuse_keys(struct cli *c, const struct founding *f, const char *cluster_id, const char *why)
{
	return out_fail(c, CLI_CANTCREAT, "join that cluster instead, or create another one with new keys: --out DIR",
		"the keys in %s have already founded the cluster '%s'; %s", f->out, cluster_id, why);
}

/* A new proof would replace that of an existing cluster. With a new system key, a member that has only lost its
 * configuration would also found a second cluster of the same name. */
static int refuse_used_keys(struct cli *c, const struct founding *f)
{
	struct admin_proof proof;
	bool is_same;

	if (!read_proof(f, &proof))
		return 0;
	is_same = strcmp(proof.cluster_id, f->cluster_id) == 0;
	if (is_same && !has_file(f->out, "system.key"))
		return refuse_keys(c, f, proof.cluster_id, "its system.key is not there");
	if (!is_same && cli_given(c, "out")) /* a data directory that starts over keeps its own keys */
		return refuse_keys(c, f, proof.cluster_id, "its admin proof would be replaced");
	return 0;
}

static int found(struct cli *c, struct founding *f)
{
	bool done;
	int code = check_existing(c, f, &done);
	bool changed = !done;

	if (code)
		return code;
	if (done) {
		code = find_again(c, f);
		if (!code)
			code = system_key_encrypt(c, f->system_path, buf_bytes(&f->passphrase), &changed);
		if (!code)
			code = place_update_addresses(c, &f->place, cli_value(c, "dns"), &f->needs_reload);
	} else {
		bool is_repair; /* only the configuration was lost */

		code = refuse_used_keys(c, f);
		if (!code)
			code = make_keys(c, f);
		is_repair = !code && has_founded(f);
		if (is_repair && !identity_has_had_membership(&f->place))
			code = refuse_keys(c, f, f->cluster_id, "doing so again would replace its membership");
		if (!code)
			code = write_proof(c, f);
		if (!code)
			code = identity_begin_setup(c, &f->place);
		if (!code && !is_repair)
			code = write_first_snapshot(c, f);
		if (!code)
			system_key_record_path(&f->place, f->cluster_id, f->system_path);
		if (!code)
			code = write_config(c, f);
	}
	return code ? code : report(c, f, changed || f->needs_reload);
}

/* Runs before the lock is taken, because it may wait for the user. */
static int prepare_keys(struct cli *c, struct founding *f)
{
	const char *out = cli_value(c, "out");
	bool offers, is_done = false;
	int code;

	f->out = out ? xstrdup(out) : place_keys_dir(&f->place, f->cluster_id);
	f->system_path = secret_path(f->out, "system.key");
	offers = system_key_can_offer(c) && access(f->system_path, F_OK) != 0;
	code = offers ? check_existing(c, f, &is_done) : 0;
	return code ? code : system_key_read_passphrase(c, offers && !is_done, &f->passphrase);
}

/* Before anything is made. */
static int check_words(struct cli *c, const struct founding *f)
{
	const char *dns = cli_value(c, "dns"), *valid = cli_value(c, "join-ttl");
	int64_t ms;

	if (!f->cluster_id)
		return out_fail(c, CLI_USAGE, "p2posctl init --cluster prod", "init needs --cluster ID");
	if (!cluster_id_is_valid(bytes_str(f->cluster_id)))
		return out_fail(c, CLI_USAGE, "use 1 to 64 characters from A-Z a-z 0-9 . _ -",
			"--cluster: '%s' is not a valid cluster ID", f->cluster_id);
	if (dns && !endpoint_is_dns_name(bytes_str(dns)))
		return out_fail(c, CLI_USAGE, "use a domain such as example.org",
			"--dns: '%s' is not a valid domain name",
			dns);
	if (cli_given(c, "join-ttl") && (cli_duration_ms(valid, &ms) || ms < 1000))
		return out_fail(c, CLI_USAGE, "use a duration such as 7d",
			"--join-ttl: '%s' is not a valid duration", valid);
	return admin_validity_ms(c, cli_value(c, "admin-ttl"), &ms);
}

/* ---- --no-cluster ---- */

static int refuse_cluster_flags(struct cli *c)
{
	static const char *const flags[] = {
		"cluster", "hosts", "dns", "admin-ttl", "join-ttl", "out", "show-bundle", "key-passphrase"};

	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++)
		if (cli_given(c, flags[i]))
			return out_fail(c, CLI_USAGE, NULL, "--no-cluster cannot be combined with --%s", flags[i]);
	return 0;
}

static void print_standalone(struct cli *c, json_t *r)
{
	printf("Node      %s\nConfig    %s\n\n", out_text(json_object_get(r, "node"), "peer_id"),
		out_text(json_object_get(r, "files"), "config"));
	print_start(c);
}

/* Creates the node key and the configuration. In an existing one, only --listen and --announce are set. */
static int set_up_standalone(struct cli *c, struct founding *f)
{
	char id[PEER_ID_TEXT_SIZE];
	json_t *config;
	int code = place_read_config(c, &f->place, &config);
	bool has_cluster = identity_get_cluster(config).is_set, is_new = !config, changed;
	json_t *next = config ? json_copy(config) : json_object();

	(void)json_object_update(next, f->addresses);
	if (!code)
		code = place_set_announce(c, next);
	changed = !json_equal(config, next);
	json_decref(config);
	if (!code && has_cluster)
		code = identity_refuse_cluster(c, &f->place);
	if (!code)
		code = identity_keep_key(c, &f->place, &f->node);
	if (!code && is_new)
		code = identity_begin_setup(c, &f->place);
	if (!code)
		code = changed ? place_write_config(c, &f->place, json_incref(next))
			       : place_hand_over_config(c, &f->place);
	json_decref(next);
	if (code)
		return code;
	key_pair_peer_id(&f->node, &f->node_id);
	return out_result(c, json_pack("{s:b,s:{s:s},s:{s:s}}", "changed", changed, "node", "peer_id",
		peer_id_text(&f->node_id, id), "files", "config", f->place.config), CLI_OK, print_standalone);
}

int cmd_init(struct cli *c)
{
	struct founding f = {.cluster_id = cli_value(c, "cluster"), .passphrase = BUF_SECRET(PASSPHRASE_TEXT_MAX)};
	bool is_standalone = cli_given(c, "no-cluster");
	int code = is_standalone ? refuse_cluster_flags(c) : check_words(c, &f);
	int lock = -1;

	if (!code && cli_given(c, "hosts"))
		return init_hosts(c);
	f.addresses = json_object();
	if (!code)
		code = place_add_addresses(c, f.addresses);
	if (!code)
		code = place_open(c, &f.place);
	if (!code && !is_standalone)
		code = prepare_keys(c, &f);
	if (!code)
		code = place_lock(c, &f.place, &lock);
	if (!code)
		code = is_standalone ? set_up_standalone(c, &f) : found(c, &f);
	place_unlock(lock);
	if (!code && f.needs_reload)
		join_reload_node(c, &f.place);
	key_pair_deinit(&f.system);
	key_pair_deinit(&f.admin);
	key_pair_deinit(&f.node);
	json_decref(f.addresses);
	buf_deinit(&f.passphrase);
	free(f.system_path);
	free(f.out);
	place_deinit(&f.place);
	return code;
}
