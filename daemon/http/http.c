/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/host_names.h"
#include "daemon/http/http_private.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"

#define TOKEN_KEY_PREFIX "http-token:" /* followed by the name: the key of a token in the store */

bool http_has_metrics(const struct config *c)
{
	const struct maddr_ip *a = &c->http.listen.at, *b = &c->metrics.listen.at;

	return c->http.listen.is_set && c->metrics.listen.is_set && a->port != 0 && a->port == b->port &&
	       a->family == b->family && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

/* ---- tokens ---- */

static void save_token(struct http *h, const char *name, struct bytes value)
{
	char key[sizeof(TOKEN_KEY_PREFIX) + TOKEN_NAME_SIZE];

	(void)snprintf(key, sizeof(key), TOKEN_KEY_PREFIX "%s", name);
	store_put_note(h->o.store, &(struct store_note){key, value, .at_once = true});
}

int http_token_create(struct http *h, struct token *token, wall_t earliest, char ret_secret[TOKEN_SECRET_SIZE])
{
	uint8_t stored[TOKEN_BYTES];
	const char *expired;
	int err;

	while ((expired = tokens_find_expired(&h->tokens, earliest))) {
		char name[TOKEN_NAME_SIZE];

		memcpy(name, expired, sizeof(name));
		(void)http_token_revoke(h, name);
	}
	err = tokens_create(&h->tokens, h->o.rng, token, ret_secret);
	if (err)
		return err;
	token_store(token, stored);
	save_token(h, token->name, bytes_of(stored, sizeof(stored)));
	return 0;
}

bool http_token_revoke(struct http *h, const char *name)
{
	if (!tokens_remove(&h->tokens, name))
		return false;
	save_token(h, name, BYTES_NONE);
	readers_drop_revoked(h);
	relay_peers_drop_revoked(h);
	return true;
}

const struct tokens *http_tokens(const struct http *h)
{
	return &h->tokens;
}

static void load_tokens(struct http *h, const struct store_start *start)
{
	size_t len = strlen(TOKEN_KEY_PREFIX);

	for (size_t i = 0; i < start->note_count; i++)
		if (strncmp(start->notes[i].key, TOKEN_KEY_PREFIX, len) == 0 &&
			tokens_load(&h->tokens, start->notes[i].key + len, start->notes[i].value))
			log_warn("HTTP", "token_unreadable", kv_text("name", start->notes[i].key + len));
}

/* ---- events ---- */

bool http_wants_event(const struct http *h, enum event_type type)
{
	return h && h->server &&
	       ((EVENT_ALL_BUT_LOG & EVENT_BIT(type)) || mono_before(loop_now(h->o.loop), h->wanted_until[type]));
}

void http_publish_event(struct http *h, enum event_type type, json_t *take_event)
{
	if (!http_wants_event(h, type)) {
		json_decref(take_event);
		return;
	}
	feed_put(&h->feed, type, take_event);
	loop_at_turn_end(h->o.loop, &h->send_events);
}

/* ---- lifecycle ---- */

struct http *http_new(const struct http_opts *opts)
{
	struct http *h = xcalloc(1, sizeof(*h));

	h->o = *opts;
	h->send_events = (struct turn_end){.run = readers_send_events, .arg = h};
	list_init(&h->readers);
	list_init(&h->assist_calls);
	list_init(&h->relay_peers);
	relay_sessions_init(&h->sessions);
	h->session_timer = TIMER(relay_expire_sessions, h);
	if (http_has_metrics(opts->config))
		h->names = host_names_new(opts->loop);
	load_tokens(h, opts->start);
	h->o.start = NULL;
	return h;
}

static struct web_cert *get_cert(void *arg)
{
	const struct http *h = arg;

	return h->o.cert(h->o.arg);
}

int http_open(struct http *h)
{
	struct http_server_opts server = {.loop = h->o.loop,
		.pending_max = HTTP_PENDING_MAX,
		.pending_per_ip_max = HTTP_PENDING_PER_IP_MAX,
		.request_ms = HTTP_REQUEST_MS,
		.request_bytes_max = REQUEST_BYTES_MAX,
		.on_input = router_handle_input,
		.arg = h};
	const struct config *c = h->o.config;
	struct maddr_ip at = c->http.listen.at;
	char text[CONFIG_ENDPOINT_SIZE];
	int err;

	if (!c->http.listen.is_set)
		return 0;
	at.port = 1; /* maddr_ip_reach() treats port 0 as unreachable */
	h->is_tls = maddr_ip_reach(&at) != MADDR_REACH_LOOPBACK;
	server.get_cert = h->is_tls ? get_cert : NULL;
	err = http_server_open(&server, &c->http.listen.at, &h->server);
	if (err)
		return err;
	http_server_get_addr(h->server, &h->at);
	peer_check_init(&h->peers, h->o.identity, h->o.rng);
	feed_init(&h->feed, loop_wall(h->o.loop));
	log_info("HTTP", "http_listen", kv_text("address", config_endpoint_text(&h->at, text)),
		kv_text("security", h->is_tls ? "tls" : "none"));
	return 0;
}

const struct maddr_ip *http_at(const struct http *h)
{
	return h && h->server ? &h->at : NULL;
}

void http_free(struct http *h)
{
	if (!h)
		return;
	http_server_close(h->server);
	h->server = NULL;
	readers_close(h);
	assist_calls_close(h);
	relay_peers_close(h);
	loop_turn_end_cancel(&h->send_events);
	if (h->feed.at)
		feed_deinit(&h->feed);
	peer_check_deinit(&h->peers);
	tokens_deinit(&h->tokens);
	host_names_free(h->names);
	free(h);
}
