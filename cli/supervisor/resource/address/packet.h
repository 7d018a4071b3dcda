/* SPDX-License-Identifier: Apache-2.0 */
/* packet.h: sends and receives ARP (RFC 826, RFC 5227) and neighbor discovery (RFC 4861).
 *
 * The packets bypass the firewall, the fence and the kernel's neighbor cache. Nothing here waits. */
#ifndef P2POS_SUPERVISOR_ADDRESS_PACKET_H
#define P2POS_SUPERVISOR_ADDRESS_PACKET_H

#include "cli/supervisor/resource/address/link.h"
#include "proto/service/network/evidence.h"

#define PACKET_NOTE_SIZE 14 /* fits into the padding of an ARP frame, and into an option of two units */

enum packet_kind {
	PACKET_REPLY,        /* the host that has the address has answered this server */
	PACKET_ANNOUNCEMENT, /* any other packet from the host that has the address */
	PACKET_REQUEST,      /* another host asks for the address */
	PACKET_IGNORED,
};

struct packet {
	enum packet_kind kind;
	struct vip ip; /* without the text */
	uint8_t sender[ETH_ALEN];
	uint8_t note[PACKET_NOTE_SIZE]; /* of a request; zeros or padding if the sender added none */
};

/* What a socket receives. Addresses of the other family are skipped. Other packets may pass too. */
struct packet_filter {
	int family;
	const struct vip **claimed; /* replies and announcements for these */
	size_t count;
	const struct vip *requested; /* requests for this one; may be NULL */
	struct mac_set senders;      /* replies from these */
};

/* A socket that only sends, until packet_listen(). -1 with errno on failure. */
int packet_open(void);
/* May be called again. That is faster than closing a packet socket, which blocks for several milliseconds. */
bool packet_listen(int fd, unsigned index, const struct packet_filter *filter);
/* Returns false if nothing has arrived. */
bool packet_read(int fd, int family, struct packet *ret);

/* Asks for `target`, and returns whether the packet was sent. With a `note`, which other software ignores, the request
 * goes to every host of the segment.
 *
 * Without a `source` it is a probe for duplicate addresses, which changes no neighbor cache. That is only for a virtual
 * IP: a host that is starting gives up an address for which it sees such a probe (RFC 5227, 2.1.1; RFC 4862, 5.4.3). */
bool packet_ask(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note);
/* Sends a gratuitous ARP request, or an unsolicited neighbor advertisement with the override flag. */
void packet_announce(int fd, const struct link_state *link, const char *interface, const struct vip *ip);

#endif
