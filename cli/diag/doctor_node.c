/* SPDX-License-Identifier: Apache-2.0 */
/* doctor: the running node: what it says of itself, of DNS, of who comes in, of others' clocks.
 *
 * Whether a port can be reached from outside is known by those who came in through it: each inbound
 * connection is the word of another member that its packets arrive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/diag/doctor.h"
#include "cli/local/node_paths.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/multi/dnsaddr.h"

#define FDS_SPARE        64   /* beside connections: database, sockets, log */
#define FDS_CONTROL      512  /* all clients of the control socket, and the cgroups of their leases */
#define RESOLVE_MS       40000
#define TRACE_MS         20000

static json_t *ask(struct doctor *d, const char *method, json_t *take_params, int64_t ms)
{
	char reason[32];
	json_t *r = NULL;

	return rpc_try(d->c, method, take_params, ms, &r, reason) == 0 ? r : NULL;
}

static long long number(const json_t *o, const char *key)
{
	return (long long)json_integer_value(json_object_get(o, key));
}

/* ---- state ---- */

static void ask_state(struct doctor *d)
{
	json_t *r = ask(d, "node.explain", NULL, 0);
	const char *state = out_text(r, "state");
	const json_t *remedy = json_array_get(json_object_get(r, "remedies"), 0);
	char online[ROLES_TEXT_SIZE];

	if (!r)
		return;
	if (json_is_string(json_object_get(r, "finding")) || strcmp(state, "healthy") != 0)
		doctor_say(d, strcmp(state, "healthy") == 0 ? DOCTOR_WARN : DOCTOR_FAIL, "state",
			remedy ? json_string_value(remedy) : "p2posctl explain", "%s", out_text(r, "reason"));
	else
		doctor_say(d, DOCTOR_OK, "state", NULL, "healthy, %s", roles_describe_online(r, "members", online));
	json_decref(r);
}

/* That which the node gets by itself. */
static void judge_autotls(struct doctor *d, const json_t *autotls)
{
	if (json_is_string(json_object_get(autotls, "last_error")))
		doctor_say(d, DOCTOR_WARN, "autotls", "see which step failed: p2posctl autotls status",
			"%s", out_text(autotls, "last_error"));
}

static void check_voter_disks(struct doctor *d, const json_t *lease_status)
{
	char who[OUT_WHO_SIZE];
	const json_t *v;
	size_t i;

	json_array_foreach(json_object_get(lease_status, "voters"), i, v)
		if (number(v, "slow_fsync_ms") && json_is_true(json_object_get(v, "online")))
			doctor_say(d, DOCTOR_WARN, "disk latency", NULL,
				"the disk of %s is slow: fsync takes %.1f s, which delays a failover that needs its vote",
				out_who(d->c, v, "peer_id", who), (double)number(v, "slow_fsync_ms") / 1000.0);
}

/* ---- descriptors ---- */

/* The value of a metric without labels, -1 when it is not there. */
static long long metric(const char *text, const char *name)
{
	size_t len = strlen(name);

	for (const char *line = text; line; line = strchr(line, '\n'), line = line ? line + 1 : NULL)
		if (strncmp(line, name, len) == 0 && line[len] == ' ')
			return number_first(line + len);
	return -1;
}

static void ask_descriptors(struct doctor *d)
{
	json_t *r = ask(d, "metrics.get", NULL, 0), *limit = ask(d, "config.effective",
		json_pack("{s:s}", "key", "limits.connections"), 0);
	const char *text = r ? out_text(r, "text") : "";
	long long open = metric(text, "process_open_fds"), max = metric(text, "process_max_fds");
	long long wanted = number(limit, "value") + FDS_SPARE + FDS_CONTROL;
	static const char fix[] = "raise LimitNOFILE= in the systemd unit, or lower limits.connections";

	if (max > 0 && open + FDS_SPARE / 4 >= max)
		doctor_say(d, DOCTOR_FAIL, "descriptors", fix, "%lld of %lld are open", open, max);
	else if (max > 0)
		doctor_say(d, max < wanted ? DOCTOR_WARN : DOCTOR_OK, "descriptors", max < wanted ? fix : NULL,
			"%lld of %lld are open; %lld may be needed", open, max, wanted);
	json_decref(r);
	json_decref(limit);
}

/* ---- DNS ---- */

/* Peers that see only a private address show that the cluster lives in a private network. */
static bool is_seen_privately(const json_t *addresses)
{
	return place_find_ipv4_reach(json_object_get(addresses, "observed")) == MADDR_REACH_PRIVATE;
}

/* Appends how to get correct records. */
static void advise_records(const struct doctor *d, struct buf *fix, const json_t *addresses, const char *name)
{
	if (place_find_ipv4_reach(json_object_get(addresses, "announce")) == MADDR_REACH_PRIVATE &&
		(d->is_first ? !is_seen_privately(addresses)
			     : !json_array_size(json_object_get(addresses, "observed"))))
		(void)buf_put_str(fix,
			"within one network, publish the output of \"bootstrap records\"; behind NAT, set the public "
			"address and repeat this check: p2posctl config set announce '[\"ADDRESS\"]'");
	else
		(void)buf_printf(fix,
			"replace the records with those that a member prints: p2posctl bootstrap records %s", name);
}

static bool read_maddr_ip(const json_t *text, struct maddr_ip *ret)
{
	struct maddr addr;

	return json_is_string(text) && maddr_parse(bytes_str(json_string_value(text)), &addr) == 0 &&
	       maddr_to_ip(&addr, ret) == 0;
}

/* Behind NAT, a node knows its public IPv4 address only from `announce`, or from a peer in another network. */
static bool knows_public_ipv4(const json_t *addresses)
{
	struct maddr_ip ip;
	const json_t *v;
	size_t i;

	json_array_foreach (json_object_get(addresses, "announce"), i, v)
		if (read_maddr_ip(v, &ip) && ip.family == 4 && maddr_ip_reach(&ip) == MADDR_REACH_PUBLIC)
			return true;
	return place_find_ipv4_reach(json_object_get(addresses, "observed")) == MADDR_REACH_PUBLIC;
}

/* An isolated node cannot see that the public address of its router has changed. */
static bool may_have_moved(const struct doctor *d, const json_t *record, const json_t *addresses, const char *peer_id)
{
	struct maddr_ip ip;

	if (!d->is_isolated || !strstr(out_text(record, "text"), peer_id))
		return false;
	if (!read_maddr_ip(json_object_get(record, "address"), &ip) || ip.family != 4)
		return false;
	return maddr_ip_reach(&ip) == MADDR_REACH_PUBLIC &&
	       (strcmp(out_text(addresses, "network_mode"), "public") != 0 || !knows_public_ipv4(addresses));
}

/* Compares the records with the membership, and checks their size. Returns whether it reported anything. */
static bool check_records(
	struct doctor *d, const json_t *n, const json_t *addresses, const char *peer_id, const char *add)
{
	const char *name = out_text(n, "name");
	const json_t *records = json_object_get(n, "records"), *r;
	size_t i, before = json_array_size(d->checks), bytes = dnsaddr_empty_answer_bytes(name);
	bool has_member = false, is_nested = false;

	json_array_foreach (records, i, r) {
		has_member |= !json_is_string(json_object_get(r, "error")) &&
			      strcmp(out_text(r, "mismatch"), "not_member") != 0;
		is_nested |= strstr(out_text(r, "text"), "/dnsaddr/") != NULL; /* the records are of several answers */
		bytes += dnsaddr_record_bytes(strlen(out_text(r, "text")));
	}
	json_array_foreach (records, i, r) {
		const char *address = out_text(r, "address"), *end = strstr(address, "/p2p/");
		int len = (int)(end ? (size_t)(end - address) : strlen(address));
		const char *who = strstr(address, peer_id) ? "this node" : end ? strrchr(end, '/') + 1 : "";

		if (strcmp(out_text(r, "mismatch"), "not_member") == 0)
			doctor_say(d, has_member ? DOCTOR_WARN : DOCTOR_FAIL, "dns", add,
				"_dnsaddr.%s lists %s at %.*s, which is not a member%s", name, who, len, address,
				has_member ? "" : "; no record leads to the cluster");
		else if (strcmp(out_text(r, "mismatch"), "stale_address") == 0)
			doctor_say(d, DOCTOR_WARN, "dns", add,
				"_dnsaddr.%s lists %s at %.*s, but it has another address; that record works only if "
				"the address is forwarded",
				name, who, len, address);
		else if (may_have_moved(d, r, addresses, peer_id))
			doctor_say(d, DOCTOR_WARN, "dns", NULL,
				"_dnsaddr.%s lists this node at %.*s, but no other member is connected; "
				"its public address may have changed",
				name, len, address);
	}
	if (bytes > DNSADDR_UDP_BYTES && !is_nested)
		doctor_say(d, DOCTOR_WARN, "dns", add,
			"the records of _dnsaddr.%s need %zu bytes, but some routers pass only %d", name, bytes,
			DNSADDR_UDP_BYTES);
	return json_array_size(d->checks) > before;
}

static void judge_name(struct doctor *d, const json_t *n, const json_t *addresses, const char *peer_id, const char *add)
{
	const char *name = out_text(n, "name");
	const json_t *records = json_object_get(n, "records"), *r;
	size_t i, bad = 0;
	bool names_us = false, is_stale = check_records(d, n, addresses, peer_id, add);
	const char *https = json_string_value(json_object_get(n, "doh_error"));
	enum maddr_reach listed = place_find_ipv4_reach(records);

	json_array_foreach(records, i, r) {
		names_us = names_us || strstr(out_text(r, "text"), peer_id);
		bad += json_is_string(json_object_get(r, "error"));
	}
	if (strcmp(out_text(n, "error"), err_text(P2P_ERR_NOT_FOUND)) == 0 && !https)
		doctor_say(d, DOCTOR_FAIL, "dns", add, "%s: not found; " DNSADDR_CACHE_NOTE, name);
	else if (json_is_string(json_object_get(n, "error")))
		doctor_say(d, DOCTOR_FAIL, "dns", "check dns.servers and /etc/resolv.conf", "%s: %s%s%s", name,
			out_text(n, "error"), https ? "; over HTTPS: " : "", https ? https : "");
	else if (https)
		doctor_say(d, DOCTOR_WARN, "dns", NULL, "%s resolves only through plain DNS; over HTTPS: %s", name,
			https);
	else if (json_is_string(json_object_get(n, "txt_error")))
		doctor_say(d, d->is_first ? DOCTOR_FAIL : DOCTOR_WARN, "dns", "check dns.servers and /etc/resolv.conf",
			"the lookup of _dnsaddr.%s failed, so the name is tried as a host: %s", name,
			out_text(n, "txt_error"));
	else if (json_is_true(json_object_get(n, "host_only")))
		doctor_say(d, d->is_first ? DOCTOR_FAIL : DOCTOR_WARN, "dns", add,
			"_dnsaddr.%s has no record, so the name is tried as a host; " DNSADDR_CACHE_NOTE, name);
	else if (bad)
		doctor_say(d, DOCTOR_WARN, "dns", "p2posctl bootstrap resolve", "%s: %zu of %zu records are invalid",
			name,
			bad, json_array_size(records));
	else if (!names_us && (d->is_first || !json_array_size(records)))
		doctor_say(d, DOCTOR_FAIL, "dns", add,
			"_dnsaddr.%s has no record for this node, or a resolver has cached the old records", name);
	else if (!is_stale && !names_us) /* a few of the members are enough there */
		doctor_say(d, DOCTOR_OK, "dns", NULL, "_dnsaddr.%s lists other nodes, %zu records", name,
			json_array_size(records));
	else if (!is_stale && d->is_first && listed == MADDR_REACH_PRIVATE && !is_seen_privately(addresses))
		doctor_say(d, DOCTOR_WARN, "dns", add,
			"_dnsaddr.%s lists a private IPv4 address, which suits only a cluster within one network",
			name);
	else if (!is_stale)
		doctor_say(d, DOCTOR_OK, "dns", NULL, "_dnsaddr.%s lists this node, %zu records%s", name,
			json_array_size(records),
			listed == MADDR_REACH_PUBLIC && !knows_public_ipv4(addresses)
				? "; no peer has confirmed the public address yet"
				: "");
}

static void ask_dns(struct doctor *d, const json_t *addresses, const char *peer_id)
{
	json_t *list = ask(d, "bootstrap.list", NULL, 0), *r;
	const json_t *e, *n;
	size_t i, k, entries = json_array_size(json_object_get(list, "entries"));

	json_array_foreach(json_object_get(list, "entries"), i, e) {
		if (strcmp(out_text(e, "type"), "dns") != 0)
			continue;
		r = ask(d, "bootstrap.resolve", json_pack("{s:s}", "name", out_text(e, "address")), RESOLVE_MS);
		if (!r)
			doctor_say(d, DOCTOR_FAIL, "dns", "check dns.servers and /etc/resolv.conf",
				"the lookup of %s failed", out_text(e, "address"));
		json_array_foreach (json_object_get(r, "names"), k, n) {
			struct buf add = BUF_INIT;

			advise_records(d, &add, addresses, out_text(n, "name"));
			judge_name(d, n, addresses, peer_id, buf_cstr(&add));
			buf_deinit(&add);
		}
		json_decref(r);
	}
	if (list && entries == 0)
		doctor_say(d, DOCTOR_OK, "bootstrap", NULL,
			"init_connections is empty: members are dialled at their last known addresses");
	json_decref(list);
}

static void check_announce(struct doctor *d, const json_t *addresses)
{
	const char *stale = json_string_value(json_array_get(json_object_get(addresses, "stale_announce"), 0));

	if (stale)
		doctor_say(d, DOCTOR_WARN, "announce",
			"announce the current address: p2posctl config set announce '[\"ADDRESS\"]'",
			"this node announces %s, but does not have that address, and the members see it at another",
			stale);
}

/* ---- ports ---- */

/* Who came in over this transport; NULL: nobody who is connected now. */
static const char *came_in(const json_t *peers, const char *transport)
{
	const json_t *p;
	size_t i;

	json_array_foreach(json_object_get(peers, "peers"), i, p)
		if (strcmp(out_text(p, "direction"), "in") == 0 && strcmp(out_text(p, "transport"), transport) == 0)
			return out_name(p, "peer_id") ? out_name(p, "peer_id") : out_text(p, "peer_id");
	return NULL;
}

/* What members outside have found when they dialled that port; NULL: nobody has. One that was reached comes first. */
static const json_t *found_at(const json_t *reach, const char *port)
{
	const json_t *a, *found = NULL;
	size_t i;

	json_array_foreach(json_object_get(reach, "addresses"), i, a) {
		const char *at = strstr(out_text(a, "address"), port), *state = out_text(a, "state");

		if (at && (at[strlen(port)] == '/' || !at[strlen(port)]) && strcmp(state, "unknown") != 0 &&
			(!found || strcmp(state, "public") == 0))
			found = a;
	}
	return found;
}

/* False: nobody outside has tried. */
static bool judge_from_outside(struct doctor *d, const json_t *reach, const char *name, const char *port, const char *fix)
{
	const json_t *a = found_at(reach, port);
	const char *who = out_name(a, "checked_by");
	char peer[64];

	if (!a)
		return false;
	if (!who)
		who = out_peer(d->c, out_text(a, "checked_by"), peer);
	if (strcmp(out_text(a, "state"), "public") == 0)
		doctor_say(d, DOCTOR_OK, name, NULL, "reachable from outside, checked by %s", who);
	else if (json_is_true(json_object_get(a, "router")))
		doctor_say(d, DOCTOR_OK, name, NULL, "listening; the router blocks inbound connections");
	else
		doctor_say(d, DOCTOR_WARN, name, fix, "listening, but not reachable from outside, checked by %s", who);
	return true;
}

static bool any_has_flag(const json_t *list, const char *flag)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry)
		if (json_is_true(json_object_get(entry, flag)))
			return true;
	return false;
}

/* Behind NAT, an inbound connection does not prove that the port is open. The router admits QUIC as a reply to what
 * this node sent from the same port, and TCP from the internet after hole punching. */
static bool is_hidden_by_nat(const json_t *addresses, const json_t *reach, bool quic)
{
	return any_has_flag(json_object_get(reach, "addresses"), "router") ||
	       (quic && any_has_flag(json_object_get(addresses, "observed"), "translated"));
}

static void judge_port(struct doctor *d, const char *address, const json_t *peers, const json_t *addresses,
	const json_t *reach, bool alone)
{
	bool quic = strstr(address, "/quic-v1") != NULL, wss = strstr(address, "/tls/ws") != NULL;
	const char *at = strstr(address, quic ? "/udp/" : "/tcp/");
	const char *who = came_in(peers, quic ? "quic-v1" : wss ? "wss" : "tcp");
	char name[40], peer[64], fix[96], at_port[24];
	int port = at ? (int)number_first(at + 5) : 0;

	if (!at)
		return;
	snprintf(name, sizeof(name), "port %d/%s", port, quic ? "udp" : "tcp");
	snprintf(fix, sizeof(fix), "open %s port %d in every firewall in front of this machine",
		quic ? "UDP" : "TCP", port);
	snprintf(at_port, sizeof(at_port), "/%s/%d", quic ? "udp" : "tcp", port);
	if (!wss && judge_from_outside(d, reach, name, at_port, fix))
		return;
	if (!wss && !alone && is_hidden_by_nat(addresses, reach, quic))
		doctor_say(d, DOCTOR_OK, name, NULL,
			"listening behind NAT; no test has shown that the port is forwarded");
	else if (who)
		doctor_say(d, DOCTOR_OK, name, NULL, "reachable from %s", out_peer(d->c, who, peer));
	else if (wss)
		doctor_say(d, DOCTOR_OK, name, NULL, "listening, for browsers");
	else if (alone)
		doctor_say(d, DOCTOR_OK, name, NULL, "listening; not tested, because no other member is connected");
	else if (came_in(peers, quic ? "tcp" : "quic-v1"))
		doctor_say(d, DOCTOR_OK, name, NULL, "listening; not used yet, because members connect over %s",
			quic ? "TCP" : "QUIC");
	else if (d->is_first)
		doctor_say(d, DOCTOR_WARN, name, fix, "listening, but no member has connected to this port");
	else /* whom this node dials has no reason to */
		doctor_say(d, DOCTOR_OK, name, NULL, "listening; all member connections are outbound");
}

/* What the router before this machine was asked for. Whether it does so is said of each port. */
static void judge_mapping(struct doctor *d, const json_t *mapping)
{
	const json_t *p;
	size_t i;

	if (json_is_true(json_object_get(mapping, "silent")))
		doctor_say(d, DOCTOR_OK, "port mapping", NULL, "the router does not respond to PCP, NAT-PMP or UPnP");
	json_array_foreach(json_object_get(mapping, "ports"), i, p)
		if (json_is_string(json_object_get(p, "address")))
			doctor_say(d, DOCTOR_OK, "port mapping", NULL, "the router forwards %s (%s)",
				out_text(p, "address"),
				out_text(mapping, "protocol"));
		else if (json_is_string(json_object_get(p, "error")))
			doctor_say(d, DOCTOR_OK, "port mapping", NULL, "the router does not forward port %lld/%s: %s", number(p, "port"),
				out_text(p, "transport"), out_text(p, "error"));
}

static void ask_ports(struct doctor *d, const json_t *status, const json_t *addresses)
{
	json_t *peers = ask(d, "peer.list", NULL, 0);
	bool alone = json_array_size(json_object_get(status, "members")) < 2 ||
		     !json_array_size(json_object_get(peers, "peers"));
	const json_t *v;
	size_t i;

	json_array_foreach(json_object_get(addresses, "listen"), i, v)
		judge_port(d, json_string_value(v), peers, addresses, json_object_get(status, "reachability"), alone);
	judge_mapping(d, json_object_get(json_object_get(status, "reachability"), "mapping"));
	json_decref(peers);
}

void doctor_ask_node(struct doctor *d)
{
	json_t *status = ask(d, "node.status", NULL, 0), *addresses = ask(d, "node.addresses", NULL, 0);
	struct view_error error;
	struct view_status view;

	if (!status) {
		doctor_say(d, DOCTOR_WARN, "daemon", "try again in a moment: p2posctl doctor",
			"p2posd is still starting");
		json_decref(addresses);
		return;
	}
	if (view_decode_status(status, &view, &error)) {
		doctor_say(d, DOCTOR_FAIL, "daemon", NULL, REPLY_INVALID_FORMAT, "node.status", error.text);
		json_decref(status);
		json_decref(addresses);
		return;
	}
	if (!d->is_first && view.is_in_no_cluster)
		doctor_say(d, DOCTOR_OK, "state", NULL, "not in a cluster; contacts and relaying need none");
	else
		ask_state(d);
	doctor_list_problems(d, status, &view);
	if (view.leases.is_used)
		check_voter_disks(d, json_object_get(status, "lease_status"));
	judge_autotls(d, json_object_get(status, "autotls"));
	doctor_check_member_versions(d, &view.members);
	ask_descriptors(d);
	d->is_isolated = view.member_count > 1 && view.online_count <= 1;
	ask_dns(d, addresses, view.peer_id);
	check_announce(d, addresses);
	ask_ports(d, status, addresses);
	view_status_deinit(&view);
	json_decref(status);
	json_decref(addresses);
}

/* ---- one peer ---- */

static bool is_connected(struct doctor *d, const char *peer_id)
{
	json_t *r = ask(d, "peer.get", json_pack("{s:s}", "peer", peer_id), 0);

	json_decref(r);
	return r != NULL;
}

void doctor_try_peer(struct doctor *d, const char *address)
{
	json_t *r = ask(d, "peer.trace", json_pack("{s:s}", "address", address), TRACE_MS);
	const json_t *s;
	char name[40];
	size_t i;

	if (!r) {
		doctor_say(d, DOCTOR_FAIL, "peer", "use a multiaddr such as /ip4/192.0.2.7/tcp/4100/p2p/12D3KooW…",
			"cannot dial %s", address);
		return;
	}
	json_array_foreach(json_object_get(r, "steps"), i, s) {
		bool ok = json_is_true(json_object_get(s, "ok"));

		snprintf(name, sizeof(name), "peer %.24s", out_text(s, "step"));
		/* Of two connections to a peer one is closed, perhaps this one in the middle of the question. */
		if (!ok && strcmp(out_text(s, "step"), "identify") == 0 && is_connected(d, out_text(r, "peer_id"))) {
			doctor_say(d, DOCTOR_OK, name, NULL, "already connected to %s", out_text(r, "peer_id"));
			continue;
		}
		doctor_say(d, ok ? DOCTOR_OK : DOCTOR_FAIL, name, ok ? NULL
			: "check that the peer is running and its port is open; for details: p2posctl explain",
			"%s%s%.1f ms%s%s", json_is_string(json_object_get(s, "address")) ? out_text(s, "address") : "",
			json_is_string(json_object_get(s, "address")) ? "  " : "",
			json_number_value(json_object_get(s, "ms")), ok ? "" : "  ", ok ? "" : out_text(s, "error"));
	}
	json_decref(r);
}
