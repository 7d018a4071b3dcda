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

	assert(t->count <= JOIN_REQUESTS_MAX + JOIN_INVITED_MAX);
	while (i < t->count && !peer_id_eq(&t->pending[i].peer, peer))
		i++;
	return i;
}

bool join_request_is_of_removed(const struct join_request *r)
{
	return r->was_member && !r->is_invited;
}

size_t join_requests_count_invited(const struct join_requests *t)
{
	size_t count = 0;

	for (size_t i = 0; i < t->count; i++)
		count += t->pending[i].is_invited;
	return count;
}

size_t join_requests_count_removed(const struct join_requests *t)
{
	size_t count = 0;

	for (size_t i = 0; i < t->count; i++)
		count += join_request_is_of_removed(&t->pending[i]);
	return count;
}

static bool is_full(const struct join_requests *t)
{
	return t->count - join_requests_count_invited(t) >= JOIN_REQUESTS_MAX;
}

void join_requests_add(struct join_requests *t, const struct join_request *request)
{
	struct join_request r = *request;
	size_t i = find_index(t, &r.peer);

	if (join_requests_is_rejected(t, &r.peer))
		return;
	if (i < t->count) {
		memcpy(r.name, t->pending[i].name, sizeof(r.name));
		r.first_seen = t->pending[i].first_seen;
		r.tries = t->pending[i].tries + (t->pending[i].tries < UINT32_MAX);
		r.is_invited = t->pending[i].is_invited;
		r.is_non_voting = t->pending[i].is_non_voting;
		r.lacks_key = t->pending[i].lacks_key;
	} else if (r.is_invited || !is_full(t)) {
		t->pending = xrealloc(t->pending, ++t->count * sizeof(*t->pending));
	} else {
		do
			i--;
		while (t->pending[i].is_invited);
	}
	memmove(&t->pending[1], &t->pending[0], i * sizeof(r));
	t->pending[0] = r;
	t->pending[0].is_unsent = true;
}

bool join_requests_invite(struct join_requests *t, const struct peer_id *peer, wall_t at)
{
	size_t i = find_index(t, peer);

	if (i < t->count && t->pending[i].is_invited)
		return false;
	if (join_requests_is_rejected(t, peer))
		return false;
	if (join_requests_count_invited(t) == JOIN_INVITED_MAX)
		return false;
	if (i < t->count)
		t->pending[i].is_invited = true;
	else
		join_requests_add(
			t, &(struct join_request){.peer = *peer, .first_seen = at, .last_seen = at, .is_invited = true});
	return true;
}

void join_requests_uninvite(struct join_requests *t, const struct peer_id *peer)
{
	size_t i = find_index(t, peer);

	if (i == t->count || !t->pending[i].is_invited)
		return;
	if (is_full(t))
		join_requests_remove(t, peer);
	else
		t->pending[i].is_invited = false;
}

void join_requests_mark_former(struct join_requests *t, const struct peer_id *peer, bool was_non_voting)
{
	size_t i = find_index(t, peer);

	if (i == t->count || t->pending[i].was_member)
		return;
	t->pending[i].was_member = true;
	t->pending[i].is_non_voting |= was_non_voting;
	t->pending[i].is_unsent = true;
}

bool join_request_is_reportable(const struct join_request *r, wall_t wall)
{
	return r->tries > 0 && llabs(wall.sec - r->last_seen.sec) <= JOIN_REPORT_SEC;
}

bool join_request_is_selected(const struct join_request *r, enum join_selection selection)
{
	if (selection == JOIN_SELECT_CHANGED)
		return r->is_unsent;
	if (join_request_is_of_removed(r) && !r->is_connected) /* a fleet that shrinks leaves many of these */
		return false;
	return selection == JOIN_SELECT_ALL || !r->is_reported;
}

static bool is_connected_here(const struct join_request *r)
{
	return r->is_connected && !r->is_reported;
}

/* Returns the entry that makes room in a full table; NULL if none may. */
static const struct join_request *find_oldest(const struct join_requests *t)
{
	const struct join_request *oldest = NULL;

	for (const struct join_request *r = t->pending; r < t->pending + t->count; r++)
		if (!r->is_invited && !is_connected_here(r) && (!oldest || wall_cmp(r->last_seen, oldest->last_seen) < 0))
			oldest = r;
	return oldest;
}

/* An entry without a try is known only from its invitation, and its time is not that of a connection. */
static bool supersedes(const struct join_request *report, const struct join_request *old)
{
	return old && !is_connected_here(old) && (old->tries == 0 || wall_cmp(report->last_seen, old->last_seen) > 0);
}

bool join_requests_merge(struct join_requests *t, const struct join_request *report, wall_t wall)
{
	const struct join_request *known = join_requests_find(t, &report->peer);
	struct join_request r = *report;

	if (!join_request_is_reportable(&r, wall) || join_requests_is_rejected(t, &r.peer))
		return false;
	if (known && wall_cmp(known->first_seen, r.first_seen) < 0)
		r.first_seen = known->first_seen;
	r.is_invited = known && known->is_invited;
	if (known && r.is_non_voting) /* the member with the latest report may not know the former role */
		t->pending[known - t->pending].is_non_voting = true;
	r.is_non_voting |= known && known->is_non_voting;
	if (known || is_full(t)) {
		const struct join_request *old = known ? known : find_oldest(t);

		if (!supersedes(&r, old))
			return false;
		join_requests_remove(t, &old->peer);
	}
	r.is_reported = true;
	join_requests_add(t, &r);
	return !known;
}

void join_requests_mark_sent(struct join_requests *t)
{
	for (size_t i = 0; i < t->count; i++)
		t->pending[i].is_unsent = false;
}

/* Two changes at the same instant must still be ordered for the other members. */
static void note_change(struct join_request *r, wall_t wall)
{
	r->last_seen = wall_cmp(wall, r->last_seen) == 0 ? wall_add_ns(wall, 1) : wall;
	r->is_unsent = true;
}

const struct join_request *join_requests_at(const struct join_requests *t, size_t i)
{
	return i < t->count ? &t->pending[i] : NULL;
}

const struct join_request *join_requests_find(const struct join_requests *t, const struct peer_id *peer)
{
	return join_requests_at(t, find_index(t, peer));
}

void join_requests_set_name(struct join_requests *t, const struct peer_id *peer, struct bytes name, wall_t wall)
{
	size_t i = find_index(t, peer);

	assert(name.len < NODE_NAME_SIZE);
	if (i == t->count || bytes_eq(bytes_str(t->pending[i].name), name))
		return;
	(void)text_copy(t->pending[i].name, sizeof(t->pending[i].name), name);
	note_change(&t->pending[i], wall);
}

void join_requests_note_invitation(
	struct join_requests *t, const struct peer_id *peer, bool is_non_voting, bool lacks_key, wall_t wall)
{
	size_t i = find_index(t, peer);

	if (i == t->count)
		return;
	is_non_voting |= t->pending[i].is_non_voting;
	if (t->pending[i].is_non_voting != is_non_voting || t->pending[i].lacks_key != lacks_key)
		note_change(&t->pending[i], wall);
	t->pending[i].is_non_voting = is_non_voting;
	t->pending[i].lacks_key = lacks_key;
}

void join_requests_note_close(struct join_requests *t, const struct peer_id *peer, bool left, wall_t wall)
{
	size_t i = find_index(t, peer);

	if (i == t->count)
		return;
	note_change(&t->pending[i], wall);
	t->pending[i].is_connected = false;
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
