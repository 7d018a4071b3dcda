/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of the HTTP API and of the metrics port in a node. */
#ifndef P2POS_HTTP_FEATURE_H
#define P2POS_HTTP_FEATURE_H

#include "daemon/feature.h"
#include "daemon/http/http.h"

struct http_feature {
	struct control_node *node;
	struct http *api;
	struct metrics_http *metrics; /* NULL unless they have a port of their own */
};

extern const struct feature http_feature_table;

static inline struct http_feature *http_feature_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_HTTP);
}

/* Returns NULL unless the feature runs. */
static inline struct http *http_of(const struct control_node *n)
{
	return http_feature_of(n) ? http_feature_of(n)->api : NULL;
}

#endif
