/* SPDX-License-Identifier: Apache-2.0 */
/* file.h: the file transfer protocol: the offer in a message, and the requests for pieces that follow it
 * (docs/internals/files.proto).
 *
 * Each piece can be verified on its own, because the offer contains the root hash: the hash of the list of all piece
 * hashes. The sender appends that list to its spooled copy of the file, so the copy needs no other metadata. */
#ifndef P2POS_MESSAGES_FILE_H
#define P2POS_MESSAGES_FILE_H

#include "proto/base/buf.h"
#include "proto/messages/message.h"
#include "proto/multi/peer_id.h"

#define FILE_TOPIC          "p2pos.file" /* of offers, and of the replies that refuse or cancel them */
#define FILE_PIECE_BYTES    (256 * 1024)
#define FILE_PIECES_MAX     32768 /* so that the hash list fits into one response */
#define FILE_BYTES_MAX      ((uint64_t)FILE_PIECES_MAX * FILE_PIECE_BYTES) /* 8 GiB */
#define FILE_NAME_MAX       200
#define FILE_OFFER_MAX      320
#define FILE_COPIES_MAX     1000 /* NAME, NAME.2, ... in one inbox; the next file of that name is refused */
#define FILE_STORED_MAX     (FILE_NAME_MAX + 5) /* a name with such a suffix */
#define FILE_STORED_TOPIC   "p2pos.stored"      /* of the message that tells the sender the stored name */
#define FILE_ARCHIVE_SUFFIX ".tar"              /* a directory is offered under its name with this suffix (archive.h) */

struct file_hash {
	uint8_t at[32]; /* BLAKE2b */
};
#define FILE_HASH_TEXT_SIZE 65

enum file_kind { FILE_REGULAR, FILE_EXECUTABLE, FILE_DIRECTORY };

/* These travel in the media type of the offer, which earlier releases ignore. There is no way to express an owner. */
struct file_attributes {
	bool is_known; /* false if the sender runs an earlier release, which also expects no stored name */
	enum file_kind kind;
	bool has_mtime;
	uint64_t mtime_ns; /* since 1970, at most INT64_MAX */
	unsigned mode;     /* a result of file_limit_mode(); 0: unknown */
};

/* The permissions of a copy. Its owner can read and write it. Others get at most what `mode` gives them, and never
 * write. */
unsigned file_limit_mode(enum file_kind kind, unsigned mode);

struct file_offer {
	char name[FILE_NAME_MAX + 1];
	uint64_t size;
	struct file_hash root;
	struct file_attributes attributes;
	bool is_pack; /* see file_pack.h */
};

/* Return the number of pieces of a file, and the length of one piece. */
uint32_t file_pieces(uint64_t size);
size_t file_piece_len(uint64_t size, uint32_t piece);
/* Computes the size of a file from the size `kept` of its spooled copy, which includes the hash list. Returns 0 or
 * P2P_ERR_INVALID. */
int file_size_from_spooled(uint64_t kept, uint64_t *ret);

/* Returns true if `size` more bytes leave the reserve of a disk free. The reserve is a tenth of `capacity`, but at most
 * `reserve_max` (the setting file.reserve). All are in bytes. */
bool file_fits_disk(uint64_t size, uint64_t available, uint64_t capacity, uint64_t reserve_max);

void file_hash_piece(struct bytes piece, struct file_hash *ret);
/* Computes the root hash from the `count` piece hashes. */
void file_hash_list(uint64_t size, const struct file_hash *list, size_t count, struct file_hash *ret);

static inline bool file_hash_eq(const struct file_hash *a, const struct file_hash *b)
{
	return memcmp(a->at, b->at, sizeof(a->at)) == 0;
}
/* Writes the hash in hex to `to`, which has FILE_HASH_TEXT_SIZE bytes. Returns `to`. */
char *file_hash_text(const struct file_hash *h, char *to);
int file_hash_parse(struct bytes text, struct file_hash *ret);

/* A safe name cannot refer to another directory or be hidden. It has no '/', no control characters and no leading
 * '.', and is at most FILE_NAME_MAX bytes of UTF-8. */
bool file_name_is_safe(struct bytes name);

/* The body of an offer is "ROOT SIZE NAME". Both functions return 0 or P2P_ERR_INVALID. */
int file_offer_print(struct buf *out, const struct file_offer *o);
int file_offer_parse(struct bytes text, struct file_offer *ret);

/* "file", "executable" or "directory". Parsing returns 0 or P2P_ERR_INVALID. */
const char *file_kind_name(enum file_kind kind);
int file_kind_parse(struct bytes text, enum file_kind *ret);

/* Writes the media type of an offer, "text/plain; file=KIND[; mtime=NANOSECONDS][; mode=DECIMAL]", and returns it.
 * It is empty if the attributes are not known. */
struct bytes file_attributes_print(const struct file_attributes *a, char to[MESSAGE_TYPE_MAX + 1]);
/* Any other media type gives attributes that are not known. Further parameters are ignored. */
void file_attributes_parse(struct bytes type, struct file_attributes *ret);

/* False for a directory whose name does not end in FILE_ARCHIVE_SUFFIX. */
bool file_name_fits_kind(const char *name, enum file_kind kind);
/* Reads the offer in `m` with its attributes. Returns 0 or P2P_ERR_INVALID. */
int file_offer_read(const struct message *m, struct file_offer *ret);
/* The name that the file or directory gets in the inbox, if that name is free. Returns `to`. */
char *file_offer_inbox_name(const struct file_offer *o, char to[FILE_NAME_MAX + 1]);
/* The name of copy `number`, from 1, of a directory: NAME, NAME.2, and so on. Returns `to`. */
char *file_number_name(const char *name, unsigned number, char to[FILE_STORED_MAX + 1]);
/* The same for a file, which keeps its extension: a.jpg, a.copy2.jpg, and so on. */
char *file_copy_name(const char *name, unsigned number, char to[FILE_STORED_MAX + 1]);
/* Lists both forms for a search, from 1. Earlier releases have stored files under the first. */
#define FILE_CANDIDATES_MAX (2 * FILE_COPIES_MAX)
char *file_candidate_name(const char *name, unsigned index, char to[FILE_STORED_MAX + 1]);

/* A line of a FILE_STORED_TOPIC message, "OFFER-ID NAME", which has one for each file of the offer. Parsing returns 0
 * or P2P_ERR_INVALID; `ret_name` borrows from `body`. */
void file_stored_print(struct buf *out, const struct message_id *offer, const char *name);
int file_stored_parse(struct bytes body, struct message_id *ret_offer, struct bytes *ret_name);

/* ---- requests and responses, as frames on a stream ---- */

#define FILE_LIST 0 /* the number that requests the hash list; pieces count from 1 */

struct file_request {
	bool has_code; /* `root` is the proof of a code (file_code.h), and the client wants an offer */
	struct file_hash root;
	uint32_t number;
	bool allows_referral;   /* the response may name another member that has the piece */
	uint32_t new_piece;     /* a piece received since the last request, for referrals to the client; 0: none */
	uint32_t pieces_stored; /* the number of pieces that the client has */
};
#define FILE_REQUEST_MAX 64

struct file_response {
	uint32_t number;
	bool is_gone;            /* the server does not have the file */
	struct bytes data;       /* borrowed */
	struct peer_id referral; /* instead of data: a member that has the piece */
	bool is_throttled;       /* the client has tried too many wrong codes */
};
#define FILE_RESPONSE_MAX (FILE_PIECES_MAX * 32 + 64)

/* These append the encoded form. */
void file_request_encode(struct buf *out, const struct file_request *w);
void file_response_encode(struct buf *out, const struct file_response *p);
/* Appends the bytes that precede `len` bytes of data on the stream, so that the data need not be copied. */
void file_response_encode_header(struct buf *out, uint32_t number, size_t len);
/* These return 0 or P2P_ERR_INVALID. */
int file_request_parse(struct bytes raw, struct file_request *ret);
int file_response_parse(struct bytes raw, struct file_response *ret);

#endif
