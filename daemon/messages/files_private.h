/* SPDX-License-Identifier: Apache-2.0 */
/* files_private.h: what files.c (offers of others), spool.c (ours), download.c (one that comes) and uploader.c (those who
 * fetch) share. */
#ifndef P2POS_MESSAGES_FILES_PRIVATE_H
#define P2POS_MESSAGES_FILES_PRIVATE_H

#include <limits.h>

#include "daemon/messages/files.h"
#include "proto/base/list.h"

#define FILES_SPOOL_DIR    "files"
#define FILES_PROGRESS_MS  200 /* between two that say how far it is */
#define FILES_PATH_MAX (PATH_MAX + 300)

struct files {
	struct files_opts o;
	struct list downloads; /* struct download */
	size_t download_count;
	struct list finished;  /* likewise: those of which others may still want pieces */
	size_t finished_count;
	struct codes *codes;
	struct list availability;  /* struct availability */
	size_t availability_count;
	struct list uploaders;  /* struct uploader: those who fetch */
	size_t uploader_count, held;
	enum file_accept accept;
	char inbox[PATH_MAX];
	struct message_id *accepted; /* by people here, whatever `accept` says */
	size_t accepted_count;
	size_t jobs;      /* on other threads; the last one frees this when it is closed */
	bool is_closed;
	bool is_querying, must_query_again; /* for offers; once more after that */
	bool has_spool;
	size_t offering;     /* about to be kept, and no message says so yet */
	struct sweep *sweep; /* NULL: none goes on */
	struct timer cleanup_timer;
};

/* Work on another thread: `done` is called also when this is closed, and then only frees what is its own. */
void files_start_job(struct files *f, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* First of all in each `done`: false when it is closed. */
bool files_finish_job(struct files *f);

/* Where one lies that is offered here, and one that comes. */
void files_spool_path(const struct files *f, const struct file_hash *root, char to[FILES_PATH_MAX]);
void files_part_path(const struct files *f, const struct message_id *id, char to[FILES_PATH_MAX]);
int files_make_dir(const char *path);
int64_t files_unix_ms(const struct files *f);

/* The connection to a member; 0: there is none, or it is no member. */
uint64_t files_find_member_conn(const struct files *f, const struct peer_id *peer);

/* Looks for offers of members that are there, and takes them up. */
void files_process_offers(struct files *f);
/* Tells the other side in words why nothing comes of the offer `id`. */
void files_send_reason(struct files *f, const struct message_id *id, const struct peer_id *to, const char *why);
/* It is here, or will not come. */
void files_clear_accepted(struct files *f, const struct message_id *id);
/* It will not come: its sender is told why. */
void files_refuse(struct files *f, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer,
	const char *why);

/* download.c */
void download_start(struct files *f, const struct message_id *id, const struct peer_id *from, const struct file_offer *offer);
bool download_exists(const struct files *f, const struct message_id *id);
uint64_t download_get_progress(const struct files *f, const struct message_id *id);
/* Ends it without a word; false when it does not come. */
bool download_cancel(struct files *f, const struct message_id *id);
void download_resume_from(struct files *f, const struct peer_id *peer);
void downloads_free(struct files *f);
/* Where a piece lies that came here; false: it did not. The path is borrowed. */
struct piece_location {
	const char *path;
	int fd; /* of one that still comes: nobody else writes to it, and it need not be checked. -1: it has landed */
	uint64_t size;
	struct file_hash hash;
};
bool download_find_piece(const struct files *f, const struct file_request *w, struct piece_location *ret);

/* referrals.c: receivers tell what they have; the next one who wants that is passed on to them. */
void referral_record(struct files *f, const struct file_request *w, const struct peer_id *from);
/* Somebody else who has it and is connected, or NULL. */
const struct peer_id *referral_find(const struct files *f, const struct file_request *w, const struct peer_id *asker);
void referrals_free(struct files *f);

/* spool.c */
void spool_open(struct files *f);
/* Soon, looks whether somebody still waits for what is there. */
void spool_schedule_cleanup(struct files *f);

/* files_codes.c */
void codes_open(struct files *f);
void codes_free(struct files *f);
void codes_load(struct files *f, struct bytes value); /* as MSGDB_RECORD_FILE has it */
bool codes_refer_to(const struct files *f, const struct file_hash *root);
/* Is `peer` being asked for a file by a code just now? */
bool codes_is_claiming(const struct files *f, const struct peer_id *peer);
/* Offers the file to `asker` when it knows the code. `fn` gets the answer to it, maybe at once. */
typedef void codes_redeemed_fn(void *arg, const struct file_response *answer);
void codes_redeem(struct files *f, const struct file_hash *proof, const struct peer_id *asker, codes_redeemed_fn *fn, void *arg);

/* uploader.c */
bool uploader_accept_stream(void *arg, struct stream *s);
void uploaders_free(struct files *f);

#endif
