/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/join_requests.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

void join_requests_deinit(struct join_requests *t)
{
	free(t->pending);
	free(t->rejected);
	*t = (struct join_requests){0};
}

/* Returns `t->count` if the peer has no request. */
static size_t find_index(const struct join_requests *t, const struct peer_id *peer)
{
	size_t i = 0;

	assert(t->count <= JOIN_REQUESTS_MAX);
	while (i < t->count && !peer_id_eq(&t->pending[i].peer, peer))
		i++;
	return i;
}

void join_requests_add(struct join_requests *t, const struct join_request *request)
{
	struct join_request r = *request;
	size_t i = find_index(t, &r.peer);

	if (join_requests_is_rejected(t, &r.peer))
		return;
	if (!t->pending)
		t->pending = xcalloc(JOIN_REQUESTS_MAX, sizeof(*t->pending));
	if (i < t->count) {
		memcpy(r.name, t->pending[i].name, sizeof(r.name));
		r.first_seen = t->pending[i].first_seen;
		r.tries = t->pending[i].tries + (t->pending[i].tries < UINT32_MAX);
	} else if (t->count < JOIN_REQUESTS_MAX) {
		t->count++;
	} else {
		i = JOIN_REQUESTS_MAX - 1;
	}
	memmove(&t->pending[1], &t->pending[0], i * sizeof(r));
	t->pending[0] = r;
}

const struct join_request *join_requests_at(const struct join_requests *t, size_t i)
{
	return i < t->count ? &t->pending[i] : NULL;
}

const struct join_request *join_requests_find(const struct join_requests *t, const struct peer_id *peer)
{
	return join_requests_at(t, find_index(t, peer));
}

void join_requests_set_name(struct join_requests *t, const struct peer_id *peer, struct bytes name)
{
	size_t i = find_index(t, peer);

	assert(name.len < NODE_NAME_SIZE);
	if (i < t->count)
		(void)text_copy(t->pending[i].name, sizeof(t->pending[i].name), name);
}

void join_requests_note_close(struct join_requests *t, const struct peer_id *peer, bool left, wall_t wall)
{
	size_t i = find_index(t, peer);

	if (i == t->count)
		return;
	t->pending[i].last_seen = wall;
	t->pending[i].left = left;
}

void join_requests_remove(struct join_requests *t, const struct peer_id *peer)
{
	size_t i = find_index(t, peer);

	if (i == t->count)
		return;
	t->count--;
	memmove(&t->pending[i], &t->pending[i + 1], (t->count - i) * sizeof(*t->pending));
}

bool join_requests_reject(struct join_requests *t, const struct peer_id *peer)
{
	if (!join_requests_find(t, peer))
		return join_requests_is_rejected(t, peer);
	assert(!join_requests_is_rejected(t, peer));
	if (t->rejected_count == JOIN_REJECTIONS_MAX)
		memmove(t->rejected, t->rejected + 1, --t->rejected_count * sizeof(*t->rejected));
	t->rejected = xrealloc(t->rejected, (t->rejected_count + 1) * sizeof(*t->rejected));
	t->rejected[t->rejected_count++] = *peer;
	join_requests_remove(t, peer);
	return true;
}

bool join_requests_is_rejected(const struct join_requests *t, const struct peer_id *peer)
{
	for (size_t i = 0; i < t->rejected_count; i++)
		if (peer_id_eq(&t->rejected[i], peer))
			return true;
	return false;
}
