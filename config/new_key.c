/* SPDX-License-Identifier: Apache-2.0 */
#include "config/new_key.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"

#define TEXT_SIZE (PEER_ID_TEXT_SIZE + 64)

static bool get_path(const char *dir, char ret[PATH_MAX])
{
	return snprintf(ret, PATH_MAX, "%s/" NEW_KEY_MARKER, dir) < PATH_MAX;
}

/* The text that a valid marker in this file has. */
static bool describe_marker(int fd, const struct peer_id *id, char ret[TEXT_SIZE])
{
	char peer[PEER_ID_TEXT_SIZE];
	struct statx st = {0};

	if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) != 0 || !(st.stx_mask & STATX_BTIME))
		return false;
	return snprintf(ret, TEXT_SIZE, "%s %llu %lld.%09u\n", peer_id_text(id, peer), (unsigned long long)st.stx_ino,
		       (long long)st.stx_btime.tv_sec, st.stx_btime.tv_nsec) < TEXT_SIZE;
}

void new_key_mark(const char *dir, const struct peer_id *id)
{
	char path[PATH_MAX], text[TEXT_SIZE];
	int fd = get_path(dir, path) ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;

	if (fd < 0)
		return;
	/* It holds no secret, and the daemon runs as another user. */
	if (!describe_marker(fd, id, text) || write(fd, text, strlen(text)) < 0 || fchmod(fd, 0644) != 0)
		(void)unlink(path);
	close(fd);
}

bool new_key_consume(const char *dir, const struct peer_id *id)
{
	char path[PATH_MAX], expected[TEXT_SIZE], text[TEXT_SIZE] = "";
	int fd = get_path(dir, path) ? open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
	bool is_valid;

	if (fd < 0)
		return false;
	is_valid = describe_marker(fd, id, expected) && read(fd, text, sizeof(text) - 1) > 0 &&
		   strcmp(text, expected) == 0;
	close(fd);
	return unlink(path) == 0 && file_sync_dir(dir) == 0 && is_valid;
}
