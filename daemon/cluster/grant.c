/* SPDX-License-Identifier: Apache-2.0 */
/* What each class of peer may do: which protocols, how many streams, how much memory. */
#include "daemon/cluster/drive_private.h"
#include "proto/libp2p/autonat.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/identify.h"
#include "proto/libp2p/perf.h"
#include "proto/libp2p/ping.h"
#include "proto/libp2p/relay.h"
#include "proto/p2pos/protocols.h"

/* PROTOCOL_CONTACT is served only after `contact invite`. */
#define GUEST_PROTOCOLS                                                                            \
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PING_PROTOCOL, PROTOCOL_MEMBERSHIP_PUSH,           \
		PROTOCOL_ADMIN, PROTOCOL_INVITE, PROTOCOL_CONTACT
/* PROTOCOL_ASK wants an admin proof besides, of whichever class the asker is. */
#define ADMIN_PROTOCOLS GUEST_PROTOCOLS, PROTOCOL_MEMBERSHIP, PROTOCOL_STATUS, PROTOCOL_ASK
#define VOTER_PROTOCOLS PROTOCOL_LEASE, PROTOCOL_LEASE_VOTERS, PROTOCOL_LEASE_CHANNEL

static const char *const guest_protocols[] = {GUEST_PROTOCOLS};
/* A removed member votes on leases until the next voter set has taken over. The others see it as a guest, and it sees
 * them as an unconfigured node does. */
static const char *const guest_voter_protocols[] = {GUEST_PROTOCOLS, VOTER_PROTOCOLS};
static const char *const open_voter_protocols[] = {ADMIN_PROTOCOLS, VOTER_PROTOCOLS};
static const char *const admin_protocols[] = {ADMIN_PROTOCOLS};
static const char *const contact_protocols[] = {
	GUEST_PROTOCOLS, PROTOCOL_MESSAGE, PROTOCOL_FILE, DCUTR_PROTOCOL, RELAY_STOP_PROTOCOL, RELAY_HOP_PROTOCOL,
	PROTOCOL_MESSAGE_SUMMARY};
/* With relay.clients. The first relay request replaces this grant by that of a relay client (daemon/nat). */
static const char *const guest_relay_protocols[] = {GUEST_PROTOCOLS, RELAY_HOP_PROTOCOL};
static const char *const open_relay_protocols[] = {ADMIN_PROTOCOLS, RELAY_HOP_PROTOCOL};
/* To a contact this node is no server that asks to join (CORE_SPEAKS_NODE). */
static const char *const told_contacts[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PING_PROTOCOL, PROTOCOL_MESSAGE, PROTOCOL_FILE, DCUTR_PROTOCOL,
	PROTOCOL_MESSAGE_SUMMARY, NULL};
static const char *const member_protocols[] = {
	ADMIN_PROTOCOLS,
	PROTOCOL_HEARTBEAT,
	PROTOCOL_HEARTBEAT_DIGEST,
	PROTOCOL_HEARTBEAT_SYNC,
	PROTOCOL_PEERS,
	PROTOCOL_SUSPECT,
	PROTOCOL_RESTART,
	VOTER_PROTOCOLS,
	PROTOCOL_LEASE_FORWARD,
	PROTOCOL_LEASE_VALUE,
	PROTOCOL_SERVICES,
	PROTOCOL_PORT_PROBE,
	PROTOCOL_VALIDATE,
	PROTOCOL_INDIRECT_PROBE,
	PROTOCOL_PATHS,
	PROTOCOL_HISTORY,
	PROTOCOL_SNAPSHOT,
	PROTOCOL_ADMINS,
	PROTOCOL_REVOCATIONS,
	PROTOCOL_MESSAGE,
	PROTOCOL_MESSAGE_SUMMARY,
	PROTOCOL_FILE,
	PROTOCOL_FILE_PACKS,
	RELAY_HOP_PROTOCOL,
	RELAY_STOP_PROTOCOL,
	DCUTR_PROTOCOL,
	AUTONAT_PROTOCOL,
	AUTONAT_BACK_PROTOCOL,
	AUTONAT_1_PROTOCOL,
	PERF_PROTOCOL, /* the last: left out where the configuration wants it */
};

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static const struct swarm_grant grants[] = {
	[CORE_GUEST] = {.conn = {guest_protocols, COUNT(guest_protocols), DRIVE_GUEST_STREAMS, 4, 4, DRIVE_GUEST_BYTES, 256 * 1024, false, false}, .is_expendable = true},
	[CORE_ADMIN] = {.conn = {admin_protocols, COUNT(admin_protocols), DRIVE_GUEST_STREAMS, 4, 4, DRIVE_MEMBER_BYTES, 256 * 1024, false, false}, .is_expendable = true},
	[CORE_OPEN] = {.conn = {admin_protocols, COUNT(admin_protocols), 16, 8, 8, 1024 * 1024, 256 * 1024, false, false}, .is_expendable = true},
	[CORE_CONTACT] = {.conn = {contact_protocols, COUNT(contact_protocols), DRIVE_CONTACT_STREAMS, 4, 8, DRIVE_MEMBER_BYTES, 256 * 1024, false, true},
		.is_expendable = true, .told = told_contacts},
	/* A member may open streams at any rate, because closing its connection would cost it its leases. */
	[CORE_MEMBER] = {.conn = {member_protocols, COUNT(member_protocols), DRIVE_MEMBER_STREAMS, DRIVE_PROTOCOL_STREAMS, 32,
		DRIVE_MEMBER_BYTES, 1024 * 1024, true, true}, .is_marked = true},
};

void grant_init(struct drive *d)
{
	const char *all[COUNT(member_protocols) + 1];
	size_t count = 0;

	if (d->o.kad_protocol)
		all[count++] = d->o.kad_protocol;
	for (size_t i = 0; i < COUNT(member_protocols); i++)
		all[count++] = member_protocols[i];
	d->member_protocols = streams_keep(d->o.streams, all, count * sizeof(*all));
}

void grant_of(const struct drive *d, const struct peer_id *peer, enum core_class klass, struct swarm_grant *ret)
{
	*ret = grants[klass];
	if ((klass == CORE_GUEST || klass == CORE_OPEN) && d->watch.may_use_leases &&
		d->watch.may_use_leases(d->watch.arg, peer)) {
		ret->conn.protocols = klass == CORE_GUEST ? guest_voter_protocols : open_voter_protocols;
		ret->conn.protocol_count = klass == CORE_GUEST ? COUNT(guest_voter_protocols) : COUNT(open_voter_protocols);
	} else if ((klass == CORE_GUEST || klass == CORE_OPEN) && d->watch.relays_for_guests &&
		d->watch.relays_for_guests(d->watch.arg)) {
		ret->conn.protocols = klass == CORE_GUEST ? guest_relay_protocols : open_relay_protocols;
		ret->conn.protocol_count =
			klass == CORE_GUEST ? COUNT(guest_relay_protocols) : COUNT(open_relay_protocols);
	}
	if (klass != CORE_MEMBER)
		return;
	ret->conn.protocols = d->member_protocols;
	ret->conn.protocol_count = COUNT(member_protocols) + 1 - (d->o.kad_protocol ? 0 : 1) - (d->o.serves_perf ? 0 : 1);
}
