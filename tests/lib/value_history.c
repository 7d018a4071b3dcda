/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/value_history.h"

#include "proto/base/mem.h"

uint64_t value_history_begin(struct value_history *h, bool is_write, uint64_t token)
{
	h->events = xrealloc(h->events, ++h->count * sizeof(*h->events));
	h->events[h->count - 1] =
		(struct value_event){.is_write = is_write, .token = token, .number = is_write ? h->count : h->floor};
	return h->count;
}

static const char *end_read(struct value_history *h, const struct value_event *read, const struct leases_decision *done)
{
	uint64_t number = 0;

	for (size_t i = 0; i < done->text.len; i++)
		number = number * 10 + (uint64_t)(done->text.at[i] - '0');
	h->reads++;
	h->last_read = number;
	if (number < read->number)
		return "a read returns an outdated value";
	if (number > 0 && (h->events[number - 1].is_void || h->events[number - 1].token != done->token))
		return "a read returns a value that was refused, or that a former holder wrote too late";
	h->floor = number > h->floor ? number : h->floor;
	/* What a holder has not seen of its predecessors' writes is gone for good. */
	for (size_t i = number; i < h->count; i++)
		h->events[i].is_void |= h->events[i].token < read->token;
	return NULL;
}

const char *value_history_end(struct value_history *h, uint64_t id, const struct leases_decision *done)
{
	struct value_event *e = &h->events[id - 1];

	h->last_outcome = done->outcome;
	if (done->outcome != LEASES_VALUE_OK) {
		e->is_void |= done->outcome != LEASES_VALUE_UNKNOWN;
		return NULL;
	}
	if (!e->is_write)
		return end_read(h, e, done);
	h->writes++;
	h->floor = e->number > h->floor ? e->number : h->floor;
	return e->is_void ? "a former holder's write is confirmed after its successor has read the value" : NULL;
}
