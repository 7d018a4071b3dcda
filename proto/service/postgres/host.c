/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/host.h"

#include <string.h>

#include "proto/multi/ip.h"

#define NAME_LETTERS "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

bool pg_is_host(const char *text)
{
	static const uint8_t unspecified[16];
	uint8_t ip[16] = {0};

	if (!text || strlen(text) >= PG_HOST_SIZE)
		return false;
	if (ip4_parse(bytes_str(text), ip) || ip6_parse(bytes_str(text), ip))
		return memcmp(ip, unspecified, sizeof(ip)) != 0;
	if (text[strspn(text, "0123456789.")] == '\0')
		return false;
	return text[strspn(text, NAME_LETTERS)] == '\0';
}
