/* SPDX-License-Identifier: Apache-2.0 */
/* key_record.h: the file that records which system keys have belonged to this node's cluster.
 *
 * After a replacement, the configuration no longer names the old key, but the join string of a boot script still does.
 * The record only tells such a string from that of another cluster. No signature is verified with it. */
#ifndef P2POS_CONFIG_KEY_RECORD_H
#define P2POS_CONFIG_KEY_RECORD_H

#include "proto/trust/system_keys.h"

#define KEY_RECORD_FILE "system-keys"
/* An empty file in the data directory: a command has written the configuration anew since the last start. */
#define SETUP_MARKER "set-up-anew"

/* Records a list of several keys. It does not wait for the disk, and ignores errors. */
void key_record_add(const char *data_dir, const struct system_keys *keys);
/* Returns whether `key` is one of the `configured` keys, or is recorded as well as one of them. */
bool key_record_is_related(const char *data_dir, const struct system_keys *configured, const struct key_public *key);
/* Returns whether another key has been listed after `key`. */
bool key_record_is_replaced(const char *data_dir, const struct key_public *key);

#endif
