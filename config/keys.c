/* SPDX-License-Identifier: Apache-2.0 */
/* keys.c: the one table of keys: path, kind, range, default, reason. The parser, the writer, the
 * schema and the comparison for a reload walk it; nothing else lists keys. */
#include "config/keys.h"

#include <stdio.h>

#define FIELD(f) offsetof(struct config, f), sizeof(((struct config *)0)->f)
#define LIST(f)  offsetof(struct config, f), 0

#define SECOND 1000
#define MINUTE (60 * SECOND)

/* clang-format off */
const struct config_key config_keys[] = {
	{"cluster_id", &kind_cluster_id, FIELD(cluster_id), 0, 0, NULL, "\"default\"", 0,
		"Cluster name, 1 to 64 characters from A-Z a-z 0-9 . _ -; included in every signature"},
	{"system_pubkey", &kind_public_key, FIELD(system_keys), 0, 0, NULL, "\"\"", KEY_LIVE,
		"Public system key (base64) that verifies admin proofs; without it, every snapshot is rejected. While it "
		"is being replaced, the new key follows after a comma"},
	{"init_connections", &kind_bootstrap, LIST(bootstrap_count), 0, CONFIG_BOOTSTRAP_MAX, NULL,
		"[]", KEY_LIVE,
		"Bootstrap addresses of other nodes: {\"type\":\"dns\"|\"multiaddr\",\"address\":…}; listing a node "
		"does not make it trusted"},
	{"listen", &kind_listen, LIST(listen_count), 0, CONFIG_LISTEN_MAX, NULL,
		"[\"0.0.0.0:4100\",\"[::]:4100\"]", KEY_LIVE,
		"Listen addresses for TCP and QUIC: host:port, or :port or port for both IPv4 and IPv6"},
	{"listen_ws", &kind_switch, FIELD(listen_ws), 0, 0, NULL, "\"on\"", 0,
		"Accept WebSocket connections on the TCP ports; required for browsers"},
	{"announce", &kind_multiaddrs, LIST(announce_count), 0, CONFIG_ANNOUNCE_MAX, NULL, "[]",
		KEY_LIVE, "Addresses to advertise instead of the detected ones, for example with port forwarding"},
	{"network_mode", &kind_word, FIELD(network_mode), 0, 0, "auto|public|private", "\"auto\"",
		KEY_FALLS_BACK,
		"Whether this node is reachable from the internet; auto means public if an interface has a public "
		"IPv4 address"},
	{"node_private_key", &kind_private_key, FIELD(node_private_key), 0, 0, NULL, "\"\"",
		KEY_SECRET,
		"Node key (base64), for compatibility with the Go implementation; prefer node.key or a systemd "
		"credential"},
	{"admin_proof", &kind_proof, FIELD(admin_proof), 0, 0, NULL,
		"{\"cluster_id\":\"\",\"peer_id\":\"\",\"role\":\"\",\"valid_from\":\"\",\"valid_to\":\"\",\"sig\":\"\"}",
		KEY_LIVE, "Kept for the Go implementation; p2posd only warns if it is invalid, and never signs with it"},
	{"admin_peers", &kind_peers, LIST(admin_peer_count), 0, CONFIG_ADMIN_PEERS_MAX, NULL, "[]",
		KEY_LIVE, "Peer IDs of non-members that may open an admin session"},
	{"node.name", &kind_name, FIELD(node.name), 0, 0, NULL, "\"\"", KEY_LIVE,
		"Node name, 1 to 63 characters from A-Z a-z 0-9 . _ -; if empty, the host name, followed by the name "
		"of the --data-dir directory if given"},
	{"node.tags", &kind_tags, FIELD(node.tags), 0, 0, NULL, "{}", KEY_LIVE,
		"Tags that this node claims, such as {\"role\":\"db\",\"zone\":\"fra1\"}; at most 16 tags and 1 "
		"KiB in total; they count once an admin has granted them"},
	{"auto_tls.mode", &kind_word, FIELD(auto_tls.mode), 0, 0, "auto|on|off", "\"off\"",
		KEY_FALLS_BACK | KEY_LIVE,
		"When to obtain a TLS certificate for browsers: immediately (on), once this node has been reached "
		"from outside (auto), or never (off)"},
	{"auto_tls.port", &kind_uint, FIELD(auto_tls.port), 1, 65535, NULL, "4101", KEY_FALLS_BACK | KEY_LIVE,
		"Port for secure WebSocket; must differ from the listen port"},
	{"auto_tls.cache_dir", &kind_text, FIELD(auto_tls.cache_dir), 0, 0, NULL, "\"autotls\"", KEY_LIVE,
		"Directory for the ACME account key and the certificate, relative to the data directory"},
	{"auto_tls.user_email", &kind_text, FIELD(auto_tls.user_email), 0, 0, NULL, "\"\"", KEY_LIVE,
		"Contact email address for the certificate authority"},
	{"auto_tls.forge_auth", &kind_text, FIELD(auto_tls.forge_auth), 0, 0, NULL, "\"\"",
		KEY_SECRET | KEY_LIVE, "Access token for the registration broker"},
	{"auto_tls.broker", &kind_text, FIELD(auto_tls.broker), 0, 0, NULL,
		"\"https://registration.libp2p.direct\"", KEY_LIVE,
		"URL of the registration broker; certificate names use the domain after the first dot of its host "
		"name"},
	{"auto_tls.acme", &kind_text, FIELD(auto_tls.acme), 0, 0, NULL,
		"\"https://acme-v02.api.letsencrypt.org/directory\"", KEY_LIVE,
		"ACME directory URL of the certificate authority"},
	{"update_channel", &kind_word, FIELD(update_channel), 0, 0, "stable|develop", "\"stable\"",
		KEY_FALLS_BACK | KEY_LIVE,
		"Which versions p2pos-update installs: releases only (stable), or also pre-releases (develop)"},
	{"update_feed_url", &kind_text, FIELD(update_feed_url), 0, 0, NULL, "\"\"", KEY_LIVE,
		"HTTPS URL of the release site; if empty, the site configured at installation"},
	{"heartbeat.interval", &kind_duration, FIELD(heartbeat.interval_ms), SECOND, 5 * MINUTE,
		NULL, "\"30s\"", KEY_LIVE, "Interval between heartbeats"},
	{"heartbeat.timeout", &kind_duration, FIELD(heartbeat.timeout_ms), 3 * SECOND, 60 * MINUTE,
		NULL, "\"90s\"", KEY_LIVE,
		"Time without a sign of life after which a member is offline; normally three heartbeat intervals"},
	{"mesh.full_limit", &kind_uint, FIELD(mesh.full_limit), 2, 16384, NULL, "128", KEY_LIVE,
		"Largest number of voters that all connect to each other"},
	{"mesh.degree", &kind_uint, FIELD(mesh.degree), 4, 512, NULL, "24", KEY_LIVE,
		"Number of neighbours per node in a large cluster"},
	{"net.dead_after", &kind_duration, FIELD(net.dead_after_ms), SECOND, MINUTE, NULL, "\"4s\"",
		KEY_LIVE, "Time without a response to a probe after which a member is offline"},
	{"net.transports", &kind_order, FIELD(net.transports), 0, 0, "quic-v1|tcp",
		"[\"quic-v1\",\"tcp\"]", 0,
		"Enabled transports in order of preference; the first gets a 250 ms head start when dialling"},
	{"net.security", &kind_order, FIELD(net.security), 0, 0, "noise|tls", "[\"noise\",\"tls\"]", 0,
		"Security protocols for TCP connections in order of preference; QUIC always uses TLS"},
	{"net.dscp", &kind_uint, FIELD(net.dscp), 0, 63, NULL, "0", KEY_LIVE,
		"DSCP of lease traffic and heartbeats; 0 turns the mark off. Bulk transfers are not marked"},
	{"net.prefer_network", &kind_subnet, FIELD(net.prefer_network), 0, 0, NULL, "\"\"", KEY_LIVE,
		"Network, such as 10.0.1.0/24, that carries the traffic to other members whenever it works"},
	{"net.ignore_networks", &kind_ignored, LIST(net.ignored_count), 0, CONFIG_IGNORED_MAX, NULL, "[]", KEY_LIVE,
		"Networks that are neither used as spare paths nor reported when they fail"},
	{"discover.mdns", &kind_switch, FIELD(discover.mdns), 0, 0, NULL, "\"off\"", KEY_LIVE,
		"Announce this node and discover members and contacts on the local network with multicast DNS"},
	{"discover.dht", &kind_dht, LIST(discover.dht_count), 0, CONFIG_DHT_MAX, NULL, "[]", KEY_LIVE,
		"Public DHT servers used to find contacts and to be found by them; if empty, no DHT is used"},
	{"perf.serve", &kind_word, FIELD(perf.serve), 0, 0, "members|off", "\"members\"", 0,
		"Whether members may run throughput tests against this node (p2posctl peer perf); non-members never "
		"may"},
	{"port_mapping", &kind_word, FIELD(port_mapping), 0, 0, "auto|off|on", "\"auto\"", KEY_LIVE,
		"Ask the router to open this node's ports to the internet: when members in other networks cannot "
		"dial this node (auto), always (on), or never (off)"},
	{"relay.serve", &kind_word, FIELD(relay.serve), 0, 0, "members|off", "\"members\"", KEY_LIVE,
		"Whether this node, if publicly reachable, relays connections to members that cannot be dialled"},
	{"relay.clients", &kind_uint, FIELD(relay.clients), 0, 512, NULL, "0", KEY_LIVE,
		"Maximum number of non-members that may use this node as a relay at the same time; 0 allows none"},
	{"relay.via", &kind_via, LIST(relay.via_count), 0, CONFIG_VIA_MAX, NULL, "[]", KEY_LIVE,
		"Relays through which contacts can reach this node; if empty, contacts must dial it directly"},
	{"relay.use", &kind_word, FIELD(relay.use), 0, 0, "auto|on|off", "\"auto\"", KEY_LIVE,
		"When to accept connections through a relay: when this node cannot be dialled (auto), always (on), "
		"or never (off)"},
	{"relay.reservations", &kind_uint, FIELD(relay.reservations), 1, 4096, NULL, "128", KEY_LIVE,
		"Maximum number of members with a reservation on this relay; further requests are refused"},
	{"relay.circuits", &kind_uint, FIELD(relay.circuits), 1, 1024, NULL, "16", KEY_LIVE,
		"Maximum number of relayed connections per member; further requests are refused"},
	{"relay.duration", &kind_duration, FIELD(relay.duration_ms), SECOND, 24 * 60 * MINUTE, NULL, "\"2m\"", KEY_LIVE,
		"Maximum duration of a relayed connection, unless both ends are p2pos nodes"},
	{"relay.data", &kind_kib, FIELD(relay.data_kib), 1, 1048576, NULL, "128", KEY_LIVE,
		"Maximum KiB per direction of a relayed connection, unless both ends are p2pos nodes"},
	{"relay.rate", &kind_kib, FIELD(relay.rate_kib), 16, 1048576, NULL, "1024", KEY_LIVE,
		"Rate limit in KiB per second and direction for relayed connections between two p2pos nodes"},
	{"msg.mode", &kind_word, FIELD(msg.mode), 0, 0, "on|off", "\"on\"", 0,
		"Whether this node sends and receives messages"},
	{"msg.limits.messages", &kind_uint, FIELD(msg.limits.messages), 10, 1000000, NULL, "10000", 0,
		"Maximum number of messages queued for one recipient, or unread on this node; further messages are "
		"refused"},
	{"msg.limits.receiver", &kind_mib, FIELD(msg.limits.receiver_mib), 2, 65536, NULL, "64", 0,
		"Maximum size in MiB of the messages that msg.limits.messages counts"},
	{"msg.limits.total", &kind_mib, FIELD(msg.limits.total_mib), 2, 1048576, NULL, "1024", 0,
		"Maximum total size in MiB of all queued messages; further messages are refused"},
	{"msg.limits.history", &kind_mib, FIELD(msg.limits.history_mib), 2, 1048576, NULL, "1024", 0,
		"Maximum size in MiB of all conversations; after a warning, their oldest messages are deleted"},
	{"msg.retention_days", &kind_uint, FIELD(msg.retention_days), 0, 36500, NULL, "0", 0,
		"Days after which the messages of conversations are deleted; 0 keeps them"},
	{"msg.mailbox", &kind_mib, FIELD(msg.mailbox_mib), 0, 1024, NULL, "64", 0,
		"MiB of messages that this node stores and forwards for each offline member; 0 disables this"},
	{"msg.inbox", &kind_text, FIELD(msg.inbox), 0, 0, NULL, "\"inbox\"", KEY_LIVE,
		"Directory for received files, relative to the data directory"},
	{"file.accept", &kind_word, FIELD(file.accept), 0, 0, "members|contacts|ask|off", "\"members\"", KEY_LIVE,
		"Which files are accepted automatically: from members, also from contacts, none until p2posctl file "
		"accept is run (ask), or none at all (off)"},
	{"file.reserve", &kind_mib, FIELD(file.reserve_mib), 0, 1048576, NULL, "1024", KEY_LIVE,
		"MiB of disk space that file transfers leave free; a tenth of the disk applies if that is less"},
	{"dns.servers", &kind_servers, LIST(dns.server_count), 0, CONFIG_DNS_SERVERS_MAX, NULL,
		"[]", 0, "Name servers as IP or IP:port; if empty, the system's name servers"},
	{"dns.doh", &kind_word, FIELD(dns.doh), 0, 0, "off|fallback|prefer", "\"off\"", 0,
		"When to use DNS over HTTPS: never (off), when ordinary DNS fails (fallback), or first (prefer)"},
	{"dns.doh_url", &kind_url, FIELD(dns.doh_url), 0, 0, NULL, "\"https://cloudflare-dns.com/dns-query\"", 0,
		"URL of the DNS over HTTPS server (RFC 8484); with an IP address as the host, no name server is "
		"needed"},
	{"proxy.url", &kind_proxy_url, FIELD(proxy.settings), 0, 0, NULL, "\"\"", KEY_LIVE,
		"Proxy for all outbound connections, as http://HOST:PORT or socks5://HOST:PORT; if empty, none"},
	{"proxy.credentials_file", &kind_proxy_credentials, FIELD(proxy.credentials_file), 0, 0, NULL, "\"\"",
		KEY_LIVE, "Absolute path of a file with USER:PASSWORD for the proxy; read at startup and on reload"},
	{"proxy.except", &kind_proxy_exceptions, FIELD(proxy.settings), 0, PROXY_EXCEPTIONS_MAX, NULL, "[]", KEY_LIVE,
		"Domains (with their subdomains), IP addresses and CIDR ranges that are reached without the proxy"},
	{"proxy.hide_addresses", &kind_bool, FIELD(proxy.settings.hides_addresses), 0, 0, NULL, "false", 0,
		"Hide this node's IP addresses and host name from all peers; the node then ignores listen, and is "
		"reached only through a relay"},
	{"wss.cert", &kind_text, FIELD(wss.cert), 0, 0, NULL, "\"\"", KEY_LIVE,
		"PEM file with your own certificate for secure WebSocket"},
	{"wss.key", &kind_text, FIELD(wss.key), 0, 0, NULL, "\"\"", KEY_LIVE,
		"PEM file with the private key for wss.cert"},
	{"insecure_accept_any_issuer", &kind_bool, FIELD(insecure_accept_any_issuer), 0, 0, NULL,
		"false", KEY_LIVE, "Accept snapshots from any issuer when system_pubkey is not set; for testing only"},
	{"limits.connections", &kind_uint, FIELD(limits.connections), 16, 65536, NULL, "1024",
		KEY_LIVE, "Maximum number of connections; further connections are refused"},
	{"limits.guests", &kind_uint, FIELD(limits.guests), 0, 1024, NULL, "16", KEY_LIVE,
		"Maximum number of connections from non-members without an invitation"},
	{"http.listen", &kind_endpoint, FIELD(http.listen), 0, 0, NULL, "\"\"", 0,
		"host:port for the HTTP API, such as 127.0.0.1:4103; if empty, the API is disabled"},
	{"http.expose", &kind_bool, FIELD(http.expose), 0, 0, NULL, "false", 0,
		"Allow http.listen on a non-loopback address, where it uses TLS"},
	{"http.origins", &kind_origins, LIST(http.origin_count), 0, CONFIG_ORIGINS_MAX, NULL, "[]", KEY_LIVE,
		"Origins of web pages that may call the HTTP API (CORS), such as https://status.example.org"},
	{"http.ping", &kind_duration, FIELD(http.ping_ms), 5 * SECOND, 60 * SECOND, NULL, "\"15s\"", KEY_LIVE,
		"Idle time after which event streams receive a keepalive"},
	{"http.relay_limit", &kind_mib, FIELD(http.relay_mib), 0, 1048576, NULL, "2048", KEY_LIVE,
		"Maximum MiB per day relayed between HTTP clients; beyond it, relaying is refused"},
	{"metrics.listen", &kind_endpoint, FIELD(metrics.listen), 0, 0, NULL, "\"\"", 0,
		"host:port for the metrics endpoint, such as 127.0.0.1:4102; if empty, the endpoint is disabled"},
	{"metrics.expose", &kind_bool, FIELD(metrics.expose), 0, 0, NULL, "false", 0,
		"Allow metrics.listen on a non-loopback address; the endpoint has no authentication"},
	{"metrics.host", &kind_text, FIELD(metrics.host), 0, 0, NULL, "\"\"", KEY_LIVE,
		"DNS name under which the metrics may be scraped, in addition to the host name and the IP address"},
	{"metrics.per_member", &kind_bool, FIELD(metrics.per_member), 0, 0, NULL, "false", KEY_LIVE,
		"Export one time series per member; off by default to limit label cardinality"},
	{"log.level", &kind_word, FIELD(log.level), 0, 0, LOG_LEVEL_WORDS, "\"info\"", KEY_LIVE,
		"Log level; p2posctl log level changes it for individual modules"},
	{"log.format", &kind_word, FIELD(log.format), 0, 0, "auto|text|json", "\"auto\"", 0,
		"Log format; auto means journal fields under systemd, otherwise text"},
	{"control.read_only_group", &kind_text, FIELD(control.read_only_group), 0, 0, NULL, "\"\"",
		0, "Unix group whose members have read-only access to the control socket"},
};
/* clang-format on */
const size_t config_key_count = sizeof(config_keys) / sizeof(config_keys[0]);

char *key_pointer(const struct config_key *k, int index, char to[CONFIG_POINTER_SIZE])
{
	size_t n = 0;

	to[n++] = '/';
	for (const char *c = k->path; *c && n + 1 < CONFIG_POINTER_SIZE; c++)
		to[n++] = *c == '.' ? '/' : *c;
	if (index < 0)
		to[n] = '\0';
	else
		snprintf(to + n, CONFIG_POINTER_SIZE - n, "/%d", index);
	return to;
}

bool key_wrong_type(const struct config_key *k, int index, const char *wanted,
	struct config_report *r)
{
	char pointer[CONFIG_POINTER_SIZE];

	config_error(r, key_pointer(k, index, pointer), "must be %s", wanted);
	return false;
}
