/* SPDX-License-Identifier: Apache-2.0 */
/* web.h: builds simulated HTTP responses for the tests in this folder. */
#ifndef P2POS_TESTS_AUTOTLS_WEB_H
#define P2POS_TESTS_AUTOTLS_WEB_H

#include <stdio.h>

#include "proto/autotls/https.h"
#include "tests/lib/p2ptest.h"

struct response_storage {
	char text[8192];
	struct http1_head head;
	struct https_response answer;
};

/* `status_and_fields` is "200 OK\r\nX: y". */
static inline const struct https_response *make_response(struct response_storage *s, const char *status_and_fields, const char *body)
{
	(void)snprintf(s->text, sizeof(s->text), "HTTP/1.1 %s\r\n\r\n", status_and_fields);
	assert_ok(http1_response_head(bytes_str(s->text), &s->head));
	s->answer = (struct https_response){.head = &s->head, .body = bytes_str(body)};
	return &s->answer;
}

#endif
