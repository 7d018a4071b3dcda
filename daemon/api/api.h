/* SPDX-License-Identifier: Apache-2.0 */
/* api.h: the JSON-RPC methods of p2posd, in the form that control_open() takes. */
#ifndef P2POS_API_API_H
#define P2POS_API_API_H

#include "daemon/control/control.h"
#include "daemon/store/store.h"

extern const struct control_api api_methods;

/* Continues what the previous daemon has stored. Call it once the features have started. */
void api_load(struct control *c, const struct store_start *start);

#endif
