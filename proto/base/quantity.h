/* SPDX-License-Identifier: Apache-2.0 */
/* quantity.h: durations and sizes as people write them, and as we print them. Fractions are rounded up. */
#ifndef P2POS_BASE_QUANTITY_H
#define P2POS_BASE_QUANTITY_H

#include <stdbool.h>
#include <stdint.h>

#define QUANTITY_TEXT_SIZE 24
#define QUANTITY_SPAN_SIZE 32

/* "500ms", "1.5s", "1m30s", "6 min", "2 d 3 h"; a bare number counts seconds. Returns 0 or P2P_ERR_INVALID. */
int quantity_parse_ms(const char *text, int64_t *ret_ms);
/* "100B", "1.5 GiB", "64M" (binary), "5 MB" (decimal); a bare number counts bytes. Returns 0 or P2P_ERR_INVALID. */
int quantity_parse_bytes(const char *text, int64_t *ret_bytes);

/* Writes the duration in the largest unit, up to hours, that keeps it exact. Returns `to`. */
const char *quantity_format_ms(int64_t ms, char to[QUANTITY_TEXT_SIZE]);
/* Writes it for people, rounded down: "35 s", "6 min", "2 d 3 h". Returns `to`. */
const char *quantity_format_span(int64_t seconds, char to[QUANTITY_SPAN_SIZE]);

#endif
