/* SPDX-License-Identifier: Apache-2.0 */
/* libraries.h: the libraries that proto/ uses. Each program adds its own to this list. */
#ifndef P2POS_DIAGNOSE_LIBRARIES_H
#define P2POS_DIAGNOSE_LIBRARIES_H

#include <jansson.h>

/* Returns a new object that maps the name of each library to the version that it reports at run time. */
json_t *libraries_list_versions(void);

#endif
