/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/mode.h"

#include <strings.h>

#include "proto/base/err.h"

const char *http_mode_name(enum http_mode mode)
{
	static const char *const names[] = {[HTTP_BINARY] = "binary", [HTTP_LINES] = "binary", [HTTP_SSE] = "sse",
		[HTTP_LONG_POLL] = "long-poll", [HTTP_WEBSOCKET] = "websocket"};

	return names[mode];
}

static int parse(struct bytes word, enum http_mode *ret)
{
	static const struct {
		const char *word;
		enum http_mode mode;
	} words[] = {
		{"binary", HTTP_BINARY}, {"stream", HTTP_LINES}, {"sse", HTTP_SSE}, {"event-stream", HTTP_SSE},
		{"eventstream", HTTP_SSE}, {"long-poll", HTTP_LONG_POLL}, {"longpoll", HTTP_LONG_POLL},
		{"poll", HTTP_LONG_POLL}, {"websocket", HTTP_WEBSOCKET}, {"ws", HTTP_WEBSOCKET},
	};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strlen(words[i].word) == word.len &&
			strncasecmp(words[i].word, (const char *)word.at, word.len) == 0) {
			*ret = words[i].mode;
			return 0;
		}
	return P2P_ERR_INVALID;
}

int http_mode_of(const struct request *r, enum http_mode *ret)
{
	static const char *const names[] = {"mode", "transport"};
	char word[16];
	const struct http1_field *f = http1_field(&r->head, "x-connect-mode", 0);

	if (!f)
		f = http1_field(&r->head, "x-commucat-connect-mode", 0);
	for (int i = 0; i < 2; i++)
		if (request_has(r, names[i]))
			return request_value(r, names[i], word, sizeof(word)) ? P2P_ERR_INVALID
									      : parse(bytes_str(word), ret);
	if (f)
		return parse(f->value, ret);
	*ret = request_lists(r, "upgrade", "websocket")		? HTTP_WEBSOCKET
	       : request_lists(r, "accept", "text/event-stream") ? HTTP_SSE
								 : HTTP_BINARY;
	return 0;
}
