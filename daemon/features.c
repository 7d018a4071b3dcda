/* SPDX-License-Identifier: Apache-2.0 */
/* features.c: the features of p2posd. No other file at this level names one. */
#include "daemon/lease/feature.h"
#include "daemon/service/feature.h"

const struct feature *const feature_list[FEATURE_COUNT] = {
	[FEATURE_LEASES] = &lease_feature_table,
	[FEATURE_SERVICES] = &service_feature_table,
};
