/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/session.h"

#include <assert.h>
#include <errno.h>
#include <gnutls/gnutls.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

#define ALERT_NO_ALPN     120
#define CONTENT_BYTES_MIN 511 /* GnuTLS lets no peer ask for smaller records */

/*   dialer:    start ──► shaking ──► ready
 *   listener:  shaking ────────────► ready       ready ──► ended       any ──► dead   */
enum state {
	STATE_START,   /* a dialer that has not sent its hello */
	STATE_SHAKING, /* nothing is known of the peer, or not all of it */
	STATE_READY,   /* the peer's certificate is accepted and its Finished was right */
	STATE_ENDED,   /* we have said goodbye: nothing is sealed any more, the peer may go on */
	STATE_DEAD,    /* something failed; `why` says what */
};

static const gnutls_datum_t protocols[] = {
	{(unsigned char *)"/yamux/1.0.0", 12},
	{(unsigned char *)"libp2p", 6},
};

/* ---- What GnuTLS calls ---- */

static ssize_t pull(gnutls_transport_ptr_t arg, void *to, size_t len)
{
	struct tls *t = arg;
	struct bytes piece = bytes_head(t->in, len);

	if (piece.len == 0) {
		gnutls_transport_set_errno(t->session, EAGAIN);
		return -1;
	}
	memcpy(to, piece.at, piece.len);
	t->in = bytes_from(t->in, piece.len);
	return (ssize_t)piece.len;
}

static int pull_timeout(gnutls_transport_ptr_t arg, unsigned ms)
{
	const struct tls *t = arg;

	(void)ms; /* nothing comes while we are called */
	return t->in.len > 0;
}

static ssize_t push(gnutls_transport_ptr_t arg, const void *at, size_t len)
{
	struct tls *t = arg;

	if (!t->out || buf_put(t->out, bytes_of(at, len))) {
		t->is_out_full = true;
		gnutls_transport_set_errno(t->session, EIO);
		return -1;
	}
	return (ssize_t)len;
}

/* A message of the handshake, before GnuTLS looks at it. */
static int on_message(gnutls_session_t session, unsigned type, unsigned when, unsigned incoming,
	const gnutls_datum_t *message)
{
	struct tls *t = gnutls_session_get_ptr(session);

	(void)when;
	return tls_peer_look(
		&t->peer, session, type, incoming, bytes_of(message->data, message->size));
}

static int on_verify(gnutls_session_t session)
{
	const struct tls *t = gnutls_session_get_ptr(session);

	return tls_peer_confirm(&t->peer, session);
}

/* Those for content are ours to use. */
static int on_secrets(
	gnutls_session_t session, gnutls_record_encryption_level_t level, const void *from, const void *to, size_t len)
{
	struct tls *t = gnutls_session_get_ptr(session);
	enum aead cipher = tls_peer_cipher(session);

	if (level != GNUTLS_ENCRYPTION_LEVEL_APPLICATION)
		return 0;
	if ((from && tls_way_begin(&t->from, cipher, bytes_of(from, len))) || (to && tls_way_begin(&t->to, cipher, bytes_of(to, len))))
		return GNUTLS_E_INTERNAL_ERROR;
	return 0;
}

/* ---- Failing ---- */

/* A short record that is no content. */
static int say(struct tls *t, enum tls_type type, struct bytes what, struct buf *out)
{
	uint8_t *record = buf_grow(out, TLS_HEADER_BYTES + what.len + TLS_BEHIND_BYTES);
	int err;

	if (!record)
		return P2P_ERR_TOO_LARGE;
	memcpy(record + TLS_HEADER_BYTES, what.at, what.len);
	err = tls_way_seal(&t->to, type, record, what.len);
	if (err)
		buf_truncate(out, (size_t)(record - out->data));
	return err;
}

/* Ends it; what GnuTLS held is freed at once. */
static int die(struct tls *t, int err, const char *why, const char *detail)
{
	if (t->session)
		gnutls_deinit(t->session);
	t->session = NULL;
	mem_wipe(&t->from, sizeof(t->from));
	mem_wipe(&t->to, sizeof(t->to));
	t->in = BYTES_NONE;
	t->out = NULL;
	t->state = STATE_DEAD;
	t->why = why;
	t->detail = detail;
	return err;
}

/* Ends it and tells the peer, if that can still be told. */
static int die_loudly(struct tls *t, uint8_t alert, int err, const char *why, const char *detail)
{
	t->alert = alert;
	t->alert_is_ours = true;
	if (t->session)
		(void)gnutls_alert_send(t->session, GNUTLS_AL_FATAL, (gnutls_alert_description_t)alert);
	else if (t->state == STATE_READY && t->out)
		(void)say(t, TLS_ALERT, bytes_of((uint8_t[]){GNUTLS_AL_FATAL, alert}, 2), t->out);
	return die(t, err, why, detail);
}

static int die_alerted(struct tls *t, gnutls_alert_description_t alert)
{
	t->alert = (uint8_t)alert;
	return die(t, P2P_ERR_REFUSED, "tls_alert_received", gnutls_alert_get_strname(alert));
}

/* A call of GnuTLS failed. */
static int fail(struct tls *t, int code)
{
	const char *why, *detail = gnutls_strerror_name(code);
	int err, level, alert;

	if (code == GNUTLS_E_FATAL_ALERT_RECEIVED || code == GNUTLS_E_WARNING_ALERT_RECEIVED)
		return die_alerted(t, gnutls_alert_get(t->session));
	if (t->is_out_full)
		return die(t, P2P_ERR_TOO_LARGE, "tls_output", NULL);
	if (t->peer.refusal)
		return die_loudly(t, t->peer.verdict.alert, t->peer.refusal, t->peer.verdict.why, NULL);
	err = tls_peer_failure(code, &why);
	alert = gnutls_error_to_alert(code, &level);
	return die_loudly(t, (uint8_t)alert, err, why, detail);
}

static int fail_protocol(struct tls *t, const char *detail)
{
	return die(t, P2P_ERR_PROTOCOL, "tls_protocol", detail);
}

/* ---- Beginning and end ---- */

static int set_up(struct tls *t)
{
	unsigned side = tls_peer_flags(t->opts.initiator);
	gnutls_session_t s;
	unsigned skip = t->opts.offers_no_muxer;

	if (gnutls_init(&s, side | GNUTLS_NONBLOCK) < 0)
		return P2P_ERR_CRYPTO;
	t->session = s;
	gnutls_session_set_ptr(s, t);
	gnutls_transport_set_ptr(s, t);
	gnutls_transport_set_pull_function(s, pull);
	gnutls_transport_set_pull_timeout_function(s, pull_timeout);
	gnutls_transport_set_push_function(s, push);
	gnutls_handshake_set_hook_function(s, GNUTLS_HANDSHAKE_ANY, GNUTLS_HOOK_PRE, on_message);
	gnutls_session_set_verify_function(s, on_verify);
	gnutls_handshake_set_secret_function(s, on_secrets);
	if (tls_peer_prepare(s, t->opts.own, t->opts.initiator) ||
		gnutls_alpn_set_protocols(s, protocols + skip, 2 - skip,
			t->opts.initiator ? 0 : GNUTLS_ALPN_MANDATORY) < 0)
		return P2P_ERR_CRYPTO;
	return 0;
}

void tls_init(struct tls *t, const struct tls_opts *opts)
{
	*t = (struct tls){.opts = *opts};
	t->peer.own = opts->own;
	t->peer.judge = (struct tls_judge){opts->now, opts->expected, opts->initiator, opts->own->known};
	t->state = opts->initiator ? STATE_START : STATE_SHAKING;
	if (set_up(t))
		(void)die(t, P2P_ERR_CRYPTO, "tls_internal", NULL); /* each verb will say so */
}

void tls_deinit(struct tls *t)
{
	if (t->session)
		gnutls_deinit(t->session);
	mem_wipe(t, sizeof(*t));
}

/* ---- The handshake ---- */

/* What was agreed to be spoken inside. Nothing at all counts as "libp2p", where the muxer is agreed
 * by name: go tolerates that on TCP, too (tcp-stack.md 5.3). */
static int read_alpn(struct tls *t)
{
	gnutls_datum_t got = {NULL, 0};
	struct bytes name;

	(void)gnutls_alpn_get_selected_protocol(t->session, &got); /* fails when there is none */
	name = bytes_of(got.data, got.size);
	t->proof.speaks_yamux =
		!t->opts.offers_no_muxer && bytes_eq(name, BYTES_LIT("/yamux/1.0.0"));
	if (t->proof.speaks_yamux || name.len == 0 || bytes_eq(name, BYTES_LIT("libp2p")))
		return 0;
	return die_loudly(t, ALERT_NO_ALPN, P2P_ERR_UNSUPPORTED, "tls_alpn", NULL);
}

static ssize_t discard(gnutls_transport_ptr_t arg, const void *at, size_t len)
{
	(void)arg;
	(void)at;
	return (ssize_t)len;
}

/* A peer may have asked for small records, and GnuTLS tells of that in one way alone: by how much it takes for one. That
 * record goes nowhere, so its nonce is still unused. */
static ssize_t content_max(gnutls_session_t session)
{
	uint8_t zeros[TLS_CONTENT_BYTES_MAX] = {0};

	gnutls_transport_set_push_function(session, discard);
	return gnutls_record_send(session, zeros, sizeof(zeros));
}

/* GnuTLS has done its part, and nothing has left under the keys for content: it sends no tickets. */
static int take_over(struct tls *t)
{
	ssize_t most = content_max(t->session);

	if (!t->from.secret_len || !t->to.secret_len || most < CONTENT_BYTES_MIN)
		return die(t, P2P_ERR_CRYPTO, "tls_internal", NULL);
	t->content_max = (uint16_t)most;
	gnutls_deinit(t->session);
	t->session = NULL;
	t->state = STATE_READY;
	return 0;
}

/* As far as the bytes go. */
static int shake(struct tls *t, struct buf *out)
{
	int code, err = 0;

	assert(t->session && !t->out);
	t->out = out;
	code = gnutls_handshake(t->session);
	if (code == GNUTLS_E_SUCCESS) {
		t->proof.key = t->peer.verdict.key;
		t->proof.peer = t->peer.verdict.peer;
		err = read_alpn(t);
	} else if (code != GNUTLS_E_AGAIN || t->is_out_full) {
		err = fail(t, code);
	}
	if (!err && code == GNUTLS_E_SUCCESS)
		err = take_over(t);
	t->out = NULL;
	return err;
}

int tls_begin(struct tls *t, struct buf *out)
{
	if (t->state == STATE_DEAD)
		return P2P_ERR_CRYPTO; /* tls_init() has failed */
	assert(t->state == STATE_START);
	t->state = STATE_SHAKING;
	return shake(t, out);
}

static bool may_come(const struct tls *t, uint8_t type)
{
	switch (type) {
	case TLS_CHANGE_CIPHER:
	case TLS_ALERT:
	case TLS_HANDSHAKE: return t->state == STATE_SHAKING;
	case TLS_APPLICATION: return t->handshake_bytes > 0 || t->opts.initiator;
	default: /* the type is the peer's */ return false;
	}
}

int tls_message_len(struct tls *t, struct bytes in, size_t *ret_len)
{
	bool is_sealed;
	size_t body;

	if (t->state == STATE_DEAD)
		return P2P_ERR_CLOSED;
	if (in.len > 0 && !may_come(t, in.at[0]))
		return fail_protocol(t, "unexpected record type");
	if (in.len < TLS_HEADER_BYTES) {
		*ret_len = TLS_HEADER_BYTES;
		return 0;
	}
	body = (size_t)in.at[3] << 8 | in.at[4];
	is_sealed = in.at[0] == TLS_APPLICATION;
	if (in.at[1] != 3 || body > TLS_BODY_BYTES_MAX ||
		body < (is_sealed ? TLS_TAG_BYTES + 1 : 1))
		return fail_protocol(t, "invalid record version or size");
	*ret_len = TLS_HEADER_BYTES + body;
	return 0;
}

int tls_handshake(struct tls *t, struct bytes record, struct buf *out)
{
	int err;

	if (t->state == STATE_DEAD)
		return P2P_ERR_CLOSED;
	assert(t->state == STATE_SHAKING);
	t->handshake_bytes += (uint32_t)record.len;
	if (t->handshake_bytes > TLS_HANDSHAKE_BYTES_MAX)
		return fail_protocol(t, "handshake too large");
	t->in = record;
	err = shake(t, out);
	/* The change of keys is between records: one that is not read to its end hides something.
	 */
	if (!err && t->in.len > 0)
		err = fail_protocol(t, "extra data after a record");
	t->in = BYTES_NONE;
	return err;
}

bool tls_is_ready(const struct tls *t)
{
	return t->state == STATE_READY || t->state == STATE_ENDED;
}

bool tls_is_accepted(const struct tls *t)
{
	return tls_is_ready(t) && (!t->opts.initiator || t->is_heard);
}

/* ---- Content ---- */

static int fail_to_seal(struct tls *t)
{
	return die(t, P2P_ERR_CRYPTO, "tls_internal", NULL);
}

int tls_begin_record(struct tls *t, struct buf *out, size_t *ret_begin)
{
	if (t->state != STATE_READY)
		return P2P_ERR_CLOSED;
	if (t->owes_keys || t->to.count >= TLS_RECORDS_MAX) {
		if (say(t, TLS_HANDSHAKE, BYTES_LIT(TLS_NEW_KEYS), out) || tls_way_renew(&t->to))
			return fail_to_seal(t);
		t->owes_keys = false;
	}
	*ret_begin = out->len;
	return buf_grow(out, TLS_HEADER_BYTES) ? 0 : fail_to_seal(t);
}

int tls_end_record(struct tls *t, struct buf *out, size_t begin)
{
	size_t len = out->len - begin - TLS_HEADER_BYTES;

	assert(t->state == STATE_READY && len > 0 && len <= t->content_max);
	if (buf_grow(out, TLS_BEHIND_BYTES) && !tls_way_seal(&t->to, TLS_APPLICATION, out->data + begin, len))
		return 0;
	buf_truncate(out, begin);
	return fail_to_seal(t);
}

int tls_seal(struct tls *t, struct bytes plain, struct buf *out)
{
	int err = 0;

	if (t->state != STATE_READY)
		return P2P_ERR_CLOSED;
	assert(plain.len > 0);
	if (buf_reserve(out, TLS_SEALED_BYTES_MAX(plain.len)))
		return P2P_ERR_TOO_LARGE;
	while (!err && plain.len > 0) {
		struct bytes piece = bytes_head(plain, t->content_max);
		size_t begin;

		plain = bytes_from(plain, piece.len);
		err = tls_begin_record(t, out, &begin);
		if (!err) {
			(void)buf_put(out, piece); /* there is room */
			err = tls_end_record(t, out, begin);
		}
	}
	return err;
}

static int unexpected(struct tls *t, const char *detail)
{
	return die_loudly(t, GNUTLS_A_UNEXPECTED_MESSAGE, P2P_ERR_PROTOCOL, "tls_protocol", detail);
}

static int take_later(struct tls *t, struct bytes message)
{
	enum tls_later_news news = tls_later_read(&t->later, message);

	if (news == TLS_LATER_FAULT)
		return unexpected(t, "unexpected TLS message after the handshake");
	t->owes_keys |= news == TLS_LATER_KEYS_BOTH;
	return news != TLS_LATER_NOTHING && tls_way_renew(&t->from) ? fail_to_seal(t) : 0;
}

/* What a record holds. Only content is left to the caller. */
static int take(struct tls *t, uint8_t type, struct bytes what)
{
	if (what.len > TLS_CONTENT_BYTES_MAX)
		return die_loudly(t, GNUTLS_A_RECORD_OVERFLOW, P2P_ERR_PROTOCOL, "tls_protocol", "record too long");
	if (type == TLS_HANDSHAKE && what.len > 0)
		return take_later(t, what);
	if (type == TLS_ALERT && what.len == 2)
		return what.at[1] == GNUTLS_A_CLOSE_NOTIFY ? die(t, P2P_ERR_CLOSED, "tls_closed", NULL)
							   : die_alerted(t, (gnutls_alert_description_t)what.at[1]);
	if (type != TLS_APPLICATION || tls_later_is_cut(&t->later))
		return unexpected(t, "unexpected record type");
	return 0;
}

int tls_open(struct tls *t, struct bytes record, uint8_t *to, struct buf *out, size_t *ret_len)
{
	uint8_t type = 0;
	size_t len = 0;
	int err;

	if (!tls_is_ready(t))
		return P2P_ERR_CLOSED;
	t->out = out;
	if (tls_way_open(&t->from, record, to, &type, &len))
		err = die_loudly(t, GNUTLS_A_BAD_RECORD_MAC, P2P_ERR_CRYPTO, "tls_decrypt", NULL);
	else
		err = take(t, type, bytes_of(to, len));
	if (type != TLS_APPLICATION)
		len = 0;
	if (!err && len == 0 && t->empties++ == TLS_EMPTY_IN_A_ROW_MAX)
		err = die_loudly(t, GNUTLS_A_UNEXPECTED_MESSAGE, P2P_ERR_PROTOCOL, "tls_empty", NULL);
	t->out = NULL;
	if (err)
		return err;
	if (len > 0) {
		t->empties = 0;
		t->is_heard = true;
	}
	*ret_len = len;
	return 0;
}

void tls_bye(struct tls *t, struct buf *out)
{
	if (t->state != STATE_READY)
		return;
	/* Best effort: the connection ends anyway. */
	(void)say(t, TLS_ALERT, bytes_of((uint8_t[]){GNUTLS_AL_WARNING, GNUTLS_A_CLOSE_NOTIFY}, 2), out);
	t->state = STATE_ENDED;
}
