/* SPDX-License-Identifier: Apache-2.0 */
/* identify.c: the streams of identify; what they carry is proto/libp2p/identify.h's. */
#include "daemon/net/identify.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "daemon/net/ask_parts.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/identify.h"

#define PROTOCOL_VERSION "p2pos/1.0.0"
#define PUSH_RETRIES_MAX 2 /* after so many failed repetitions, the peer gets no push until the next change */

/* A message on its way, in either direction. */
struct job {
	struct list node;
	struct identify_service *service;
	struct stream *stream;
	uint64_t conn;
	struct peer_id peer;
	enum { JOB_TELL, JOB_ASK, JOB_TAKE_PUSH } kind;
	bool is_told;           /* the news are out */
	struct outbox out;      /* JOB_TELL */
	enum maddr_reach reach; /* of the connection; of the others, like the next */
	/* Owned; only while there is a message. It has room for the longest, which many questions
	 * that wait at once, after a storm of dials, must not each keep ready. */
	struct identify_reader *reader;
};

/* A connection that is up. */
struct acquaintance {
	uint64_t conn;
	enum maddr_reach reach;
	struct maddr remote;
	struct buf protocols; /* what it said last: names, each with its NUL … */
	char *agent;          /* … owned; NULL = unknown */
	bool takes_push;
	bool owes_push;    /* we have changed since it was told */
	uint8_t push_retries;
	mono_t pushed;     /* to it; MONO_ZERO = never */
	mono_t push_again; /* the next push is taken from here on */
	UT_hash_handle hh;
};

struct identify_service {
	struct identify_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct list jobs;
	struct acquaintance *table;
	struct timer push;
	mono_t looked_at; /* at our own addresses */
	struct {
		identify_news_fn *fn;
		void *arg;
	} listeners[IDENTIFY_LISTENERS_MAX];
	unsigned listener_count;
};

static struct acquaintance *acquaintance(const struct identify_service *i, uint64_t conn)
{
	struct acquaintance *a;

	HASH_FIND(hh, i->table, &conn, sizeof(conn), a);
	return a;
}

static struct job *job_new(struct identify_service *i, uint64_t conn, int kind)
{
	struct job *j = xcalloc(1, sizeof(*j));

	j->service = i;
	j->conn = conn;
	j->kind = kind;
	list_append(&i->jobs, &j->node);
	return j;
}

static void drop_reader(struct job *j)
{
	if (j->reader)
		identify_reader_deinit(j->reader);
	free(j->reader);
	j->reader = NULL;
}

static void job_free(struct job *j)
{
	list_remove(&j->node);
	buf_deinit(&j->out.data);
	drop_reader(j);
	free(j);
}

static bool has_job(const struct identify_service *i, uint64_t conn, int kind)
{
	list_each(node, &i->jobs) {
		const struct job *j = list_entry(node, struct job, node);

		if (j->conn == conn && (int)j->kind == kind && !j->is_told)
			return true;
	}
	return false;
}

/* --- saying --- */

/* Behind a relay or a name, this node does not know the peer's address. */
static bool is_observable(const struct maddr *remote)
{
	return maddr_kind(remote) != MADDR_CIRCUIT && maddr_kind(remote) != MADDR_DNS;
}

static int put_record(const struct identify_service *i, const struct acquaintance *a, struct buf *out)
{
	if (i->opts.is_member && i->opts.is_member(i->opts.arg, a->conn))
		return self_member_record(i->opts.self, &a->remote, out);
	return self_record(i->opts.self, &a->remote, out);
}

static int encode(struct identify_service *i, const struct acquaintance *a, struct buf *out)
{
	const struct self *self = i->opts.self;
	struct maddr addrs[SELF_ADDRS_MAX];
	const char *protocols[STREAMS_PROTOCOLS_MAX];
	struct buf record = BUF_WITH_MAX(PEER_RECORD_BYTES_MAX);
	uint8_t public_pb[KEY_PUBLIC_PB_BYTES] = {0};
	struct key_public public;
	struct identify_self said = {
		.public_key = bytes_of(public_pb, sizeof(public_pb)),
		.peer = *self_peer(self),
		.addrs = addrs,
		.addr_count = self_addrs(self, &a->remote, addrs, SELF_ADDRS_MAX),
		.protocols = protocols,
		.protocol_count = streams_protocols(i->opts.streams, protocols),
		.protocol_version = PROTOCOL_VERSION,
		.agent = self_agent(self),
	};
	struct swarm_conn c = {0};
	int err;

	if (swarm_get(i->swarm, a->conn, &c) && is_observable(&c.remote))
		said.observed = c.remote;
	if (c.told)
		for (said.protocol_count = 0; c.told[said.protocol_count]; said.protocol_count++)
			protocols[said.protocol_count] = c.told[said.protocol_count];
	key_public_of(self_identity(self), &public);
	key_public_pb(&public, public_pb);
	if (put_record(i, a, &record) == 0) /* else the message goes without */
		said.signed_record = buf_bytes(&record);
	err = identify_encode(&said, a->reach, out);
	buf_deinit(&record);
	return err;
}

static void tell_on_agreed(struct stream *s)
{
	struct job *j = stream_user(s);

	outbox_agreed(&j->out, s);
}

static void tell_on_room(struct stream *s)
{
	struct job *j = stream_user(s);

	if (j->out.data.len)
		outbox_send(&j->out, s);
}

static void tell_on_gone(struct stream *s, int err)
{
	(void)err; /* who did not listen will ask again */
	job_free(stream_user(s));
}

static const struct stream_handler tell_handler = {
	.on_agreed = tell_on_agreed, .on_room = tell_on_room, .on_gone = tell_on_gone};

static bool on_open_identify(void *arg, struct stream *s)
{
	struct identify_service *i = arg;
	const struct acquaintance *a = acquaintance(i, stream_conn(s));
	struct job *j;

	if (!a)
		return false;
	j = job_new(i, stream_conn(s), JOB_TELL);
	if (encode(i, a, &j->out.data)) {
		job_free(j);
		return false;
	}
	stream_attach(s, &tell_handler, j, mono_add_ms(loop_now(i->loop), IDENTIFY_MS));
	outbox_send(&j->out, s);
	return true;
}

static void schedule_push(struct identify_service *i, struct acquaintance *a, uint8_t retries)
{
	mono_t soon = mono_add_ms(loop_now(i->loop), IDENTIFY_PUSH_OUT_MS);

	a->owes_push = true;
	a->push_retries = retries;
	if (mono_before(soon, timer_when(&i->push)))
		loop_timer_set(i->loop, &i->push, soon);
}

/* Addresses change while the network is disturbed, and the peer does not know that it should ask. */
static void push_on_gone(struct stream *s, int err)
{
	struct job *j = stream_user(s);
	struct acquaintance *a = acquaintance(j->service, j->conn);

	if (err && a && a->push_retries < PUSH_RETRIES_MAX)
		schedule_push(j->service, a, a->push_retries + 1);
	job_free(j);
}

static const struct stream_handler push_handler = {
	.on_agreed = tell_on_agreed, .on_room = tell_on_room, .on_gone = push_on_gone};

static void push_to(struct identify_service *i, const struct acquaintance *a)
{
	struct job *j = job_new(i, a->conn, JOB_TELL);

	j->out.waits_for_agreement = true;
	if (encode(i, a, &j->out.data) ||
		stream_open(i->opts.streams, a->conn, IDENTIFY_PUSH_PROTOCOL, &push_handler, j,
			mono_add_ms(loop_now(i->loop), IDENTIFY_MS), &j->stream)) {
		job_free(j);
		return;
	}
	outbox_send(&j->out, j->stream);
}

static void on_push_timer(void *arg, mono_t now)
{
	struct identify_service *i = arg;
	struct acquaintance *a, *next;
	mono_t again = MONO_NEVER;

	HASH_ITER(hh, i->table, a, next) {
		mono_t may = a->pushed.ns ? mono_add_ms(a->pushed, IDENTIFY_PUSH_GAP_MS) : now;

		if (!a->takes_push || !a->owes_push)
			continue;
		if (!mono_reached(may, now)) {
			again = mono_min(again, may);
			continue;
		}
		a->owes_push = false;
		a->pushed = now;
		push_to(i, a);
	}
	loop_timer_set(i->loop, &i->push, again);
}

void identify_push(struct identify_service *i, uint64_t conn)
{
	struct acquaintance *a = acquaintance(i, conn);

	if (a)
		schedule_push(i, a, 0);
}

void identify_push_all(struct identify_service *i)
{
	for (struct acquaintance *a = i->table; a; a = a->hh.next)
		schedule_push(i, a, 0);
}

/* --- hearing --- */

static void tell_news(struct identify_service *i, const struct identify_news *news)
{
	for (unsigned n = 0; n < i->listener_count; n++)
		i->listeners[n].fn(i->listeners[n].arg, news);
}

static void news_failed(struct job *j, int err)
{
	j->is_told = true;
	tell_news(j->service,
		&(struct identify_news){.conn = j->conn,
			.peer = &j->peer,
			.err = err,
			.is_push = j->kind == JOB_TAKE_PUSH});
}

/* In a push what is not said stays as it was. */
static void keep(struct acquaintance *a, const struct identify *said, bool is_push)
{
	if (!is_push || said->protocols.len) {
		buf_reset(&a->protocols);
		(void)buf_put(&a->protocols, buf_bytes(&said->protocols)); /* no maximum */
		a->takes_push = identify_speaks(said, IDENTIFY_PUSH_PROTOCOL);
	}
	if (said->agent[0]) {
		free(a->agent);
		a->agent = xstrndup(said->agent, sizeof(said->agent));
	}
}

static void news(struct job *j, const struct identify *said)
{
	struct identify_service *i = j->service;
	struct bytes protocols[IDENTIFY_PROTOCOLS_MAX];
	struct acquaintance *a = acquaintance(i, j->conn);
	struct identify_news n = {
		.conn = j->conn,
		.peer = &j->peer,
		.is_push = j->kind == JOB_TAKE_PUSH,
		.protocols = protocols,
		.addrs = said->addrs,
		.addr_count = said->addr_count,
		.sealed_record = buf_bytes(&said->record),
		.agent = bytes_str(said->agent),
		/* Through a relay it is the relay that is seen. */
		.observed = maddr_kind(&said->observed) == MADDR_CIRCUIT ? MADDR_NONE : said->observed,
	};
	struct swarm_conn c;

	for (const char *p = NULL; n.protocol_count < IDENTIFY_PROTOCOLS_MAX &&
		(p = identify_next_protocol(said, p)) != NULL;)
		protocols[n.protocol_count++] = bytes_str(p);
	if (swarm_get(i->swarm, j->conn, &c) && c.is_proxied)
		n.observed = MADDR_NONE; /* the peer sees the proxy's address */
	j->is_told = true;
	if (a)
		keep(a, said, n.is_push);
	tell_news(i, &n);
}

static struct identify_reader *reader_of(struct job *j)
{
	if (!j->reader) {
		j->reader = xmalloc(sizeof(*j->reader));
		identify_reader_init(j->reader, &j->peer, j->reach);
	}
	return j->reader;
}

static void hear_on_data(struct stream *s, struct bytes in)
{
	struct job *j = stream_user(s);
	int err = identify_reader_recv(reader_of(j), in);

	if (!err)
		return;
	stream_reset(s);
	news_failed(j, err);
	job_free(j);
}

static void hear_on_end(struct stream *s)
{
	struct job *j = stream_user(s);
	struct identify said;
	int err = identify_reader_end(reader_of(j), &said);

	drop_reader(j);
	stream_end(s);
	if (err) {
		news_failed(j, err);
		return;
	}
	news(j, &said);
	identify_deinit(&said);
}

static void hear_on_gone(struct stream *s, int err)
{
	struct job *j = stream_user(s);

	if (!j->is_told)
		news_failed(j, err ? err : P2P_ERR_TRUNCATED);
	job_free(j);
}

static const struct stream_handler hear_handler = {
	.on_data = hear_on_data, .on_end = hear_on_end, .on_gone = hear_on_gone};

int identify_ask(struct identify_service *i, uint64_t conn)
{
	const struct acquaintance *a = acquaintance(i, conn);
	struct job *j;
	int err;

	if (!a)
		return P2P_ERR_CLOSED;
	if (has_job(i, conn, JOB_ASK))
		return P2P_ERR_BUSY;
	j = job_new(i, conn, JOB_ASK);
	err = stream_open(i->opts.streams, conn, IDENTIFY_PROTOCOL, &hear_handler, j,
		mono_add_ms(loop_now(i->loop), IDENTIFY_MS), &j->stream);
	if (err) {
		job_free(j);
		return err;
	}
	j->peer = *stream_peer(j->stream);
	j->reach = a->reach;
	return 0;
}

static bool on_open_push(void *arg, struct stream *s)
{
	struct identify_service *i = arg;
	struct acquaintance *a = acquaintance(i, stream_conn(s));
	mono_t now = loop_now(i->loop);
	struct job *j;

	if (!a || !mono_reached(a->push_again, now) || has_job(i, a->conn, JOB_TAKE_PUSH))
		return false;
	a->push_again = mono_add_ms(now, IDENTIFY_PUSH_IN_MS);
	j = job_new(i, a->conn, JOB_TAKE_PUSH);
	j->stream = s;
	j->peer = *stream_peer(s);
	j->reach = a->reach;
	stream_attach(s, &hear_handler, j, mono_add_ms(now, IDENTIFY_MS));
	return true;
}

bool identify_is_pending(const struct identify_service *i, uint64_t conn)
{
	return has_job(i, conn, JOB_ASK);
}

const char *identify_agent(const struct identify_service *i, uint64_t conn)
{
	const struct acquaintance *a = acquaintance(i, conn);

	return a && a->agent ? a->agent : "";
}

bool identify_has_protocol(const struct identify_service *i, uint64_t conn, const char *protocol)
{
	for (const char *p = NULL; (p = identify_next(i, conn, p)) != NULL;)
		if (strcmp(p, protocol) == 0)
			return true;
	return false;
}

const char *identify_next(const struct identify_service *i, uint64_t conn, const char *prev)
{
	const struct acquaintance *a = acquaintance(i, conn);
	const char *names = a ? (const char *)a->protocols.data : NULL;
	const char *next = prev ? prev + strlen(prev) + 1 : names;

	return a && a->protocols.len && next < names + a->protocols.len ? next : NULL;
}

/* --- connections --- */

static void forget(struct identify_service *i, struct acquaintance *a)
{
	HASH_DEL(i->table, a);
	buf_deinit(&a->protocols);
	free(a->agent);
	free(a);
}

/* A machine that got another address loses its connections, and makes them anew from there: the
 * first to hear of it are those whom it meets then. */
static void look_at_ourselves(struct identify_service *i)
{
	mono_t now = loop_now(i->loop);

	if (i->looked_at.ns && mono_since_ms(now, i->looked_at) < IDENTIFY_LOOK_MS)
		return;
	i->looked_at = now;
	if (self_refresh(i->opts.self))
		identify_push_all(i);
}

static void on_up(void *arg, const struct swarm_conn *c)
{
	struct identify_service *i = arg;
	struct acquaintance *a = xcalloc(1, sizeof(*a));

	look_at_ourselves(i);
	a->conn = c->id;
	a->remote = c->remote;
	a->reach = maddr_reach(&c->remote);
	HASH_ADD(hh, i->table, conn, sizeof(a->conn), a);
	(void)identify_ask(i, c->id); /* when it cannot be asked, nothing is known of it */
}

/* A peer behind NAT has no other way to learn that its router has a new address. */
static void on_moved(void *arg, const struct swarm_conn *c)
{
	identify_push(arg, c->id);
}

static void on_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err,
	const char *why)
{
	struct identify_service *i = arg;
	struct acquaintance *a = acquaintance(i, c->id);

	(void)how;
	(void)err;
	(void)why;
	if (a)
		forget(i, a);
}

struct identify_service *identify_new(const struct identify_opts *opts)
{
	struct identify_service *i = xcalloc(1, sizeof(*i));

	i->opts = *opts;
	i->swarm = streams_swarm(opts->streams);
	i->loop = swarm_loop(i->swarm);
	i->push = TIMER(on_push_timer, i);
	list_init(&i->jobs);
	/* Served once a process, with room for both. */
	(void)streams_serve(opts->streams, IDENTIFY_PROTOCOL, on_open_identify, i);
	(void)streams_serve(opts->streams, IDENTIFY_PUSH_PROTOCOL, on_open_push, i);
	swarm_watch(
		i->swarm, &(struct swarm_watch){.arg = i, .on_up = on_up, .on_gone = on_gone, .on_moved = on_moved});
	return i;
}

void identify_free(struct identify_service *i)
{
	struct acquaintance *a, *next;

	if (!i)
		return;
	list_each(node, &i->jobs)
		job_free(list_entry(node, struct job, node));
	HASH_ITER(hh, i->table, a, next)
		forget(i, a);
	loop_timer_stop(i->loop, &i->push);
	free(i);
}

void identify_listen(struct identify_service *i, identify_news_fn *fn, void *arg)
{
	assert(i->listener_count < IDENTIFY_LISTENERS_MAX);
	i->listeners[i->listener_count].fn = fn;
	i->listeners[i->listener_count].arg = arg;
	i->listener_count++;
}
