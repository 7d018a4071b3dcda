/* SPDX-License-Identifier: Apache-2.0 */
/* download.h: the state of one incoming file. download.c handles its lifecycle and disk writes, and
 * download_sources.c requests its pieces. */
#ifndef P2POS_MESSAGES_DOWNLOAD_H
#define P2POS_MESSAGES_DOWNLOAD_H

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "daemon/messages/messenger_private.h"

#define DOWNLOAD_WINDOW      5  /* pieces being requested or written; this limits the memory use */
#define DOWNLOAD_SOURCES_MAX 12 /* including the sender; beyond this, referrals are not followed */

enum piece_state { PIECE_MISSING, PIECE_REQUESTED, PIECE_WRITING, PIECE_STORED };

struct piece {
	uint8_t state;     /* enum piece_state */
	uint8_t by;        /* for PIECE_REQUESTED: the index of the source */
	bool needs_sender; /* a referral failed, so the sender must serve it */
};

/* A node from which pieces are requested. */
struct source {
	struct download *c;
	struct peer_id peer;
	struct stream *s; /* NULL: none is open */
	struct frames in;
	struct unsent out;
	size_t pending;   /* requests without a response */
	bool is_excluded; /* it failed a request and is not used again */
	bool is_relayed;  /* the last stream was opened on a relayed connection */
};

struct download {
	struct list node;
	struct files *f;
	struct message_id id;
	struct file_offer offer;
	struct received_pack *pack; /* NULL unless the offer is a pack */
	char part[FILES_PATH_MAX]; /* the path of the file until it is complete */
	uint64_t reserve_max;      /* a copy of the setting, for the thread pool */
	int fd;
	enum file_progress found;
	uint32_t count, pieces_stored;
	uint32_t next, run_length; /* the next piece to request, and the number of pieces picked */
	uint32_t new_piece;        /* the latest stored piece, from 1; the next request reports it to the sender */
	struct file_hash *list;
	struct piece *pieces;
	struct piece_write *spare; /* free for reuse */
	bool *checked;             /* the result of check_stored_pieces() */
	bool has_hashes, has_requested_hashes;
	bool is_busy;   /* a job is working on the whole file */
	bool is_closed; /* the last job frees this struct */
	size_t jobs, in_flight;
	struct source sources[DOWNLOAD_SOURCES_MAX]; /* the first is the sender */
	unsigned failures;                           /* in a row */
	struct timer timer; /* the retry backoff or, once the file is published, the time to free this struct */
	mono_t reported_at;
	char final_path[FILES_PATH_MAX];
	bool is_published; /* other recipients can still fetch its pieces */
	int err;           /* the result of the job on the whole file */
	int inbox_errno;
};

static inline const struct peer_id *download_sender(const struct download *c)
{
	return &c->sources[0].peer;
}

/* download.c. Each of these functions can free the download, so the caller must not use it afterwards. */
void download_continue(struct download *c);
void download_close(struct download *c);
void download_refuse(struct download *c, const char *why);
/* Closes the stream to the sender and retries after a backoff, or gives up after too many failures. */
void download_retry_later(struct download *c, int err);

/* Queues a received piece for verification and writing. */
void download_write_piece(struct source *x, uint32_t piece, struct bytes data);
/* Sets the hash list. Returns false if it does not match the root hash of the offer. */
bool download_set_hashes(struct download *c, struct bytes data);

/* download_sources.c. Requests missing pieces, up to DOWNLOAD_WINDOW at a time. It can free the download. */
void sources_request_pieces(struct download *c);
/* Closes the stream, and marks the pieces requested on it as missing. */
void source_close(struct source *x);
void sources_close(struct download *c);
/* Stops using `peer` as a source of this file. */
void source_exclude(struct download *c, const struct peer_id *peer);

#endif
