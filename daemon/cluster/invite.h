/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: invitations on real time (features.md N-07): newcomers show theirs, members tell each other. What
 * counts is decided in proto/membership/invites.h.
 *
 * A node that is in no list yet has a file from `p2posctl join`, its own knock, and shows it to whoever it meets. */
#ifndef P2POS_CLUSTER_INVITE_H
#define P2POS_CLUSTER_INVITE_H

#include "daemon/net/identify.h"
#include "daemon/net/streams.h"
#include "daemon/net/swarm.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/membership/invites.h"

#define INVITE_FILE "invitation.json" /* in the data directory */

struct invite_drive;

struct invite_opts {
	struct loop *loop; /* all borrowed; all outlive the drive */
	struct core *core;
	struct swarm *swarm;
	struct streams *streams;
	struct identify_service *identify;
	struct store *store;
	const char *cluster_id;
	const char *dir;   /* the data directory */
	struct bytes kept; /* of store_start; borrowed for the call */
	void *arg;
	/* Somebody asks to be let in by an invitation. */
	void (*on_newcomer)(void *arg, const struct peer_id *peer);
};

/* Serves /p2pos/invite/1.0.0. */
struct invite_drive *invite_drive_new(const struct invite_opts *o);
/* Before streams_free(). NULL is fine. */
void invite_drive_free(struct invite_drive *d);

/* Each decision of the core: another list. */
void invite_drive_notify(struct invite_drive *d, const struct core_decision *x);
/* A peer has said what it speaks. */
void invite_drive_note_identify(struct invite_drive *d, const struct identify_news *news);

/* What is known; to be asked only. */
const struct invites *invite_drive_table(const struct invite_drive *d);
/* As invites_add() and invites_revoke(). */
int invite_drive_make(struct invite_drive *d, const struct invite *i);
bool invite_drive_revoke(struct invite_drive *d, const struct invite *i);

/* By what this node itself asks to be let in. */
struct invite_own {
	char id[INVITE_ID_SIZE];      /* "" = by none */
	enum invites_verdict verdict; /* INVITES_VERDICT_COUNT: no member has answered yet */
	struct peer_id by;            /* who said so */
};
/* As last heard; members are asked again, for the next time. */
void invite_drive_poll_own(struct invite_drive *d, struct invite_own *ret);

#endif
