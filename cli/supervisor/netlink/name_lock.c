/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/netlink/name_lock.h"

#include <errno.h>
#include <unistd.h>

bool name_lock_trusts_peer(int fd)
{
	struct ucred peer;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) != 0)
		return false;
	return peer.uid == 0 || peer.uid == geteuid();
}

int name_lock_take(const struct sockaddr_un *name, socklen_t size, int *ret_fd)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error;

	if (fd < 0)
		return errno;
	if (bind(fd, (const struct sockaddr *)name, size) == 0 && listen(fd, SOMAXCONN) == 0) {
		*ret_fd = fd;
		return 0;
	}
	error = errno;
	if (error == EADDRINUSE && connect(fd, (const struct sockaddr *)name, size) == 0 && name_lock_trusts_peer(fd))
		error = EBUSY;
	close(fd);
	return error;
}
