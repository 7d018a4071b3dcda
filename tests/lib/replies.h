/* SPDX-License-Identifier: Apache-2.0 */
/* replies.h: completes a hand-written reply with the fields that proto/view requires, so that a test names only those
 * that matter to it. Each function returns its argument. */
#ifndef P2POS_TESTS_REPLIES_H
#define P2POS_TESTS_REPLIES_H

#include <jansson.h>

json_t *replies_complete_status(json_t *status);
/* These take arrays. */
json_t *replies_complete_services(json_t *services);
json_t *replies_complete_leases(json_t *leases);

#endif
