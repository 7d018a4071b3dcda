/* SPDX-License-Identifier: Apache-2.0 */
/* file.h: the description as people edit it (docs/reference/description.schema.json). Unlike the signed form, it lists
 * every member, under its name. */
#ifndef P2POS_DESCRIPTION_FILE_H
#define P2POS_DESCRIPTION_FILE_H

#include "proto/p2pos/description.h"
#include "proto/p2pos/snapshot.h"

/* The cluster as one node sees it. */
struct description_cluster {
	const struct snapshot *snapshot;
	const char **names; /* in the order of its members; NULL for one that has no name of its own */
};

/* A list of more members could not be applied, so the export of a larger cluster has only those that `d` describes. */
#define DESCRIPTION_LISTED_MAX 3200

/* Returns the file for `d`, with the revision of the current description. */
json_t *description_export(const struct description_cluster *cluster, const json_t *d);

/* Adds a word to a list of candidates, unless it is there. */
void description_insert_sorted(json_t *words, const char *word);

struct description_fault {
	json_t *path; /* the keys that lead to the error, and in a list the entry; the caller frees it */
	char text[256];
	bool is_difference; /* the file is valid, but for other members */
};

/* Returns a description that still needs description_finish(), or NULL with `ret_fault`. */
json_t *description_import(
	const struct description_cluster *cluster, json_t *file, struct description_fault *ret_fault);
/* Could applying the file undo a change that its author has not seen? */
bool description_is_stale(const json_t *current, const json_t *file);
/* Returns the line of such a path in the text of the file, or that of its longest existing part. */
size_t description_find_line(struct bytes text, const json_t *path);

#endif
