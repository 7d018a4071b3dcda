/* SPDX-License-Identifier: Apache-2.0 */
/* authorship.h: prints which user has drained a server, or paused or stopped a service, and why. */
#ifndef P2POS_CLI_UI_AUTHORSHIP_H
#define P2POS_CLI_UI_AUTHORSHIP_H

#include <jansson.h>

#include "cli/cli.h"

/* Both print nothing for an unknown author. `services` is the reply to service.list, and may be NULL. */
void authorship_print_service(struct cli *c, const json_t *service);
void authorship_print_cluster(struct cli *c, const json_t *status, const json_t *services);

#endif
