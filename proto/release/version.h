/* SPDX-License-Identifier: Apache-2.0 */
/* version.h: orders release versions (features.md P-151).
 *
 * A version is the UTC minute of its creation, YYYYMMDD-HHMM. The suffix -dev marks a development build, which sorts
 * before the release of the same minute. A leading v, as in Git tags, is allowed. */
#ifndef P2POS_RELEASE_VERSION_H
#define P2POS_RELEASE_VERSION_H

#include "proto/base/bytes.h"

/* Returns a number that increases with the version, or 0 for an invalid version. */
int64_t version_rank(struct bytes text);

/* Returns whether the rank is that of a development build. */
static inline bool version_is_dev(int64_t rank)
{
	return rank % 2 == 0;
}

#endif
