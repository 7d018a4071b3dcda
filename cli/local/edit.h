/* SPDX-License-Identifier: Apache-2.0 */
/* edit.h: the lock of the file that a command reads, changes and writes back (file_lock() in config/file.h).
 *
 * A command edits one file at a time. It holds the lock until edit_unlock() or its end. A missing file has no lock. */
#ifndef P2POS_CLI_LOCAL_EDIT_H
#define P2POS_CLI_LOCAL_EDIT_H

#include "cli/cli.h"
#include "config/file.h"

/* How long to wait for a lock: --timeout, or 30 s. */
int64_t edit_get_wait_ms(const struct cli *c);
/* Reports that the wait has ended, and returns CLI_TEMPFAIL. */
int edit_fail_busy(struct cli *c, const char *path);

/* Does nothing if this command has the lock already. Returns 0 or the exit code. */
int edit_lock(struct cli *c, const char *path);
/* The same for an optional change. Prints a warning instead of an error. */
bool edit_try_lock(struct cli *c, const char *path);
bool edit_is_locked(const char *path);
/* As file_replace(). If this command has locked `path`, the new file is locked too. */
int edit_replace(const char *path, struct bytes text, mode_t mode);
void edit_unlock(void);

#endif
