/* SPDX-License-Identifier: Apache-2.0 */
/* lists.c: the kinds of values that are addresses or lists of something. `at` is the count (or the
 * flag) in front of the items in struct config. */
#include "config/keys.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define DNS_PORT 53

/* The struct around a field. */
#define CONFIG_OF(at, field)                                                                       \
	((struct config *)(void *)((char *)(uintptr_t)(at)-offsetof(struct config, field)))

static bool item_fault(const struct config_key *k, int i, struct config_report *r,
	const char *what, struct bytes value)
{
	char pointer[CONFIG_POINTER_SIZE];

	config_error(r, key_pointer(k, i, pointer), "%s: \"%.*s\"", what,
		(int)(value.len > 100 ? 100 : value.len), (const char *)value.at);
	return false;
}

/* An array of strings, each handed to `add`; all faults are noted, not just the first. */
static bool each_text(const struct config_key *k, const json_t *v, struct config *cfg,
	struct config_report *r,
	bool (*add)(const struct config_key *k, int i, struct bytes text, struct config *cfg,
		struct config_report *r))
{
	const json_t *item;
	bool ok = true;
	size_t i;

	if (!json_is_array(v))
		return key_wrong_type(k, -1, "an array", r);
	json_array_foreach(v, i, item) {
		if (!json_is_string(item))
			ok = key_wrong_type(k, (int)i, "a string", r);
		else
			ok &= add(k, (int)i, key_text(item), cfg, r);
	}
	return ok;
}

static bool is_full(const struct config_key *k, int i, size_t count, struct config_report *r)
{
	char pointer[CONFIG_POINTER_SIZE];

	if (count < k->max)
		return false;
	if ((size_t)i == count) /* once is enough */
		config_error(r, key_pointer(k, -1, pointer), "has more than %u items", k->max);
	return true;
}

static json_t *schema_texts(const struct config_key *k)
{
	return json_pack("{s:s, s:{s:s}, s:I}", "type", "array", "items", "type", "string",
		"maxItems", (json_int_t)k->max);
}

/* ---- IP addresses with a port ---- */

/* "1.2.3.4:80" or "[::1]:80". */
static bool parse_endpoint(struct bytes text, struct maddr_ip *ret)
{
	struct endpoint e;

	if (endpoint_parse(text, &e) || e.name.len || !e.has_port)
		return false;
	*ret = e.ip;
	return true;
}

char *config_endpoint_text(const struct maddr_ip *at, char *to)
{
	char host[INET6_ADDRSTRLEN];

	inet_ntop(at->family == 4 ? AF_INET : AF_INET6, at->ip, host, sizeof(host));
	snprintf(to, CONFIG_ENDPOINT_SIZE, at->family == 4 ? "%s:%u" : "[%s]:%u", host, at->port);
	return to;
}

int config_parse_listen(struct bytes text, struct maddr_ip ret[2])
{
	struct maddr_ip at = {.family = 4};

	text = text_trim(text);
	if (text.len > 0 && text.at[0] == ':')
		text = bytes_from(text, 1);
	if (endpoint_parse_port(text, &at.port)) {
		ret[0] = at;
		ret[1] = (struct maddr_ip){.family = 6, .port = at.port};
		return 2;
	}
	if (!parse_endpoint(text, &at))
		return P2P_ERR_INVALID;
	ret[0] = at;
	return 1;
}

/* ---- listen ---- */

static bool add_listen(const struct config_key *k, int i, struct bytes text, struct config *cfg,
	struct config_report *r)
{
	struct maddr_ip found[2];
	int n = config_parse_listen(text, found);

	if (n < 0)
		return item_fault(k, i, r, "must be host:port, :port or port", text);
	for (int f = 0; f < n; f++) {
		bool known = false;

		for (size_t j = 0; j < cfg->listen_count; j++)
			known |= subnet_is_same_ip(&cfg->listen[j], &found[f]) && cfg->listen[j].port == found[f].port;
		if (known)
			continue;
		if (cfg->listen_count >= k->max)
			return item_fault(k, i, r, "exceeds the maximum number of addresses", text);
		cfg->listen[cfg->listen_count++] = found[f];
	}
	return true;
}

static bool set_listen(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, listen_count);

	/* An empty list means the default, which is there already, as in the original. */
	if (json_is_array(v) && json_array_size(v) == 0)
		return true;
	memset(cfg->listen, 0, sizeof(cfg->listen));
	cfg->listen_count = 0;
	if (json_is_string(v))
		return add_listen(k, -1, key_text(v), cfg, r);
	if (!json_is_array(v))
		return key_wrong_type(k, -1, "a string or an array of strings", r);
	return each_text(k, v, cfg, r, add_listen);
}

static json_t *endpoints(const struct maddr_ip *at, size_t count)
{
	json_t *list = json_array();
	char text[CONFIG_ENDPOINT_SIZE];

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, key_new_text(config_endpoint_text(&at[i], text)));
	return list;
}

static json_t *get_listen(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, listen_count);

	(void)k;
	return endpoints(cfg->listen, cfg->listen_count);
}

static json_t *schema_listen(const struct config_key *k)
{
	return json_pack("{s:[s,s], s:{s:s}, s:I}", "type", "array", "string", "items", "type",
		"string", "maxItems", (json_int_t)k->max);
}

const struct key_kind kind_listen = {set_listen, get_listen, schema_listen};

/* ---- name servers ---- */

static bool add_server(const struct config_key *k, int i, struct bytes text, struct config *cfg,
	struct config_report *r)
{
	struct endpoint e;

	if (is_full(k, i, cfg->dns.server_count, r))
		return false;
	if (endpoint_parse(text, &e) || e.name.len || (e.has_port && e.ip.port == 0))
		return item_fault(k, i, r, "must be an IP address, optionally with :port", text);
	if (!e.has_port)
		e.ip.port = DNS_PORT;
	cfg->dns.servers[cfg->dns.server_count++] = e.ip;
	return true;
}

static bool set_servers(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, dns.server_count);

	memset(cfg->dns.servers, 0, sizeof(cfg->dns.servers));
	cfg->dns.server_count = 0;
	return each_text(k, v, cfg, r, add_server);
}

static json_t *get_servers(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, dns.server_count);

	(void)k;
	return endpoints(cfg->dns.servers, cfg->dns.server_count);
}

const struct key_kind kind_servers = {set_servers, get_servers, schema_texts};

/* ---- one optional endpoint ---- */

static bool set_endpoint(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config_endpoint *e = at;

	if (!json_is_string(v))
		return key_wrong_type(k, -1, "a string", r);
	*e = (struct config_endpoint){.is_set = key_text(v).len > 0};
	if (e->is_set && !parse_endpoint(key_text(v), &e->at))
		return item_fault(k, -1, r, "must be host:port", key_text(v));
	return true;
}

static json_t *get_endpoint(const struct config_key *k, const void *at)
{
	const struct config_endpoint *e = at;
	char text[CONFIG_ENDPOINT_SIZE] = "";

	(void)k;
	if (e->is_set)
		config_endpoint_text(&e->at, text);
	return key_new_text(text);
}

static json_t *schema_endpoint(const struct config_key *k)
{
	(void)k;
	return json_pack("{s:s}", "type", "string");
}

const struct key_kind kind_endpoint = {set_endpoint, get_endpoint, schema_endpoint};

/* ---- where pages come from ---- */

/* As a browser writes it: scheme, host, and a port that is not the scheme's own. */
static bool is_origin(struct bytes text)
{
	static const struct bytes schemes[] = {BYTES_LIT("https://"), BYTES_LIT("http://")};

	for (int s = 0; s < 2; s++) {
		struct bytes host = bytes_from(text, schemes[s].len);

		if (!bytes_starts(text, schemes[s]) || !host.len)
			continue;
		for (size_t i = 0; i < host.len; i++)
			if (host.at[i] <= ' ' || host.at[i] >= 0x7f || strchr("/?#@\"\\*", host.at[i]))
				return false;
		return true;
	}
	return false;
}

static bool add_origin(const struct config_key *k, int i, struct bytes text, struct config *cfg,
	struct config_report *r)
{
	if (is_full(k, i, cfg->http.origin_count, r))
		return false;
	if (!is_origin(text) || !text_copy(cfg->http.origins[cfg->http.origin_count], CONFIG_ORIGIN_SIZE, text))
		return item_fault(k, i, r, "must be an origin, such as https://status.example.org", text);
	cfg->http.origin_count++;
	return true;
}

static bool set_origins(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, http.origin_count);

	memset(cfg->http.origins, 0, sizeof(cfg->http.origins));
	cfg->http.origin_count = 0;
	return each_text(k, v, cfg, r, add_origin);
}

static json_t *get_origins(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, http.origin_count);
	json_t *list = json_array();

	(void)k;
	for (size_t i = 0; i < cfg->http.origin_count; i++)
		json_array_append_new(list, key_new_text(cfg->http.origins[i]));
	return list;
}

const struct key_kind kind_origins = {set_origins, get_origins, schema_texts};

/* ---- networks ---- */

#define SUBNET_FAULT "must be a network, such as 10.0.1.0/24"

static json_t *get_subnet(const struct config_key *k, const void *at)
{
	char text[SUBNET_TEXT_SIZE];

	(void)k;
	return key_new_text(subnet_text(at, text));
}

static bool set_subnet(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	struct subnet *net = at;

	if (!json_is_string(v))
		return key_wrong_type(k, -1, "a string", r);
	*net = (struct subnet){0};
	if (key_text(v).len > 0 && !subnet_parse(key_text(v), net))
		return item_fault(k, -1, r, SUBNET_FAULT, key_text(v));
	return true;
}

static json_t *schema_subnet(const struct config_key *k)
{
	(void)k;
	return json_pack("{s:s}", "type", "string");
}

const struct key_kind kind_subnet = {set_subnet, get_subnet, schema_subnet};

static bool add_ignored(
	const struct config_key *k, int i, struct bytes text, struct config *cfg, struct config_report *r)
{
	if (is_full(k, i, cfg->net.ignored_count, r))
		return false;
	if (!subnet_parse(text, &cfg->net.ignored[cfg->net.ignored_count]))
		return item_fault(k, i, r, SUBNET_FAULT, text);
	cfg->net.ignored_count++;
	return true;
}

static bool set_ignored(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, net.ignored_count);

	cfg->net.ignored_count = 0;
	return each_text(k, v, cfg, r, add_ignored);
}

static json_t *get_ignored(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, net.ignored_count);
	json_t *list = json_array();

	for (size_t i = 0; i < cfg->net.ignored_count; i++)
		json_array_append_new(list, get_subnet(k, &cfg->net.ignored[i]));
	return list;
}

const struct key_kind kind_ignored = {set_ignored, get_ignored, schema_texts};

/* ---- announce ---- */

static bool add_multiaddr(const struct config_key *k, int i, struct bytes text,
	struct config *cfg, struct config_report *r)
{
	char pointer[CONFIG_POINTER_SIZE];
	struct endpoint_addrs a;
	/* `listen` has been read, because it precedes this key in the table. */
	const char *why = endpoint_parse_node(text, cfg->listen[0].port, &a);

	if (why)
		return item_fault(k, i, r, why, text);
	if (cfg->announce_count + a.count > k->max)
		return item_fault(k, i, r, "exceeds the maximum number of addresses", text);
	for (size_t j = 0; j < a.count; j++) {
		(void)maddr_split_peer(&a.at[j], NULL); /* it can only be our own */
		cfg->announce[cfg->announce_count++] = a.at[j];
	}
	why = maddr_fault(&a.at[0]);
	if (why)
		config_warning(r, key_pointer(k, i, pointer), "cannot be used by other nodes: it %s", why);
	return true;
}

static bool set_multiaddrs(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, announce_count);

	memset(cfg->announce, 0, sizeof(cfg->announce));
	cfg->announce_count = 0;
	return each_text(k, v, cfg, r, add_multiaddr);
}

static json_t *get_multiaddrs(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, announce_count);
	json_t *list = json_array();
	char text[MADDR_TEXT_MAX + 1];

	(void)k;
	for (size_t i = 0; i < cfg->announce_count; i++)
		json_array_append_new(list, key_new_text(maddr_text(&cfg->announce[i], text)));
	return list;
}

const struct key_kind kind_multiaddrs = {set_multiaddrs, get_multiaddrs, schema_texts};

/* ---- admin_peers ---- */

static bool add_peer(const struct config_key *k, int i, struct bytes text, struct config *cfg,
	struct config_report *r)
{
	if (is_full(k, i, cfg->admin_peer_count, r))
		return false;
	if (peer_id_parse(text, &cfg->admin_peers[cfg->admin_peer_count]) != 0)
		return item_fault(k, i, r, "is not a valid peer ID", text);
	cfg->admin_peer_count++;
	return true;
}

static bool set_peers(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, admin_peer_count);

	memset(cfg->admin_peers, 0, sizeof(cfg->admin_peers));
	cfg->admin_peer_count = 0;
	return each_text(k, v, cfg, r, add_peer);
}

static json_t *get_peers(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, admin_peer_count);
	json_t *list = json_array();
	char text[PEER_ID_TEXT_SIZE];

	(void)k;
	for (size_t i = 0; i < cfg->admin_peer_count; i++)
		json_array_append_new(list, key_new_text(peer_id_text(&cfg->admin_peers[i], text)));
	return list;
}

const struct key_kind kind_peers = {set_peers, get_peers, schema_texts};

/* ---- discover.dht, relay.via ---- */

static bool add_peer_address(const struct config_key *k, int i, struct bytes text, struct maddr *list, uint16_t *count,
	struct config_report *r)
{
	struct maddr bare;
	const char *why = endpoint_parse_single(text, &bare);

	if (is_full(k, i, *count, r))
		return false;
	if (why)
		return item_fault(k, i, r, why, text);
	list[*count] = bare;
	if (!maddr_split_peer(&bare, NULL) || maddr_fault(&bare))
		return item_fault(k, i, r, "must be a dialable address that ends with /p2p/ID, or ID@HOST:PORT", text);
	++*count;
	return true;
}

static json_t *get_peer_addresses(const struct maddr *servers, size_t count)
{
	json_t *list = json_array();
	char text[MADDR_TEXT_MAX + 1];

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, key_new_text(maddr_text(&servers[i], text)));
	return list;
}

static bool add_dht(const struct config_key *k, int i, struct bytes text, struct config *cfg, struct config_report *r)
{
	return add_peer_address(k, i, text, cfg->discover.dht, &cfg->discover.dht_count, r);
}

static bool set_dht(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, discover.dht_count);

	memset(cfg->discover.dht, 0, sizeof(cfg->discover.dht));
	cfg->discover.dht_count = 0;
	return each_text(k, v, cfg, r, add_dht);
}

static json_t *get_dht(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, discover.dht_count);

	(void)k;
	return get_peer_addresses(cfg->discover.dht, cfg->discover.dht_count);
}

const struct key_kind kind_dht = {set_dht, get_dht, schema_texts};

static bool add_via(const struct config_key *k, int i, struct bytes text, struct config *cfg, struct config_report *r)
{
	struct maddr a;

	if (!endpoint_parse_single(text, &a) && maddr_kind(&a) == MADDR_CIRCUIT)
		return item_fault(k, i, r, "must be the relay's own address, without /p2p-circuit", text);
	return add_peer_address(k, i, text, cfg->relay.via, &cfg->relay.via_count, r);
}

static bool set_via(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	struct config *cfg = CONFIG_OF(at, relay.via_count);

	memset(cfg->relay.via, 0, sizeof(cfg->relay.via));
	cfg->relay.via_count = 0;
	return each_text(k, v, cfg, r, add_via);
}

static json_t *get_via(const struct config_key *k, const void *at)
{
	const struct config *cfg = CONFIG_OF(at, relay.via_count);

	(void)k;
	return get_peer_addresses(cfg->relay.via, cfg->relay.via_count);
}

const struct key_kind kind_via = {set_via, get_via, schema_texts};
