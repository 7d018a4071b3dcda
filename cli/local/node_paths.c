/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/node_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <libgen.h>
#include <net/if.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/edit.h"
#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "config/file.h"
#include "config/lan_address.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/multi/maddr.h"
#include "proto/multi/netif.h"

#define INTERFACES_MAX 256 /* further addresses are left out */

void place_init(struct place *ret, const char *dir)
{
	memset(ret, 0, sizeof(*ret));
	ret->is_system = dir == NULL;
	ret->dir = xstrdup(dir ? dir : CLI_STATE_DEFAULT);
	ret->config = dir ? secret_path(dir, "config.json") : xstrdup(CLI_CONFIG_DEFAULT);
	ret->node_key = secret_path(ret->dir, "node.key");
	ret->first_snapshot = secret_path(ret->dir, PLACE_FIRST_SNAPSHOT);
}

int place_open(struct cli *c, struct place *ret)
{
	const char *dir = cli_value(c, "data-dir");

	place_init(ret, dir);
	if (dir)
		return secret_mkdir(c, dir);
	if (access(CLI_STATE_DEFAULT, W_OK) == 0)
		return 0;
	return out_fail(c, errno == ENOENT ? CLI_CANTCREAT : CLI_NOPERM,
		"install p2pos and run this as root; or set up a standalone node: --data-dir DIR",
		"cannot write to %s: %s", CLI_STATE_DEFAULT, strerror(errno));
}

void place_deinit(struct place *p)
{
	free(p->dir);
	free(p->config);
	free(p->node_key);
	free(p->first_snapshot);
}

/* A lock file would modify the directory, also in a run that has nothing to do. With --data-dir, a starting p2posd
 * waits briefly for the same lock, so the holder must not wait for a user or the network. */
int place_lock(struct cli *c, const struct place *p, int *ret_lock)
{
	char *dir = secret_path(p->dir, "."); /* fails to open if it is a file */
	int lock = -1, code = file_lock(dir, edit_get_wait_ms(c), &lock) ? edit_fail_busy(c, p->dir) : 0;

	if (!code && lock < 0)
		code = out_fail(c, CLI_CANTCREAT, NULL, "cannot write to %s: %s", p->dir, strerror(errno));
	if (!code)
		code = edit_lock(c, p->config);
	if (code)
		file_unlock(lock);
	else
		*ret_lock = lock;
	free(dir);
	return code;
}

void place_unlock(int lock)
{
	edit_unlock();
	file_unlock(lock);
}

static int refuse_owner(struct cli *c, const char *path)
{
	struct buf hint = BUF_INIT;
	int code;

	(void)buf_printf(&hint, "if this is the right file, change its owner: chown p2pos:p2pos %s", path);
	code = out_fail(c, CLI_CONFIG, buf_cstr(&hint), "%s belongs to another user", path);
	buf_deinit(&hint);
	return code;
}

char *place_config_beside(const char *socket_path)
{
	const char *slash = strrchr(socket_path, '/');
	char *dir = slash ? xstrndup(socket_path, (size_t)(slash - socket_path)) : xstrdup(".");
	char *config = secret_path(dir, "config.json");

	free(dir);
	if (access(config, F_OK) == 0)
		return config;
	free(config);
	return NULL;
}

void place_locate(const struct cli *c, struct place *ret)
{
	const char *socket = c->socket ? c->socket : getenv("P2POS_SOCKET");
	char *config = socket && *socket ? place_config_beside(socket) : NULL;

	place_init(ret, config ? dirname(config) : NULL);
	free(config);
}

char *place_keys_dir(const struct place *p, const char *cluster_id)
{
	char name[96];
	const char *home = getenv("HOME");

	if (!p->is_system)
		return secret_path(p->dir, "admin");
	snprintf(name, sizeof(name), "p2pos-%.64s", cluster_id);
	return secret_path(home && *home ? home : "/root", name);
}

char *place_find_admin_key(const struct cli *c)
{
	struct buf where = BUF_INIT;
	struct place p;
	json_t *config;
	char *dir, *found;

	place_locate(c, &p);
	config = json_input_load(p.config, 0);
	dir = place_keys_dir(&p, out_text(config, "cluster_id"));
	(void)buf_printf(&where, "@%s/admin.key", dir);
	found = config && access(buf_cstr(&where) + 1, F_OK) == 0 ? xstrdup(buf_cstr(&where)) : NULL;
	buf_deinit(&where);
	free(dir);
	json_decref(config);
	place_deinit(&p);
	return found;
}

int place_hand_over(struct cli *c, const struct place *p, const char *path)
{
	const struct passwd *user;
	struct stat st;

	if (!p->is_system || geteuid() != 0)
		return 0;
	user = getpwnam(PLACE_SERVICE_USER);
	if (!user)
		return out_fail(c, CLI_CANTCREAT, "run the installer to create it: ./install.sh",
			"missing system user " PLACE_SERVICE_USER);
	if (lstat(path, &st) == 0 && st.st_uid == user->pw_uid)
		return 0;
	if (lstat(path, &st) == 0 && st.st_uid != 0)
		return refuse_owner(c, path);
	if (lchown(path, user->pw_uid, user->pw_gid) == 0)
		return 0;
	return out_fail(c, CLI_CANTCREAT, NULL, "cannot change the owner of %s to %s: %s", path,
		PLACE_SERVICE_USER, strerror(errno));
}

bool place_init_from_config(struct place *p, const char *path)
{
	char id[CONFIG_FILE_ID_SIZE], system_id[CONFIG_FILE_ID_SIZE], *copy = xstrdup(path);
	const char *slash = strrchr(path, '/');
	struct stat st, system;

	*p = (struct place){0};
	if (stat(path, &st) == 0 && stat(CLI_CONFIG_DEFAULT, &system) == 0 &&
		strcmp(config_file_id(&st, id), config_file_id(&system, system_id)) == 0)
		place_init(p, NULL);
	else if (strcmp(slash ? slash + 1 : path, "config.json") == 0)
		place_init(p, dirname(copy));
	free(copy);
	return p->dir != NULL;
}

int place_refuse_json(struct cli *c, const char *path)
{
	struct buf hint = BUF_INIT;
	int code;

	(void)buf_printf(&hint, "locate the error: p2posctl config check %s", path);
	code = out_fail(c, CLI_CONFIG, buf_cstr(&hint), "%s exists, but is not valid JSON", path);
	buf_deinit(&hint);
	return code;
}

int place_read_config(struct cli *c, const struct place *p, json_t **ret)
{
	struct buf text = BUF_WITH_MAX(CONFIG_BYTES_MAX);
	int err = file_read(p->config, &text, NULL), code = 0;
	struct plain_error flaw;
	struct bytes plain;

	*ret = NULL;
	if (err == 0) {
		if (plain_text(buf_bytes(&text), &plain, &flaw) == 0)
			*ret = json_loadb((const char *)plain.at, plain.len, JSON_REJECT_DUPLICATES, NULL);
		if (!*ret)
			code = place_refuse_json(c, p->config);
	} else if (err != P2P_ERR_NOT_FOUND) {
		code = out_fail(c, CLI_NOPERM, NULL, "cannot read %s: %s", p->config, err_text(err));
	}
	buf_deinit(&text);
	return code;
}

int place_hand_over_config(struct cli *c, const struct place *p)
{
	const struct passwd *user;
	json_t *config;
	bool has_key;
	int code;

	if (!p->is_system || geteuid() != 0)
		return 0;
	code = place_read_config(c, p, &config);
	if (code)
		return code;
	has_key = json_string_length(json_object_get(config, "node_private_key")) > 0;
	json_decref(config);
	user = getpwnam(PLACE_SERVICE_USER);
	if (user && chown(p->config, has_key ? user->pw_uid : 0, user->pw_gid) == 0 &&
		chmod(p->config, has_key ? 0600 : 0640) == 0)
		return 0;
	return out_fail(c, CLI_CANTCREAT, NULL, "cannot change the group of %s to %s: %s", p->config,
		PLACE_SERVICE_USER, user ? strerror(errno) : "no such user");
}

int place_write_config(struct cli *c, const struct place *p, json_t *take_config)
{
	char *text = json_dumps(take_config, JSON_INDENT(2));
	int code = secret_rewrite_line(c, p->config, text);

	free(text);
	json_decref(take_config);
	return code ? code : place_hand_over_config(c, p);
}

/* Dropping a configured proxy would make the node connect directly. */
static void keep_proxy(json_t *kept, json_t *config)
{
	json_t *proxy = json_object_get(kept, "proxy");

	if (json_string_length(json_object_get(proxy, "url")) == 0)
		return;
	(void)json_object_update(proxy, json_object_get(config, "proxy")); /* fails if no option was given */
	(void)json_object_set(config, "proxy", proxy);
	(void)json_object_set(config, "dns", json_object_get(kept, "dns")); /* fails if there is none */
}

int place_extend_config(struct cli *c, const struct place *p, json_t *take_config)
{
	json_t *kept;
	int code = place_read_config(c, p, &kept);

	if (code) {
		json_decref(take_config);
		return code;
	}
	/* The file that p2posd writes has every key, with an empty system_pubkey. Keeping it would pin the defaults. */
	if (!json_is_object(kept) || json_object_get(kept, "system_pubkey")) {
		keep_proxy(kept, take_config);
		if (json_string_length(json_object_get(kept, "node_private_key")) > 0)
			(void)json_object_set(
				take_config, "node_private_key", json_object_get(kept, "node_private_key"));
		json_decref(kept);
		kept = take_config;
	} else {
		/* An earlier proof is of another cluster. */
		(void)json_object_del(kept, "admin_proof");
		(void)json_object_update_recursive(kept, take_config);
		json_decref(take_config);
	}
	code = place_set_announce(c, kept);
	if (!code)
		code = place_write_config(c, p, json_incref(kept));
	json_decref(kept);
	return code;
}

/* Returns the port of an `announce` entry that has none, as the daemon chooses it. */
static uint16_t find_listen_port(const json_t *config)
{
	const json_t *listen = json_object_get(config, "listen");
	const char *first = json_string_value(json_is_array(listen) ? json_array_get(listen, 0) : listen);
	struct maddr_ip ip[2];

	return first && config_parse_listen(bytes_str(first), ip) > 0 ? ip[0].port : ENDPOINT_PORT_DEFAULT;
}

static void append_to_key(json_t *config, const char *key, const char *text)
{
	if (!json_object_get(config, key))
		json_object_set_new(config, key, json_array());
	json_array_append_new(json_object_get(config, key), json_string(text));
}

/* Valid addresses can still be too many, or conflict with another key. */
static int check_announce(struct cli *c, const json_t *config)
{
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	struct config_report *report = xcalloc(1, sizeof(*report));
	char *text = json_dumps(config, 0);
	const struct config_fault *f = config_parse(bytes_str(text), cfg, report) ? config_first_error(report) : NULL;
	int code = 0;

	if (f && strstr(f->pointer, "/announce") == f->pointer)
		code = out_fail(c, CLI_USAGE, NULL, "--announce: %s", f->message);
	config_deinit(cfg);
	free(cfg);
	free(report);
	free(text);
	return code;
}

int place_set_announce(struct cli *c, json_t *config)
{
	char text[MADDR_TEXT_MAX + 1];
	struct endpoint_addrs addrs;
	const char *v;

	if (!cli_given(c, "announce"))
		return 0;
	(void)json_object_del(config, "announce");
	for (int i = 0; (v = cli_value_at(c, "announce", i)); i++) {
		const char *problem = endpoint_parse_node(bytes_str(v), find_listen_port(config), &addrs);

		if (!problem && v[0] != '/') /* of a multiaddr, the daemon only warns */
			problem = maddr_fault(&addrs.at[0]);
		if (problem)
			return out_fail(c, CLI_USAGE, "use an address such as 192.0.2.7 or vm.example.org:4100",
				"--announce: '%s' %s", v, problem);
		for (size_t k = 0; k < addrs.count; k++)
			append_to_key(config, "announce", maddr_text(&addrs.at[k], text));
	}
	return check_announce(c, config);
}

int place_add_addresses(struct cli *c, json_t *config)
{
	struct maddr_ip ip[2];
	const char *v;

	for (int i = 0; (v = cli_value_at(c, "listen", i)); i++) {
		if (config_parse_listen(bytes_str(v), ip) < 0)
			return out_fail(c, CLI_USAGE, "use HOST:PORT, [IPV6]:PORT or PORT",
				"--listen: '%s' is not a valid address", v);
		append_to_key(config, "listen", v);
	}
	return place_set_announce(c, config);
}

/* The newest name comes first, because `bootstrap records` uses the first. */
static int add_domain(struct cli *c, json_t *config, const char *dns)
{
	json_t *entries = json_object_get(config, "init_connections");

	for (size_t i = 0; i < json_array_size(entries); i++)
		if (strcmp(out_text(json_array_get(entries, i), "address"), dns) == 0)
			return 0;
	if (json_array_size(entries) >= CONFIG_BOOTSTRAP_MAX)
		return out_fail(c, CLI_CONFIG, NULL, "--dns: init_connections already has %d entries",
			CONFIG_BOOTSTRAP_MAX);
	if (!json_is_array(entries))
		json_object_set_new(config, "init_connections", entries = json_array());
	json_array_insert_new(entries, 0, json_pack("{s:s,s:s}", "type", "dns", "address", dns));
	return 0;
}

int place_update_addresses(struct cli *c, const struct place *p, const char *dns, bool *changed)
{
	json_t *old = NULL;
	int code = place_read_config(c, p, &old);
	json_t *config = json_deep_copy(old);

	if (config && cli_given(c, "listen"))
		(void)json_object_del(config, "listen");
	if (config)
		code = place_add_addresses(c, config);
	if (!code && config && dns)
		code = add_domain(c, config, dns);
	if (!code && config && !json_equal(old, config)) {
		*changed = true;
		code = place_write_config(c, p, json_incref(config));
	}
	json_decref(old);
	json_decref(config);
	return code;
}

/* ---- how others reach it ---- */

enum maddr_reach place_find_ipv4_reach(const json_t *addresses)
{
	enum maddr_reach widest = MADDR_REACH_NONE;
	const json_t *v;
	size_t i;

	json_array_foreach (addresses, i, v) {
		const char *text = json_string_value(json_is_object(v) ? json_object_get(v, "address") : v);
		struct maddr m;

		if (!text || strncmp(text, "/ip6/", 5) == 0 || maddr_parse(bytes_str(text), &m))
			continue;
		if (maddr_reach(&m) > widest)
			widest = maddr_reach(&m);
	}
	return widest;
}

static void add_address(const struct maddr *m, const struct peer_id *peer, json_t *to)
{
	struct maddr full = *m;
	char text[MADDR_TEXT_MAX + 1];

	(void)maddr_split_peer(&full, NULL);
	if (maddr_append_peer(&full, peer) == 0)
		json_array_append_new(to, json_string(maddr_text(&full, text)));
}

static bool ip_of(const struct sockaddr *sa, struct maddr_ip *ret)
{
	memset(ret, 0, sizeof(*ret));
	if (sa && sa->sa_family == AF_INET) {
		ret->family = 4;
		memcpy(ret->ip, &((const struct sockaddr_in *)sa)->sin_addr, 4);
		return true;
	}
	if (sa && sa->sa_family == AF_INET6) {
		ret->family = 6;
		memcpy(ret->ip, &((const struct sockaddr_in6 *)sa)->sin6_addr, 16);
		return true;
	}
	return false;
}

/* The two doors of one address, QUIC first as it is dialled first. */
static void add_doors(const struct maddr_ip *ip, const struct peer_id *peer, json_t *to)
{
	struct maddr m;

	maddr_from_ip_quic(ip, &m);
	add_address(&m, peer, to);
	maddr_from_ip_tcp(ip, &m);
	add_address(&m, peer, to);
}

/* Ports on which all addresses of a family are listened on; 0 = none. */
struct open_ports {
	uint16_t v4, v6;
};

/* A host address (/32 or /128) within a subnet of its interface. Another server may have it tomorrow. */
static bool is_virtual_ip(const struct ifaddrs *all, const struct ifaddrs *entry, const struct maddr_ip *ip)
{
	size_t size = ip->family == 4 ? 4 : 16;
	struct maddr_ip mask, other;

	if (!ip_of(entry->ifa_netmask, &mask) || mask.ip[size - 1] != 0xff)
		return false;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		size_t same = 0;

		if (strcmp(i->ifa_name, entry->ifa_name) != 0 || !ip_of(i->ifa_addr, &other) ||
			other.family != ip->family || !ip_of(i->ifa_netmask, &mask) || mask.ip[size - 1] == 0xff)
			continue;
		while (same < size && !((other.ip[same] ^ ip->ip[same]) & mask.ip[same]))
			same++;
		if (same == size)
			return true;
	}
	return false;
}

/* Lists the likeliest addresses first, and returns their number. */
static size_t list_interfaces(struct maddr_ip ret[INTERFACES_MAX])
{
	static const struct {
		enum maddr_reach reach;
		bool is_inner;
	} order[] = {{MADDR_REACH_PUBLIC, false}, {MADDR_REACH_PRIVATE, false}, {MADDR_REACH_PUBLIC, true},
		{MADDR_REACH_PRIVATE, true}, {MADDR_REACH_LOOPBACK, false}};
	struct ifaddrs *all = NULL;
	size_t count = 0;

	if (getifaddrs(&all) != 0)
		return 0;
	for (size_t k = 0; k < sizeof(order) / sizeof(order[0]); k++) {
		for (const struct ifaddrs *i = all; i && count < INTERFACES_MAX; i = i->ifa_next) {
			struct maddr_ip ip;

			if (!(i->ifa_flags & IFF_UP) || !ip_of(i->ifa_addr, &ip) || is_virtual_ip(all, i, &ip))
				continue;
			ip.port = ENDPOINT_PORT_DEFAULT; /* port 0 has no reach */
			if (maddr_ip_reach(&ip) == order[k].reach &&
				netif_is_host_local(i->ifa_name) == order[k].is_inner)
				ret[count++] = ip;
		}
	}
	freeifaddrs(all);
	return count;
}

static void add_interfaces(const struct open_ports *ports, const struct peer_id *peer, json_t *to)
{
	struct maddr_ip ips[INTERFACES_MAX];
	size_t count = list_interfaces(ips);
	bool has_other = json_array_size(to) > 0;

	for (size_t i = 0; i < count; i++) {
		bool is_loopback = maddr_ip_reach(&ips[i]) == MADDR_REACH_LOOPBACK;

		ips[i].port = ips[i].family == 4 ? ports->v4 : ports->v6;
		if (!ips[i].port || (is_loopback && has_other))
			continue;
		add_doors(&ips[i], peer, to);
		has_other = !is_loopback;
	}
}

void place_add_lan_address(const struct place *p, const struct peer_id *peer, json_t *to)
{
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct maddr_ip ips[INTERFACES_MAX];
	struct endpoint_addrs lan = {0};

	if (config_load(p->config, cfg, report) == 0)
		lan = config_find_lan_address(cfg, ips, list_interfaces(ips));
	for (size_t i = 0; i < lan.count; i++)
		add_address(&lan.at[i], peer, to);
	config_deinit(cfg);
	free(cfg);
	free(report);
}

/* One entry of `listen`. */
static void add_listening(const char *text, struct open_ports *ports, const struct peer_id *peer, json_t *to)
{
	struct maddr_ip ip[2];
	int n = text ? config_parse_listen(bytes_str(text), ip) : 0;

	for (int k = 0; k < n; k++) {
		if (!ip_is_any(&ip[k]))
			add_doors(&ip[k], peer, to);
		else if (ip[k].family == 4)
			ports->v4 = ip[k].port;
		else
			ports->v6 = ip[k].port;
	}
}

void place_reachable(const json_t *config, const struct peer_id *peer, json_t *to)
{
	const json_t *listen = json_object_get(config, "listen"), *v;
	struct open_ports ports = {0, 0};
	size_t i;

	json_array_foreach (json_object_get(config, "announce"), i, v) {
		struct endpoint_addrs addrs = {0};

		if (json_is_string(v)) /* the daemon reports an invalid entry */
			(void)endpoint_parse_node(bytes_str(json_string_value(v)), find_listen_port(config), &addrs);
		for (size_t k = 0; k < addrs.count; k++)
			add_address(&addrs.at[k], peer, to);
	}
	if (json_array_size(to))
		return; /* it stands for all others */
	add_listening(json_string_value(listen), &ports, peer, to);
	json_array_foreach(listen, i, v)
		add_listening(json_string_value(v), &ports, peer, to);
	if (!listen)
		ports = (struct open_ports){ENDPOINT_PORT_DEFAULT, ENDPOINT_PORT_DEFAULT};
	add_interfaces(&ports, peer, to);
}

void place_say_left_out(const struct cli *c, const json_t *result)
{
	const json_t *list = json_object_get(result, "left_out"), *v;
	size_t i;

	if (json_array_size(list))
		out_note(c, "These addresses did not fit in the join string (set \"announce\" in the configuration to "
			"choose):");
	json_array_foreach(list, i, v)
		out_note(c, "  %s", json_string_value(v));
}

void place_print_records(const json_t *result)
{
	const json_t *list = json_object_get(result, "dns"), *line;
	size_t i;

	if (json_array_size(list))
		printf("\nDNS records for your domain, one TXT record each:\n");
	json_array_foreach (list, i, line)
		printf("%s\n", json_string_value(line)); /* in a zone file, an indent repeats the previous name */
}
