/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/sys/handover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "daemon/sys/notify.h"

static struct {
	struct {
		char name[HANDOVER_NAME_SIZE];
		int fd;
	} inherited[HANDOVER_MAX];
	size_t inherited_count;
	char kept[HANDOVER_MAX][HANDOVER_NAME_SIZE];
	size_t kept_count;
	bool is_stopping;
} the;

size_t handover_open(void)
{
	char **names = NULL;
	const int count = sd_listen_fds_with_names(1, &names); /* the 1 clears the environment */

	memset(&the, 0, sizeof(the));
	for (int i = 0; i < count; i++) {
		if (i < HANDOVER_MAX) {
			the.inherited[the.inherited_count++].fd = SD_LISTEN_FDS_START + i;
			snprintf(the.inherited[i].name, HANDOVER_NAME_SIZE, "%s", names[i]);
		} else {
			close(SD_LISTEN_FDS_START + i);
		}
		free(names[i]);
	}
	free(names);
	return the.inherited_count;
}

void handover_close_rest(void)
{
	for (size_t i = 0; i < the.inherited_count; i++)
		if (the.inherited[i].fd >= 0)
			handover_refuse(the.inherited[i].name, the.inherited[i].fd);
	the.inherited_count = 0;
}

void handover_close(void)
{
	for (size_t i = 0; i < the.inherited_count; i++)
		if (the.inherited[i].fd >= 0)
			close(the.inherited[i].fd);
	memset(&the, 0, sizeof(the));
}

bool handover_next_untaken(size_t *at, int *ret_fd)
{
	while (*at < the.inherited_count && the.inherited[*at].fd < 0)
		++*at;
	if (*at == the.inherited_count)
		return false;
	*ret_fd = the.inherited[(*at)++].fd;
	return true;
}

int handover_take(const char *name)
{
	for (size_t i = 0; i < the.inherited_count; i++) {
		int fd = the.inherited[i].fd;

		if (fd < 0 || strcmp(the.inherited[i].name, name) != 0)
			continue;
		the.inherited[i].fd = -1;
		return fd;
	}
	return -1;
}

static size_t find_kept(const char *name)
{
	size_t i = 0;

	while (i < the.kept_count && strcmp(the.kept[i], name) != 0)
		i++;
	return i;
}

void handover_keep(const char *name, int fd)
{
	size_t at = find_kept(name);

	if (at == HANDOVER_MAX || !notify_keep_fd(name, fd) || at < the.kept_count)
		return;
	snprintf(the.kept[at], HANDOVER_NAME_SIZE, "%s", name);
	the.kept_count++;
}

bool handover_is_kept(const char *name)
{
	return find_kept(name) < the.kept_count;
}

void handover_forget(const char *name)
{
	size_t at = find_kept(name);

	if (the.is_stopping || at == the.kept_count)
		return;
	notify_drop_fd(name);
	memcpy(the.kept[at], the.kept[--the.kept_count], HANDOVER_NAME_SIZE);
}

void handover_refuse(const char *name, int take_fd)
{
	close(take_fd);
	notify_drop_fd(name);
}

void handover_stopping(void)
{
	the.is_stopping = true;
}
