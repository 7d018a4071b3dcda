/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: the local server of the web UI. It serves the page to one browser on this machine, and forwards its
 * requests to the control socket with the privileges of the user who runs p2posctl.
 *
 * It forwards queries, messages and the operations of rpc_method_is_for_operators(). A read-only server forwards only
 * queries, for any number of browsers. Every other method is refused here, whatever the user's role. */
#ifndef P2POS_CLI_WEB_SERVER_H
#define P2POS_CLI_WEB_SERVER_H

#include "cli/cli.h"
#include "proto/http/ui_access.h"

/* Serves `page` until a signal ends the process or, unless it is read-only, standard output is closed. Returns the
 * exit code. */
int web_serve(struct cli *c, int listener, struct bytes page, struct ui_access *ui);

#endif
