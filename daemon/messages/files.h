/* SPDX-License-Identifier: Apache-2.0 */
/* files.h: files between members. What is offered is a message (proto/messages/file.h), so that it waits for those who
 * are away, is tried again and told about as every message is; its receiver then asks for the pieces, and reads the
 * message when it has them all.
 *
 * In the data directory, `files/` has what is offered, once for all receivers, until each has it; `inbox/`, or where msg.inbox says,
 * what came. */
#ifndef P2POS_MESSAGES_FILES_H
#define P2POS_MESSAGES_FILES_H

#include "config/config.h"
#include "daemon/messages/messenger.h"
#include "proto/messages/file_code.h"

#define FILES_DOWNLOADS_MAX   4   /* at once; further ones wait for their turn, MSGDB_ROWS_MAX of them in sight */
#define FILES_OFFERS_MAX   100 /* of one member that are not here yet, and … */
#define FILES_OFFERED_MAX  (UINT64_C(64) << 30) /* … so many bytes; the next one is refused */
#define FILES_ACCEPTED_MAX 500 /* offers that somebody has accepted and that are not here yet; then: P2P_ERR_FULL */
#define FILES_CODES_MAX    100 /* that are good at a time; then there is no new one */
#define FILES_STREAMS_MAX  256 /* of those who fetch from here; the next one tries again a little later */

struct files;

enum files_event_kind {
	FILES_UPLOADING,   /* so much of it went to `peer` */
	FILES_DOWNLOADING,  /* so much of it is here */
	FILES_RECEIVED,  /* all of it, as `path` */
	FILES_REFUSED, /* `why`, as the sender is told, too */
};
struct files_event {
	enum files_event_kind kind;
	const struct message_id *id; /* of the offer; NULL for FILES_UPLOADING */
	const struct peer_id *peer;
	const struct file_offer *offer; /* without a name for FILES_UPLOADING */
	uint64_t bytes;
	uint64_t total_bytes; /* of FILES_UPLOADING: so much it has in all, from others, too; 0: it does not say */
	const char *path, *why;
};

struct files_opts {
	struct loop *loop; /* all borrowed; all outlive it */
	struct swarm *swarm;
	struct streams *streams;
	const struct core *core;
	struct messenger *messenger;
	const char *dir; /* the data directory */
	enum file_accept accept;
	const char *inbox; /* copied */
	void *arg;
	void (*on_news)(void *arg, const struct files_event *news);
	/* A file would be fetched from one to which there is no connection. */
	void (*on_wanted)(void *arg, const struct peer_id *from);
};

/* Serves the protocol, and goes on with what was left. */
struct files *files_new(const struct files_opts *o);
/* Before streams_free() and messenger_free(). NULL is fine. */
void files_free(struct files *f);

/* The keys file.accept and msg.inbox. What is on its way lands where it began. */
void files_configure(struct files *f, enum file_accept accept, const char *inbox);

/* The path of the inbox; borrowed. */
const char *files_inbox(const struct files *f);

/* Facts. */
void files_on_message_event(struct files *f, const struct messenger_event *news);
void files_on_connect(struct files *f, const struct peer_id *peer);

/* A new file that a program fills with `size` bytes and the list behind them. `name` is for files_spool(). */
typedef void files_created_fn(void *arg, int err, int take_fd, const char *name);
void files_create(struct files *f, uint64_t size, files_created_fn *fn, void *arg);
/* It is complete: keeps it for those whom a message will offer it to. P2P_ERR_NOT_FOUND, P2P_ERR_INVALID. Until
 * files_end_offering() it is not tidied away. */
typedef void files_spooled_fn(void *arg, int err, const struct file_offer *offer);
void files_spool(struct files *f, const char *name, files_spooled_fn *fn, void *arg);
void files_end_offering(struct files *f);

/* Ends the offers with this body for those who do not have the file yet. They are told. */
struct files_offer {
	struct message_id id;
	struct peer_id to;
};
typedef void files_cancelled_fn(void *arg, int err, const struct files_offer *ended, size_t count);
void files_cancel(struct files *f, struct bytes offer, files_cancelled_fn *fn, void *arg);

/* Keeps a file, as files_spool() found it, for any member that is told the code in `ret`. It is good when `fn` says that it is on
 * the disk. P2P_ERR_FULL: there are FILES_CODES_MAX, and `fn` is not called. */
int files_code_new(struct files *f, const struct file_offer *offer, int64_t life_ms, struct file_code *ret, msgdb_fn *fn, void *arg);
/* False: there is none like that. */
bool files_code_drop(struct files *f, const struct file_code *code);
/* Asks the member whose code it is to offer the file to this node. P2P_ERR_NOT_FOUND, P2P_ERR_UNREACHABLE (it is away),
 * P2P_ERR_EXISTS (it is this node), P2P_ERR_BUSY (too many wrong ones). `fn` is called once, maybe at once. */
typedef void files_claimed_fn(void *arg, int err, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer);
void files_claim(struct files *f, const struct file_code *code, files_claimed_fn *fn, void *arg);

/* An offer of somebody else is taken, whatever file.accept says, also when its sender comes back only later; or it is not
 * wanted, and its sender is told. P2P_ERR_FULL: `fn` is not called. */
int files_accept(struct files *f, const struct message_id *id, msgdb_fn *fn, void *arg);
void files_decline(struct files *f, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer);

/* How far an offer of somebody else is that nobody has read or refused. */
enum files_stage {
	FILES_NEEDS_APPROVAL,  /* somebody has to accept it */
	FILES_QUEUED, /* for its sender, or for its turn */
	FILES_ACTIVE,
};
enum files_stage files_stage(const struct files *f, const struct message_id *id, uint64_t *ret_stored);

#endif
