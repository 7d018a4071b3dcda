/* SPDX-License-Identifier: Apache-2.0 */
/* archive.h: the WAL archive at a promotion or a rewind: its timelines and segments, and the backlog of the archiver.
 *
 * A standby marks each segment as archived when it receives it, and a former primary archives nothing. So the segments
 * that wait at the time of a move would never reach the archive. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ARCHIVE_H
#define P2POS_SUPERVISOR_POSTGRES_ARCHIVE_H

#include "cli/supervisor/postgres/server/server.h"

/* The oldest segment that a stopped primary has not archived, or "". */
void pg_archive_find_backlog(struct pg_server *s, char ret[PG_SEGMENT_SIZE]);
/* Notes that the record has passed the segments from `first` on to the next primary. */
void pg_archive_offer_backlog(struct pg_server *s, const char *first);
/* Once there is a next primary: marks them as archived here, because many archive commands fail if the file exists. */
void pg_archive_drop_backlog(struct pg_server *s);
/* Marks the segments from `first` on as waiting. Returns false if this copy no longer has `first`. */
bool pg_archive_take_backlog(const struct pg_server *s, const char *first);
/* Keeps a segment that was put back from being archived twice. */
void pg_archive_mark_done(const struct pg_server *s, const char *segment);

/* Restores it to pg_wal. Fails if it is there already. */
bool pg_archive_fetch_segment(struct pg_server *s, const char *restore_command, const char *segment);
/* Runs `restore_command` for the history file of `timeline`. Fails if that takes longer than PG_ARCHIVE_MS. */
bool pg_archive_find_timeline(struct pg_server *s, const char *restore_command, uint32_t timeline, bool *ret_exists);
/* A restore looks for the latest timeline only up to the first number that the archive lacks. So this has the history
 * files of pg_skip_timelines() archived. Returns false if it cannot tell which ones are missing. */
bool pg_archive_fill_gap(struct pg_server *s, const char *restore_command, const struct pg_record *r);

#endif
