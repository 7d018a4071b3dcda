/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/long_list.h"

#include <stdlib.h>

#include "daemon/control/client.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/control/web_rpc.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"

#define ENVELOPE_BYTES 256 /* around the result */

struct job {
	struct list node; /* in control.long_lists */
	struct ticket *ticket;
	struct long_list list;
	size_t next, written;
	struct buf text;
	int err; /* the text has become too long */
};

/* Releases the item. */
static json_t *take_entry(const struct control_node *n, const struct long_list *l, size_t i, bool is_wanted)
{
	void *item = (char *)l->items + i * l->item_size;
	json_t *entry = is_wanted ? l->serialize(n, item) : NULL;

	if (l->release)
		l->release(item);
	return entry;
}

static void drop_items(const struct long_list *l, size_t first)
{
	for (size_t i = first; i < l->count; i++)
		(void)take_entry(NULL, l, i, false);
	free(l->items);
}

static void free_job(struct job *j)
{
	drop_items(&j->list, j->next);
	buf_deinit(&j->text);
	list_remove(&j->node);
	free(j);
}

static void write_slice(const struct control_node *n, struct job *j)
{
	for (size_t end = j->next + LONG_LIST_SLICE; !j->err && j->next < end && j->next < j->list.count;) {
		json_t *entry = take_entry(n, &j->list, j->next++, true);

		if (!entry)
			continue;
		peer_names_add(n, entry);
		j->err = j->written++ > 0 ? buf_put_str(&j->text, ",") : 0;
		if (!j->err)
			j->err = jsontext_put(&j->text, entry);
		json_decref(entry);
	}
}

static void finish_job(struct job *j)
{
	if (!ticket_is_wanted(j->ticket))
		ticket_fail(j->ticket, RPC_ERR_TIMEOUT, NULL);
	else if (j->err || buf_put_str(&j->text, "]}"))
		ticket_fail_with(j->ticket, RPC_ERR_UNSUPPORTED, NULL, "request less data at a time",
			"the response is larger than %zu MiB", (j->text.max + ENVELOPE_BYTES) >> 20);
	else
		ticket_ok_text(j->ticket, buf_bytes(&j->text));
	free_job(j);
}

/* Only the oldest list advances, so the work of a turn does not grow with the number of readers. */
static void on_slice_due(void *arg, mono_t now)
{
	struct control *c = arg;
	struct job *j = list_entry(list_first(&c->long_lists), struct job, node);

	(void)now;
	if (ticket_is_wanted(j->ticket) && !j->err && j->next < j->list.count)
		write_slice(c->node, j);
	else
		finish_job(j);
	if (!list_is_empty(&c->long_lists))
		loop_timer_in_ms(c->loop, &c->long_list_timer, 0);
}

static size_t count_jobs(struct control *c)
{
	size_t count = 0;

	list_each (node, &c->long_lists)
		count++;
	return count;
}

static void start_job(struct ticket *t, json_t *result, const struct long_list *take_list)
{
	struct client *client = ticket_client(t);
	struct control *c = client->control;
	struct job *j = xcalloc(1, sizeof(*j));

	*j = (struct job){.ticket = t, .list = *take_list};
	j->text = BUF_WITH_MAX((client->page ? WEB_RPC_RESPONSE_BYTES_MAX : RPC_ANSWER_BYTES_MAX) - ENVELOPE_BYTES);
	json_object_del(result, j->list.key);
	peer_names_add(c->node, result);
	j->err = jsontext_put(&j->text, result);
	if (!j->err) {
		buf_truncate(&j->text, j->text.len - 1); /* the closing brace */
		j->err = buf_printf(&j->text, ",\"%s\":[", j->list.key);
	}
	if (list_is_empty(&c->long_lists)) {
		c->long_list_timer = TIMER(on_slice_due, c);
		loop_timer_in_ms(c->loop, &c->long_list_timer, 0);
	}
	list_append(&c->long_lists, &j->node);
	if (client->is_working)
		client->awaited = t;
}

static json_t *serialize_at_once(const struct control_node *n, const struct long_list *take_list)
{
	json_t *entries = json_array();

	for (size_t i = 0; i < take_list->count; i++)
		(void)json_array_append_new(entries, take_entry(n, take_list, i, true)); /* it ignores NULL */
	free(take_list->items);
	return entries;
}

void ticket_ok_list(struct ticket *t, json_t *take_result, const struct long_list *take_list)
{
	if (!ticket_is_wanted(t) ||
		(take_list->count > LONG_LIST_SLICE && count_jobs(ticket_client(t)->control) >= LONG_LISTS_MAX)) {
		drop_items(take_list, 0);
		ticket_fail(t, RPC_ERR_BUSY, "%d long responses are already being written", LONG_LISTS_MAX);
	} else if (take_list->count > LONG_LIST_SLICE) {
		start_job(t, take_result, take_list);
	} else {
		json_object_set_new(take_result, take_list->key, serialize_at_once(ticket_node(t), take_list));
		ticket_ok(t, json_incref(take_result));
	}
	json_decref(take_result);
}

struct answer *call_ok_list(struct call *c, json_t *take_result, const struct long_list *take_list)
{
	struct ticket *t;
	struct answer *later = call_later(c, &t);

	ticket_ok_list(t, take_result, take_list);
	return later;
}

void long_lists_close(struct control *c)
{
	loop_timer_stop(c->loop, &c->long_list_timer);
	list_each (node, &c->long_lists) {
		struct job *j = list_entry(node, struct job, node);

		ticket_fail(j->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
		free_job(j);
	}
}
