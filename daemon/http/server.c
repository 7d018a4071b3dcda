/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/server.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/io/uv_tcp.h"
#include "proto/base/buf.h"
#include "proto/base/mem.h"

struct http_server {
	struct http_server_opts o;
	struct tcp_listener *listener;
	struct list pending; /* struct pending_conn.node */
	unsigned pending_count;
};

struct pending_conn {
	struct list node;
	struct http_server *server;
	struct http_conn *conn;
	struct maddr_ip from;
	struct buf input;
	struct timer deadline;
	bool is_rejected;
};

/* Frees the server's record, but leaves the connection alone. */
static void free_pending(struct pending_conn *p)
{
	loop_timer_stop(p->server->o.loop, &p->deadline);
	list_remove(&p->node);
	p->server->pending_count--;
	buf_deinit(&p->input);
	free(p);
}

static void close_pending(struct pending_conn *p)
{
	http_conn_close(p->conn, 0);
	free_pending(p);
}

static void on_data(void *arg, struct bytes data)
{
	struct pending_conn *p = arg;
	const struct http_server_opts *o = &p->server->o;
	size_t room = o->request_bytes_max - p->input.len;
	struct http_input in = {.conn = p->conn, .from = &p->from, .is_truncated = data.len > room};

	if (p->is_rejected)
		return;
	(void)buf_put(&p->input, bytes_head(data, room)); /* the buffer has no limit of its own */
	in.data = buf_bytes(&p->input);
	switch (o->on_input(o->arg, &in)) {
	case HTTP_INPUT_INCOMPLETE: break;
	case HTTP_INPUT_TAKEN: free_pending(p); break;
	case HTTP_INPUT_REJECTED:
		p->is_rejected = true;
		buf_deinit(&p->input);
		loop_timer_in_ms(o->loop, &p->deadline, HTTP_LINGER_MS);
		break;
	}
}

static void on_end(void *arg)
{
	close_pending(arg);
}

static void on_deadline(void *arg, mono_t now)
{
	(void)now;
	close_pending(arg);
}

static unsigned count_pending_from(const struct http_server *s, const struct maddr_ip *remote)
{
	unsigned count = 0;

	for (const struct list *n = s->pending.next; n != &s->pending; n = n->next) {
		const struct maddr_ip *from = &list_entry(n, struct pending_conn, node)->from;

		count += from->family == remote->family && memcmp(from->ip, remote->ip, sizeof(from->ip)) == 0;
	}
	return count;
}

static bool may_accept(void *arg, const struct maddr_ip *remote)
{
	const struct http_server *s = arg;

	return s->pending_count < s->o.pending_max && count_pending_from(s, remote) < s->o.pending_per_ip_max &&
	       (!s->o.get_cert || s->o.get_cert(s->o.arg));
}

static void on_accept(void *arg, struct flow *take_flow, const struct maddr_ip *remote, const struct maddr_ip *local)
{
	static const struct http_conn_handler handler = {.on_data = on_data, .on_end = on_end};
	struct http_server *s = arg;
	struct pending_conn *p = xcalloc(1, sizeof(*p));

	(void)local;
	*p = (struct pending_conn){.server = s, .from = *remote, .deadline = TIMER(on_deadline, p)};
	p->conn = http_conn_new(s->o.loop, take_flow, s->o.get_cert ? s->o.get_cert(s->o.arg) : NULL);
	list_append(&s->pending, &p->node);
	s->pending_count++;
	loop_timer_in_ms(s->o.loop, &p->deadline, s->o.request_ms);
	http_conn_start(p->conn, &handler, p);
}

int http_server_open(const struct http_server_opts *opts, const struct maddr_ip *addr, struct http_server **ret)
{
	static const struct tcp_listen_handler handler = {.on_knock = may_accept, .on_accept = on_accept};
	struct http_server *s = xcalloc(1, sizeof(*s));
	int err;

	s->o = *opts;
	list_init(&s->pending);
	err = tcp_listen(opts->loop, addr, &handler, s, &s->listener);
	if (err) {
		free(s);
		return err;
	}
	*ret = s;
	return 0;
}

void http_server_close(struct http_server *s)
{
	if (!s)
		return;
	tcp_listener_close(s->listener);
	list_each (node, &s->pending)
		close_pending(list_entry(node, struct pending_conn, node));
	free(s);
}

void http_server_get_addr(const struct http_server *s, struct maddr_ip *ret)
{
	tcp_listener_addr(s->listener, ret);
}
