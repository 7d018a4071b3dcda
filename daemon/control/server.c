/* SPDX-License-Identifier: Apache-2.0 */
/* The control socket: who gets in, how many, and how they go. */
#include "daemon/control/server.h"

#include <assert.h>
#include <stdlib.h>

#include "config/readers.h"
#include "daemon/control/client.h"
#include "daemon/control/long_list.h"
#include "daemon/control/web_rpc.h"
#include "daemon/io/inherited.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

static enum client_kind get_kind(const struct client *client)
{
	if (client->page)
		return CLIENT_PAGE;
	return client->role == RPC_ROLE_ADMIN ? CLIENT_ADMIN : CLIENT_READER;
}

unsigned server_count_clients(const struct control *c, enum client_kind kind)
{
	unsigned count = 0;

	for (const struct list *n = c->clients.next; n != &c->clients; n = n->next)
		count += get_kind(list_entry(n, struct client, node)) == kind;
	return kind == CLIENT_ADMIN ? count - c->api->count_exempt_clients(c) : count;
}

size_t server_backlog(const struct control *c)
{
	size_t sum = 0;

	for (const struct list *n = c->clients.next; n != &c->clients; n = n->next)
		sum += client_backlog(list_entry(n, struct client, node));
	return sum;
}

static struct client *with_largest_backlog(struct control *c)
{
	struct client *largest = list_entry(list_first(&c->clients), struct client, node);

	list_each (node, &c->clients) {
		struct client *other = list_entry(node, struct client, node);

		if (client_backlog(other) > client_backlog(largest))
			largest = other;
	}
	return largest;
}

static void bury_doomed(struct control *c)
{
	list_each (node, &c->doomed)
		client_free(list_entry(node, struct client, node));
}

static void on_turn_end(void *arg)
{
	struct control *c = arg;

	while (server_backlog(c) > CONTROL_BACKLOG_BYTES_MAX)
		client_doom(with_largest_backlog(c), "backlog_of_all", 0);
	bury_doomed(c);
}

void server_mind_backlog(struct control *c)
{
	loop_at_turn_end(c->loop, &c->chores);
}

void server_bury(struct control *c, struct client *client)
{
	list_remove(&client->node);
	list_append(&c->doomed, &client->node);
	c->client_count--;
	loop_at_turn_end(c->loop, &c->chores);
}

static void close_refused(void *arg, mono_t now)
{
	struct control *c = arg;

	(void)now;
	for (size_t i = 0; i < CONTROL_REFUSED_MAX; i++) {
		flow_close(c->refused[i]);
		c->refused[i] = NULL;
	}
}

/* Sends the reason in one line. The socket stays open for a while: otherwise the client's first write could fail,
 * and it would never read the reason. */
static void turn_away(struct control *c, struct flow *flow, int code, const char *message)
{
	json_t *doc = rpc_answer_error(NULL, code, message, NULL, NULL);
	struct buf line = BUF_INIT;

	if (rpc_put(&line, doc) == 0)
		(void)flow_write(flow, buf_bytes(&line));
	flow_end_output(flow);
	flow_close(c->refused[c->next_refused]);
	c->refused[c->next_refused] = flow;
	c->next_refused = (c->next_refused + 1) % CONTROL_REFUSED_MAX;
	loop_timer_in_ms(c->loop, &c->refused_timer, CLIENT_LINE_MS);
	buf_deinit(&line);
	json_decref(doc);
}

/* Supervisors run as root, so other admins must not keep it out. Returns false if none of those can be disconnected. */
static bool drop_idlest_admin(struct control *c)
{
	struct client *idlest = NULL;

	list_each (node, &c->clients) {
		struct client *other = list_entry(node, struct client, node);

		if (other->who.uid == 0 || other->task.queue != BUDGET_ADMINS || other->calls > 0)
			continue;
		if (!idlest || mono_before(other->idle_since, idlest->idle_since))
			idlest = other;
	}
	if (idlest)
		client_doom(idlest, "room_for_root", 0);
	return idlest != NULL;
}

static void let_in(struct control *c, struct flow *take_flow, const struct pipe_caller *who,
	enum rpc_role role)
{
	const enum client_kind kind = role == RPC_ROLE_ADMIN ? CLIENT_ADMIN : CLIENT_READER;
	const unsigned limit = kind == CLIENT_ADMIN ? CONTROL_ADMINS_MAX : CONTROL_READERS_MAX;
	char message[128];

	if (role == RPC_ROLE_NONE) {
		log_warn("CONTROL", "client_refused", kv_text("reason", "permission_denied"),
			kv_uint("uid", who->uid), kv_int("pid", who->pid));
		turn_away(c, take_flow, RPC_ERR_PERMISSION_DENIED, NULL);
	} else if (server_count_clients(c, kind) >= limit &&
		   !(kind == CLIENT_ADMIN && who->uid == 0 && drop_idlest_admin(c))) {
		log_warn("CONTROL", "client_refused", kv_text("reason", "busy"),
			kv_uint("uid", who->uid), kv_int("pid", who->pid));
		(void)snprintf(message, sizeof(message),
			"too many clients are connected to p2posd: the limit for the role %s is %u",
			rpc_role_name(role), limit);
		turn_away(c, take_flow, RPC_ERR_BUSY, message);
	} else if (c->is_held && c->held_count < CONTROL_HELD_MAX) {
		c->held[c->held_count++] = (struct held_client){take_flow, *who, role};
	} else {
		client_open(c, take_flow, who, role);
	}
}

void control_hold_clients(struct control *c, bool is_held)
{
	c->is_held = is_held;
	if (is_held)
		return;
	for (size_t i = 0; i < c->held_count; i++)
		let_in(c, c->held[i].flow, &c->held[i].who, c->held[i].role);
	c->held_count = 0;
}

static void on_accept(void *arg, struct flow *take_flow, const struct pipe_caller *who)
{
	struct control *c = arg;

	let_in(c, take_flow, who, role_of(&c->roles, who));
}

/* Whoever came through the directory of the readers is one, root, too. */
static void on_accept_reader(void *arg, struct flow *take_flow, const struct pipe_caller *who)
{
	let_in(arg, take_flow, who, RPC_ROLE_READER);
}

/* The directory is the unit's to make: it alone may give it to the group. */
static void open_readers(struct control *c, const struct control_opts *opts)
{
	char path[READERS_PATH_SIZE];
	struct pipe_listen_opts listen = {
		.path = path,
		.mode = 0666, /* the directory decides */
		.group = PIPE_NO_GROUP,
		.inherited_fd = inherited_local(INHERITED_READERS),
		.kept_as = INHERITED_READERS,
		.on_accept = on_accept_reader,
		.arg = c,
	};
	int err = readers_path(opts->path, path) ? pipe_listen(c->loop, &listen, &c->readers)
						 : P2P_ERR_INVALID;

	if (err)
		log_warn("CONTROL", "readers_shut_out", kv_text("path", path), kv_err("reason", err),
			kv_text("text",
				"restart p2posd so that the unit creates the directory for control.read_only_group"));
}

/* The table of metrics is the process's, and takes the words of a label once. */
static void name_methods_for_metrics(void)
{
	static const char *names[METHOD_COUNT];
	_Static_assert(METHOD_COUNT <= METRIC_WORDS_MAX, "every method is counted under its own name");

	if (names[0])
		return;
	for (unsigned i = 0; i < METHOD_COUNT; i++)
		names[i] = rpc_method_at(i)->name;
	metrics_set_words(METRIC_LABEL_METHOD, names, METHOD_COUNT);
}

int control_open(const struct control_opts *opts, struct control **ret)
{
	struct control *c = xcalloc(1, sizeof(*c));
	struct pipe_listen_opts listen = {
		.path = opts->path,
		.group = opts->group,
		.inherited_fd = opts->inherited_fd,
		.kept_as = INHERITED_CONTROL,
		.on_accept = on_accept,
		.arg = c,
	};
	int err;

	c->api = opts->api;
	c->node = opts->node;
	c->loop = opts->node->loop;
	c->starved_at = WALL_ZERO;
	c->chores = (struct turn_end){.run = on_turn_end, .arg = c};
	c->refused_timer = TIMER(close_refused, c);
	list_init(&c->clients);
	list_init(&c->doomed);
	list_init(&c->waits);
	list_init(&c->long_lists);
	err = role_rules_init(&c->roles, opts->group, opts->read_only_group, opts->sees_users);
	if (!err) {
		listen.mode = role_socket_mode(&c->roles);
		err = pipe_listen(c->loop, &listen, &c->listener);
	}
	if (err) {
		role_rules_deinit(&c->roles);
		free(c);
		return err;
	}
	c->api->open(c);
	if (c->roles.readers_have_door)
		open_readers(c, opts);
	name_methods_for_metrics();
	web_rpc_open(c);
	*ret = c;
	return 0;
}

void control_set_ready(struct control *c)
{
	c->is_ready = true;
}

void control_set_stopping(struct control *c)
{
	c->is_stopping = true;
}

unsigned control_clients(const struct control *c)
{
	return c->client_count;
}

void control_close(struct control *c)
{
	if (!c)
		return;
	control_hold_clients(c, false);
	pipe_listener_close(c->listener);
	pipe_listener_close(c->readers);
	loop_timer_stop(c->loop, &c->refused_timer);
	close_refused(c, MONO_NEVER);
	web_rpc_close(c);
	/* Those who wait for news hear that there will be none, and free themselves. */
	list_each (node, &c->waits) {
		struct wait *w = list_entry(node, struct wait, node);

		w->on_close(w);
	}
	assert(list_is_empty(&c->waits));
	c->api->close(c);
	long_lists_close(c);
	list_each (node, &c->clients)
		client_doom(list_entry(node, struct client, node), NULL, CLIENT_LINGER_MS);
	loop_turn_end_cancel(&c->chores);
	bury_doomed(c);
	if (c->hears_log)
		log_set_listener(NULL, NULL);
	role_rules_deinit(&c->roles);
	free(c);
}
