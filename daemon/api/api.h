/* SPDX-License-Identifier: Apache-2.0 */
/* api.h: the JSON-RPC methods of p2posd, in the form that control_open() takes. */
#ifndef P2POS_API_API_H
#define P2POS_API_API_H

#include "daemon/control/control.h"

extern const struct control_api api_methods;

#endif
