/* SPDX-License-Identifier: Apache-2.0 */
/* standby_check.h: both sides of PROTOCOL_VALIDATE, which makes standbys validate their services now.
 *
 * Operators often change a file on every server just before they move a service or restart its holder, so the last
 * periodic validation is too old. */
#ifndef P2POS_API_STANDBY_CHECK_H
#define P2POS_API_STANDBY_CHECK_H

#include "daemon/control/face.h"
#include "daemon/service/feature.h"

#define STANDBY_CHECKS_MAX 16 /* at once; a further caller gets the last results */

void standby_check_serve(struct service_feature *f);

/* See `validate` in struct service_lookup. */
bool standby_check_start(
	struct control *c, const struct validation_scope *scope, void (*on_done)(void *arg), void *arg);

/* Ends the checks that wait for other members. */
void standby_check_close(struct service_feature *f);

#endif
