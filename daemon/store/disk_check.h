/* SPDX-License-Identifier: Apache-2.0 */
/* disk_check.h: finds out whether the store could commit, without changing any data.
 *
 * An idle voter makes no synchronous commit, and SQLite goes on writing to a file that has been deleted. Without this
 * check, both faults would show only during a failover. */
#ifndef P2POS_STORE_DISK_CHECK_H
#define P2POS_STORE_DISK_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#define DISK_CHECK_FILES 2 /* the database and its write-ahead log */

struct disk_check {
	const char *dir;
	int fd;                            /* any file in `dir` that is not otherwise read or written */
	uint64_t inodes[DISK_CHECK_FILES]; /* of the open files; 0 if there is none */

	/* The result. */
	int error; /* an errno, or 0 */
	bool is_full;
	bool is_replaced; /* the next start would not find what is being written */
};

/* Blocks for as long as the disk hangs. May run on any thread. */
void disk_check_run(struct disk_check *check);
void disk_check_read_inodes(const char *dir, uint64_t ret[DISK_CHECK_FILES]);

#endif
