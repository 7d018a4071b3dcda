/* SPDX-License-Identifier: Apache-2.0 */
/* proxy.h: reads the file that proxy.credentials_file names. */
#ifndef P2POS_CONFIG_PROXY_H
#define P2POS_CONFIG_PROXY_H

#include "config/config.h"

/* Leaves `ret` empty if no proxy or no file is configured. Returns NULL, or the problem as a static sentence that
 * contains neither the path nor the content. The caller wipes `ret`. */
const char *config_read_proxy_credentials(const struct config *cfg, struct proxy_credentials *ret);

#endif
