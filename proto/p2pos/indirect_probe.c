/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/indirect_probe.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/cluster_id.h"
#include "proto/p2pos/json.h"

#define SIGNED_TEXT_MAX 320
_Static_assert(SIGNED_TEXT_MAX >= sizeof("p2pos/ask-through") + CLUSTER_ID_SIZE + 2 * PEER_ID_TEXT_SIZE +
					  (INDIRECT_PROBE_NONCE_BYTES + 2) / 3 * 4,
	"each part behind its bar");

static struct bytes nonce_of(const struct indirect_probe *a)
{
	return bytes_of(a->nonce, sizeof(a->nonce));
}

static void signed_text(struct buf *out, const struct indirect_probe *a, const char *cluster_id)
{
	char asker[PEER_ID_TEXT_SIZE], peer[PEER_ID_TEXT_SIZE];

	/* Appending cannot fail; see the assertion on SIGNED_TEXT_MAX. */
	(void)buf_printf(out, "p2pos/ask-through|%s|%s|%s|", cluster_id, peer_id_text(&a->asker, asker),
		peer_id_text(&a->peer, peer));
	(void)text_base64(out, nonce_of(a));
}

int indirect_probe_encode(struct buf *out, const struct indirect_probe *a)
{
	size_t start = out->len;

	if (!buf_put_str(out, "{\"asker\":") && !message_put_peer(out, &a->asker) &&
		!buf_put_str(out, ",\"peer_id\":") && !message_put_peer(out, &a->peer) &&
		!buf_put_str(out, ",\"nonce\":\"") && !text_base64(out, nonce_of(a)) &&
		!buf_put_str(out, "\"") &&
		(a->sig.form == SIGNATURE_NONE ||
			(!buf_put_str(out, ",\"sig\":") && !message_put_signature(out, &a->sig))) &&
		!buf_put_str(out, "}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

static int parse_nonce(const json_t *o, uint8_t ret[INDIRECT_PROBE_NONCE_BYTES])
{
	struct buf nonce = BUF_WITH_MAX(INDIRECT_PROBE_NONCE_BYTES);
	struct bytes text;
	int err = message_text(o, "nonce", JSON_TEXT_MAX, &text);

	if (!err)
		err = text_unbase64(&nonce, text);
	if (!err && nonce.len == INDIRECT_PROBE_NONCE_BYTES)
		memcpy(ret, nonce.data, INDIRECT_PROBE_NONCE_BYTES);
	else
		err = P2P_ERR_INVALID;
	buf_deinit(&nonce);
	return err;
}

int indirect_probe_parse(struct bytes json, struct indirect_probe *ret)
{
	struct indirect_probe a = {0};
	json_t *o;
	int err = message_load(json, &INDIRECT_PROBE_LIMITS, &o);

	if (err)
		return err;
	if (message_peer(o, "asker", &a.asker) ||
		message_peer(o, "peer_id", &a.peer) || parse_nonce(o, a.nonce) ||
		message_signature(o, &a.sig) || peer_id_is_none(&a.asker) || peer_id_is_none(&a.peer) ||
		a.sig.form == SIGNATURE_UNREADABLE)
		err = P2P_ERR_INVALID;
	else
		*ret = a;
	json_decref(o);
	return err;
}

void indirect_probe_sign(struct indirect_probe *a, const char *cluster_id, const struct key_pair *k)
{
	struct buf text = BUF_WITH_MAX(SIGNED_TEXT_MAX);

	signed_text(&text, a, cluster_id);
	signature_make(k, buf_bytes(&text), &a->sig);
	buf_deinit(&text);
}

int indirect_probe_verify(const struct indirect_probe *a, const char *cluster_id)
{
	struct buf text = BUF_WITH_MAX(SIGNED_TEXT_MAX);
	int err;

	signed_text(&text, a, cluster_id);
	err = signature_verify_peer(&a->peer, buf_bytes(&text), &a->sig);
	buf_deinit(&text);
	return err ? P2P_ERR_SIGNATURE : 0;
}
