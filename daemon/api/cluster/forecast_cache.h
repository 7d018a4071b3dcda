/* SPDX-License-Identifier: Apache-2.0 */
/* forecast_cache.h: computes the forecast without holding up the event loop.
 *
 * The search for the number of servers that may fail can take 100 ms with many relayed voters. The loop runs only its
 * beginning, and reports the number that is proven by then. Another thread completes it, and that result serves until
 * the facts change. */
#ifndef P2POS_API_FORECAST_CACHE_H
#define P2POS_API_FORECAST_CACHE_H

#include "daemon/control/control.h"
#include "proto/diagnose/node_facts.h"

#define FORECAST_LOOP_STEPS_MAX 40000 /* see TOLERANCE_STEPS_MAX */

/* `facts` are those of facts_collect_services(). The result needs view_forecast_deinit(). */
struct view_forecast forecast_cache_get(struct control *c, const struct node_facts *facts);
void forecast_cache_close(struct control *c);

#endif
