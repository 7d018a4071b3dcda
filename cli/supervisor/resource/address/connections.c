/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/connections.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netfilter.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/address/address_lock.h"
#include "cli/supervisor/resource/address/conntrack.h"
#include "cli/supervisor/resource/address/containers.h"
#include "cli/supervisor/resource/address/ruleset.h"
#include "cli/supervisor/resource/address/thread.h"
#include "cli/supervisor/netlink/netlink.h"
#include "cli/process/process.h"
#include "proto/base/clock.h"
#include "proto/base/mem.h"

#define GRACE_MS 100 /* for handshakes and unacknowledged data; then those sockets are destroyed too */
#define ROUND_MS 5
/* Of rounds after the grace period. Older kernels do not destroy a socket that its application has closed. */
#define FORCED_ROUNDS_MAX 2
/* A reset may wait for neighbor discovery, and a client that has missed data asks for a second one (RFC 5961). */
#define SETTLE_MS 20

/* In the other states, the client has seen the end of the connection, or there is no client. */
#define OPEN_STATES                                                                                                    \
	(1 << TCP_SYN_RECV | 1 << TCP_ESTABLISHED | 1 << TCP_CLOSE_WAIT | 1 << TCP_FIN_WAIT1 | 1 << TCP_CLOSING |      \
		1 << TCP_LAST_ACK)

/* The thread owns it. */
struct job {
	int fd, error;
	struct mnl_socket *nft;
	bool has_conntrack, is_in_container, is_forced, has_destroyed;
	struct mnl_socket *namespaces[1 + CONTAINERS_MAX]; /* this server's comes first; NULL once one is done */
	size_t namespace_count;
	struct inet_diag_msg *found; /* in one namespace; as many as it has sockets */
	size_t found_count, found_capacity;
	size_t count;
	struct vip ips[];
};

static struct mnl_socket *open_diag(void)
{
	return mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);
}

/* Returns whether connections_end_reset() has been called by then. */
static bool await_end(const struct job *j, int timeout_ms)
{
	return poll(&(struct pollfd){j->fd, POLLIN, 0}, 1, timeout_ms) > 0;
}

/* An IPv6 socket may have an IPv4 connection. */
static struct vip read_address(uint8_t family, const uint32_t words[4])
{
	const bool is_mapped = family == AF_INET6 && !words[0] && !words[1] && words[2] == htonl(0xffff);
	struct vip ip = {.family = is_mapped ? AF_INET : family, .size = is_mapped || family == AF_INET ? 4 : 16};

	memcpy(ip.bytes, is_mapped ? &words[3] : words, ip.size);
	return ip;
}

static bool is_listed(const struct job *j, struct vip ip)
{
	for (size_t i = 0; i < j->count; i++)
		if (j->ips[i].size == ip.size && memcmp(j->ips[i].bytes, ip.bytes, ip.size) == 0)
			return true;
	return false;
}

static bool serves_address(const struct job *j, const struct conntrack_flow *flow)
{
	if (!j->is_in_container && is_listed(j, flow->source)) /* a container's own address may be on another network */
		return true;
	return j->has_conntrack && is_listed(j, conntrack_find_destination(j->nft, flow));
}

static int collect_socket(const struct nlmsghdr *h, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(h);
	const struct conntrack_flow flow = {read_address(m->idiag_family, m->id.idiag_src),
		read_address(m->idiag_family, m->id.idiag_dst), m->id.idiag_sport, m->id.idiag_dport};
	struct job *j = arg;

	if (!serves_address(j, &flow))
		return MNL_CB_OK;
	if (j->found_count == j->found_capacity) {
		j->found_capacity = 2 * j->found_capacity + 64;
		j->found = xrealloc(j->found, j->found_capacity * sizeof(*m));
	}
	j->found[j->found_count++] = *m;
	return MNL_CB_OK;
}

/* Lists the sockets of the family, or destroys the one with this `id`. Its cookie excludes any other socket. */
static int send_request(struct job *j, struct mnl_socket *s, uint8_t family, const struct inet_diag_sockid *id)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, id ? SOCK_DESTROY : SOCK_DIAG_BY_FAMILY, id ? 0 : NLM_F_DUMP);
	struct inet_diag_req_v2 *request = mnl_nlmsg_put_extra_header(h, sizeof(*request));

	*request = (struct inet_diag_req_v2){family, IPPROTO_TCP, .idiag_states = OPEN_STATES};
	if (id)
		request->id = *id;
	return netlink_exchange(s, h, collect_socket, j);
}

static bool is_busy(const struct inet_diag_msg *m)
{
	return m->idiag_state == TCP_SYN_RECV || m->idiag_wqueue > 0;
}

/* Returns whether the namespace needs another round. */
static bool reset_namespace(struct job *j, struct mnl_socket *s)
{
	j->is_in_container = s != j->namespaces[0];
	j->found_count = 0;
	j->error = send_request(j, s, AF_INET, NULL);
	(void)send_request(j, s, AF_INET6, NULL); /* the kernel may lack IPv6 */
	for (size_t i = 0; i < j->found_count && !j->error && !await_end(j, 0); i++) {
		int error;

		if (is_busy(&j->found[i]) && !j->is_forced)
			continue;
		error = send_request(j, s, j->found[i].idiag_family, &j->found[i].id);
		if (error != ENOENT && error != ESTALE) /* it has ended by itself */
			j->error = error;
		j->has_destroyed = true;
	}
	return j->found_count > 0;
}

static void close_namespace(struct job *j, size_t i)
{
	if (j->namespaces[i])
		mnl_socket_close(j->namespaces[i]);
	j->namespaces[i] = NULL;
}

static void reset_all(struct job *j)
{
	const int64_t force_at = process_now() + GRACE_MS * NS_PER_MS;
	bool is_left = true;

	for (int forced = 0; is_left && forced < FORCED_ROUNDS_MAX; forced += j->is_forced) {
		is_left = false;
		j->is_forced = process_now() >= force_at;
		for (size_t i = 0; i < j->namespace_count && !j->error; i++)
			if (j->namespaces[i] && reset_namespace(j, j->namespaces[i]))
				is_left = true;
			else
				close_namespace(j, i);
		if (j->error || await_end(j, is_left ? ROUND_MS : 0))
			return;
	}
	(void)await_end(j, j->has_destroyed ? SETTLE_MS : 0);
}

/* Without the table, only a connection that is opened during the reset can be missed. */
static void change_table(const struct job *j, bool is_wanted)
{
	const struct nft_table t = claim_name_table(j->ips, "_closing ");
	struct nft_batch *b = nft_batch_new();

	if (is_wanted)
		ruleset_put_closing(b, &t, j->ips, j->count);
	else
		nft_put_table_removal(b, &t); /* a child process may keep the socket open */
	if (j->nft)
		(void)nft_commit_batch(j->nft, b);
	free(b);
}

static void *run_job(void *arg)
{
	struct job *j = arg;

	j->nft = nft_open();
	j->has_conntrack = j->nft && conntrack_has_connections();
	change_table(j, true);
	j->namespaces[0] = open_diag();
	j->error = j->namespaces[0] ? 0 : errno;
	j->namespace_count = 1 + (j->has_conntrack ? containers_open_sockets(open_diag, j->namespaces + 1) : 0);
	reset_all(j);
	for (size_t i = 0; i < j->namespace_count; i++)
		close_namespace(j, i);
	(void)send(j->fd, &j->error, sizeof(j->error), MSG_NOSIGNAL);
	(void)await_end(j, -1);
	change_table(j, false);
	if (j->nft)
		mnl_socket_close(j->nft);
	close(j->fd);
	free(j->found);
	free(j);
	return NULL;
}

int connections_begin_reset(const struct vip *ips, size_t count)
{
	struct job *j;
	pthread_t thread;
	int ends[2], error;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
		return -1;
	j = xcalloc(1, sizeof(*j) + count * sizeof(*ips));
	j->fd = ends[1];
	j->count = count;
	memcpy(j->ips, ips, count * sizeof(*ips));
	error = thread_start(&thread, run_job, j);
	if (!error) {
		(void)pthread_detach(thread);
		return ends[0];
	}
	free(j);
	close(ends[0]);
	close(ends[1]);
	errno = error;
	return -1;
}

int connections_read_result(int fd)
{
	int error = 0;

	return recv(fd, &error, sizeof(error), 0) < 0 ? errno : error;
}

void connections_end_reset(int fd)
{
	(void)shutdown(fd, SHUT_RDWR); /* a child process may have a copy */
	close(fd);
}
