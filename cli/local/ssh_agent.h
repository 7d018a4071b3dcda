/* SPDX-License-Identifier: Apache-2.0 */
/* ssh_agent.h: signs with an Ed25519 key that the agent at $SSH_AUTH_SOCK holds.
 *
 * Each call has its own connection, so a long-running command survives a restart of the agent. The functions return 0,
 * or the exit code after printing the error. */
#ifndef P2POS_CLI_LOCAL_SSH_AGENT_H
#define P2POS_CLI_LOCAL_SSH_AGENT_H

#include "cli/cli.h"
#include "proto/keys/key.h"

#define SSH_AGENT_MS 300000 /* the default of --timeout: the agent may ask for a confirmation or a PIN */

/* Checks that the agent has the key, without using it. */
int ssh_agent_check_key(struct cli *c, const struct key_public *key);
/* Returns only a signature that it has verified. */
int ssh_agent_sign(struct cli *c, const struct key_public *key, struct bytes text,
	uint8_t ret_sig[KEY_SIGNATURE_BYTES]);

#endif
