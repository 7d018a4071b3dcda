/* SPDX-License-Identifier: Apache-2.0 */
/* plugin.h: the output and the exit codes of `status --check`, as the Monitoring Plugins guidelines define them. */
#ifndef P2POS_CLI_UI_PLUGIN_H
#define P2POS_CLI_UI_PLUGIN_H

#include "cli/cli.h"

enum plugin_state { PLUGIN_OK, PLUGIN_WARNING, PLUGIN_CRITICAL, PLUGIN_UNKNOWN }; /* the exit codes */

/* Maps the exit code of an error. A daemon that is down or does not respond is critical. */
enum plugin_state plugin_classify_error(int code);
/* Prints the one line on standard output. `text` may be untrusted. */
void plugin_print(enum plugin_state state, const char *text);

#endif
