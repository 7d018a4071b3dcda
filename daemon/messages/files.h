/* SPDX-License-Identifier: Apache-2.0 */
/* files.h: file transfer between nodes.
 *
 * An offer is a message (proto/messages/file.h), so it is queued for offline recipients, retried and reported like
 * any other. The recipient requests the pieces, and marks the offer as read when it has them all.
 *
 * The spool, `files/` in the data directory, holds one copy of each offered file until all recipients have it.
 * Received files go to `inbox/`, or to the directory that msg.inbox names. */
#ifndef P2POS_MESSAGES_FILES_H
#define P2POS_MESSAGES_FILES_H

#include "config/config.h"
#include "daemon/messages/messenger.h"
#include "daemon/net/identify.h"
#include "proto/messages/file_code.h"

#define FILES_DOWNLOADS_MAX 4                    /* at once; further offers wait */
#define FILES_POSTPONED_MAX 100                  /* downloads that have failed for now; no other one then starts */
#define FILES_ACCEPTED_MAX  500                  /* unfinished offers that a user has accepted; then P2P_ERR_FULL */
#define FILES_CODES_MAX     100                  /* valid download codes; then P2P_ERR_FULL */
#define FILES_STREAMS_MAX   256                  /* uploads; a further client retries later */

#define FILES_EXPIRED "the offer expired before the file was downloaded"
#define FILES_DECLINED "the recipient declined it"
#define FILES_GONE    "the sender no longer has it"

struct files;

enum files_event_kind {
	FILES_UPLOADING,   /* `bytes` have been sent to `peer` */
	FILES_DOWNLOADING, /* `bytes` have been received */
	FILES_RECEIVED,    /* the file is complete and stored as `path` */
	FILES_REFUSED,     /* for the reason `why`, which is also sent to the sender */
};
struct files_event {
	enum files_event_kind kind;
	const struct message_id *id; /* of the offer; NULL for FILES_UPLOADING */
	const struct peer_id *peer;
	const struct file_offer *offer; /* without a name for FILES_UPLOADING */
	uint64_t bytes;
	uint64_t total_bytes; /* for FILES_UPLOADING: what the peer has from all sources; 0: unknown */
	const char *path, *why;
};

struct files_opts {
	struct loop *loop; /* all pointers are borrowed and must outlive `struct files` */
	struct swarm *swarm;
	struct streams *streams;
	struct identify_service *identify;
	const struct core *core;
	struct messenger *messenger;
	const char *dir; /* the data directory */
	enum file_accept accept;
	const char *inbox; /* copied */
	uint32_t reserve_mib;
	void *arg;
	void (*on_news)(void *arg, const struct files_event *event);
	/* Called when a download needs a connection to `from`. */
	void (*on_wanted)(void *arg, const struct peer_id *from);
	/* Returns true if `peer` is a contact, and is not blocked. */
	bool (*is_contact)(void *arg, const struct peer_id *peer);
	bool (*is_participant)(void *arg, const struct peer_id *peer, const struct message_id *group);
};

/* Registers the protocol and resumes unfinished transfers. */
struct files *files_new(const struct files_opts *o);
/* Call it before streams_free() and messenger_free(). Accepts NULL. */
void files_free(struct files *f);

/* Applies the settings file.accept, msg.inbox and file.reserve. A running download keeps its inbox and reserve. */
void files_configure(struct files *f, enum file_accept accept, const char *inbox, uint32_t reserve_mib);

/* The setting file.reserve, in bytes. */
uint64_t files_reserve(const struct files *f);

/* The paths of the spool and the inbox; borrowed. */
const char *files_spool_dir(const struct files *f);
const char *files_inbox(const struct files *f);

/* Events from the messenger and the swarm. */
void files_on_message_event(struct files *f, const struct messenger_event *event);
void files_on_connect(struct files *f, const struct peer_id *peer);

/* Creates a spool file, which a client fills with `size` bytes and their hash list. `name` is for files_spool(). */
typedef void files_created_fn(void *arg, int err, int take_fd, const char *name);
void files_create(struct files *f, uint64_t size, files_created_fn *fn, void *arg);
/* Adds a filled file to the spool under its root hash. The result can be P2P_ERR_NOT_FOUND or P2P_ERR_INVALID. After
 * a success, no spooled file is deleted until the caller has queued its offers and called files_end_offering(). */
typedef void files_spooled_fn(void *arg, int err, const struct file_offer *offer);
void files_spool(struct files *f, const char *name, files_spooled_fn *fn, void *arg);
void files_end_offering(struct files *f);
/* Schedules the deletion of spooled files that no offer or code refers to. */
void spool_schedule_cleanup(struct files *f);

/* Cancels the offers with the body `offer` for all recipients that do not have the file yet, and notifies them. */
struct files_offer {
	struct message_id id;
	struct peer_id to;
};
typedef void files_cancelled_fn(void *arg, int err, const struct files_offer *ended, size_t count);
void files_cancel(struct files *f, const struct message *offer, files_cancelled_fn *fn, void *arg);
/* Cancels the offer that a withdrawn command refers to: the last one of `root` before the message `number`. */
void files_cancel_attachment(struct files *f, const struct peer_id *to, const struct file_hash *root, int64_t number);

/* Creates a code with which any member can fetch a spooled file. The code is valid once `fn` reports that it is on
 * disk. Returns P2P_ERR_FULL, without calling `fn`, if there are FILES_CODES_MAX codes. */
int files_code_new(struct files *f, const struct file_offer *offer, int64_t life_ms, struct file_code *ret,
	msgdb_fn *fn, void *arg);
/* Revokes a code. Returns false if it is unknown. */
bool files_code_drop(struct files *f, const struct file_code *code);
/* Asks the member that issued `code` to offer the file to this node. `fn` is called once, possibly before this
 * returns. Its errors include P2P_ERR_NOT_FOUND, P2P_ERR_UNREACHABLE (the member is offline), P2P_ERR_EXISTS (it is
 * this node) and P2P_ERR_BUSY (too many wrong codes). */
typedef void files_claimed_fn(
	void *arg, int err, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer);
void files_claim(struct files *f, const struct file_code *code, files_claimed_fn *fn, void *arg);

/* Accept or decline an incoming offer. Accepting overrides file.accept, even if the sender returns only later; it
 * returns P2P_ERR_FULL without calling `fn`. Declining notifies the sender. */
int files_accept(struct files *f, const struct message_id *id, msgdb_fn *fn, void *arg);
void files_decline(
	struct files *f, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer);

/* Ends the offers from a peer that was blocked or removed, except those to a group in which it is still a
 * participant. The peer is not notified. */
void files_end_offers(struct files *f, const struct peer_id *from);
/* Likewise cancels the offers that were delivered to a removed contact. */
void files_cancel_offers_to(struct files *f, const struct peer_id *to);
/* Tells an unblocked contact that the offers which files_end_offers() has ended are declined. Beyond the newest
 * MSGDB_ROWS_MAX, they stay open on its node until they expire. */
void files_decline_ended_offers(struct files *f, const struct peer_id *from);

/* The stage of an incoming offer that is neither complete nor refused. */
enum files_stage {
	FILES_NEEDS_APPROVAL, /* a user must accept it */
	FILES_QUEUED,         /* it waits for its sender or for a free download slot */
	FILES_ACTIVE,
};
enum files_stage files_stage(const struct files *f, const struct message *offer, uint64_t *ret_stored);
/* Why the download of the offer `id` was postponed, or NULL. Without `id`, the oldest postponed download counts. */
const char *files_get_obstacle(const struct files *f, const struct message_id *id);
/* Returns true while `peer` is fetching that file from the spool. */
bool files_is_uploading(const struct files *f, const struct peer_id *peer, const struct file_hash *root);
/* The active download number `i`, from 0. Returns false beyond the last. */
bool files_download_at(const struct files *f, size_t i, struct message_id *ret_id, uint64_t *ret_stored);

#endif
