/* SPDX-License-Identifier: Apache-2.0 */
/* file.h: offered files, uploads and downloads.
 * README.md has the rules of all decoders. The results borrow from the reply. */
#ifndef P2POS_VIEW_FILE_H
#define P2POS_VIEW_FILE_H

#include "proto/view/reader.h"

/* In these structs, a missing string reads as "-" unless it may be NULL. That is no valid ID, hash, kind or state. */

/* The file of an entry of file.list. */
struct view_file {
	const json_t *json; /* NULL: the message has none */
	const char *name, *kind, *root, *state, *reason;
	const char *stored_as, *stalled; /* may be NULL */
	uint64_t size;
	bool is_pack;
};

struct view_file view_read_file(const json_t *message);

/* The reply to file.new. */
struct view_upload {
	const char *id;
	uint64_t reserve_max; /* UINT64_MAX if the reply lacks it */
};

struct view_upload view_read_upload(const json_t *reply);

/* The reply to file.accept or file.get, or an event of that transfer. */
struct view_download {
	const char *id, *name, *reason;
	const char *path; /* NULL unless the file has arrived */
	uint64_t size, bytes;
	int64_t files; /* of a pack; otherwise 0 */
	bool is_reached, is_done;
};

struct view_download view_read_download(const json_t *object);

/* The event file.progress. */
struct view_progress {
	const char *peer_id, *root;
	uint64_t stored; /* the bytes that the recipient has, from all sources */
};

struct view_progress view_read_progress(const json_t *event);

#endif
