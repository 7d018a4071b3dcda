/* SPDX-License-Identifier: Apache-2.0 */
/* do_http.c: the http.* methods, which manage the tokens of the HTTP API. */
#include <stdio.h>

#include "daemon/api/dispatch.h"
#include "daemon/control/shape.h"
#include "daemon/http/feature.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/cluster/clocks.h"

#define TTL_S (30 * 86400)

static json_t *shape_token(const struct control_node *n, const struct token *t)
{
	json_t *scopes = json_array();

	for (unsigned i = 0; i < TOKEN_SCOPE_COUNT; i++)
		if (t->scopes & 1u << i)
			json_array_append_new(scopes, json_string(token_scope_name((enum token_scope)i)));
	return json_pack("{s:s, s:o, s:s, s:o, s:o, s:o}", "name", t->name, "scopes", scopes, "state",
		wall_cmp(t->until, loop_wall(n->loop)) > 0 ? "valid" : "over", "made_at", shape_time(t->made_at),
		"until", shape_time(t->until), "used_at", shape_time(t->used_at));
}

/* Returns the base URL of the HTTP API, or null if it is disabled. */
static json_t *shape_url(const struct control_node *n)
{
	const struct maddr_ip *at = http_at(http_of(n));
	char text[CONFIG_ENDPOINT_SIZE];

	if (!at)
		return json_null();
	return json_sprintf("%s://%s", maddr_ip_reach(at) == MADDR_REACH_LOOPBACK ? "http" : "https",
		config_endpoint_text(at, text));
}

static struct answer *read_scopes(struct call *c, unsigned *ret)
{
	const json_t *names = call_param(c, "scopes");

	*ret = names ? 0 : 1u << TOKEN_SCOPE_EVENTS;
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *text = json_string_value(json_array_get(names, i));
		unsigned bit = token_scope_parse(text);

		if (!bit)
			return call_refuse_param(c, "scopes", "%.32s is not one of events, assist, relay", text);
		*ret |= bit;
	}
	return *ret ? NULL : call_refuse_param(c, "scopes", "must not be empty; omit it to get the events scope");
}

/* Generates a random name for a token that was created without one. */
static void make_name(const struct control_node *n, char to[TOKEN_NAME_SIZE])
{
	(void)snprintf(to, TOKEN_NAME_SIZE, "token-%06x", (unsigned)rng_below(swarm_rng(n->swarm), 1u << 24));
}

struct answer *do_HTTP_TOKEN_CREATE(struct call *c)
{
	const struct control_node *n = call_node(c);
	const char *name = call_text(c, "name");
	struct token t = {.used_at = WALL_ZERO};
	char text[TOKEN_SECRET_SIZE];
	uint64_t ttl;
	struct answer *refused = read_scopes(c, &t.scopes);
	int err;

	if (!refused)
		refused = call_uint(c, "ttl_s", 1, TOKEN_SEC_MAX, TTL_S, &ttl);
	if (refused)
		return refused;
	if (!name)
		make_name(n, t.name);
	else if (!text_copy(t.name, sizeof(t.name), bytes_str(name)))
		return call_refuse_param(c, "name", "must be 1 to %d characters from A-Z a-z 0-9 . _ -",
			TOKEN_NAME_SIZE - 1);
	t.made_at = (wall_t){loop_wall(n->loop).sec, 0};
	t.until = wall_add_sec(t.made_at, (int64_t)ttl);
	err = http_token_create(
		http_of(n), &t, core_assess_clock(n->core, loop_wall(n->loop), loop_now(n->loop)).earliest, text);
	if (err == P2P_ERR_INVALID)
		return call_refuse_param(c, "name", "must be 1 to %d characters from A-Z a-z 0-9 . _ -",
			TOKEN_NAME_SIZE - 1);
	if (err == P2P_ERR_EXISTS)
		return call_refuse_param(c, "name", "%s is already in use", t.name);
	if (err)
		return call_fail_with(c, RPC_ERR_BUSY, NULL, "list the tokens: p2posctl http token list",
			"the limit of %d tokens is reached", TOKENS_MAX);
	return call_ok(
		c, json_pack("{s:o, s:s, s:o}", "token", shape_token(n, &t), "secret", text, "url", shape_url(n)));
}

struct answer *do_HTTP_TOKEN_LIST(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct tokens *all = http_tokens(http_of(n));
	json_t *list = json_array();

	for (unsigned i = 0; i < all->count; i++)
		json_array_append_new(list, shape_token(n, &all->at[i]));
	return call_ok(c, json_pack("{s:o, s:o}", "tokens", list, "url", shape_url(n)));
}

struct answer *do_HTTP_TOKEN_REVOKE(struct call *c)
{
	const char *name = call_text(c, "name");

	if (!http_token_revoke(http_of(call_node(c)), name))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the tokens: p2posctl http token list",
			"token %.64s not found", name);
	return call_ok(c, json_pack("{s:b, s:s}", "changed", 1, "name", name));
}
