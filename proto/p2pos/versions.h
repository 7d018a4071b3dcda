/* SPDX-License-Identifier: Apache-2.0 */
/* versions.h: the two numbers by which operators tell what a node supports. versions.md explains them.
 *
 * Nodes negotiate each stream protocol separately, and each stored file has its own version. */
#ifndef P2POS_P2POS_VERSIONS_H
#define P2POS_P2POS_VERSIONS_H

/* Raised when a feature or a guarantee depends on the upgrade of other members. */
#define CLUSTER_PROTOCOL_VERSION 5

/* The oldest release that a member may run. The protocol number cannot tell, because earlier releases have 4 too. */
#define OLDEST_MEMBER_VERSION "20270104-2200"

/* Raised when the data directory changes; tests/e2e/stored keeps a sample of each released format. */
#define DATA_FORMAT_VERSION 4

#endif
