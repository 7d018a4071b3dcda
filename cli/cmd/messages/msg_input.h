/* SPDX-License-Identifier: Apache-2.0 */
/* msg_input.h: what a handler gets for one attempt: its standard input, its environment and its file. */
#ifndef P2POS_CLI_CMD_MSG_INPUT_H
#define P2POS_CLI_CMD_MSG_INPUT_H

#include "cli/messages/private_copy.h"
#include "cli/messages/verifier.h"
#include "proto/view/message.h"

/* The caller sets `verifier` and the callback in `copy`, which also runs while a file is hashed. The rest is zero. */
struct msg_input {
	const struct verifier *verifier; /* NULL: p2posd is trusted; otherwise only the verified command counts */
	struct private_copy copy;
	struct buf body;
	char file_path[PATH_MAX + FILE_STORED_MAX + 2]; /* empty if there is no verified file */
};

/* Sets `body` and the variables P2POS_MSG_*. Returns NULL, or the reason why the handler cannot run. */
const char *msg_input_prepare(
	struct msg_input *in, const struct view_message *m, const struct view_attachment *file, unsigned attempt);
void msg_input_deinit(struct msg_input *in);

#endif
