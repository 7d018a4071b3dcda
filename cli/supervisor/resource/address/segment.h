/* SPDX-License-Identifier: Apache-2.0 */
/* segment.h: the clients' network of a service with --tiebreaker. It carries the rounds of proto/service/network/tiebreaker.
 *
 * The rounds use one address of the service: the first whose subnet contains the tiebreaker, or else the first of the
 * same family. Only segment_check() and segment_hears_owner() block. */
#ifndef P2POS_SUPERVISOR_ADDRESS_SEGMENT_H
#define P2POS_SUPERVISOR_ADDRESS_SEGMENT_H

#include "cli/supervisor/resource/resource.h"
#include "proto/service/definition/definition.h"
#include "proto/service/network/tiebreaker.h"

struct segment;

/* `d` has a tiebreaker, and `g` its addresses. Changes nothing on the system. Returns NULL and fills `ret` if it cannot be used. */
struct segment *segment_new(struct address_group *g, const struct definition *d, struct resource_error *ret);
/* Accepts NULL. */
void segment_free(struct segment *s);

/* Asks for the tiebreaker for up to two seconds. Returns false and fills `ret` if it does not answer. */
bool segment_check(struct segment *s, struct resource_error *ret);
/* Listens for one round. Does a candidate say that it has the address? The daemon may be unable to know. */
bool segment_hears_owner(struct segment *s);

/* "the tiebreaker 192.0.2.1 does not answer on eth0" */
const char *segment_describe_silence(const struct segment *s);

/* From now on the observer reports to `t`, which must outlive its use. */
void segment_attach(struct segment *s, struct tiebreaker *t);
/* Poll it for POLLIN. It may be -1, and may change with each round. */
int segment_fd(const struct segment *s);
/* Reports what has arrived. */
void segment_receive(struct segment *s);
/* Carries out TIEBREAKER_SEND_ROUND or TIEBREAKER_ASK_AGAIN. A failure counts as packet loss. */
void segment_send_round(struct segment *s, const struct tiebreaker_decision *d);

#endif
