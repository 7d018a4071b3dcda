/* SPDX-License-Identifier: Apache-2.0 */
/* download.h: a file that comes, as download.c (its life, and its pieces on the disk) and download_sources.c (who gives them)
 * share it. */
#ifndef P2POS_MESSAGES_DOWNLOAD_H
#define P2POS_MESSAGES_DOWNLOAD_H

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "daemon/messages/messenger_private.h"

#define DOWNLOAD_WINDOW     5  /* pieces that are asked for or being written: what a file takes of memory */
#define DOWNLOAD_SOURCES_MAX 12 /* its sender, and others that have pieces; beyond: the sender gives them */

enum piece_state { PIECE_MISSING, PIECE_REQUESTED, PIECE_WRITING, PIECE_STORED };

struct piece {
	uint8_t state;     /* enum piece_state */
	uint8_t by;        /* of an asked one: its source */
	bool needs_sender; /* somebody else did not give it */
};

/* Who gives pieces of it. */
struct source {
	struct download *c;
	struct peer_id peer;
	struct stream *s; /* NULL: none is open */
	struct frames in;
	struct unsent out;
	size_t pending;     /* that it has not answered */
	bool is_excluded;      /* it did not give what it was asked for: not asked again */
	bool is_relayed;  /* the last stream was opened on a relayed connection */
};

struct download {
	struct list node;
	struct files *f;
	struct message_id id;
	struct file_offer offer;
	char part[FILES_PATH_MAX]; /* where it lies until it is complete */
	int fd;
	enum file_progress found;
	uint32_t count, pieces_stored;
	uint32_t next, run_length; /* to be asked for */
	uint32_t new_piece;           /* one that came, as others count them: the sender is told with the next question */
	struct file_hash *list;
	struct piece *pieces;
	struct piece_write *batch, *waiting, *spare; /* pieces: with the disk, for it, and their memory to be used again */
	bool *checked;  /* by an errand */
	bool has_hashes, has_requested_hashes;
	bool is_busy;   /* an errand is about all of it */
	bool is_closed;   /* the last errand frees it */
	size_t jobs, in_flight;
	struct source sources[DOWNLOAD_SOURCES_MAX]; /* the first is its sender */
	unsigned failures;  /* in a row */
	struct timer timer; /* armed: not before that. A landed one goes then */
	mono_t reported_at;
	char final_path[FILES_PATH_MAX]; /* its path in the end */
	bool is_published;              /* others may still get pieces of it */
	int err; /* of that errand */
};

static inline const struct peer_id *download_sender(const struct download *c)
{
	return &c->sources[0].peer;
}

/* download.c: does what can be done next. Each of these may end it: the caller looks at it no more. */
void download_continue(struct download *c);
void download_close(struct download *c);
void download_refuse(struct download *c, const char *why);
/* The sender's stream broke: again a little later. */
void download_retry_later(struct download *c, int err);

/* What a source gave, to be checked and written. */
void download_write_piece(struct source *x, uint32_t piece, struct bytes data);
/* False: it is that of another file. */
bool download_set_hashes(struct download *c, struct bytes data);

/* download_sources.c: asks for what is missing, DOWNLOAD_WINDOW pieces at once. May end it. */
void sources_request_pieces(struct download *c);
/* What it was asked for is missing again. */
void source_close(struct source *x);
void sources_close(struct download *c);
/* Not asked again for this file. */
void source_exclude(struct download *c, const struct peer_id *peer);

#endif
