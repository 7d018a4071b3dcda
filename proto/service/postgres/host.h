/* SPDX-License-Identifier: Apache-2.0 */
/* host.h: the value of --replication-address, which a supervisor publishes in the `details` of its report. */
#ifndef P2POS_SERVICE_POSTGRES_HOST_H
#define P2POS_SERVICE_POSTGRES_HOST_H

#include <stdbool.h>

#define PG_HOST_KEY  "pghost"
#define PG_HOST_SIZE 129 /* with the NUL; a longer name is refused, because the status must fit the report too */

/* Is this one host name or IP address? It then needs no quotes in a connection string. `text` may be NULL. */
bool pg_is_host(const char *text);

#endif
