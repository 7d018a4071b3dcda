/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/web.h"

#include <assert.h>
#include <errno.h>
#include <gnutls/gnutls.h>

#include "proto/base/err.h"
#include "proto/multi/ip.h"

static ssize_t pull(gnutls_transport_ptr_t arg, void *to, size_t len)
{
	struct web *w = arg;
	struct bytes piece = bytes_head(w->in, len);

	if (piece.len == 0) {
		gnutls_transport_set_errno(w->session, EAGAIN);
		return -1;
	}
	memcpy(to, piece.at, piece.len);
	w->in = bytes_from(w->in, piece.len);
	return (ssize_t)piece.len;
}

static int pull_timeout(gnutls_transport_ptr_t arg, unsigned ms)
{
	const struct web *w = arg;

	(void)ms; /* no input can arrive during this call */
	return w->in.len > 0;
}

static ssize_t push(gnutls_transport_ptr_t arg, const void *at, size_t len)
{
	(void)buf_put(&((struct web *)arg)->wire, bytes_of(at, len)); /* the buffer has no size limit */
	return (ssize_t)len;
}

static int end_session(struct web *w, int err, const char *why, const char *detail)
{
	if (w->session)
		gnutls_deinit(w->session);
	w->session = NULL;
	w->is_ready = false;
	w->why = why;
	w->detail = detail;
	return err;
}

static int fail(struct web *w, int code)
{
	int level, alert;

	if (code == GNUTLS_E_FATAL_ALERT_RECEIVED || code == GNUTLS_E_WARNING_ALERT_RECEIVED)
		return end_session(
			w, P2P_ERR_REFUSED, "web_alert", gnutls_alert_get_strname(gnutls_alert_get(w->session)));
	alert = gnutls_error_to_alert(code, &level);
	(void)gnutls_alert_send(w->session, GNUTLS_AL_FATAL, (gnutls_alert_description_t)alert);
	if (code == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR)
		return end_session(w, P2P_ERR_SIGNATURE, "web_cert", NULL);
	return end_session(w, P2P_ERR_PROTOCOL, "web_protocol", gnutls_strerror_name(code));
}

static int run_handshake(struct web *w)
{
	int code = gnutls_handshake(w->session);

	if (code == GNUTLS_E_AGAIN)
		return 0;
	if (code != GNUTLS_E_SUCCESS)
		return fail(w, code);
	w->is_ready = true;
	return 0;
}

/* Sets the host that the certificate must match. SNI is sent only for names, because it cannot carry an IP address. */
static int set_expected_host(gnutls_session_t s, const struct web_cert *cert, const char *host)
{
	uint8_t ip[16];
	bool is_ip = ip4_parse(bytes_str(host), ip) || ip6_parse(bytes_str(host), ip);

	if (!cert->trusts_any)
		gnutls_session_set_verify_cert(s, host, 0);
	return is_ip ? 0 : gnutls_server_name_set(s, GNUTLS_NAME_DNS, host, strlen(host));
}

void web_init(struct web *w, struct web_cert *cert, const char *host)
{
	static const gnutls_datum_t http = {(unsigned char *)"http/1.1", 8};
	unsigned flags = GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS | (host ? GNUTLS_CLIENT : GNUTLS_SERVER);
	gnutls_session_t s;

	*w = (struct web){.cert = web_cert_hold(cert)};
	if (gnutls_init(&s, flags) < 0) {
		(void)end_session(w, P2P_ERR_CRYPTO, "web_protocol", NULL); /* web_recv() reports the failure */
		return;
	}
	w->session = s;
	gnutls_transport_set_ptr(s, w);
	gnutls_transport_set_pull_function(s, pull);
	gnutls_transport_set_pull_timeout_function(s, pull_timeout);
	gnutls_transport_set_push_function(s, push);
	gnutls_handshake_set_timeout(s, 0); /* the caller enforces the deadline */
	/* A server's certificate chain can be long, but a client's messages are short. */
	gnutls_handshake_set_max_packet_length(s, host ? WEB_HANDSHAKE_BYTES_MAX : WEB_HELLO_BYTES_MAX);
	if (gnutls_priority_set(s, cert->priority) < 0 ||
		gnutls_credentials_set(s, GNUTLS_CRD_CERTIFICATE, cert->credentials) < 0 ||
		gnutls_alpn_set_protocols(s, &http, 1, 0) < 0 || (host && set_expected_host(s, cert, host) < 0))
		(void)end_session(w, P2P_ERR_CRYPTO, "web_protocol", NULL);
	else if (host)
		(void)run_handshake(w);
}

void web_deinit(struct web *w)
{
	if (w->session)
		gnutls_deinit(w->session);
	web_cert_release(w->cert);
	buf_deinit(&w->wire);
	*w = (struct web){0};
}

/* Decrypts one record into `out`. Returns P2P_ERR_AGAIN if no complete record is available. */
static int read_record(struct web *w, struct buf *out)
{
	uint8_t *to;
	ssize_t n;

	(void)buf_reserve(out, 16384); /* the maximum plaintext of one record */
	to = out->data + out->len;
	n = gnutls_record_recv(w->session, to, out->cap - out->len);
	if (n == GNUTLS_E_AGAIN)
		return P2P_ERR_AGAIN;
	if (n == 0)
		return end_session(w, P2P_ERR_CLOSED, "web_closed", NULL);
	if (n < 0)
		return fail(w, (int)n);
	out->len += (size_t)n;
	return 0;
}

int web_recv(struct web *w, struct bytes in, struct buf *out)
{
	int err = 0;

	if (!w->session)
		return P2P_ERR_CLOSED;
	w->in = in;
	if (!w->is_ready) {
		w->handshake_bytes += (uint32_t)bytes_head(in, WEB_HANDSHAKE_BYTES_MAX).len;
		err = run_handshake(w);
		if (!err && !w->is_ready && w->handshake_bytes > WEB_HANDSHAKE_BYTES_MAX)
			err = end_session(w, P2P_ERR_TOO_LARGE, "web_protocol", "handshake too large");
	}
	while (!err && w->is_ready) {
		size_t left = w->in.len;

		err = read_record(w, out);
		/* A key update consumes input without producing data, so more records may follow. */
		if (err == P2P_ERR_AGAIN && w->in.len > 0 && w->in.len < left)
			err = 0;
	}
	w->in = BYTES_NONE;
	return err == P2P_ERR_AGAIN ? 0 : err;
}

int web_seal(struct web *w, struct bytes plain)
{
	assert(w->is_ready);
	while (plain.len > 0) {
		ssize_t n = gnutls_record_send(w->session, plain.at, plain.len);

		if (n <= 0)
			return fail(w, (int)n);
		plain = bytes_from(plain, (size_t)n);
	}
	return 0;
}

void web_shutdown(struct web *w)
{
	if (!w->is_ready)
		return;
	(void)gnutls_bye(w->session, GNUTLS_SHUT_WR); /* best effort: the connection ends anyway */
	(void)end_session(w, 0, "web_closed", NULL);
}
