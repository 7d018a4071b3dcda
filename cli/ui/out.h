/* SPDX-License-Identifier: Apache-2.0 */
/* out.h: what a command prints: a document for programs, text for people, one error.
 *
 * A command hands its result (a JSON object) to out_result() together with the function that
 * prints it for people; --json prints exactly the result plus "api":1, --field one value of it.
 * Errors, hints and notes may quote untrusted text: it is escaped when they are printed as text. */
#ifndef P2POS_CLI_UI_OUT_H
#define P2POS_CLI_UI_OUT_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/rpc/errors.h"

/* Prints for people. The result is borrowed. */
typedef void out_printer(struct cli *c, json_t *result);

/* Prints and returns `code` (for an unknown --field, see field.h). Whether all of it was taken,
 * out_finish() finds out. `take_result` is owned from now on. */
int out_result(struct cli *c, json_t *take_result, int code, out_printer *print);

/* One line of a stream: the document alone in --json, else by `print`. Flushed at once. False when
 * standard output takes no more: the stream is over. */
bool out_line(struct cli *c, json_t *doc, out_printer *print);

/* The end of every run: `code`, or CLI_IOERR with a line about it when standard output could not be
 * written. A reader that has gone away (| head) has all it wanted: that is no error. */
int out_finish(int code);

/* An error of the command line itself: message (formatted) and what to do about it (may be NULL).
 * Returns `code`. */
int out_fail(struct cli *c, int code, const char *hint, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));

/* The same with a stable reason word and further data (taken; may be NULL). */
int out_fail_reason(struct cli *c, int code, long number, const char *reason, const char *hint,
	json_t *take_data, const char *fmt, ...) __attribute__((format(printf, 7, 8)));

/* An error that the daemon could have told as well: number, word and exit code are those of
 * proto/rpc/errors.h. */
int out_fail_error(struct cli *c, enum rpc_error_code error, const char *hint, json_t *take_data,
	const char *fmt, ...) __attribute__((format(printf, 5, 6)));

/* A remark on standard error, unless --quiet or --json. */
void out_note(const struct cli *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints the `warnings` of a result as remarks, if it has any. */
void out_warnings(const struct cli *c, const json_t *result);

/* --- for people --- */

/* "12D3KooWDpJ7..kx6nXTN" on a terminal, the whole ID elsewhere. `to` has 64 bytes. */
const char *out_peer(const struct cli *c, const char *peer_id, char *to);

/* Peers by their names. The daemon puts a name beside each id (daemon/control/peer_names.h); `key` is that of
 * the id in `o`, mostly "peer_id". `to` has OUT_WHO_SIZE bytes.
 *
 * In a sentence, out_who(): "fra1-b (12D3KooWDpJ7..kx6nXTN)", or the id alone.
 *
 * In a table the first column is out_first() and the last one, with the heading OUT_LAST, out_last(). On a
 * terminal that is the name, and the id where there is room for it; elsewhere the id comes first and the
 * name last, so that columns stay where programs look for them. A text after OUT_LAST replaces the heading NAME. */
#define OUT_WHO_SIZE 160
#define OUT_LAST     "?@"
const char *out_who(const struct cli *c, const json_t *o, const char *key, char *to);
const char *out_first(const struct cli *c, const json_t *o, const char *key, char *to);
const char *out_last(const struct cli *c, const json_t *o, const char *key, char *to);
/* Where a member or peer is: its address, or "through NAME" where a relay is in between. */
const char *out_place(const struct cli *c, const json_t *o, char *to);
/* out_who() of the id at `i` in the array `key`. */
const char *out_who_at(const struct cli *c, const json_t *o, const char *key, size_t i, char *to);
/* A line "Member    12D3KooW… fra1-b" with the whole id of `o`; a long name has a line of its own on a
 * terminal. `label` is as wide as the column that it stands in. */
void out_whole(const struct cli *c, const char *label, const json_t *o);
/* Below a table of members: names that are not to be relied on, and how to. Nothing when there is none. */
void out_contested(const json_t *members);
/* The name alone; NULL when there is none. */
const char *out_name(const json_t *o, const char *key);

/* To the second on a terminal, exact elsewhere; "-" for NULL. `to` has 32 bytes. */
const char *out_time(const struct cli *c, const char *time, char *to);
/* "4 s ago", "27 h ago", "-" for NULL. `to` has 32 bytes. */
const char *out_age(const char *time, char *to);
/* "3 d 4 h", from seconds. `to` has 32 bytes. */
const char *out_span(int64_t seconds, char *to);
/* A member of an object as text, "-" when it is null or not there. */
const char *out_text(const json_t *o, const char *key);
/* A member of an object as a number, 0 when it is none. */
long long out_number(const json_t *o, const char *key);
/* "0.6 ms", "-". `to` has 32 bytes. */
const char *out_ms(const json_t *v, char *to);

/* A table of rows of text; NULL cells print "-". Where it is wider than the terminal, addresses, hashes and
 * times are shortened, then columns whose heading begins with '?' are left out, the last one first, then the
 * widest one is wrapped. Elsewhere all of it is printed.
 *
 * Piped tables keep their released headings and order. For a terminal, "OLD|NEW" gives a column another heading,
 * and a leading '^' moves it to the front. Cells may hold untrusted text. */
struct out_table;
struct out_table *out_table_new(const struct cli *c, const char *const *headings);
void out_table_row(struct out_table *t, const char *const *cells);
/* Prints and frees. */
void out_table_print(struct out_table *t);
/* The version that libsmartcols reports at run time. */
const char *out_table_library_version(void);

/* Is colour wanted: --color, NO_COLOR, TERM, a terminal. */
bool out_has_color(const struct cli *c);
/* The escape sequence for the colour of a state, which only repeats what the word says; NULL for other words. */
const char *out_color(const char *state);

/* "online", "self", "OFFLINE"; "drained" and "away" of a member that its operator drained. */
const char *out_member_state(const json_t *m);
/* The word for a state, in colour where colour is wanted; good until the next call. */
const char *out_state(const struct cli *c, const char *state);

/* Returns whether a person has typed the command. A script may have a terminal too, and must not wait for an answer. */
bool out_is_typed(const struct cli *c);
/* Asks y/N on the terminal. False without one (`ret_asked` says whether it could ask). */
bool out_confirm(const struct cli *c, const char *question, bool *ret_asked);
/* Asks likewise. Returns 0 for yes, or the exit code of an error that has been printed. */
int out_require_consent(struct cli *c, const char *question);
/* Asks to type `word`. */
bool out_confirm_word(const struct cli *c, const char *question, const char *word, bool *ret_asked);

#endif
