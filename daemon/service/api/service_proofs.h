/* SPDX-License-Identifier: Apache-2.0 */
/* service_proofs.h: the evidence of a candidate, in the shape of the API. */
#ifndef P2POS_SERVICE_API_SERVICE_PROOFS_H
#define P2POS_SERVICE_API_SERVICE_PROOFS_H

#include "proto/service/registry/registry.h"

/* Why clients may not reach it; NULL if there is no such finding. */
json_t *service_shape_unreachable(const struct registry_candidate *c);
/* Its fields of the type Candidate. `ran_ms` is from registry_find_last_run(). */
json_t *service_shape_evidence(const struct registry_candidate *c, uint64_t ran_ms);

#endif
