/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/retiring.h"

#include <assert.h>
#include <sys/socket.h>

#include "daemon/io/loop_private.h"
#include "daemon/sys/handover.h"

#define RETIRING_MAX 128 /* more than the listener's TCP sockets and all QUIC ports together */

static int fds[RETIRING_MAX];
static size_t count;

void retiring_set(int fd, bool is_retiring)
{
	for (size_t i = count; i-- > 0;)
		if (fds[i] == fd)
			fds[i] = fds[--count];
	if (!is_retiring)
		return;
	assert(count < RETIRING_MAX);
	fds[count++] = fd;
}

static void share_with(int old, int fd, const struct maddr_ip *addr, int is_shared)
{
	struct sockaddr_storage sa = {0};
	socklen_t len = sizeof(sa);
	struct maddr_ip bound;

	if (getsockname(old, (struct sockaddr *)&sa, &len) != 0 || !ip_from_sockaddr((struct sockaddr *)&sa, &bound))
		return;
	if (bound.family != addr->family || bound.port != addr->port)
		return;
	/* If these fail, so does the bind. */
	(void)setsockopt(old, SOL_SOCKET, SO_REUSEPORT, &is_shared, sizeof(is_shared));
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &is_shared, sizeof(is_shared));
}

void retiring_share_port(int fd, const struct maddr_ip *addr, bool is_shared)
{
	int old;

	for (size_t i = 0; i < count; i++)
		share_with(fds[i], fd, addr, is_shared);
	for (size_t i = 0; handover_next_untaken(&i, &old);)
		share_with(old, fd, addr, is_shared);
}
