/* SPDX-License-Identifier: Apache-2.0 */
/* event_text.h: describes a live event or a row of the timeline in one sentence.
 *
 * The daemon adds the sentence to each event, and clients print it. p2posctl calls the same functions for an event that
 * comes without one, as in an old support bundle. Events may be malformed. The text is not escaped for a terminal. */
#ifndef P2POS_DIAGNOSE_EVENT_TEXT_H
#define P2POS_DIAGNOSE_EVENT_TEXT_H

#include <jansson.h>

#include "proto/base/buf.h"

/* `find` returns the name of the peer with this id, or NULL. A peer without a name is shown by its abbreviated id. */
struct event_names {
	const char *(*find)(const void *arg, const char *id);
	const void *arg;
};

/* Gives a live event of this type the fields `what`, `subject`, `previous` and `routine` of its row in the timeline. */
void event_add_row_fields(json_t *event, const char *type);

/* Appends the sentence for a row, or for a live event that has its `type` and those fields. `recorder` is the id of the
 * node that saw the event, or NULL. Returns false for an event that has no sentence, such as a log line. */
bool event_put_sentence(const struct event_names *names, const char *recorder, const json_t *event, struct buf *out);
/* Stores that sentence in the field `sentence`. */
void event_add_sentence(const struct event_names *names, const char *recorder, json_t *event);

/* Appends a text, with names in place of peer ids. `blank` replaces each underscore, to make reason codes readable. */
void event_put_text(const struct event_names *names, const char *text, char blank, struct buf *out);

#endif
