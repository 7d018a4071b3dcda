/* SPDX-License-Identifier: Apache-2.0 */
/* tree_sync.h: makes a new directory tree durable. */
#ifndef P2POS_CONFIG_TREE_SYNC_H
#define P2POS_CONFIG_TREE_SYNC_H

/* Each fsync() can cost a flush of the disk's cache. A tree with more entries gets one syncfs() instead, which also
 * waits for the writes of other programs. */
#define TREE_SYNC_ENTRIES_MAX 256

/* Syncs the directory `dir` and everything below it. It follows no symbolic link. Returns 0 or an errno. */
int tree_sync(int dir);

#endif
