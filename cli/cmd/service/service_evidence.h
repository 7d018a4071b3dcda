/* SPDX-License-Identifier: Apache-2.0 */
/* service_evidence.h: what `service show` says about the ability of each candidate to run the service. */
#ifndef P2POS_CLI_CMD_SERVICE_SERVICE_EVIDENCE_H
#define P2POS_CLI_CMD_SERVICE_SERVICE_EVIDENCE_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/view/service.h"

/* Prints for each candidate which of its ports are proven, and which are not. */
void service_print_proofs(struct cli *c, const struct view_service *s);
/* Prints that, the last runs, and each finding with its fix. */
void service_print_evidence(struct cli *c, const json_t *service);

#endif
