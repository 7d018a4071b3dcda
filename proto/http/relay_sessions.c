/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/relay_sessions.h"

#include <sodium.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

void relay_sessions_init(struct relay_sessions *m)
{
	*m = (struct relay_sessions){.count = 0};
	list_init(&m->all);
}

static struct relay_session *get_session(struct list *node)
{
	return list_entry(node, struct relay_session, node);
}

void relay_sessions_remove(struct relay_sessions *m, struct relay_session *session)
{
	list_remove(&session->node);
	m->count--;
	sodium_memzero(session, sizeof(*session));
	free(session);
}

void relay_sessions_deinit(struct relay_sessions *m)
{
	if (!m->all.next)
		return;
	list_each (node, &m->all)
		relay_sessions_remove(m, get_session(node));
}

static void make_token(struct rng *rng, char to[RELAY_SESSION_TOKEN_SIZE])
{
	uint8_t raw[(RELAY_SESSION_TOKEN_SIZE - 1) / 2];

	rng_fill(rng, raw, sizeof(raw));
	(void)sodium_bin2hex(to, RELAY_SESSION_TOKEN_SIZE, raw, sizeof(raw));
}

/* Only the sessions that a client created count towards its limit, so that no client can exhaust another's quota. */
static unsigned count_created_by(const struct relay_sessions *m, const char *creator)
{
	unsigned count = 0;

	for (const struct list *n = m->all.next; n != &m->all; n = n->next)
		count += strcmp(list_entry(n, struct relay_session, node)->sides[0].name, creator) == 0;
	return count;
}

int relay_sessions_create(struct relay_sessions *m, struct rng *rng, const char *creator, const char *other, mono_t now,
	const struct relay_session **ret)
{
	const char *const names[] = {creator, other};
	struct relay_session *fresh;

	if (!*creator || !*other || strlen(creator) >= RELAY_SESSION_NAME_SIZE ||
		strlen(other) >= RELAY_SESSION_NAME_SIZE || strcmp(creator, other) == 0)
		return P2P_ERR_INVALID;
	if (m->count == RELAY_SESSIONS_MAX || count_created_by(m, creator) == RELAY_SESSIONS_PER_CLIENT_MAX)
		return P2P_ERR_FULL;
	fresh = xcalloc(1, sizeof(*fresh));
	for (int i = 0; i < 2; i++) {
		(void)text_copy(fresh->sides[i].name, RELAY_SESSION_NAME_SIZE, bytes_str(names[i]));
		make_token(rng, fresh->sides[i].token);
	}
	fresh->until = mono_add_ms(now, RELAY_SESSION_TOKEN_MS);
	list_append(&m->all, &fresh->node);
	m->count++;
	*ret = fresh;
	return 0;
}

/* Compares in constant time. */
static bool is_token(struct bytes presented, const char *token)
{
	return *token && presented.len == RELAY_SESSION_TOKEN_SIZE - 1 &&
	       sodium_memcmp(presented.at, token, presented.len) == 0;
}

int relay_sessions_join(struct relay_sessions *m, struct bytes token, const char *name, void *client, mono_t now,
	struct relay_session **ret, unsigned *ret_side)
{
	list_each (node, &m->all)
		for (unsigned i = 0; i < 2; i++) {
			struct relay_session *it = get_session(node);

			if (!is_token(token, it->sides[i].token))
				continue;
			if (mono_reached(it->until, now))
				return P2P_ERR_NOT_FOUND;
			if (strcmp(it->sides[i].name, name) != 0)
				return P2P_ERR_DENIED; /* a stolen token stays valid for its owner */
			sodium_memzero(it->sides[i].token, RELAY_SESSION_TOKEN_SIZE);
			it->sides[i].client = client;
			it->until = it->sides[1 - i].client
					    ? MONO_NEVER
					    : mono_min(it->until, mono_add_ms(now, RELAY_SESSION_WAIT_MS));
			*ret = it;
			*ret_side = i;
			return 0;
		}
	return P2P_ERR_NOT_FOUND;
}

struct relay_session *relay_sessions_find_expired(const struct relay_sessions *m, mono_t now)
{
	for (struct list *n = m->all.next; n != &m->all; n = n->next)
		if (mono_reached(get_session(n)->until, now))
			return get_session(n);
	return NULL;
}

mono_t relay_sessions_deadline(const struct relay_sessions *m)
{
	mono_t when = MONO_NEVER;

	for (struct list *n = m->all.next; n != &m->all; n = n->next)
		when = mono_min(when, get_session(n)->until);
	return when;
}
