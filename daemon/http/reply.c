/* SPDX-License-Identifier: Apache-2.0 */
/* reply.c: the responses of the HTTP API. Each response closes its connection, so a stream needs no chunked
 * encoding. */
#include <jansson.h>
#include <stdlib.h>

#include "daemon/http/http_private.h"
#include "daemon/sys/metrics.h"
#include "proto/http/response.h"

void reply_put_head(struct buf *out, const struct reply *r, size_t length)
{
	response_put_status(out, r->status, response_reason(r->status), r->type ? r->type : "application/json");
	(void)buf_put_str(out, "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
	if (!r->is_stream)
		(void)buf_printf(out, "Content-Length: %zu\r\n", length);
	(void)buf_put(out, r->fields);
	(void)buf_put_str(out, "Connection: close\r\n\r\n");
}

void reply_send(struct http_conn *take_conn, const struct reply *r, struct bytes body)
{
	struct buf out = BUF_INIT;

	reply_put_head(&out, r, body.len);
	if (!r->is_head)
		(void)buf_put(&out, body);
	http_conn_write(take_conn, buf_bytes(&out));
	buf_deinit(&out);
	metric_inc(M_HTTP_REQUESTS, r->status < 300 ? "ok" : r->status < 500 ? "refused" : "failed");
	http_conn_close(take_conn, HTTP_LINGER_MS);
}

void reply_send_error(struct http_conn *take_conn, unsigned status, struct bytes fields, const char *reason,
	const char *message, const char *hint)
{
	json_t *doc = json_pack("{s:{s:s, s:s, s:s*}}", "error", "reason", reason, "message", message, "hint", hint);
	char *text = json_dumps(doc, JSON_COMPACT);
	struct buf body = BUF_INIT;

	(void)buf_printf(&body, "%s\n", text ? text : "{}"); /* NULL if out of memory */
	reply_send(take_conn, &(struct reply){.status = status, .fields = fields}, buf_bytes(&body));
	buf_deinit(&body);
	free(text);
	json_decref(doc);
}
