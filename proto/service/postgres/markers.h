/* SPDX-License-Identifier: Apache-2.0 */
/* markers.h: decides from the files of a copy whether an operator has opened it for writes.
 * cli/supervisor/postgres/server/promotion_marker.h describes the files. */
#ifndef P2POS_SERVICE_POSTGRES_MARKERS_H
#define P2POS_SERVICE_POSTGRES_MARKERS_H

#include <stdbool.h>

enum pg_marker {
	PG_MARKER_OPENED,        /* the service has recorded that the copy was opened */
	PG_MARKER_SIGNAL_TEXT,   /* standby.signal has the text of the service */
	PG_MARKER_START_BLOCKED, /* a setting of the service keeps the server from starting */
	PG_MARKER_SIGNAL,        /* standby.signal exists */
	PG_MARKER_REPLACED,      /* the data directory was replaced, as by a restore */
	PG_MARKER_SEALED,        /* standby.signal must have the text */
};

typedef bool pg_marker_fn(void *arg, enum pg_marker marker);

/* Reads the markers in the order of the enum, and only until one decides. The order matters, because an operator may
 * promote the copy meanwhile: if standby.signal was deleted before its text was read, it is also found absent. */
bool pg_markers_show_opened(pg_marker_fn *has_marker, void *arg);

#endif
