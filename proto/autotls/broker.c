/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/broker.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define PATH      "/v1/_acme-challenge"
#define QUOTE_MAX 180

static void fail(struct broker *b, const char *what, const char *why)
{
	b->state = BROKER_FAILED;
	(void)snprintf(b->why, sizeof(b->why), "%s: %s", what, why);
}

void broker_init(struct broker *b, const struct broker_opts *opts)
{
	size_t len = strlen(opts->url);
	struct url url;

	*b = (struct broker){.o = *opts, .cookies = BUF_WITH_MAX(BROKER_COOKIE_BYTES_MAX)};
	while (len && opts->url[len - 1] == '/')
		len--;
	if (len + sizeof(PATH) > sizeof(b->url) || url_parse(bytes_of(opts->url, len), &url) ||
		!text_copy(b->host, sizeof(b->host), url.authority)) {
		fail(b, "the broker", "the URL must start with https://");
		return;
	}
	(void)snprintf(b->url, sizeof(b->url), "%.*s" PATH, (int)len, opts->url);
	peer_auth_init(&b->auth, opts->identity, b->host, opts->rng);
}

void broker_deinit(struct broker *b)
{
	buf_deinit(&b->cookies);
}

static int put_body(const struct broker *b, struct buf *out)
{
	char text[MADDR_TEXT_MAX + 1];
	int err = buf_printf(out, "{\"value\":\"%s\",\"addresses\":[", b->o.value);

	for (size_t i = 0; i < b->o.addr_count && i < BROKER_ADDRS_MAX && !err; i++)
		err = buf_printf(out, "%s\"%s\"", i ? "," : "", maddr_text(&b->o.addrs[i], text));
	return err ? err : buf_put_str(out, "]}");
}

void broker_build_request(struct broker *b, struct https_request *ret)
{
	ret->method = "POST";
	ret->url = b->url;
	(void)peer_auth_put(&b->auth, &ret->fields);
	if (b->cookies.len)
		(void)buf_printf(&ret->fields, "Cookie: %s\r\n", buf_cstr(&b->cookies));
	if (!peer_auth_is_server_verified(&b->auth))
		return;
	(void)buf_put_str(&ret->fields, "Content-Type: application/json\r\n");
	if (*b->o.token)
		(void)buf_printf(&ret->fields, "Forge-Authorization: %s\r\n", b->o.token);
	(void)put_body(b, &ret->body); /* the maximum number of addresses fits */
}

/* Keeps NAME=VALUE of each cookie and ignores its attributes. Cookies last only for this registration. */
static void store_cookies(struct broker *b, const struct http1_head *h)
{
	const struct http1_field *f;

	for (size_t i = 0; (f = http1_field(h, "set-cookie", i)); i++) {
		const uint8_t *end = f->value.len ? memchr(f->value.at, ';', f->value.len) : NULL;
		size_t len = end ? (size_t)(end - f->value.at) : f->value.len;

		if (b->cookies.len + 2 + len <= BROKER_COOKIE_BYTES_MAX - 1) {
			(void)buf_put_str(&b->cookies, b->cookies.len ? "; " : "");
			(void)buf_put(&b->cookies, bytes_of(f->value.at, len));
		}
	}
}

/* Returns the text after `words`, or BYTES_NONE if they do not occur. */
static struct bytes text_after(struct bytes text, const char *words)
{
	size_t len = strlen(words);
	const uint8_t *at = text.len ? memmem(text.at, text.len, words, len) : NULL;

	return at ? bytes_from(text, (size_t)(at - text.at) + len) : BYTES_NONE;
}

static void handle_error(struct broker *b, const struct https_response *a)
{
	struct bytes detail = text_after(a->body, "error testing addresses: "),
		     each = text_after(detail, "all dials failed\n  * ");
	struct buf text = BUF_INIT;
	bool is_dial = detail.len > 0;

	b->retry_after = https_get_retry_after(a->head);
	https_quote_text(&text, each.len ? each : is_dial ? detail : a->body, QUOTE_MAX);
	if (!text.len)
		(void)buf_printf(&text, "HTTP status %u", a->head->status);
	fail(b, is_dial ? "the broker could not dial this node" : "the broker rejected the request", buf_cstr(&text));
	buf_deinit(&text);
}

void broker_handle_response(struct broker *b, const struct https_response *response)
{
	bool was_body_sent = peer_auth_is_server_verified(&b->auth); /* if so, the request included the body */
	int err;

	if (response->why) {
		fail(b, "the broker", response->why);
		return;
	}
	store_cookies(b, response->head);
	err = peer_auth_handle_response(&b->auth, response->head);
	if (err == P2P_ERR_AGAIN)
		return;
	if (err)
		fail(b, "peer ID authentication with the broker failed", err_text(err));
	else if (response->head->status == 200 && was_body_sent)
		b->state = BROKER_DONE;
	else
		handle_error(b, response);
}
