/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libmnl/libmnl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cli/supervisor/netlink/name_lock.h"

#define ANSWER_MS 1000 /* then a supervisor counts as frozen, and the next one is tried */
#define RETRY_MS  100

static struct sockaddr_un name_listener(uint64_t contact)
{
	struct sockaddr_un name = {.sun_family = AF_UNIX};

	(void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "p2pos-fence-%" PRIx64, contact);
	return name;
}

int owner_listen(struct owner *o)
{
	struct sockaddr_un name;

	*o = (struct owner){.listener = -1};
	if (getrandom(&o->contact, sizeof(o->contact), 0) < 0)
		return errno;
	name = name_listener(o->contact);
	return name_lock_take(&name, sizeof(name), &o->listener);
}

/* Returns the descriptor, or -1. */
static int request_socket(uint64_t contact)
{
	const struct sockaddr_un name = name_listener(contact);
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {0};
	struct iovec byte = {&(char){0}, 1};
	struct msghdr m = {
		.msg_iov = &byte, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof(control)};
	int fd = -1, peer = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (peer < 0)
		return -1;
	if (connect(peer, (const struct sockaddr *)&name, sizeof(name)) == 0 && name_lock_trusts_peer(peer)) {
		(void)poll(&(struct pollfd){.fd = peer, .events = POLLIN}, 1, ANSWER_MS);
		if (recvmsg(peer, &m, MSG_CMSG_CLOEXEC) > 0 && m.msg_controllen >= CMSG_LEN(sizeof(fd)))
			memcpy(&fd, CMSG_DATA((struct cmsghdr *)control), sizeof(fd));
	}
	close(peer);
	return fd;
}

int owner_acquire(struct owner *o, struct mnl_socket *queries, int inherited)
{
	struct claim_contacts all;
	int fd, error = claim_list_contacts(queries, &all);

	if (error)
		return error;
	fd = inherited >= 0 ? fcntl(inherited, F_DUPFD_CLOEXEC, 0) : -1;
	for (size_t i = 0; fd < 0 && i < all.count && all.contacts[i] != o->contact; i++)
		fd = request_socket(all.contacts[i]);
	if (fd >= 0) {
		o->socket = nft_require(mnl_socket_fdopen(fd));
		return 0;
	}
	o->socket = nft_open();
	return o->socket && mnl_socket_bind(o->socket, 0, MNL_SOCKET_AUTOPID) == 0 ? 0 : errno;
}

static void send_socket(int peer, int fd)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(fd))] = {0};
	struct iovec byte = {&(char){0}, 1};
	struct msghdr m = {
		.msg_iov = &byte, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof(control)};
	struct cmsghdr *h = (struct cmsghdr *)control;

	*h = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(fd)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
	memcpy(CMSG_DATA(h), &fd, sizeof(fd));
	(void)sendmsg(peer, &m, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void *owner_serve(void *owner)
{
	const struct owner *o = owner;
	struct pollfd listener = {.fd = o->listener, .events = POLLIN};

	while (poll(&listener, 1, -1) < 0 || !(listener.revents & POLLHUP)) {
		const int peer = accept4(o->listener, NULL, NULL, SOCK_CLOEXEC);

		if (peer < 0) {
			(void)poll(NULL, 0, RETRY_MS);
			continue;
		}
		if (name_lock_trusts_peer(peer))
			send_socket(peer, mnl_socket_get_fd(o->socket));
		close(peer);
	}
	return NULL;
}

void owner_close(struct owner *o)
{
	if (o->socket)
		mnl_socket_close(o->socket);
	if (o->listener >= 0)
		close(o->listener);
	*o = (struct owner){.listener = -1};
}
