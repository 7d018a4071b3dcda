/* SPDX-License-Identifier: Apache-2.0 */
/* check.c: what contradicts what, and what network_mode comes to. Each key is good by itself. */
#include <string.h>

#include "config/config.h"
#include "config/proxy.h"
#include "proto/http/url.h"

static void check_times(const struct config *cfg, struct config_report *r)
{
	if (cfg->heartbeat.timeout_ms <= cfg->heartbeat.interval_ms)
		config_error(r, "/heartbeat/timeout",
			"must be longer than heartbeat.interval, or members would time out between heartbeats");
	else if (cfg->heartbeat.timeout_ms < 2 * cfg->heartbeat.interval_ms)
		config_warning(r, "/heartbeat/timeout",
			"is less than twice heartbeat.interval: one lost heartbeat can make a member time out");
}

static void check_limits(const struct config *cfg, struct config_report *r)
{
	if (cfg->limits.guests >= cfg->limits.connections)
		config_error(r, "/limits/guests", "must be less than limits.connections");
	if (cfg->mesh.degree >= cfg->mesh.full_limit)
		config_warning(r, "/mesh/degree",
			"is not less than mesh.full_limit, so a larger cluster would not use fewer connections");
}

static void check_ports(const struct config *cfg, struct config_report *r)
{
	if (cfg->auto_tls.mode == AUTOTLS_OFF && !*cfg->wss.cert)
		return;
	for (size_t i = 0; i < cfg->listen_count; i++)
		if (cfg->listen[i].port == cfg->auto_tls.port) {
			/* Asked for, it cannot be given; "auto" does without, as on a private node. */
			if (cfg->auto_tls.mode == AUTOTLS_ON || *cfg->wss.cert)
				config_error(r, "/auto_tls/port",
					"is also used by listen; secure WebSocket needs a separate port");
			else
				config_warning(r, "/auto_tls/port",
					"is also used by listen: secure WebSocket is unavailable until it has a "
					"separate port");
			return;
		}
}

static void check_servers(const struct config *cfg, struct config_report *r)
{
	struct url url;

	if (url_parse(bytes_str(cfg->auto_tls.broker), &url) || !strchr(url.host, '.') || url.family)
		config_error(r, "/auto_tls/broker", "must be a broker URL, such as https://registration.example.org");
	if (url_parse(bytes_str(cfg->auto_tls.acme), &url))
		config_error(r, "/auto_tls/acme", "must be a URL, such as https://acme.example.org/directory");
}

static bool is_exposed(const struct config_endpoint *e)
{
	struct maddr_ip at = e->at;

	at.port = 1; /* 0 asks for any, and by itself reaches nobody */
	return e->is_set && maddr_ip_reach(&at) != MADDR_REACH_LOOPBACK;
}

static void check_http(const struct config *cfg, struct config_report *r)
{
	if (!is_exposed(&cfg->http.listen))
		return;
	if (!cfg->http.expose)
		config_error(r, "/http/listen",
			"is not a loopback address, so other hosts could reach it; to allow that, set http.expose to "
			"true");
	else if (!*cfg->wss.cert && cfg->auto_tls.mode == AUTOTLS_OFF)
		config_error(r, "/http/listen",
			"is not a loopback address, so it requires a certificate: set wss.cert and wss.key, or "
			"auto_tls.mode");
}

static void check_secrets(const struct config *cfg, struct config_report *r)
{

	if (*cfg->node_private_key)
		config_warning(r, "/node_private_key",
			"is supported for compatibility; it is safer to store the key in node.key or a systemd "
			"credential");
	if (!*cfg->wss.cert != !*cfg->wss.key)
		config_error(r, *cfg->wss.cert ? "/wss/key" : "/wss/cert",
			"is missing: wss.cert and wss.key must be set together");
	if (cfg->insecure_accept_any_issuer)
		config_warning(r, "/insecure_accept_any_issuer",
			cfg->system_keys.count
				? "has no effect: system_pubkey is set"
				: "is enabled: anyone can change the membership of this cluster");
	if (is_exposed(&cfg->metrics.listen) && !cfg->metrics.expose)
		config_error(r, "/metrics/listen",
			"is not a loopback address, so other hosts could read the metrics; to allow that, set "
			"metrics.expose to true");
}

void config_check(const struct config *cfg, struct config_report *report)
{
	check_times(cfg, report);
	check_limits(cfg, report);
	check_ports(cfg, report);
	check_servers(cfg, report);
	check_http(cfg, report);
	check_secrets(cfg, report);
	(void)config_check_hiding(cfg, report);
}

enum network_mode config_network_mode(enum network_mode wanted, const struct maddr_ip *ips,
	size_t count)
{
	if (wanted != NETWORK_AUTO)
		return wanted;
	for (size_t i = 0; i < count; i++) {
		struct maddr_ip ip = ips[i];

		ip.port = 1; /* an interface has none, and port 0 would count as unreachable */
		if (ip.family == 4 && maddr_ip_reach(&ip) == MADDR_REACH_PUBLIC)
			return NETWORK_PUBLIC;
	}
	return NETWORK_PRIVATE;
}
