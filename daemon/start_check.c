/* SPDX-License-Identifier: Apache-2.0 */
/* start_check.c: reads what the next start of p2posd needs, with the functions that the start uses. */
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/key_record.h"
#include "config/port.h"
#include "config/proxy.h"
#include "daemon/io/interfaces.h"
#include "daemon/self_check.h"
#include "daemon/sys/own_unit.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/multi/ip.h"
#include "proto/multi/subnet.h"

#define EXPLAIN(c, ...) (void)snprintf((c)->why, sizeof((c)->why), __VA_ARGS__)

static bool load_config(struct start_check *c, struct config *ret)
{
	struct config_report *report = xcalloc(1, sizeof(*report));
	const int err = config_load(c->config_path, ret, report);
	struct buf fault = BUF_INIT;

	if (config_first_error(report))
		(void)config_fault_text(config_first_error(report), &fault);
	if (err == P2P_ERR_NOT_FOUND)
		EXPLAIN(c, "%s does not exist; restore it", c->config_path);
	else if (err == P2P_ERR_CONFIG)
		EXPLAIN(c, "%s is invalid: %s", c->config_path, buf_cstr(&fault));
	else if (err)
		EXPLAIN(c, "cannot read %s: %s; check its owner and mode", c->config_path, err_text(err));
	buf_deinit(&fault);
	free(report);
	return !err;
}

static bool check_references(struct start_check *c, const struct config *cfg)
{
	struct proxy_credentials credentials;
	const char *problem = config_read_proxy_credentials(cfg, &credentials);

	mem_wipe(&credentials, sizeof(credentials));
	if (problem) {
		EXPLAIN(c, "proxy.credentials_file: %s", problem);
		return false;
	}
	/* The event loop looks up users and groups only during the start, so the static result is not shared. */
	if (cfg->control.read_only_group[0] && !getgrnam(cfg->control.read_only_group)) {
		EXPLAIN(c, "the group of control.read_only_group does not exist; create it");
		return false;
	}
	return true;
}

/* With no key or another one, the start would succeed, but not as this member. */
static bool check_key(struct start_check *c, const struct config *cfg)
{
	const struct secrets_opts opts = {c->credentials_dir, cfg->node_private_key, c->data_dir};
	char why[SECRETS_WHY_SIZE];
	enum node_key_source source;
	struct peer_id id = PEER_ID_NONE;
	struct key_pair pair;
	const int err = node_key_find(&opts, geteuid(), &pair, &source, why);

	if (!err)
		key_pair_peer_id(&pair, &id);
	key_pair_deinit(&pair);
	if (err == P2P_ERR_NOT_FOUND)
		EXPLAIN(c, "%s/" NODE_KEY_FILE_NAME " does not exist, so it would get a new identity; restore the key",
			c->data_dir);
	else if (err)
		EXPLAIN(c, "%s", why);
	else if (!peer_id_eq(&id, &c->self))
		EXPLAIN(c, "the node key has been replaced, so it would get another identity; restore the key");
	return peer_id_eq(&id, &c->self);
}

bool start_check_listens_at(const struct config *cfg, const struct maddr_ip *local)
{
	for (size_t i = 0; i < cfg->listen_count; i++) {
		if (ip_is_any(&cfg->listen[i]) || subnet_is_same_ip(&cfg->listen[i], local))
			return true;
		if (cfg->announce_count > 0 && maddr_ip_reach(&cfg->listen[i]) == MADDR_REACH_LOOPBACK)
			return true; /* something may forward to it */
	}
	return false;
}

/* Is it the wildcard of one IP version, while other hosts can reach this one only by the other version? */
static bool is_unreachable_wildcard(const struct maddr_ip *listen)
{
	struct maddr_ip own[INTERFACE_IPS_MAX];
	bool has_other_version = false;
	size_t count;

	if (!ip_is_any(listen))
		return false;
	count = interface_ips(own, INTERFACE_IPS_MAX);
	for (size_t i = 0; i < count; i++) {
		own[i].port = 1; /* port 0 has no reach */
		if (maddr_ip_reach(&own[i]) == MADDR_REACH_LOOPBACK || maddr_ip_reach(&own[i]) == MADDR_REACH_LINK)
			continue;
		if (own[i].family == listen->family)
			return false;
		has_other_version = true;
	}
	return has_other_version && count < INTERFACE_IPS_MAX;
}

static bool is_foreign(struct maddr_ip addr)
{
	addr.port = 0;
	return port_try_bind(&addr) == EADDRNOTAVAIL;
}

/* p2posd listens on an address before it exists, so a typo would show only when the present connections end. So would
 * loopback, unless `announce` names something that forwards to it. */
const char *start_check_find_listen_error(const struct config *cfg, bool has_remote_member)
{
	const bool may_be_loopback = !has_remote_member || cfg->announce_count > 0;
	bool has_loopback = false, has_wildcard = false;

	if (config_count_listeners(cfg) == 0)
		return NULL;
	for (size_t i = 0; i < cfg->listen_count; i++) {
		if (!may_be_loopback && maddr_ip_reach(&cfg->listen[i]) == MADDR_REACH_LOOPBACK)
			has_loopback = true;
		else if (!may_be_loopback && is_unreachable_wildcard(&cfg->listen[i]))
			has_wildcard = true;
		else if (!is_foreign(cfg->listen[i]))
			return NULL;
	}
	if (has_wildcard)
		return "the setting listen lacks the IP version of this host; list both 0.0.0.0 and [::]";
	if (has_loopback)
		return "the other servers cannot reach loopback, which is all that the setting listen has; correct it";
	return "this host has none of the addresses in the setting listen; correct it";
}

static bool check_listen(struct start_check *c, const struct config *cfg)
{
	const char *error = start_check_find_listen_error(cfg, c->has_remote_member);

	if (error)
		EXPLAIN(c, "%s", error);
	return !error;
}

/* These settings apply only at the start, which fails if it cannot open the port. */
static bool check_new_port(struct start_check *c, const char *key, const struct config_endpoint *e)
{
	int err;

	if (!e->is_set || e->at.port == c->open_ports[0] || e->at.port == c->open_ports[1])
		return true;
	err = port_try_bind(&e->at);
	if (!err || err == EADDRNOTAVAIL) /* p2posd waits for the address */
		return true;
	EXPLAIN(c, "it cannot open port %u of the setting %s: %s; correct it", e->at.port, key, strerror(err));
	return false;
}

static enum start_obstacle find_obstacle(struct start_check *c, struct config *cfg)
{
	if (!load_config(c, cfg))
		return START_CONFIG;
	memcpy(c->cluster_id, cfg->cluster_id, sizeof(c->cluster_id));
	c->system_keys = cfg->system_keys;
	memcpy(c->listen, cfg->listen, sizeof(c->listen));
	c->listen_count = cfg->listen_count;
	c->http = cfg->http.listen;
	c->metrics = cfg->metrics.listen;
	if (!check_references(c, cfg))
		return START_CONFIG;
	if (!check_listen(c, cfg))
		return START_CONFIG;
	if (!check_new_port(c, "http.listen", &cfg->http.listen))
		return START_CONFIG;
	if (!check_new_port(c, "metrics.listen", &cfg->metrics.listen))
		return START_CONFIG;
	if (!check_key(c, cfg))
		return START_KEY;
	return c->is_unit ? own_unit_check("", c->why) : START_POSSIBLE;
}

void start_check_run(struct start_check *c)
{
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	struct buf marker = BUF_INIT;

	c->obstacle = find_obstacle(c, cfg);
	(void)buf_printf(&marker, "%s/" SETUP_MARKER, c->data_dir);
	c->is_set_up_anew = access(buf_cstr(&marker), F_OK) == 0;
	buf_deinit(&marker);
	config_deinit(cfg);
	free(cfg);
}
