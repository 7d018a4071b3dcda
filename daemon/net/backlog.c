/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/backlog.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

struct input {
	struct list node;
	void *owner;
	struct datagram datagram;
	uint8_t data[];
};

struct backlog {
	struct loop *loop;
	backlog_process_fn *process;
	struct list inputs;
	size_t bytes;
	unsigned runs;          /* in this turn */
	struct maddr_ip sender; /* of the last run */
	struct turn_end turn_end;
	struct timer next_turn;
};

static bool admit_sender(struct backlog *b, const struct maddr_ip *from)
{
	loop_at_turn_end(b->loop, &b->turn_end);
	if (b->runs > 0 && from->port == b->sender.port && memcmp(from->ip, b->sender.ip, sizeof(from->ip)) == 0)
		return true;
	if (b->runs == BACKLOG_RUNS_PER_TURN)
		return false;
	b->runs++;
	b->sender = *from;
	return true;
}

static struct input *get_oldest(struct backlog *b)
{
	return list_entry(b->inputs.next, struct input, node);
}

static void unlink_input(struct backlog *b, struct input *i)
{
	list_remove(&i->node);
	b->bytes -= sizeof(*i) + i->datagram.data.len;
}

static void process_oldest(struct backlog *b)
{
	struct input *i = get_oldest(b);

	unlink_input(b, i);
	b->process(i->owner, &i->datagram);
	assert(b->inputs.next != &i->node);
	free(i);
}

static void on_next_turn(void *arg, mono_t now)
{
	struct backlog *b = arg;

	(void)now;
	while (b->bytes > 0 && admit_sender(b, &get_oldest(b)->datagram.path.remote))
		process_oldest(b);
}

static void on_turn_end(void *arg)
{
	struct backlog *b = arg;

	b->runs = 0;
	if (b->bytes > 0)
		loop_timer_in_ms(b->loop, &b->next_turn, 0);
}

struct backlog *backlog_new(struct loop *loop, backlog_process_fn *process)
{
	struct backlog *b = xmalloc(sizeof(*b));

	*b = (struct backlog){.loop = loop, .process = process, .turn_end = {.run = on_turn_end, .arg = b}};
	b->next_turn = TIMER(on_next_turn, b);
	list_init(&b->inputs);
	return b;
}

void backlog_free(struct backlog *b)
{
	assert(b->bytes == 0);
	loop_turn_end_cancel(&b->turn_end);
	loop_timer_stop(b->loop, &b->next_turn);
	free(b);
}

bool backlog_defer(struct backlog *b, void *owner, const struct datagram *in)
{
	struct input *i;

	if (b->bytes == 0 && admit_sender(b, &in->path.remote))
		return false;
	i = xmalloc(sizeof(*i) + in->data.len);
	*i = (struct input){.owner = owner, .datagram = *in};
	i->datagram.data.at = memcpy(i->data, in->data.at, in->data.len);
	list_append(&b->inputs, &i->node);
	b->bytes += sizeof(*i) + in->data.len;
	while (b->bytes > BACKLOG_BYTES_MAX)
		process_oldest(b);
	return true;
}

void backlog_cancel(struct backlog *b, const void *owner)
{
	list_each (node, &b->inputs) {
		struct input *i = list_entry(node, struct input, node);

		if (i->owner != owner)
			continue;
		unlink_input(b, i);
		free(i);
	}
}
