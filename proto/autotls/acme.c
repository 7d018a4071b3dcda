/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/acme.h"

#include <stdio.h>

#include "proto/base/text.h"
#include "proto/http/url.h"
#include "proto/multi/multibase.h"
#include "proto/p2pos/json.h"
#include "proto/tls/web_cert.h"

#define QUOTE_MAX 160

static const struct json_limits limits = {64 * 1024, 1024, 8192};

/* ---- errors ---- */

static void fail(struct acme *a, const char *why)
{
	static const char *const steps[] = {
		[ACME_DIRECTORY] = "fetching the ACME directory",
		[ACME_NONCE] = "fetching an ACME nonce",
		[ACME_ACCOUNT] = "creating the ACME account",
		[ACME_ORDER] = "creating the ACME order",
		[ACME_AUTHORIZATION] = "fetching the DNS challenge",
		[ACME_RESPONSE] = "validating the DNS challenge",
		[ACME_VALIDATION] = "validating the DNS challenge",
		[ACME_FINALIZATION] = "submitting the certificate request",
		[ACME_ISSUE] = "waiting for the certificate to be issued",
		[ACME_DOWNLOAD] = "downloading the certificate",
	};

	a->state = ACME_FAILED;
	(void)snprintf(a->why, sizeof(a->why), "%s: %s", steps[a->step], why);
}

/* Fails with the text of an ACME problem document, such as "rateLimited: too many certificates already issued". */
static void fail_quoting(struct acme *a, const json_t *problem, const char *otherwise)
{
	struct buf text = BUF_INIT;
	struct bytes type = BYTES_NONE, detail = BYTES_NONE;
	const uint8_t *colon;

	if (json_is_object(problem)) {
		(void)message_text(problem, "type", limits.string_max, &type);
		(void)message_text(problem, "detail", limits.string_max, &detail);
	}
	colon = type.len ? memrchr(type.at, ':', type.len) : NULL;
	if (colon)
		type = bytes_from(type, (size_t)(colon + 1 - type.at));
	https_quote_text(&text, type, QUOTE_MAX / 4);
	if (text.len && detail.len)
		(void)buf_put_str(&text, ": ");
	https_quote_text(&text, detail, QUOTE_MAX);
	fail(a, text.len ? buf_cstr(&text) : otherwise);
	buf_deinit(&text);
}

static void fail_by_status(struct acme *a, unsigned status, const json_t *problem)
{
	char text[32];

	(void)snprintf(text, sizeof(text), "HTTP status %u", status);
	fail_quoting(a, problem, text);
}

/* ---- responses ---- */

static void begin_step(struct acme *a, enum acme_step step)
{
	a->step = step;
	a->state = ACME_REQUESTING;
}

static bool store_url(struct acme *a, enum acme_url which, struct bytes text)
{
	struct url url;

	if (!text.len || text.len >= ACME_URL_SIZE || url_parse(text, &url))
		return false;
	(void)text_copy(a->url[which], ACME_URL_SIZE, text);
	return true;
}

static bool read_url(struct acme *a, enum acme_url which, const json_t *o, const char *key)
{
	struct bytes text;

	if (message_text(o, key, ACME_URL_SIZE - 1, &text) == 0 && store_url(a, which, text))
		return true;
	fail(a, "the response lacks a required URL");
	return false;
}

static bool read_location(struct acme *a, enum acme_url which, const struct http1_head *h)
{
	const struct http1_field *f = http1_field(h, "location", 0);

	if (f && store_url(a, which, f->value))
		return true;
	fail(a, "the response lacks a required URL");
	return false;
}

static bool is_status(const json_t *o, const char *word)
{
	struct bytes status;

	return message_text(o, "status", 64, &status) == 0 && bytes_eq(status, bytes_str(word));
}

static void handle_directory(struct acme *a, const struct http1_head *h, const json_t *o)
{
	(void)h;
	if (read_url(a, ACME_URL_NEW_NONCE, o, "newNonce") && read_url(a, ACME_URL_NEW_ACCOUNT, o, "newAccount") &&
		read_url(a, ACME_URL_NEW_ORDER, o, "newOrder"))
		begin_step(a, ACME_NONCE);
}

static void handle_account(struct acme *a, const struct http1_head *h, const json_t *o)
{
	(void)o;
	if (read_location(a, ACME_URL_ACCOUNT, h))
		begin_step(a, ACME_ORDER);
}

static void handle_order(struct acme *a, const struct http1_head *h, const json_t *o)
{
	const json_t *first = json_array_get(json_object_get(o, "authorizations"), 0);

	if (!read_location(a, ACME_URL_ORDER, h) || !read_url(a, ACME_URL_FINALIZE, o, "finalize"))
		return;
	if (json_is_string(first) && store_url(a, ACME_URL_AUTHORIZATION, bytes_str(json_string_value(first))))
		begin_step(a, ACME_AUTHORIZATION);
	else
		fail(a, "the response lacks a required URL");
}

/* Returns the dns-01 challenge, or NULL if it is not offered. */
static const json_t *find_dns_challenge(const json_t *authorization)
{
	const json_t *all = json_object_get(authorization, "challenges"), *c;
	struct bytes type;
	size_t i;

	json_array_foreach(all, i, c)
		if (json_is_object(c) && message_text(c, "type", 64, &type) == 0 && bytes_eq(type, BYTES_LIT("dns-01")))
			return c;
	return NULL;
}

static void handle_authorization(struct acme *a, const struct http1_head *h, const json_t *o)
{
	const json_t *challenge = find_dns_challenge(o);
	char thumbprint[JWS_HASH_SIZE];
	struct bytes token;

	(void)h;
	if (is_status(o, "valid")) { /* the CA still has a valid authorization for the name */
		begin_step(a, ACME_FINALIZATION);
		return;
	}
	if (!challenge || message_text(challenge, "token", 256, &token) || !token.len) {
		fail(a, "the CA does not offer the dns-01 challenge");
		return;
	}
	if (!read_url(a, ACME_URL_CHALLENGE, challenge, "url"))
		return;
	if (jws_thumbprint(a->o.account, thumbprint)) {
		fail(a, "the account key is invalid");
		return;
	}
	jws_dns01(token, thumbprint, a->value);
	a->state = ACME_CHALLENGED;
}

static void begin_polling(struct acme *a, enum acme_step step, mono_t now)
{
	a->poll_ms = ACME_POLL_MS;
	a->give_up = mono_add_ms(now, ACME_POLL_MS_MAX);
	begin_step(a, step);
}

/* Schedules the next poll, because the CA has not finished yet. */
static void schedule_poll(struct acme *a, const struct http1_head *h, mono_t now)
{
	int64_t ms = https_get_retry_after(h) * 1000;

	if (ms < a->poll_ms)
		ms = a->poll_ms;
	a->poll_ms *= 2;
	a->until = mono_add_ms(now, ms);
	if (mono_before(a->give_up, a->until))
		fail(a, "the CA did not finish within three minutes");
	else
		a->state = ACME_WAITING;
}

static void handle_validation(struct acme *a, const struct http1_head *h, const json_t *o, mono_t now)
{
	const json_t *challenge = find_dns_challenge(o);

	if (is_status(o, "valid"))
		begin_step(a, ACME_FINALIZATION);
	else if (is_status(o, "pending") || is_status(o, "processing"))
		schedule_poll(a, h, now);
	else
		fail_quoting(a, json_object_get(challenge, "error"), "the CA rejected the TXT record");
}

static void handle_issue(struct acme *a, const struct http1_head *h, const json_t *o, mono_t now)
{
	if (is_status(o, "valid")) {
		if (read_url(a, ACME_URL_CERTIFICATE, o, "certificate"))
			begin_step(a, ACME_DOWNLOAD);
	} else if (is_status(o, "processing") || is_status(o, "ready")) {
		schedule_poll(a, h, now);
	} else {
		fail_quoting(a, json_object_get(o, "error"), "the CA rejected the request");
	}
}

static void handle_chain(struct acme *a, struct bytes pem)
{
	buf_reset(&a->chain);
	if (buf_put(&a->chain, pem) || !pem.len)
		fail(a, "the response is empty");
	else
		a->state = ACME_DONE;
}

static void handle_json(struct acme *a, const struct http1_head *h, const json_t *o, mono_t now)
{
	switch (a->step) {
	case ACME_DIRECTORY: handle_directory(a, h, o); break;
	case ACME_ACCOUNT: handle_account(a, h, o); break;
	case ACME_ORDER: handle_order(a, h, o); break;
	case ACME_AUTHORIZATION: handle_authorization(a, h, o); break;
	case ACME_RESPONSE: begin_polling(a, ACME_VALIDATION, now); break;
	case ACME_VALIDATION: handle_validation(a, h, o, now); break;
	case ACME_FINALIZATION:
		begin_polling(a, ACME_ISSUE, now);
		handle_issue(a, h, o, now);
		break;
	case ACME_ISSUE: handle_issue(a, h, o, now); break;
	case ACME_NONCE:
	case ACME_DOWNLOAD: break; /* these responses have no JSON body */
	}
}

/* Each response carries the nonce for the next request. */
static void store_nonce(struct acme *a, const struct http1_head *h)
{
	const struct http1_field *f = http1_field(h, "replay-nonce", 0);

	a->nonce[0] = '\0';
	if (f && f->value.len < sizeof(a->nonce))
		(void)text_copy(a->nonce, sizeof(a->nonce), f->value);
}

static bool is_bad_nonce(const json_t *problem)
{
	struct bytes type;

	return json_is_object(problem) && message_text(problem, "type", 256, &type) == 0 &&
	       bytes_eq(type, BYTES_LIT("urn:ietf:params:acme:error:badNonce"));
}

static void handle_error(struct acme *a, const struct https_response *response)
{
	json_t *problem = NULL;

	(void)message_load(response->body, &limits, &problem); /* an error without a JSON body is also valid */
	if (is_bad_nonce(problem) && a->nonce[0] && ++a->nonces < ACME_NONCES_MAX) {
		json_decref(problem);
		return; /* repeat the request with the new nonce */
	}
	a->retry_after = https_get_retry_after(response->head);
	fail_by_status(a, response->head->status, problem);
	json_decref(problem);
}

void acme_handle_response(struct acme *a, const struct https_response *response, mono_t now)
{
	json_t *o;

	if (response->why) {
		fail(a, response->why);
		return;
	}
	store_nonce(a, response->head);
	if (response->head->status < 200 || response->head->status > 299) {
		handle_error(a, response);
		return;
	}
	a->nonces = 0;
	if (a->step == ACME_DOWNLOAD) {
		handle_chain(a, response->body);
	} else if (a->step == ACME_NONCE) {
		if (a->nonce[0])
			begin_step(a, ACME_ACCOUNT);
		else
			fail(a, "the response is empty");
	} else if (message_load(response->body, &limits, &o)) {
		fail(a, "the response is not the expected JSON");
	} else {
		handle_json(a, response->head, o, now);
		json_decref(o);
	}
}

void acme_tick(struct acme *a)
{
	if (a->state == ACME_WAITING)
		a->state = ACME_REQUESTING;
}

void acme_published(struct acme *a)
{
	if (a->state == ACME_CHALLENGED)
		begin_step(a, ACME_RESPONSE);
}

/* ---- requests ---- */

static int put_account(const struct acme *a, struct buf *out)
{
	struct buf contact = BUF_WITH_MAX(512);
	int err = buf_put_str(out, "{\"termsOfServiceAgreed\":true");

	if (!err && *a->o.email) {
		(void)buf_printf(&contact, "mailto:%s", a->o.email);
		err = buf_put_str(out, ",\"contact\":[");
		if (!err)
			err = message_put_string(out, buf_bytes(&contact));
		if (!err)
			err = buf_put_str(out, "]");
	}
	buf_deinit(&contact);
	return err ? err : buf_put_str(out, "}");
}

static int put_csr(const struct acme *a, struct buf *out)
{
	struct buf der = BUF_WITH_MAX(ES256_CSR_BYTES_MAX);
	int err = es256_request(a->o.key, a->o.name, &der);

	if (!err)
		err = buf_put_str(out, "{\"csr\":\"");
	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64URL, buf_bytes(&der), out);
	buf_deinit(&der);
	return err ? err : buf_put_str(out, "\"}");
}

/* An empty payload makes the request a POST-as-GET. */
static int put_payload(const struct acme *a, struct buf *out)
{
	switch (a->step) {
	case ACME_ACCOUNT: return put_account(a, out);
	case ACME_ORDER:
		return buf_printf(out, "{\"identifiers\":[{\"type\":\"dns\",\"value\":\"%s\"}]}", a->o.name);
	case ACME_RESPONSE: return buf_put_str(out, "{}");
	case ACME_FINALIZATION: return put_csr(a, out);
	case ACME_DIRECTORY:
	case ACME_NONCE:
	case ACME_AUTHORIZATION:
	case ACME_VALIDATION:
	case ACME_ISSUE:
	case ACME_DOWNLOAD: break;
	}
	return 0;
}

void acme_build_request(struct acme *a, struct https_request *ret)
{
	static const enum acme_url urls[] = {
		[ACME_DIRECTORY] = ACME_URL_DIRECTORY,
		[ACME_NONCE] = ACME_URL_NEW_NONCE,
		[ACME_ACCOUNT] = ACME_URL_NEW_ACCOUNT,
		[ACME_ORDER] = ACME_URL_NEW_ORDER,
		[ACME_AUTHORIZATION] = ACME_URL_AUTHORIZATION,
		[ACME_RESPONSE] = ACME_URL_CHALLENGE,
		[ACME_VALIDATION] = ACME_URL_AUTHORIZATION,
		[ACME_FINALIZATION] = ACME_URL_FINALIZE,
		[ACME_ISSUE] = ACME_URL_ORDER,
		[ACME_DOWNLOAD] = ACME_URL_CERTIFICATE,
	};
	struct buf payload = BUF_WITH_MAX(HTTPS_BODY_BYTES_MAX / 2);
	struct jws j = {a->o.account, a->url[urls[a->step]], a->nonce,
		a->step == ACME_ACCOUNT ? NULL : a->url[ACME_URL_ACCOUNT]};

	ret->url = j.url;
	ret->method = a->step == ACME_DIRECTORY ? "GET" : a->step == ACME_NONCE ? "HEAD" : "POST";
	if (a->step > ACME_NONCE) {
		(void)buf_put_str(&ret->fields, "Content-Type: application/jose+json\r\n");
		if (a->step == ACME_DOWNLOAD)
			(void)buf_put_str(&ret->fields, "Accept: application/pem-certificate-chain\r\n");
		if (put_payload(a, &payload) || jws_sign(&j, buf_bytes(&payload), &ret->body))
			buf_reset(&ret->body); /* the server rejects the empty body, which fails this step */
	}
	buf_deinit(&payload);
}

void acme_init(struct acme *a, const struct acme_opts *opts)
{
	*a = (struct acme){.o = *opts, .chain = BUF_WITH_MAX(WEB_PEM_BYTES_MAX)};
	if (!store_url(a, ACME_URL_DIRECTORY, bytes_str(opts->directory)))
		fail(a, "the URL must start with https://");
}

void acme_deinit(struct acme *a)
{
	buf_deinit(&a->chain);
}
