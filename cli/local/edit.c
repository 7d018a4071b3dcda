/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/edit.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cli/ui/out.h"

#define WAIT_MS 30000 /* then the command fails, and changes nothing */

static char locked_path[PATH_MAX];
static int lock = -1;

int64_t edit_get_wait_ms(const struct cli *c)
{
	return c->timeout_ms ? c->timeout_ms : WAIT_MS;
}

int edit_fail_busy(struct cli *c, const char *path)
{
	return out_fail(c, CLI_TEMPFAIL, "repeat the command when that process has ended; lslocks shows its PID",
		"nothing was changed: another process has locked %s", path);
}

bool edit_is_locked(const char *path)
{
	return lock >= 0 && strcmp(path, locked_path) == 0;
}

static bool acquire_lock(const struct cli *c, const char *path)
{
	if (edit_is_locked(path))
		return true;
	edit_unlock();
	(void)snprintf(locked_path, sizeof(locked_path), "%s", path); /* a longer path cannot be opened */
	return file_lock(path, edit_get_wait_ms(c), &lock) == 0;
}

int edit_lock(struct cli *c, const char *path)
{
	return acquire_lock(c, path) ? 0 : edit_fail_busy(c, path);
}

bool edit_try_lock(struct cli *c, const char *path)
{
	if (acquire_lock(c, path))
		return true;
	out_note(c, "warning: %s was not updated, because another process has locked it", path);
	return false;
}

int edit_replace(const char *path, struct bytes text, mode_t mode)
{
	return file_replace_locked(path, text, mode, edit_is_locked(path) ? &lock : NULL);
}

void edit_unlock(void)
{
	file_unlock(lock);
	lock = -1;
}
