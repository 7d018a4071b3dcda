/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/targets.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/supervisor/check/listener.h"
#include "cli/supervisor/netlink/netlink.h"
#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/resource/address/link.h"
#include "cli/supervisor/resource/address/thread.h"
#include "cli/supervisor/routing.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/service/postgres/status.h"

#define REFRESH_MS 10000
#define LIMIT_MS   2000 /* so that most renewals of the lease need no further system call */
/* A scan ends at either limit, and may then miss a port. A reply has about 300 sockets, and a report of a
 * close has one. */
#define REPLIES_MAX 256
#define LOOKUPS_MAX 1024

/* ---- the scan ---- */

static void check_listener(struct targets_scan *scan, struct maddr_ip at)
{
	const struct listener l = listener_find(&at);
	const bool is_daemon = at.port == ENDPOINT_PORT_DEFAULT || (l.uid != 0 && l.uid == scan->daemon_uid);

	if (l.id)
		probe_note_listener(&scan->seen, at, l.id == LISTENER_NONE || is_daemon ? 0 : l.id);
}

static struct maddr_ip read_ip(uint8_t family, const void *bytes, uint16_t port)
{
	const bool is_mapped = family == AF_INET6 && ip6_is_mapped(bytes);
	struct maddr_ip ip = {.family = family == AF_INET || is_mapped ? 4 : 6, .port = port};

	memcpy(ip.ip, (const uint8_t *)bytes + (is_mapped ? 12 : 0), ip.family == 4 ? 4 : 16);
	return ip;
}

static int on_connection(const struct nlmsghdr *h, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(h);
	const struct maddr_ip local = read_ip(m->idiag_family, m->id.idiag_src, ntohs(m->id.idiag_sport));
	const struct maddr_ip remote = read_ip(m->idiag_family, m->id.idiag_dst, 0);
	struct targets_scan *scan = arg;

	if (!probe_is_new_client(&scan->host, &scan->seen, &local, &remote))
		return MNL_CB_OK;
	check_listener(scan, local);
	return ++scan->lookups < LOOKUPS_MAX ? MNL_CB_OK : MNL_CB_STOP;
}

/* The kernel's filter drops the sockets of known ports, and then accepts those of the virtual IPs. A jump to its end
 * accepts a socket, and a jump beyond that drops it. */
static void put_filter(struct nlmsghdr *h, const struct targets_scan *scan)
{
	const struct inet_diag_bc_op drop = {INET_DIAG_BC_JMP, sizeof(drop), 2 * sizeof(drop)};
	const size_t known = scan->seen.count, count = known + scan->host.virtual.count;
	const uint8_t test_size = sizeof(drop) + sizeof(struct inet_diag_hostcond) + 16,
		      size = test_size + sizeof(drop);
	struct nlattr *filter = mnl_attr_nest_start(h, INET_DIAG_REQ_BYTECODE);

	filter->nla_type = INET_DIAG_REQ_BYTECODE; /* it is not nested */
	for (size_t i = 0; i < count; i++) {
		const struct maddr_ip *ip = i < known ? &scan->seen.at[i].at : &scan->host.virtual.at[i - known].net.ip;
		struct inet_diag_bc_op *test = mnl_nlmsg_put_extra_header(h, size),
				       *jump = test + test_size / sizeof(drop);
		struct inet_diag_hostcond *c = (void *)(test + 1);

		*test = (struct inet_diag_bc_op){INET_DIAG_BC_S_COND, test_size, size};
		c->family = ip->family == 4 ? AF_INET : AF_INET6;
		c->prefix_len = ip->family == 4 ? 32 : 128;
		c->port = i < known ? ip->port : -1;
		memcpy(c->addr, ip->ip, sizeof(ip->ip));
		*jump = drop;
		jump->no = (uint16_t)((count - i - 1) * size + (i < known ? 3 : 2) * sizeof(drop));
	}
	memcpy(mnl_nlmsg_put_extra_header(h, sizeof(drop)), &drop, sizeof(drop));
	mnl_attr_nest_end(h, filter);
}

static void read_connections(struct targets_scan *scan, struct mnl_socket *s)
{
	_Alignas(struct nlmsghdr) char bytes[NETLINK_REPLY_SIZE];

	scan->lookups = 0;
	for (int i = 0; i < REPLIES_MAX; i++) {
		const ssize_t size = mnl_socket_recvfrom(s, bytes, sizeof(bytes));

		if (size < 0 && errno == ENOBUFS) /* only the later ones are lost */
			continue;
		if (size <= 0 || mnl_cb_run(bytes, (size_t)size, 0, 0, on_connection, scan) != MNL_CB_OK)
			break;
	}
}

static void find_clients(struct targets_scan *scan, uint8_t family)
{
	_Alignas(struct nlmsghdr) char bytes[NETLINK_REPLY_SIZE];
	struct nlmsghdr *h = mnl_nlmsg_put_header(bytes);
	struct inet_diag_req_v2 *q = mnl_nlmsg_put_extra_header(h, sizeof(*q));
	struct mnl_socket *s = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (!s)
		return;
	h->nlmsg_type = SOCK_DIAG_BY_FAMILY;
	h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
	*q = (struct inet_diag_req_v2){family, IPPROTO_TCP, .idiag_states = 1 << TCP_ESTABLISHED | 1 << TCP_TIME_WAIT};
	put_filter(h, scan);
	(void)mnl_socket_sendto(s, h, h->nlmsg_len); /* if it fails, there is nothing to receive */
	read_connections(scan, s);
	mnl_socket_close(s);
}

/* A client that closes first leaves no socket to find, so the kernel reports those that it destroys. */
static void watch_closes(struct mnl_socket *s, bool is_wanted)
{
	if (s) /* without the reports, only longer connections are found */
		(void)mnl_socket_bind(s,
			is_wanted ? 1u << (SKNLGRP_INET_TCP_DESTROY - 1) | 1u << (SKNLGRP_INET6_TCP_DESTROY - 1) : 0,
			mnl_socket_get_portid(s));
}

static void forget_closes(struct targets *t)
{
	if (t->closes)
		mnl_socket_close(t->closes);
	t->closes = NULL;
}

/* Each report costs the kernel some time. A full buffer is a sample that lasts until the next scan. */
static void limit_closes(struct targets *t)
{
	struct pollfd overflow = {.fd = t->closes ? mnl_socket_get_fd(t->closes) : -1};

	if (!t->closes || process_now() < t->limit_at)
		return;
	t->limit_at = process_now() + LIMIT_MS * NS_PER_MS;
	if (poll(&overflow, 1, 0) > 0)
		watch_closes(t->closes, false);
}

static void *run_scan(void *arg)
{
	struct targets_scan *scan = arg;

	for (size_t i = scan->seen.count; i-- > 0;)
		check_listener(scan, scan->seen.at[i].at);
	find_clients(scan, AF_INET);
	find_clients(scan, AF_INET6);
	if (scan->closes) {
		read_connections(scan, scan->closes);
		mnl_socket_close(scan->closes);
	}
	return NULL;
}

static void start_scan(struct targets *t, const struct probe_host *host)
{
	struct stat control;

	t->scan = (struct targets_scan){.host = *host,
		.seen = t->seen,
		.closes = t->closes,
		.daemon_uid = stat(t->socket_path, &control) == 0 ? control.st_uid : 0};
	t->is_scanning = thread_start(&t->thread, run_scan, &t->scan) == 0;
	if (t->is_scanning)
		t->closes = NULL;
}

/* ---- the list ---- */

static bool read_host(const struct plan *p, struct probe_host *h)
{
	struct mnl_socket *s = link_open();
	const bool is_read = s && link_list_own_addresses(s, &h->own) == 0;

	if (s)
		mnl_socket_close(s);
	h->forwards = routing_read_forwarding() != 0;
	h->virtual.count = 0;
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->policy.resources[i].kind == POLICY_ADDRESS) {
			const struct vip *ip = address_get_ip(p->resources[i]);

			h->virtual.at[h->virtual.count++] = (struct probe_address){
				{read_ip((uint8_t)ip->family, ip->bytes, 0), (uint8_t)ip->prefix},
				if_nametoindex(address_get_interface(p->resources[i]))};
		}
	return is_read;
}

void targets_init(struct targets *t, const char *socket_path)
{
	*t = (struct targets){.socket_path = socket_path};
}

void targets_deinit(struct targets *t)
{
	if (t->is_scanning)
		(void)pthread_join(t->thread, NULL);
	forget_closes(t);
}

void targets_update(struct targets *t, const struct plan *plan, bool is_running)
{
	const bool has_scanned = t->is_scanning && pthread_tryjoin_np(t->thread, NULL) == 0;
	const bool is_due = process_now() >= t->due_at;
	struct probe_targets ports;
	struct probe_host host;

	t->is_scanning &= !has_scanned;
	if (has_scanned && is_running) /* otherwise it may have met an application that was being stopped */
		t->seen = t->scan.seen;
	limit_closes(t);
	if (!is_due && !has_scanned && is_running == t->is_running && strcmp(t->hash, plan->hash) == 0)
		return;
	/* A new holder's hook gets time to open the ports. */
	t->due_at = process_now() + REFRESH_MS * NS_PER_MS;
	t->is_running = is_running;
	memcpy(t->hash, plan->hash, sizeof(t->hash));
	if (!read_host(plan, &host))
		return;
	ports = plan_list_probe_ports(plan);
	if (plan->ranker && plan->ranker->copy && plan->ranker->copy->port)
		t->database_port = (uint16_t)plan->ranker->copy->port;
	if (t->database_port)
		probe_add_port(&ports, &plan->definition, NULL, t->database_port, true);
	t->list = probe_list_targets(&plan->definition, &host, &ports, &t->seen);
	if (!is_running || plan->definition.probe || host.virtual.count == 0) {
		forget_closes(t);
		return;
	}
	if (is_due && !t->is_scanning)
		start_scan(t, &host);
	if (!t->closes) {
		t->closes = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);
		watch_closes(t->closes, true);
	}
}
