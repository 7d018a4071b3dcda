/* SPDX-License-Identifier: Apache-2.0 */
/* features.c: the features of p2posd. No other file at this level names one. */
#include "daemon/certs/feature.h"
#include "daemon/discover/feature.h"
#include "daemon/http/feature.h"
#include "daemon/lease/feature.h"
#include "daemon/messages/feature.h"
#include "daemon/nat/feature.h"
#include "daemon/service/feature.h"

const struct feature *const feature_list[FEATURE_COUNT] = {
	[FEATURE_DISCOVERY] = &discovery_feature_table,
	[FEATURE_NAT] = &nat_feature_table,
	[FEATURE_CERTS] = &cert_feature_table,
	[FEATURE_LEASES] = &lease_feature_table,
	[FEATURE_SERVICES] = &service_feature_table,
	[FEATURE_MESSAGES] = &message_feature_table,
	[FEATURE_HTTP] = &http_feature_table,
};
