/* SPDX-License-Identifier: Apache-2.0 */
/* document.h: prints JSON that may contain untrusted text. */
#ifndef P2POS_CLI_UI_DOCUMENT_H
#define P2POS_CLI_UI_DOCUMENT_H

#include <jansson.h>
#include <stdbool.h>

/* Prints `doc` and a line feed on standard output. `flags` are those of json_dumps(). On a terminal, the characters
 * of escape_is_control() become \uXXXX, so the value stays the same. Returns false if it could not be written. */
bool document_print(const json_t *doc, size_t flags);

#endif
