/* SPDX-License-Identifier: Apache-2.0 */
/* mail_parts.h: what mail.c (rules and disk), mail_out.c and mail_in.c (the two ends of a stream) share. */
#ifndef P2POS_MESSAGES_MAIL_PARTS_H
#define P2POS_MESSAGES_MAIL_PARTS_H

#include "daemon/messages/mail.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/messages/detour.h"
#include "proto/messages/frames.h"
#include "proto/messages/parcel.h"
#include "proto/messages/post.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define TOPICS_MAX 8

struct mail_topic {
	const char *name; /* NULL behind the last */
	mail_topic_fn *take;
	void *arg;
};

struct mail {
	struct mail_opts o;
	struct letters *letters;
	struct wake *wake;
	struct post *post;
	struct turn_end pump;
	struct timer timer, minute;
	bool is_looked_after;
	bool is_counted; /* what an earlier life left is known */
	struct line *lines;   /* by peer: who takes messages, and our streams to them */
	struct list inbounds; /* struct inbound: streams of others */
	struct box *box;
	struct summaries *summaries;
	struct inbound *own;  /* what this node sends to itself; NULL: nothing yet */
	size_t arriving;      /* bytes that wait for our disk */
	struct mail_topic topics[TOPICS_MAX + 1];
};

/* What a stream did not take yet. */
struct unsent {
	struct buf data;
	size_t sent;
};
void unsent_flush(struct unsent *u, struct stream *s);

/* The rules have something to say. */
void mail_wake(struct mail *m);
/* There is something to look after from now on. */
void mail_look_after(struct mail *m);

/* mail_out.c: sends to `peer`, opens a stream when need be. When that fails the rules are told that it is away.
 * `is_again`: it had no answer, so the stream is of no use. */
void mail_write(struct mail *m, const struct peer_id *peer, struct bytes raw, bool is_again);
void mail_lines_free(struct mail *m);
/* Returns true if `peer` is connected and supports summaries. */
bool mail_can_compare(const struct mail *m, const struct peer_id *peer);

/* mail_box.c */
struct box *box_new(struct mail *m);
void box_free(struct box *b);
/* Something waits for `to`, which cannot be reached. */
void box_waits(struct box *b, const struct peer_id *to);
/* A peer can be sent to from now on, or not any more. */
void box_reach(struct box *b, const struct peer_id *peer, bool is_there);
/* Sends it to the one who keeps what is for `to`. */
void box_write(struct box *b, const struct peer_id *to, struct bytes raw);
/* What a peer says of one with a parcel_id(). */
void box_answered(struct box *b, const struct peer_id *keeper, const struct message_verdict *v);
void box_minute(struct box *b);
/* Returns the number of connected mailbox nodes of `to`. */
size_t box_find_mailboxes(const struct box *b, const struct peer_id *to, struct peer_id ret[DETOUR_KEEPERS_MAX]);
void box_send_keys(struct box *b, const struct peer_id *to, const struct seal_keys *keys);

/* mail_secrets.c */
struct secrets *secrets_new(struct mail *m);
void secrets_free(struct secrets *s);
bool secrets_are_loaded(const struct secrets *s);
/* Returns NULL if the key is unknown or was deleted. */
const struct seal_secret *secrets_find(const struct secrets *s, const struct seal_key *key);
/* Deletes the secret of a one-time key. Other keys are left alone. */
void secrets_consume(struct secrets *s, const struct seal_key *key);
/* Sends a new batch to `mailbox`. Returns false while another batch is being generated. */
bool secrets_replenish(struct secrets *s, const struct peer_id *mailbox);
/* Sends keys to each mailbox node of this node that lacks some. Does nothing before the first secrets_maintain(). */
void secrets_supply(struct secrets *s);
/* Rotates the fallback key, deletes expired keys and supplies the mailbox nodes. Call it once a minute. */
void secrets_maintain(struct secrets *s);

/* mail_summary.c */
struct summaries *summaries_new(struct mail *m);
void summaries_free(struct summaries *s);
void summaries_compare_now(struct summaries *s, const struct peer_id *peer);
void summaries_compare_later(struct summaries *s, const struct peer_id *peer);

/* mail_in.c */
/* One that came sealed, over another member; its sender is who it says. `then` is called once, unless it is refused.
 * It gets P2P_ERR_NOT_FOUND if the predecessor that `order` names has not arrived. */
enum message_refusal mail_take_opened(struct mail *m, const struct message *msg, struct bytes raw,
	const struct parcel_order *order, letters_fn *then, void *then_arg);
bool mail_take_stream(void *arg, struct stream *s);
void mail_take_own(struct mail *m, struct bytes raw); /* it is for this node itself */
void mail_inbounds_free(struct mail *m);

#endif
