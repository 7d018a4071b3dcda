/* SPDX-License-Identifier: Apache-2.0 */
/* proxy.h: reads the file that proxy.credentials_file names, and applies proxy.hide_addresses. */
#ifndef P2POS_CONFIG_PROXY_H
#define P2POS_CONFIG_PROXY_H

#include "config/config.h"

/* Leaves `ret` empty if no proxy or no file is configured. Returns NULL, or the problem as a static sentence that
 * contains neither the path nor the content. The caller wipes `ret`. */
const char *config_read_proxy_credentials(const struct config *cfg, struct proxy_credentials *ret);

/* Reports each setting that would defeat proxy.hide_addresses, if that is set. Returns false if there is one. */
bool config_check_hiding(const struct config *cfg, struct config_report *r);
/* The number of entries of `listen` that are opened. A node that hides its addresses opens none, because a port scan
 * would find its peer ID there. Without a socket, it also has no address to advertise, test or map. */
size_t config_count_listeners(const struct config *cfg);
/* Whether net.transports has it. */
bool config_has_transport(const struct config *cfg, enum net_transport transport);

#endif
