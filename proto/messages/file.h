/* SPDX-License-Identifier: Apache-2.0 */
/* file.h: a file on its way between nodes: what a message offers, and the pieces that its receiver then asks for
 * (docs/files.proto).
 *
 * A piece can be checked by itself: the offer has the hash of the list of the hashes of all pieces. Whoever keeps a file
 * for others keeps that list behind its bytes, so that one file on the disk is all there is to know. */
#ifndef P2POS_MESSAGES_FILE_H
#define P2POS_MESSAGES_FILE_H

#include "proto/base/buf.h"
#include "proto/messages/message.h"
#include "proto/multi/peer_id.h"

#define FILE_TOPIC       "p2pos.file" /* of messages that offer one, and of what its receiver has against it */
#define FILE_PIECE_BYTES (256 * 1024)
#define FILE_PIECES_MAX  32768 /* so that the list fits into one answer */
#define FILE_BYTES_MAX   ((uint64_t)FILE_PIECES_MAX * FILE_PIECE_BYTES) /* 8 GiB */
#define FILE_NAME_MAX    200
#define FILE_OFFER_MAX   320
#define FILE_COPIES_MAX  1000           /* NAME, NAME.2, ... in one inbox; the next file of that name is refused */
#define FILE_STORED_MAX  (FILE_NAME_MAX + 5) /* a name with such a suffix */
#define FILE_STORED_TOPIC   "p2pos.stored" /* of the message that tells the sender the stored name */
#define FILE_ARCHIVE_SUFFIX ".tar"         /* a directory is offered under its name with this suffix (archive.h) */

struct file_hash {
	uint8_t at[32]; /* BLAKE2b */
};
#define FILE_HASH_TEXT_SIZE 65

enum file_kind { FILE_REGULAR, FILE_EXECUTABLE, FILE_DIRECTORY };

/* These travel in the media type of the offer, which earlier releases ignore. There is no way to express other mode
 * bits or an owner. */
struct file_attributes {
	bool is_known; /* false if the sender runs an earlier release, which also expects no stored name */
	enum file_kind kind;
	bool has_mtime;
	uint64_t mtime_ns; /* since 1970, at most INT64_MAX */
};

struct file_offer {
	char name[FILE_NAME_MAX + 1];
	uint64_t size;
	struct file_hash root;
	struct file_attributes attributes;
};

/* How many pieces a file has, and how long one is. */
uint32_t file_pieces(uint64_t size);
size_t file_piece_len(uint64_t size, uint32_t piece);
/* The size of the file that is kept in `kept` bytes, its list included. P2P_ERR_INVALID. */
int file_size_from_spooled(uint64_t kept, uint64_t *ret);

void file_hash_piece(struct bytes piece, struct file_hash *ret);
/* Of the list: `count` hashes. */
void file_hash_list(uint64_t size, const struct file_hash *list, size_t count, struct file_hash *ret);

static inline bool file_hash_eq(const struct file_hash *a, const struct file_hash *b)
{
	return memcmp(a->at, b->at, sizeof(a->at)) == 0;
}
/* In hex; `to` has FILE_HASH_TEXT_SIZE bytes. Returns `to`. */
char *file_hash_text(const struct file_hash *h, char *to);
int file_hash_parse(struct bytes text, struct file_hash *ret);

/* One that means the same in every directory: no '/', no control characters, no '.' in front, at most FILE_NAME_MAX
 * bytes of UTF-8. */
bool file_name_is_safe(struct bytes name);

/* The body of the message: "ROOT SIZE NAME". P2P_ERR_INVALID. */
int file_offer_print(struct buf *out, const struct file_offer *o);
int file_offer_parse(struct bytes text, struct file_offer *ret);

/* "file", "executable" or "directory". Parsing returns 0 or P2P_ERR_INVALID. */
const char *file_kind_name(enum file_kind kind);
int file_kind_parse(struct bytes text, enum file_kind *ret);

/* Writes the media type of an offer, "text/plain; file=KIND[; mtime=NANOSECONDS]", and returns it. It is empty if
 * the attributes are not known. */
struct bytes file_attributes_print(const struct file_attributes *a, char to[MESSAGE_TYPE_MAX + 1]);
/* Any other media type gives attributes that are not known. Further parameters are ignored. */
void file_attributes_parse(struct bytes type, struct file_attributes *ret);

/* False for a directory whose name does not end in FILE_ARCHIVE_SUFFIX. */
bool file_name_fits_kind(const char *name, enum file_kind kind);
/* Reads the offer in `m` with its attributes. Returns 0 or P2P_ERR_INVALID. */
int file_offer_read(const struct message *m, struct file_offer *ret);
/* The name that the file or directory gets in the inbox, if that name is free. Returns `to`. */
char *file_offer_inbox_name(const struct file_offer *o, char to[FILE_NAME_MAX + 1]);
/* The name of copy `number`, from 1: NAME, NAME.2, and so on. Returns `to`. */
char *file_copy_name(const char *name, unsigned number, char to[FILE_STORED_MAX + 1]);

/* The body of a FILE_STORED_TOPIC message, "OFFER-ID NAME". Parsing returns 0 or P2P_ERR_INVALID; `ret_name` borrows
 * from `body`. */
void file_stored_print(struct buf *out, const struct message_id *offer, const char *name);
int file_stored_parse(struct bytes body, struct message_id *ret_offer, struct bytes *ret_name);

/* ---- on a stream, each behind its length ---- */

#define FILE_LIST 0 /* instead of a piece, which count from 1: the list */

struct file_request {
	bool has_code;         /* `root` is the proof of a code (file_code.h): the file is to be offered to the asker */
	struct file_hash root;
	uint32_t number;
	bool allows_referral; /* the answer may be another member that has it */
	uint32_t new_piece;     /* a piece that came since the last want, so that others can be passed on to the asker; 0: none */
	uint32_t pieces_stored;   /* how many pieces it has */
};
#define FILE_REQUEST_MAX 64

struct file_response {
	uint32_t number;
	bool is_gone;      /* that file is not here, or not any more */
	struct bytes data; /* borrowed */
	struct peer_id referral; /* instead of data: who has it */
	bool is_throttled;      /* the asker tried too many codes */
};
#define FILE_RESPONSE_MAX (FILE_PIECES_MAX * 32 + 64)

/* Each appends it. */
void file_request_encode(struct buf *out, const struct file_request *w);
void file_response_encode(struct buf *out, const struct file_response *p);
/* All that stands in front of `len` bytes of data on the stream, so that they need not be copied into a part. */
void file_response_encode_header(struct buf *out, uint32_t number, size_t len);
/* P2P_ERR_INVALID. */
int file_request_parse(struct bytes raw, struct file_request *ret);
int file_response_parse(struct bytes raw, struct file_response *ret);

#endif
