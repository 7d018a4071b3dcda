/* SPDX-License-Identifier: Apache-2.0 */
/* client.h: one client of the control socket: lines in, answers out, slow readers dropped. A question that came over
 * libp2p (web_rpc.h) is a client, too, for as long as it has no answer.
 *
 *   reading ──► doomed          a doomed client takes and sends nothing, and is freed at the end of
 *      │          ▲             the turn, so that nobody frees his own caller
 *      └─► input ended          its leases, reports and subscriptions have ended; it is closed after the last
 *                               response, or when it closes its socket */
#ifndef P2POS_CONTROL_CLIENT_H
#define P2POS_CONTROL_CLIENT_H

#include <errno.h>
#include <signal.h>
#include <jansson.h>

#include "daemon/control/call.h"
#include "daemon/io/budget.h"
#include "daemon/io/uv_pipe.h"
#include "proto/lease/wire.h"
#include "proto/p2pos/author.h"
#include "proto/rpc/jsonrpc.h"

#define CLIENT_CALLS_MAX          16     /* unfinished calls; the next is answered `busy` */
#define CLIENT_READ_BYTES         65536  /* at once, because a turn may read from all clients */
#define CLIENT_LINE_MS            10000  /* for a line to end once it has begun; then closed */
#define CLIENT_IDLE_MS            300000 /* without a line, a call or a subscription; then closed */
#define CLIENT_LINGER_MS          2000   /* for a last answer to leave before the socket is shut */
#define CLIENT_SUBSCRIPTIONS_MAX  8      /* the next is answered `busy` */
#define CLIENT_BACKLOG_BYTES_MAX  (8u * 1024 * 1024) /* unread answers; beyond: closed */
#define CLIENT_BACKLOG_BYTES_HIGH (1024u * 1024) /* above it no further line is taken up, and events are
                                                  * left out (their numbers tell) */

/* What one subscription wants. */
struct subscription {
	unsigned number; /* 0 = free */
	unsigned types;  /* bits of enum event_type */
	uint64_t seq;    /* of the last event, sent or left out */
	char lease[LEASE_NAME_SIZE]; /* if not empty, it gets no events of other leases and services */
};

struct client {
	struct list node; /* in control.clients or control.doomed */
	struct control *control;
	struct flow *flow; /* owned; NULL once doomed … */
	struct ask_call *page; /* …and never there for one question of a page: this is to be answered, until it is doomed */
	struct rpc_lines lines;
	struct budget_task task;      /* runs one request per step */
	struct rpc_requests requests; /* of the current line; its `doc` is NULL once all have run */
	size_t next_request;
	enum rpc_role role;
	struct pipe_caller who;
	char sudo_user[AUTHOR_NAME_MAX + 1]; /* from rpc.hello, and only if the client is root; "" = none */
	pid_t script, process;               /* from rpc.hello; 0 = unknown */
	struct list tickets; /* unfinished calls */
	unsigned calls;      /* how many */
	struct list batches; /* unfinished batches, the newest first */
	struct timer timer;  /* the nearer of line and idle deadline */
	mono_t line_since;   /* a line has begun then; MONO_NEVER = none */
	mono_t idle_since;
	bool is_paused;               /* its backlog is high, or it awaits a long list: we do not read */
	const struct ticket *awaited; /* that list; may be NULL */
	bool is_input_ending;         /* it has closed its sending side, but some of its requests have yet to run */
	bool has_input_ended;         /* they have run */
	bool has_hung_up;             /* the connection has failed while its requests waited for their turn */
	bool is_working;     /* its lines are being carried out */
	struct subscription subs[CLIENT_SUBSCRIPTIONS_MAX];
	unsigned subs_given; /* numbers handed out so far */
	char queued_for[LEASE_NAME_SIZE]; /* the lease that it waits to take (lease_clients.h); "" = none */
	int64_t version_rank;             /* of the version in its rpc.hello; 0 = none */
};

/* Takes a flow that has been let in. */
void client_open(struct control *control, struct flow *take_flow, const struct pipe_caller *who,
	enum rpc_role role);

struct rpc_request;

/* Runs one question of a page (rpc_method_is_for_pages()), answers it, and is gone. */
void client_ask(struct control *control, struct ask_call *take_page, const struct rpc_request *q);

/* Sends a document. A client whose backlog passes a limit is doomed (reason logged). */
void client_send(struct client *c, json_t *take_doc);

/* Bytes it has not read yet. */
size_t client_backlog(const struct client *c);

/* Closes it, once what is queued has left if `linger_ms` > 0. `why` is a word for the log, NULL for
 * an ordinary end. */
void client_doom(struct client *c, const char *why, int64_t linger_ms);

/* Frees a doomed client. */
void client_free(struct client *c);

/* The calls of a batch, answered as one array when the last of them is done. */
struct batch {
	struct list node; /* in client.batches */
	struct buf text;  /* the answers so far, each after a bracket or a comma */
	int err;          /* they have become too long */
	unsigned open;    /* answers still to come */
};

/* Hands in the answer of one call (NULL: of a notification) to the batch, or to the client when
 * `b` is NULL. */
void client_answer(struct client *c, struct batch *b, json_t *take_doc);
/* Likewise an answer that is already a line. */
void client_answer_line(struct client *c, struct batch *b, struct bytes line);

/* Deadlines changed: a call ended, a subscription began. */
void client_touch(struct client *c);

/* A shell gives its process ID to its last command, so the client may also be what is left of that script. */
static inline bool client_is_script(const struct client *c, pid_t script)
{
	return script > 0 && (script == c->script || script == c->process);
}

static inline bool client_script_runs(pid_t script)
{
	return script > 0 && (kill(script, 0) == 0 || errno == EPERM);
}

#endif
