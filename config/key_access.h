/* SPDX-License-Identifier: Apache-2.0 */
/* key_access.h: decides whether another user can read or replace a key file (P-164).
 *
 * A mounted secret is often a chain of symbolic links to a file of root, which the service reads through a group or
 * an access control list. Such a key is safe for a user if:
 *
 * - the file, and every directory and link on the way, belongs to that user or to root;
 * - no other user has any permission on the file;
 * - no other user can write to one of the directories, unless it is sticky.
 *
 * A group counts as the user's own if the user is in it, and the user database lists no other user in it but root. */
#ifndef P2POS_CONFIG_KEY_ACCESS_H
#define P2POS_CONFIG_KEY_ACCESS_H

#include <sys/types.h>

#include "proto/base/buf.h"

#define NODE_KEY_CREDENTIAL_NAME "p2pos.node-key" /* in $CREDENTIALS_DIRECTORY */

enum key_flaw {
	KEY_SAFE,
	KEY_FOREIGN,     /* the file belongs to another user */
	KEY_EXPOSED,     /* another user has permissions on the file */
	KEY_REPLACEABLE, /* another user controls a directory or a link on the way */
	KEY_UNREACHABLE, /* the path leads to no regular file */
};

struct key_access {
	enum key_flaw flaw;
	char why[320];          /* continues a sentence that starts with the path */
	bool is_in_private_dir; /* the flaw lies below a directory that no other user can enter */
};

void key_access_check(const char *path, uid_t user, struct key_access *ret);

/* Which regular files are accepted wherever they are. All others, and all links, must pass key_access_check(). */
enum key_origin {
	KEY_OWN_FILE,   /* a file of this user or of root, with permissions only for its owner */
	KEY_ANY_FILE,   /* the same with any owner, because root prepares the files of the service */
	KEY_CREDENTIAL, /* every file: its permissions are the responsibility of the service manager */
};

/* Reads a key of `user` into the empty `out`, and always fills in `access`. Returns P2P_ERR_DENIED if that has a flaw,
 * or an error of file_read(). A dangling link is a flaw, so P2P_ERR_NOT_FOUND means that a new key may be created. */
int key_access_read(const char *path, enum key_origin origin, uid_t user, struct buf *out, struct key_access *access);

#endif
