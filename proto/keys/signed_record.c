/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/keys/signed_record.h"

#include "proto/base/err.h"
#include "proto/keys/pb.h"

static int read_payload(struct bytes payload, struct signed_record *ret)
{
	struct signed_record rec = {.payload = payload};
	struct pb_reader r = pb_begin(payload);
	bool has_peer = false, has_seq = false;
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, SIGNED_RECORD_PEER, PB_BYTES)) {
			if (has_peer || peer_id_from_bytes(f.data, &rec.peer))
				return P2P_ERR_INVALID;
			has_peer = true;
		} else if (pb_is(&f, SIGNED_RECORD_SEQ, PB_VARINT)) {
			if (has_seq)
				return P2P_ERR_INVALID;
			has_seq = true;
			rec.seq = f.value;
		}
	}
	if (r.err || !has_peer)
		return P2P_ERR_INVALID;
	*ret = rec;
	return 0;
}

int signed_record_open(struct bytes in, struct bytes domain, struct bytes payload_type, struct signed_record *ret)
{
	struct signed_record rec;
	struct peer_id signer;
	struct envelope e;
	int err = envelope_open(in, domain, payload_type, &e);

	if (!err)
		err = read_payload(e.payload, &rec);
	if (err)
		return err;
	key_peer_id(&e.signer, &signer);
	if (!peer_id_eq(&signer, &rec.peer))
		return P2P_ERR_MISMATCH;
	*ret = rec;
	return 0;
}

int signed_record_read(struct bytes in, struct signed_record *ret)
{
	return read_payload(envelope_payload(in), ret);
}
