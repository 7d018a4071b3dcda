/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces daemon/features.c in p2posd-core, which is linked without messages and services. It is no product variant:
 * it shows that nothing else depends on them. */
#include "daemon/certs/feature.h"
#include "daemon/discover/feature.h"
#include "daemon/http/feature.h"
#include "daemon/lease/feature.h"
#include "daemon/nat/feature.h"

const struct feature *const feature_list[FEATURE_COUNT] = {
	[FEATURE_DISCOVERY] = &discovery_feature_table,
	[FEATURE_NAT] = &nat_feature_table,
	[FEATURE_CERTS] = &cert_feature_table,
	[FEATURE_LEASES] = &lease_feature_table,
	[FEATURE_HTTP] = &http_feature_table,
};
