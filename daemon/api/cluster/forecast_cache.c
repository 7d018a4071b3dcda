/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/forecast_cache.h"

#include <stdlib.h>

#include "daemon/control/facts.h"
#include "daemon/control/server.h"
#include "daemon/io/thread_pool.h"
#include "proto/base/mem.h"
#include "proto/diagnose/tolerance.h"

struct forecast_cache {
	enum { CACHE_SEARCHING, CACHE_ABANDONED, CACHE_READY } state;
	struct buf key;
	/* Only the other thread may use these while it searches. */
	struct node_facts facts;
	struct view_forecast result;
};

static void free_cache(struct forecast_cache *cache)
{
	view_forecast_deinit(&cache->result);
	buf_deinit(&cache->key);
	free(cache);
}

static void search(void *arg)
{
	struct forecast_cache *cache = arg;

	cache->result = tolerance_assess(&cache->facts);
	node_facts_deinit(&cache->facts);
}

static void on_searched(void *arg)
{
	struct forecast_cache *cache = arg;

	if (cache->state == CACHE_ABANDONED)
		free_cache(cache);
	else
		cache->state = CACHE_READY;
}

void forecast_cache_close(struct control *c)
{
	if (c->forecast && c->forecast->state == CACHE_SEARCHING)
		c->forecast->state = CACHE_ABANDONED;
	else if (c->forecast)
		free_cache(c->forecast);
	c->forecast = NULL;
}

static void start_search(struct control *c)
{
	struct forecast_cache *cache = xcalloc(1, sizeof(*cache));

	forecast_cache_close(c);
	*cache = (struct forecast_cache){.state = CACHE_SEARCHING, .facts = facts_collect_services(c->node)};
	for (size_t i = 0; i < cache->facts.server_count; i++)
		cache->facts.servers[i].name = NULL; /* it is borrowed from the core */
	node_facts_print_key(&cache->facts, &cache->key);
	c->forecast = cache;
	thread_pool_run(c->loop, search, on_searched, cache);
}

static bool is_current(const struct forecast_cache *cache, const struct node_facts *facts)
{
	struct buf key = BUF_INIT;
	bool is_same;

	if (!cache || cache->state != CACHE_READY)
		return false;
	node_facts_print_key(facts, &key);
	is_same = bytes_eq(buf_bytes(&key), buf_bytes(&cache->key));
	buf_deinit(&key);
	return is_same;
}

struct view_forecast forecast_cache_get(struct control *c, const struct node_facts *facts)
{
	const bool is_known = is_current(c->forecast, facts);
	bool is_cut_short;
	struct view_forecast f = tolerance_search(facts, is_known ? 0 : FORECAST_LOOP_STEPS_MAX, &is_cut_short);

	if (is_known) {
		f.tolerates = c->forecast->result.tolerates;
		f.quorum_tolerates = c->forecast->result.quorum_tolerates;
	} else if (is_cut_short && (!c->forecast || c->forecast->state == CACHE_READY)) {
		start_search(c);
	}
	return f;
}
