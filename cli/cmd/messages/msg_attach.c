/* SPDX-License-Identifier: Apache-2.0 */
/* msg_attach.c: offers the file of `msg send --file` to the recipients of its command. */
#include "cli/cmd/messages/msg.h"
#include "cli/messages/file_upload.h"
#include "cli/reply.h"
#include "cli/rpc.h"

int msg_offer_file(
	struct cli *c, struct file_upload *file, json_t *to, json_t *life_s, const volatile sig_atomic_t *caught_signal)
{
	json_t *r;
	struct view_error error;
	struct view_sent sent;
	int code = reply_require(c, "msg.receivers", json_pack("{s:O}", "to", to));

	if (!code)
		code = file_upload_next(c, cli_value(c, "file"), cli_value(c, "name"), file);
	if (code)
		return code;
	json_object_update_new(file->params, json_pack("{s:O, s:O*}", "to", to, "life_s", life_s));
	code = rpc_call(c, "file.send", json_incref(file->params), FILE_UPLOAD_KEEP_MS, &r);
	if (code)
		return code;
	/* A recipient that did not get the offer reports that as the command's failure. */
	if (*caught_signal && view_decode_sent(r, &sent, &error) == 0)
		json_decref(reply_try(c, "file.cancel",
			json_pack("{s:s}", "id", view_read_sent_id(json_array_get(sent.messages, 0)))));
	json_decref(r);
	return 0;
}
