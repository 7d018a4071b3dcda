/* SPDX-License-Identifier: Apache-2.0 */
/* files_private.h: the state of the file transfer, and the functions that its files call in each other. */
#ifndef P2POS_MESSAGES_FILES_PRIVATE_H
#define P2POS_MESSAGES_FILES_PRIVATE_H

#include <limits.h>

#include "daemon/messages/files.h"
#include "proto/base/list.h"
#include "proto/messages/file_order.h"

#define FILES_SPOOL_DIR   "files"
#define FILES_PROGRESS_MS 200 /* the minimum interval between progress events */
#define FILES_PATH_MAX    (PATH_MAX + 300)

#define FILES_OBSTACLE_SIZE 160

/* An offer whose download has failed for a reason that time or an operator can end. */
struct postponed {
	struct message_id id;
	unsigned attempts;
	bool is_open;   /* the running scan has found its offer */
	bool is_behind; /* it has not failed itself, but waits for a postponed file of its name */
	mono_t retry_at;
	char why[FILES_OBSTACLE_SIZE];
};

struct files {
	struct files_opts o;
	struct list downloads; /* struct download */
	size_t download_count;
	size_t closing_count; /* closed downloads whose jobs are still running */
	struct list finished; /* struct download: complete, but still serving pieces to other recipients */
	size_t finished_count;
	struct codes *codes;
	struct list availability; /* struct availability */
	size_t availability_count;
	struct list uploaders; /* struct uploader */
	size_t uploader_count, held;
	enum file_accept accept;
	char inbox[PATH_MAX];
	struct postponed postponed[FILES_POSTPONED_MAX]; /* oldest first */
	size_t postponed_count;
	struct timer retry_timer;    /* for them */
	uint64_t reserve_max;        /* for file_fits_disk() */
	struct message_id *accepted; /* offers that a user has accepted, regardless of `accept` */
	size_t accepted_count;
	size_t jobs; /* outstanding; after files_free(), the last one frees this struct */
	bool is_closed;
	bool is_querying, must_query_again; /* a query for offers is outstanding; another must follow it */
	struct file_order order;            /* of the offers that the running scan has found */
	char spool_dir[FILES_PATH_MAX];
	bool has_spool;
	size_t offering;     /* spooled files whose offers are not in the database yet */
	struct sweep *sweep; /* NULL unless a cleanup of the spool is running */
	struct timer cleanup_timer;
	struct timer inbox_timer; /* for leftovers.c */
	bool is_inbox_sweep_due, is_sweeping_inbox;
};

/* Runs `work` on the thread pool. `done` is also called after files_free(), and must then only free its own data. */
void files_start_job(struct files *f, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* Every `done` callback must call this first. Returns false after files_free(); `f` may then be invalid. */
bool files_finish_job(struct files *f);

/* The paths of a spooled file and of the part file of a download. */
void files_spool_path(const struct files *f, const struct file_hash *root, char to[FILES_PATH_MAX]);
void files_part_path(const struct files *f, const struct message_id *id, char to[FILES_PATH_MAX]);
int files_make_dir(const char *path);
int64_t files_unix_ms(const struct files *f);

/* Returns the connection to `peer`, or 0 if there is none or `peer` is not a member. */
uint64_t files_find_member_conn(const struct files *f, const struct peer_id *peer);

/* Reads the unread offers, and starts, refuses or postpones each. */
void files_process_offers(struct files *f);
/* Sends the peer a reply that says why the offer `id` has ended. */
void files_send_reason(struct files *f, const struct message_id *id, const struct peer_id *to, const char *why);
/* Forgets that the offer `id` was accepted or postponed, once it is complete or has failed. */
void files_forget_offer(struct files *f, const struct message_id *id);
/* Makes an unfinished offer of this node a dead letter. The spool keeps its file for a retry. */
void files_fail_offer(struct files *f, const struct message_id *id, const struct peer_id *to);
/* Refuses an offer, and sends the reason to its sender. */
void files_refuse(struct files *f, const struct message_id *id, const struct peer_id *from,
	const struct file_offer *offer, const char *why);

/* postponed.c */
void postponed_add(struct files *f, const struct message_id *id, const struct peer_id *from,
	const struct file_offer *offer, const char *why);
void postponed_remove(struct files *f, const struct message_id *id);
/* A scan calls this for each offer that it wants to download. Returns false if the offer must wait. */
bool postponed_note_offer(struct files *f, const struct message_id *id);
/* A scan calls this instead for an offer that waits for the offer `first`. If that is postponed, so is this one. */
void postponed_note_behind(
	struct files *f, const struct message *m, const struct file_offer *offer, const struct message_id *first);
/* A complete scan removes the offers that it has not noted, such as one that a client has marked as read. */
void postponed_end_scan(struct files *f, bool is_complete);
/* Arms `retry_timer` for the next attempt. */
void postponed_schedule(struct files *f);

/* leftovers.c. Call leftovers_schedule_sweep() after the end of an offer has been queued for the database. */
void leftovers_schedule_sweep(struct files *f);
void leftovers_start_sweep(void *arg, mono_t now); /* the callback of `inbox_timer` */

/* download.c */
void download_start(
	struct files *f, const struct message *m, const struct file_offer *offer, const struct file_list *files);
bool download_exists(const struct files *f, const struct message_id *id);
uint64_t download_get_progress(const struct files *f, const struct message_id *id);
/* Cancels a download without notifying the sender. Returns false if there is none. */
bool download_cancel(struct files *f, const struct message_id *id);
void download_resume_from(struct files *f, const struct peer_id *peer);
void downloads_free(struct files *f);
/* The location of a piece that this node has downloaded. The path is borrowed. */
struct piece_location {
	const char *path;
	int fd; /* of a running download, whose pieces need no new verification; -1 once it is published */
	uint64_t size;
	struct file_hash hash;
};
bool download_find_piece(const struct files *f, const struct file_request *w, struct piece_location *ret);

/* referrals.c. Recipients report the pieces that they have, and other recipients are referred to them. */
void referral_record(struct files *f, const struct file_request *w, const struct peer_id *from);
/* Returns another connected member that has the requested piece, or NULL. */
const struct peer_id *referral_find(
	const struct files *f, const struct file_request *w, const struct peer_id *requester);
void referrals_free(struct files *f);

/* spool.c */
void spool_open(struct files *f);

/* files_codes.c */
void codes_open(struct files *f);
void codes_free(struct files *f);
void codes_load(struct files *f, struct bytes value); /* `value` is a MSGDB_RECORD_FILE record */
bool codes_refer_to(const struct files *f, const struct file_hash *root);
void codes_note_conn(struct files *f, const struct peer_id *peer);
/* Returns true while this node is sending a code to `peer`. */
bool codes_is_claiming(const struct files *f, const struct peer_id *peer);
/* Offers the file to `requester` if `proof` matches a code. `fn` gets the response, possibly before this returns. */
typedef void codes_redeemed_fn(void *arg, const struct file_response *answer);
void codes_redeem(struct files *f, const struct file_hash *proof, const struct peer_id *requester,
	codes_redeemed_fn *fn, void *arg);

/* uploader.c */
bool uploader_accept_stream(void *arg, struct stream *s);
void uploaders_free(struct files *f);

#endif
