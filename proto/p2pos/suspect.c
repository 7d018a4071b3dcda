/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/suspect.h"

#include "proto/base/err.h"
#include "proto/p2pos/json.h"

static int put_duplicate(struct buf *out, const struct maddr *duplicate)
{
	char text[MADDR_TEXT_MAX + 1];

	if (!duplicate)
		return 0;
	return buf_put_str(out, ",\"twin\":") || message_put_string(out, bytes_str(maddr_text(duplicate, text)));
}

int suspect_print_duplicate(struct buf *out, const struct peer_id *peer, const struct maddr *duplicate, bool is_proven)
{
	size_t start = out->len;

	if (!buf_put_str(out, "{\"peer_id\":") && !message_put_peer(out, peer) && !put_duplicate(out, duplicate) &&
		(!is_proven || !buf_put_str(out, ",\"proven\":true")) && !buf_put_str(out, "}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

int suspect_print(struct buf *out, const struct peer_id *peer)
{
	return suspect_print_duplicate(out, peer, NULL, false);
}

int suspect_parse(struct bytes json, struct peer_id *ret, struct maddr *ret_duplicate, bool *ret_is_proven)
{
	struct bytes duplicate = BYTES_NONE;
	struct peer_id peer;
	json_t *o;
	int err = message_load(json, &SUSPECT_LIMITS, &o);

	if (err)
		return err;
	*ret_duplicate = MADDR_NONE;
	err = message_peer(o, "peer_id", &peer);
	if (!err && json_object_get(o, "twin") && !message_text(o, "twin", SUSPECT_LIMITS.bytes_max, &duplicate) &&
		maddr_parse(duplicate, ret_duplicate))
		*ret_duplicate = MADDR_NONE;
	*ret_is_proven = json_is_true(json_object_get(o, "proven"));
	json_decref(o);
	if (err || peer_id_is_none(&peer))
		return P2P_ERR_INVALID;
	*ret = peer;
	return 0;
}
