/* SPDX-License-Identifier: Apache-2.0 */
#include "config/key_access.h"

#include <endian.h>
#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/err.h"

#define LINKS_MAX       40 /* in one path, as in the kernel; beyond: KEY_UNREACHABLE */
#define ACL_ENTRIES_MAX 32 /* a longer list counts as open to other users */

/* ---- one file or directory ---- */

static bool is_trusted(uid_t uid, uid_t user)
{
	return uid == user || uid == 0;
}

static bool is_in_group(gid_t gid, uid_t user)
{
	const struct passwd *account;

	if (user == geteuid())
		return gid == getegid() || group_member(gid);
	account = getpwuid(user);
	return account && account->pw_gid == gid;
}

static bool is_own_group(gid_t gid, uid_t user)
{
	const struct passwd *account;
	const struct group *group;
	bool is_shared = false;

	if (!is_in_group(gid, user))
		return false;
	group = getgrgid(gid);
	for (size_t i = 0; group && group->gr_mem[i]; i++) {
		account = getpwnam(group->gr_mem[i]);
		if (!account || !is_trusted(account->pw_uid, user))
			return false;
	}
	/* A group does not list the users whose primary group it is. */
	setpwent();
	while (!is_shared && (account = getpwent()))
		is_shared = account->pw_gid == gid && !is_trusted(account->pw_uid, user);
	endpwent();
	return !is_shared;
}

static bool names_others(const struct posix_acl_xattr_entry *entry, const struct stat *st, uid_t user)
{
	switch (le16toh(entry->e_tag)) {
	case ACL_USER: return !is_trusted(le32toh(entry->e_id), user);
	case ACL_GROUP: return !is_own_group(le32toh(entry->e_id), user);
	case ACL_GROUP_OBJ: return !is_own_group(st->st_gid, user);
	default: return false; /* the remaining entries repeat the mode */
	}
}

/* Whether another user than the owner has one of `rights`, which are bits of S_IRWXO. */
static bool grants_others(const char *path, const struct stat *st, mode_t rights, uid_t user)
{
	struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[ACL_ENTRIES_MAX];
	} acl;
	ssize_t size;

	if (st->st_mode & rights)
		return true;
	rights &= st->st_mode >> 3; /* with an access control list, the group bits are its mask */
	if (!rights)
		return false;
	size = lgetxattr(path, "system.posix_acl_access", &acl, sizeof(acl));
	if (size < 0 && (errno == ENODATA || errno == ENOTSUP))
		return !is_own_group(st->st_gid, user);
	if (size < (ssize_t)sizeof(acl.header))
		return true;
	for (size_t i = 0; i < ((size_t)size - sizeof(acl.header)) / sizeof(acl.entries[0]); i++)
		if ((le16toh(acl.entries[i].e_perm) & rights) && names_others(&acl.entries[i], st, user))
			return true;
	return false;
}

/* ---- the path ---- */

/* The path is checked from the root downwards. No other user can change a part that has passed, so the result still
 * holds when the file is opened. */
struct walk {
	char at[PATH_MAX];   /* the part that is being checked; only its last component can be a link */
	char rest[PATH_MAX]; /* the components that follow */
	unsigned links;
	uid_t user;
	struct key_access *result;
};

static void note_flaw(struct key_access *result, enum key_flaw flaw, const char *why)
{
	result->flaw = flaw;
	(void)snprintf(result->why, sizeof(result->why), "%s", why);
}

static void note_unreachable(struct walk *w, const char *why)
{
	w->result->flaw = KEY_UNREACHABLE;
	(void)snprintf(w->result->why, sizeof(w->result->why), "cannot be read: %.200s: %s", w->at, why);
}

static void note_replaceable(struct walk *w, const char *why)
{
	w->result->flaw = KEY_REPLACEABLE;
	(void)snprintf(w->result->why, sizeof(w->result->why),
		"can be replaced by another user: %.200s %s", w->at, why);
}

static void enter_next(struct walk *w)
{
	const char *name = w->rest + strspn(w->rest, "/");
	size_t len = strcspn(name, "/"), used = strlen(w->at);

	if (used + 1 + len >= sizeof(w->at)) {
		note_unreachable(w, strerror(ENAMETOOLONG));
		return;
	}
	if (w->at[used - 1] != '/')
		w->at[used++] = '/';
	memcpy(w->at + used, name, len);
	w->at[used + len] = '\0';
	if (strcmp(w->at + used, "..") == 0)
		w->result->is_in_private_dir = false;
	memmove(w->rest, name + len, strlen(name + len) + 1);
}

static void follow_link(struct walk *w)
{
	char target[PATH_MAX];
	ssize_t len = readlink(w->at, target, sizeof(target));
	size_t rest_size = strlen(w->rest) + 1;

	if (len <= 0) {
		note_unreachable(w, strerror(errno));
		return;
	}
	if (++w->links > LINKS_MAX) {
		note_unreachable(w, strerror(ELOOP));
		return;
	}
	if ((size_t)len + rest_size > sizeof(w->rest)) {
		note_unreachable(w, strerror(ENAMETOOLONG));
		return;
	}
	memmove(w->rest + len, w->rest, rest_size);
	memcpy(w->rest, target, (size_t)len);
	if (target[0] == '/') {
		w->at[1] = '\0';
		w->result->is_in_private_dir = false;
	} else {
		strrchr(w->at, '/')[1] = '\0';
	}
}

static void pass_directory(struct walk *w, const struct stat *st)
{
	/* In a sticky directory, only the owner of an entry can replace it. That owner is checked next. */
	if (!(st->st_mode & S_ISVTX) && grants_others(w->at, st, S_IWOTH, w->user)) {
		note_replaceable(w, "is writable by other users");
		return;
	}
	if (!(st->st_mode & (S_IXGRP | S_IXOTH)))
		w->result->is_in_private_dir = true;
	enter_next(w);
}

static void check_file(struct walk *w, const struct stat *st)
{
	if (!is_trusted(st->st_uid, w->user))
		note_flaw(w->result, KEY_FOREIGN, "belongs to another user");
	else if (grants_others(w->at, st, S_IRWXO, w->user))
		note_flaw(w->result, KEY_EXPOSED, "is accessible to other users");
}

void key_access_check(const char *path, uid_t user, struct key_access *ret)
{
	struct walk w = {.at = "/", .user = user, .result = ret};
	char cwd[PATH_MAX] = "";
	struct stat st;

	*ret = (struct key_access){.flaw = KEY_SAFE};
	if (path[0] != '/' && !getcwd(cwd, sizeof(cwd)))
		note_unreachable(&w, strerror(errno));
	else if (snprintf(w.rest, sizeof(w.rest), "%s/%s", cwd, path) >= (int)sizeof(w.rest))
		note_unreachable(&w, strerror(ENAMETOOLONG));
	while (ret->flaw == KEY_SAFE) {
		if (lstat(w.at, &st) != 0) {
			note_unreachable(&w, strerror(errno));
		} else if (S_ISREG(st.st_mode) && !w.rest[0]) {
			check_file(&w, &st);
			return;
		} else if (!is_trusted(st.st_uid, user)) {
			note_replaceable(&w, "belongs to that user");
		} else if (S_ISLNK(st.st_mode)) {
			follow_link(&w);
		} else if (S_ISDIR(st.st_mode) && w.rest[0]) {
			pass_directory(&w, &st);
		} else {
			note_unreachable(&w, w.rest[0] ? "not a directory" : "not a regular file");
		}
	}
}

int key_access_read(const char *path, enum key_origin origin, uid_t user, struct buf *out, struct key_access *access)
{
	struct file_info info;
	int err = file_read_nofollow(path, out, &info);
	bool is_link = err == P2P_ERR_MISMATCH;

	*access = (struct key_access){.flaw = KEY_SAFE};
	if (is_link) {
		key_access_check(path, user, access);
	} else if (err || origin == KEY_CREDENTIAL) {
		return err;
	} else if (origin == KEY_OWN_FILE && !is_trusted(info.owner, user)) {
		note_flaw(access, KEY_FOREIGN, "belongs to another user");
	} else if (info.mode & (S_IRWXG | S_IRWXO)) {
		key_access_check(path, user, access);
		if (access->flaw != KEY_SAFE) /* whatever the flaw is, mode 0600 makes this file acceptable */
			note_flaw(access, KEY_EXPOSED, "is accessible to other users");
	} else {
		return 0;
	}
	buf_truncate(out, 0); /* it was read before the check */
	if (access->flaw != KEY_SAFE)
		return P2P_ERR_DENIED;
	err = file_read(path, out, NULL);
	return err == P2P_ERR_NOT_FOUND ? P2P_ERR_IO : err;
}
