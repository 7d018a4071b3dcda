/* SPDX-License-Identifier: Apache-2.0 */
/* download.h: finds a received file in the inbox, and sends it to the browser. A directory is sent as an archive.
 * A sent picture comes from its copy in the spool.
 *
 * The file is identified by its hash, because names in the inbox are reused, and the daemon's user can put anything
 * there. It is read with the rights of the user who runs p2posctl. These functions block, so they run in a child
 * process. They return 0 or an errno: ENOENT if the inbox does not have the file as it was received, and ENOTCONN if
 * the daemon does not describe the offer. */
#ifndef P2POS_CLI_WEB_DOWNLOAD_H
#define P2POS_CLI_WEB_DOWNLOAD_H

#include "cli/cli.h"
#include "proto/http/ui_access.h"

/* Sets `link->copy` for the offer `link->number`. */
int download_find(struct cli *c, struct ui_link *link, bool *ret_is_image);

/* Writes the response to the blocking socket `to`. An error means that nothing was written. If the content turns out
 * to have changed, the response stays incomplete, and the browser reports a failed download. */
int download_send(struct cli *c, const struct ui_link *link, int to);

#endif
