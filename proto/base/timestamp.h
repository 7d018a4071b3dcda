/* SPDX-License-Identifier: Apache-2.0 */
/* timestamp.h: points in time as people type them, and as p2posctl prints them. A time without a zone is in UTC.
 * Signed and stored times use the strict rfc3339.h. The parsers return 0 or P2P_ERR_INVALID. */
#ifndef P2POS_BASE_TIMESTAMP_H
#define P2POS_BASE_TIMESTAMP_H

#include "proto/base/clock.h"

/* RFC 3339, in which the time, the seconds or the zone may be missing: "2027-01-01", "2027-01-01 09:00 +01:00". */
int timestamp_parse(const char *text, wall_t *ret);
/* Also accepts an age ("2h", "5 min ago"), and a Unix time or the last "09:44:03" or "Jan 02" that is not after `now`. */
int timestamp_parse_past(const char *text, wall_t now, wall_t *ret);
/* For a text that timestamp_parse_past() accepts: does it mean the same instant in every time zone? */
bool timestamp_is_unambiguous(const char *text);

#endif
