/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/autonat_client.h"

#include "proto/base/err.h"

void autonat_client_init(struct autonat_client *a, const struct maddr *addr, uint64_t nonce)
{
	*a = (struct autonat_client){.addr = *addr, .nonce = nonce};
	framed_init(&a->in, AUTONAT_BYTES_MAX);
}

void autonat_client_deinit(struct autonat_client *a)
{
	framed_deinit(&a->in);
}

int autonat_client_recv(struct autonat_client *a, struct bytes in, bool may_send_data)
{
	struct bytes message;
	int err;

	while (!(err = framed_take(&a->in, &in, &message))) {
		err = autonat_read(message, &a->answer);
		if (err)
			return err;
		if (a->answer.kind == AUTONAT_DIAL_RESPONSE)
			return 0;
		if (a->answer.kind != AUTONAT_DATA_REQUEST || a->has_data_request || a->answer.addr != 0)
			return P2P_ERR_PROTOCOL;
		if (!may_send_data || a->answer.bytes > AUTONAT_DATA_MAX)
			return P2P_ERR_REFUSED;
		a->has_data_request = true;
		a->owed = a->answer.bytes;
	}
	return err;
}

bool autonat_client_send(struct autonat_client *a, struct buf *out)
{
	struct autonat_message m = {.kind = AUTONAT_DATA};

	if (!a->has_asked) {
		a->has_asked = true;
		m = (struct autonat_message){.kind = AUTONAT_DIAL_REQUEST, .nonce = a->nonce, .addr_count = 1};
		m.addrs[0] = a->addr;
		return autonat_put(out, &m) == 0;
	}
	if (!a->owed)
		return false;
	m.bytes = a->owed < AUTONAT_CHUNK_BYTES ? a->owed : AUTONAT_CHUNK_BYTES;
	a->owed -= m.bytes;
	return autonat_put(out, &m) == 0;
}

bool autonat_client_accept_nonce(struct autonat_client *a, uint64_t nonce, enum maddr_kind over)
{
	if (nonce != a->nonce || over != maddr_kind(&a->addr))
		return false;
	a->was_dialled = true;
	return true;
}

enum autonat_result autonat_client_result(const struct autonat_client *a)
{
	if (a->answer.kind != AUTONAT_DIAL_RESPONSE || a->answer.status != AUTONAT_OK || a->answer.addr != 0)
		return AUTONAT_INCONCLUSIVE;
	if (a->answer.dial == AUTONAT_DIAL_OK && a->was_dialled)
		return AUTONAT_REACHED;
	return a->answer.dial == AUTONAT_DIAL_ERROR && !a->was_dialled ? AUTONAT_NOT_REACHED : AUTONAT_INCONCLUSIVE;
}
