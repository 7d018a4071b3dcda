/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/names.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/multi/ip.h"

#define LABELS_BYTES_MAX 64 /* reserved before the zone for an address label or _acme-challenge */

char *autotls_label(const struct maddr_ip *ip, char to[AUTOTLS_LABEL_SIZE])
{
	struct buf text = BUF_WITH_MAX(AUTOTLS_LABEL_SIZE - 3);
	size_t len = 0;

	to[0] = '\0';
	if (ip->family == 6 && ip6_is_mapped(ip->ip))
		return to;
	if (ip->family == 4 ? ip4_put(&text, ip->ip) : ip6_put(&text, ip->ip))
		return to;
	/* A DNS label must not start or end with a hyphen. */
	if (text.data[0] == ':')
		to[len++] = '0';
	for (size_t i = 0; i < text.len; i++)
		to[len++] = text.data[i] == '.' || text.data[i] == ':' ? '-' : (char)text.data[i];
	if (to[len - 1] == '-')
		to[len++] = '0';
	to[len] = '\0';
	buf_deinit(&text);
	return to;
}

int autotls_zone(const struct peer_id *peer, const char *broker_host, char to[AUTOTLS_NAME_SIZE])
{
	const char *dot = strchr(broker_host, '.');
	char id[PEER_ID_CID_SIZE];
	int len;

	if (!dot || !dot[1])
		return P2P_ERR_INVALID;
	len = snprintf(to, AUTOTLS_NAME_SIZE, "%s%s", peer_id_cid36(peer, id), dot);
	return len < 0 || len >= AUTOTLS_NAME_SIZE - LABELS_BYTES_MAX ? P2P_ERR_INVALID : 0;
}
