/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/causes.h"

#include <assert.h>

#include "proto/base/text.h"

/* A node that is a member, or has a connection, has found the cluster. */
#define INSIDE (SYMPTOM_CONFIGURED | SYMPTOM_CONNECTED)
#define NO_WAY (SYMPTOM_NO_REPLY | SYMPTOM_NO_ROUTE)
/* These show that small packets are lost too, or that no process was there to receive the large ones. */
#define NOT_MTU (NO_WAY | SYMPTOM_REFUSED | SYMPTOM_STUCK | SYMPTOM_CRASHES | SYMPTOM_HAS_SNAPSHOT | SYMPTOM_STEADY)

/* Where a fix is applied. */
#define ON_SELF  "on %i, "
#define ON_PEER  "on %p, "
#define ON_ADMIN "on the server that has the admin key, "

static const struct cause causes[CAUSE_COUNT] = {
	[CAUSE_DISK_FULL] = {.word = "disk_full",
		.text = "the disk of the data directory is full: history is no longer recorded",
		.where = ON_SELF,
		.fix = "free up space on that file system; the node recovers automatically"},
	[CAUSE_NO_DESCRIPTORS] = {.word = "no_descriptors",
		.text = "p2posd ran out of file descriptors and rejected new connections",
		.where = ON_SELF,
		.fix = "raise LimitNOFILE= in the systemd unit, or lower limits.connections"},
	[CAUSE_REMOVED] = {.word = "removed",
		.against = SYMPTOM_CONFIGURED,
		.text = "an admin has removed this node: it is not in the snapshot issued at %t by %q",
		.fix = "to add it back, run on a member: p2posctl member add %p --admin-key @admin.key"},
	[CAUSE_IDENTITY_CONFLICT] = {.word = "identity_conflict",
		.text = "two nodes use the same key: %s",
		.fix = "stop one of them and give it a new key: move its node.key away, then join again"},
	[CAUSE_EQUIVOCATION] = {.word = "equivocation",
		.text = "an admin signed two different snapshots with the same issue time (equivocation): %s",
		.fix = "find out who has that admin key; to replace the key: p2posctl admin rotate @admin.proof "
		       "--system-key @system.key --out DIR"},
	[CAUSE_CLOCK_BEHIND] = {.word = "clock_skew",
		.text = "this node's clock is %s s behind the other members",
		.where = ON_SELF,
		.fix = "enable time synchronisation: timedatectl set-ntp true; check the offset: chronyc tracking"},
	[CAUSE_CLOCK_AHEAD] = {.word = "clock_skew",
		.text = "this node's clock is %s s ahead of the other members",
		.where = ON_SELF,
		.fix = "enable time synchronisation: timedatectl set-ntp true; check the offset: chronyc tracking"},

	[CAUSE_OUTDATED_KEY] = {.word = "system_key_replaced",
		.text = "other nodes have a newer membership under a system key that this node does not trust",
		.where = ON_SELF,
		.fix = "add the key that your admin names: sudo p2posctl admin trust add KEY"},
	[CAUSE_OUTDATED_PROOF] = {.word = "membership_outdated",
		.text = "other members have a newer membership, but its admin proof has expired or is revoked, and too "
			"few members that this node knows confirm it",
		.where = "on a member that is up to date, ",
		.fix = "renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out "
		       "admin.proof; then sign the membership again: p2posctl member re-sign --admin-key "
		       "@admin.key"},

	/* A verified snapshot proves this node's cluster id and system key, so the other side must be wrong. */
	[CAUSE_WRONG_CLUSTER_ID] = {.word = "wrong_cluster_id",
		.against = SYMPTOM_CONFIGURED,
		.text = "other nodes offer a snapshot for cluster \"%s\", but this node's cluster_id is \"%q\"",
		.where = ON_SELF,
		.fix = "correct cluster_id in the configuration, or correct init_connections if it points to the "
		       "wrong cluster"},
	[CAUSE_WRONG_SYSTEM_KEY] = {.word = "wrong_system_key",
		.against = SYMPTOM_CONFIGURED,
		.text = "the snapshot from other nodes fails verification with this node's system_pubkey: the key "
			"belongs to another cluster, or the snapshot is forged",
		.fix = "compare system_pubkey on %i and on a member: p2posctl config get system_pubkey"},
	[CAUSE_SNAPSHOT_FROM_FUTURE] = {.word = "snapshot_from_future",
		.text = "a snapshot was rejected because it is dated in the future: it was issued at %t, and the "
			"local time is %u",
		.fix = "correct the clock on the signing host or on %i; then supersede that snapshot: p2posctl "
		       "member recover --force --system-key @system.key --admin-key @admin.key"},
	[CAUSE_PROOF_BEGINS_LATER] = {.word = "proof_not_yet_valid",
		.text = "a snapshot was rejected because its admin proof is not valid yet: it is valid from %t",
		.where = ON_ADMIN,
		.fix = "sign again after that time, or sign with a proof that is valid now"},
	[CAUSE_PROOF_WAS_OVER] = {.word = "proof_expired",
		.text = "a snapshot was rejected because its admin proof expired at %t",
		.where = ON_ADMIN,
		.fix = "renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out "
		       "admin.proof; then sign the membership again: p2posctl member re-sign --admin-key "
		       "@admin.key"},
	[CAUSE_SIGNED_TOO_EARLY] = {.word = "proof_not_yet_valid",
		.text = "a snapshot was rejected because its admin proof was not valid yet when it was signed: it is "
			"valid from %t",
		.where = ON_ADMIN,
		.fix = "sign again after that time, or sign with a proof that is valid now"},
	[CAUSE_SIGNED_TOO_LATE] = {.word = "proof_expired",
		.text = "a snapshot was rejected because it was signed after its admin proof expired at %t",
		.where = ON_ADMIN,
		.fix = "renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out "
		       "admin.proof; then sign the membership again: p2posctl member re-sign --admin-key "
		       "@admin.key"},
	[CAUSE_LIST_REFUSED] = {.word = "list_refused", .text = "a snapshot was rejected: %s"},
	[CAUSE_PROOF_EXPIRED] = {.word = "proof_expired",
		.text = "the admin proof of the current snapshot expired at %t: the membership stays valid, but this "
			"proof can no longer sign changes",
		.where = ON_ADMIN,
		.fix = "renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out "
		       "admin.proof; then sign the membership again: p2posctl member re-sign --admin-key "
		       "@admin.key"},
	[CAUSE_PROOF_NOT_YET_VALID] = {.word = "proof_not_yet_valid",
		.text = "the admin proof of the current snapshot is not valid yet: it is valid from %t",
		.fix = "check the clocks of %i and of the signing host"},

	[CAUSE_PROXY_DOWN] = {.word = "proxy_down",
		.text = "this node cannot connect through %q: %s",
		.where = ON_SELF,
		.fix = "restart the proxy, or correct its scheme, host and port: p2posctl config set proxy.url URL"},
	[CAUSE_PROXY_AUTH] = {.word = "proxy_auth",
		.text = "this node cannot connect through %q: %s",
		.where = ON_SELF,
		.fix = "write the correct USER:PASSWORD to the file that proxy.credentials_file names; then reload: "
		       "p2posctl node reload"},
	[CAUSE_PROXY_FORBIDS] = {.word = "proxy_forbids",
		.text = "this node cannot connect to %a through %q: %s",
		.fix = "allow %a in the proxy's rules, or let a member listen on a port that the proxy allows (usually "
		       "443), or list the host in proxy.except"},
	[CAUSE_PROXY_NO_TUNNEL] = {.word = "proxy_no_tunnel",
		.text = "this node cannot connect to %a through %q: %s",
		.fix = "check that the server at %a is up and that the proxy can reach it; if so, restart the proxy"},
	[CAUSE_PROXY_NEEDS_DOH] = {.word = "proxy_needs_doh",
		.against = INSIDE | SYMPTOM_STARTING,
		.text = "the TXT records of bootstrap name %a were not looked up: behind a proxy, that requires DNS "
			"over HTTPS",
		.where = ON_SELF,
		.fix = "enable it: p2posctl config set dns.doh prefer; then restart: systemctl restart p2posd"},

	[CAUSE_OTHER_PEER_ID] = {.word = "other_peer_id",
		.against = INSIDE,
		.text = "the node at %a has a different peer ID than %p, which the configuration or DNS specifies",
		.where = ON_SELF,
		.fix = "correct the /p2p/ID part of that address in init_connections or in the TXT record"},
	[CAUSE_DNS_FAILED] = {.word = "dns_failed",
		.against = INSIDE,
		.text = "the DNS lookup of bootstrap name %a failed (%s)",
		.where = ON_SELF,
		.fix = "check dns.servers and /etc/resolv.conf, then test the lookup: p2posctl bootstrap resolve %a"},
	[CAUSE_NO_BOOTSTRAP] = {.word = "no_bootstrap",
		.against = INSIDE | SYMPTOM_STARTING,
		.text = "no bootstrap address is configured: init_connections is empty and no other node is known",
		.where = ON_SELF,
		.fix = "add the cluster's addresses from a join string: p2posctl join STRING; then reload: p2posctl "
		       "node reload"},
	[CAUSE_DNS_HOST] = {.word = "dns_host",
		.symptoms = SYMPTOM_FROM_HOST,
		.against = INSIDE,
		.text = "the TXT lookup of %q gave no node address, and connecting to the host at %a failed: %s",
		.fix = "start p2posd on %q, or specify its port in init_connections on %i: "
		       "{\"type\":\"multiaddr\",\"address\":\"/dns/%q/tcp/PORT\"}"},
	/* The record may be correct: a firewall or a router without hairpin NAT causes the same symptoms. */
	[CAUSE_STALE_DNS] = {.word = "stale_dns",
		.symptoms = SYMPTOM_FROM_DNS | SYMPTOM_REPEATED,
		.against = INSIDE,
		.text = "the bootstrap name resolves, but connecting to its address %a failed: %s",
		.fix = "check that the node runs, that its port is open, and that the address is still its own"},
	[CAUSE_ENTRY_FROZEN] = {.word = "frozen",
		.symptoms = SYMPTOM_STUCK,
		.against = INSIDE,
		.text = "p2posd does not respond at the bootstrap address %a, although the port accepts connections",
		.fix = "start p2posd on the host at %a, or add another node to init_connections on %i"},
	[CAUSE_ENTRY_DOWN] = {.word = "peer_down",
		.symptoms = SYMPTOM_REFUSED,
		.against = INSIDE,
		.text = "p2posd does not respond at the bootstrap address %a: connection refused",
		.fix = "start p2posd on the host at %a, or add another node to init_connections on %i"},
	[CAUSE_ENTRY_FIREWALLED] = {.word = "firewalled",
		.symptoms = SYMPTOM_NO_REPLY | SYMPTOM_REPEATED,
		.against = INSIDE,
		.text = "no reply from the bootstrap address %a: a firewall drops TCP, or the host is down",
		.where = ON_SELF,
		.fix = "check that the host is up and the port is open: p2posctl peer trace %a"},
	[CAUSE_ENTRY_UNREACHABLE] = {.word = "away",
		.symptoms = SYMPTOM_NO_ROUTE,
		.against = INSIDE,
		.text = "the host at the bootstrap address %a is unreachable",
		.fix = "start p2posd on the host at %a, or add another node to init_connections on %i"},
	[CAUSE_NO_HAIRPIN] = {.word = "no_hairpin",
		.against = INSIDE,
		.text = "if %a belongs to this network's own router, it may work only from outside (no hairpin NAT)",
		.where = ON_SELF,
		.fix = "add that node's LAN address if it is behind the same router: p2posctl bootstrap add ADDRESS"},

	[CAUSE_KEEPS_ENDING] = {.word = "keeps_ending",
		.symptoms = SYMPTOM_CRASHES,
		.against = SYMPTOM_STEADY,
		.text = "p2posd on %p%m keeps crashing: it exited %n times within %s without a clean shutdown",
		.where = ON_PEER,
		.fix = "check the log: journalctl -u p2posd -n 30"},
	[CAUSE_MTU_HOLE] = {.word = "mtu_hole",
		.symptoms = SYMPTOM_SNAPSHOTS_LOST,
		.against = NOT_MTU,
		.text = "connections to %p%m stall as soon as the membership snapshot is sent: small packets arrive "
			"but large packets are lost, which indicates an MTU black hole",
		.where = ON_SELF,
		.fix = "allow ICMP \"fragmentation needed\" along the path; otherwise lower the MTU of the "
		       "interface: ip link set dev IF mtu 1280"},
	[CAUSE_RELAY_DOWN] = {.word = "relay_down",
		.symptoms = SYMPTOM_NO_RELAY,
		.against = SYMPTOM_LINKED,
		.text = "%s: %p%m is behind NAT and may still be running, but cannot be reached without a relay",
		.fix = "bring %q back, or forward the p2posd port to another member so that it becomes a relay"},
	[CAUSE_PATH_CUT] = {.word = "path_cut",
		.symptoms = SYMPTOM_LIVES | SYMPTOM_NO_REPLY,
		.against = SYMPTOM_LINKED,
		.text = "the network path between this node and %p%m is broken in one or both directions: other "
			"members confirm that it is alive, but its packets do not arrive here",
		.fix = "compare the firewall rules and routes of %i and %p: p2posctl peer trace %a"},
	[CAUSE_MOVED] = {.word = "moved",
		.symptoms = SYMPTOM_LIVES | SYMPTOM_NO_ROUTE,
		.against = SYMPTOM_LINKED,
		.text = "other members confirm that %p%m is alive, but %a is unreachable: its address has changed, "
			"or this host lacks a route"},
	[CAUSE_CUT_OFF] = {.word = "cut_off",
		.symptoms = SYMPTOM_ISOLATED | SYMPTOM_NO_ROUTE,
		.text = "this host cannot reach any of the %o other members: its network is down, or they are all "
			"powered off",
		.where = ON_SELF,
		.fix = "check the cable, Wi-Fi and routes: p2posctl doctor"},
	[CAUSE_SHUT_IN] = {.word = "firewalled",
		.symptoms = SYMPTOM_ISOLATED | SYMPTOM_NO_REPLY | SYMPTOM_SAME_NETWORK | SYMPTOM_LONG,
		.text = "no reply from any of the %o other members, although their hosts are up: a firewall drops "
			"TCP, probably on this host",
		.where = ON_SELF,
		.fix = "open the p2posd port in the firewall; trace the connection: p2posctl peer trace %a"},
	[CAUSE_FROZEN] = {.word = "frozen",
		.symptoms = SYMPTOM_STUCK,
		.against = SYMPTOM_LINKED | SYMPTOM_RESTARTS,
		.text = "%p%m is unresponsive: %a accepts connections, but p2posd does not respond (paused, swapping "
			"or overloaded)",
		.where = ON_PEER,
		.fix = "check the load and memory: systemctl status p2posd"},
	[CAUSE_PEER_DOWN] = {.word = "peer_down",
		.symptoms = SYMPTOM_REFUSED,
		.against = SYMPTOM_LINKED | SYMPTOM_RESTARTS | SYMPTOM_LIVES,
		.text = "p2posd does not run on %p%m: it was stopped or killed, and the host refuses connections to %a",
		.where = ON_PEER,
		.fix = "start p2posd: systemctl start p2posd; find out why it exited: journalctl -u p2posd "
		       "-n 30"},
	[CAUSE_HOST_UNREACHABLE] = {.word = "away",
		.symptoms = SYMPTOM_NO_ROUTE,
		.against = SYMPTOM_LINKED,
		.text = "the host of %p%m is powered off, suspended or on another network: %a is unreachable"},
	/* A powered-off host does not answer ARP or neighbour discovery either, and the network reports that. */
	[CAUSE_FIREWALLED] = {.word = "firewalled",
		.symptoms = SYMPTOM_NO_REPLY | SYMPTOM_SAME_NETWORK | SYMPTOM_LONG,
		.against = SYMPTOM_LINKED,
		.text = "no reply from %p%m at %a, although the host is up: a firewall drops TCP",
		.fix = "open the p2posd port in the firewall of %p; trace the connection from %i: p2posctl peer trace "
		       "%a"},
	[CAUSE_NO_REPLY] = {.word = "no_reply",
		.symptoms = SYMPTOM_NO_REPLY,
		.against = SYMPTOM_LINKED,
		.text = "no reply from %p%m at %a: the host is down or disconnected, or a firewall drops TCP",
		.fix = "if %p is up, trace the connection from %i: p2posctl peer trace %a"},
	[CAUSE_SILENT] = {.word = "silent",
		.symptoms = SYMPTOM_SILENT,
		.against = SYMPTOM_LOCAL_PROBLEM | SYMPTOM_RESTARTS,
		.text = "%p%m has stopped responding, and the cause is not known yet"},

	[CAUSE_CHANGE_LOST] = {.word = "change_lost",
		.text = "two admins changed the membership concurrently, and one change was lost: %s",
		.where = ON_ADMIN,
		.fix = "apply the lost change again: p2posctl member merge --admin-key @admin.key"},
	[CAUSE_OWN_RELAY_DOWN] = {.word = "relay_down",
		.text = "%s: this node is behind NAT, so members in other networks cannot open new connections to it",
		.fix = "bring %q back, or forward the p2posd port to another member so that it becomes a relay"},
	[CAUSE_NARROW_PATH] = {.word = "mtu_hole",
		.text = "the path to %p%m seems to drop large packets (MTU black hole): connections stalled "
			"repeatedly and QUIC does not get through, so TCP with small segments is used"},
	[CAUSE_PACKET_LOSS] = {.word = "packet_loss",
		.against = SYMPTOM_LOCAL_PROBLEM,
		.text = "packet loss on the path to %n of %o peers: %s probes were answered only after retransmission",
		.where = ON_SELF,
		.fix = "look for a faulty or saturated link; show the error counters: ip -s link"},
	[CAUSE_UDP_BLOCKED] = {.word = "udp_blocked",
		.text = "UDP seems to be blocked by a firewall: %n of %o members are reachable only over TCP, "
			"although both sides support QUIC",
		.fix = "open the same port number for UDP on %i and on the other servers"},
	[CAUSE_GUESTS_FULL] = {.word = "guests_full",
		.text = "the guest limit is reached (%n): new nodes are rejected and cannot request to join",
		.where = ON_SELF,
		.fix = "raise limits.guests, or review the join requests: p2posctl member pending"},
};

const struct cause *cause_get(enum cause_id id)
{
	assert(id < CAUSE_COUNT);
	return &causes[id];
}

bool cause_applies(enum cause_id id, uint32_t symptoms)
{
	return (symptoms & causes[id].symptoms) == causes[id].symptoms && !(symptoms & causes[id].against);
}

enum cause_id cause_select(enum cause_id first, enum cause_id last, uint32_t symptoms)
{
	for (enum cause_id id = first; id <= last; id++)
		if (cause_applies(id, symptoms))
			return id;
	return CAUSE_NONE;
}

static void put_argument(struct buf *out, char letter, const struct cause_args *w)
{
	const char *text = NULL;

	switch (letter) {
	case 'i': text = w->i; break;
	case 'p': text = w->p; break;
	case 'q': text = w->q; break;
	case 'a': text = w->a; break;
	case 's': text = w->s; break;
	case 't': text = w->t; break;
	case 'u': text = w->u; break;
	case 'n': (void)buf_printf(out, "%zu", w->n); return;
	case 'o': (void)buf_printf(out, "%zu", w->o); return;
	case 'm':
		if (w->m)
			(void)buf_printf(out, " (and %zu more)", w->m);
		return;
	default: break;
	}
	if (text)
		(void)buf_put_str(out, text);
}

void cause_format(char *to, size_t size, const char *text, const struct cause_args *w)
{
	struct buf out = BUF_WITH_MAX(4096);

	for (const char *c = text; *c; c++) {
		if (*c == '%' && c[1])
			put_argument(&out, *++c, w);
		else
			(void)buf_put_u8(&out, (uint8_t)*c);
	}
	(void)text_copy(to, size, buf_bytes(&out));
	buf_deinit(&out);
}

const char *cause_describe_loss(enum alive_loss loss, const char *fallback)
{
	switch (loss) {
	case LOSS_NONE: break;
	case LOSS_REMOTE: return "the connection was lost";
	case LOSS_OURS: return "this node closed the connection";
	case LOSS_ERROR: return "the connection failed";
	case LOSS_SILENCE: return "it did not answer probes";
	case LOSS_OUTSIDE: return "it has a different snapshot, in which this node is not a member";
	case LOSS_EXPIRED: return "no heartbeat arrived within heartbeat.timeout";
	case LOSS_UNREACHABLE: return "it does not answer direct or indirect probes";
	case LOSS_NEVER_SEEN: return "it has not been seen since this node started";
	}
	return fallback;
}

const char *cause_describe_loss_code(const char *code)
{
	return cause_describe_loss(alive_loss_parse(code), code);
}
