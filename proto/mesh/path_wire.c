/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/path_wire.h"

#include <sodium.h>

#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define MAC_BYTES    16
#define SIGNED_BYTES (PATH_PROBE_BYTES - MAC_BYTES)

/* The first byte lacks QUIC's fixed bit, and the others are too many for a connection id to match by chance. */
static const uint8_t magic[8] = {0, 'p', '2', 'p', 'a', 't', 'h', 1};

/* ---- offers ---- */

static int print_address(struct buf *out, const struct path_address *a, bool is_first)
{
	char text[MADDR_TEXT_MAX + 1];
	struct maddr addr;

	maddr_from_ip_quic(&a->ip, &addr);
	return buf_printf(out, "%s{\"address\":\"%s\",\"interface\":%u,\"worked\":%s,\"preferred\":%s}",
		is_first ? "" : ",", maddr_text(&addr, text), a->interface, a->has_worked ? "true" : "false",
		a->is_preferred ? "true" : "false");
}

int path_offer_print(struct buf *out, const struct path_offer *offer)
{
	int err = buf_printf(out, "{\"session\":%llu,\"seq\":%llu,\"key\":\"", (unsigned long long)offer->session,
		(unsigned long long)offer->seq);

	if (!err)
		err = text_hex(out, bytes_of(offer->key, sizeof(offer->key)));
	if (!err)
		err = buf_put_str(out, "\",\"addresses\":[");
	for (size_t i = 0; !err && i < offer->count; i++)
		err = print_address(out, &offer->addresses[i], i == 0);
	return err ? err : buf_put_str(out, "]}");
}

static bool read_number(const json_t *object, const char *name, uint64_t *ret)
{
	const json_t *value = json_object_get(object, name);

	*ret = (uint64_t)json_integer_value(value);
	return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool read_key(const json_t *object, uint8_t ret[PATH_KEY_BYTES])
{
	struct buf key = BUF_INIT;
	struct bytes text;
	bool is_valid = !message_text(object, "key", JSON_TEXT_MAX, &text) && !text_unhex(&key, text) &&
			key.len == PATH_KEY_BYTES;

	if (is_valid)
		memcpy(ret, key.data, PATH_KEY_BYTES);
	buf_deinit(&key);
	return is_valid;
}

static bool read_address(const json_t *object, struct path_address *ret)
{
	struct bytes text;
	struct maddr addr;
	uint64_t interface;

	if (message_text(object, "address", JSON_TEXT_MAX, &text) || maddr_parse(text, &addr))
		return false;
	if (maddr_kind(&addr) != MADDR_QUIC || maddr_to_ip(&addr, &ret->ip))
		return false;
	if (!read_number(object, "interface", &interface) || interface >= PATH_ADDRESSES_MAX)
		return false;
	ret->interface = (uint8_t)interface;
	return !message_bool(object, "worked", false, &ret->has_worked) &&
	       !message_bool(object, "preferred", false, &ret->is_preferred);
}

static bool read_offer(const json_t *object, struct path_offer *ret)
{
	const json_t *addresses = json_object_get(object, "addresses");

	if (!read_number(object, "session", &ret->session) || ret->session == 0)
		return false;
	if (!read_number(object, "seq", &ret->seq) || !read_key(object, ret->key))
		return false;
	if (!json_is_array(addresses) || json_array_size(addresses) > PATH_ADDRESSES_MAX)
		return false;
	for (; ret->count < json_array_size(addresses); ret->count++)
		if (!read_address(json_array_get(addresses, ret->count), &ret->addresses[ret->count]))
			return false;
	return true;
}

int path_offer_parse(struct bytes json, struct path_offer *ret)
{
	static const struct json_limits limits = PATH_OFFER_LIMITS;
	struct path_offer offer = {0};
	json_t *object;
	int err = message_load(json, &limits, &object);

	if (err)
		return err;
	if (read_offer(object, &offer))
		*ret = offer;
	else
		err = P2P_ERR_INVALID;
	json_decref(object);
	return err;
}

/* ---- probes ---- */

static void put_u64(uint8_t *to, uint64_t value)
{
	for (int i = 0; i < 8; i++)
		to[i] = (uint8_t)(value >> (56 - 8 * i));
}

static void compute_mac(const uint8_t *probe, const uint8_t key[PATH_KEY_BYTES], uint8_t ret[MAC_BYTES])
{
	(void)crypto_generichash(ret, MAC_BYTES, probe, SIGNED_BYTES, key, PATH_KEY_BYTES); /* the sizes are valid */
}

void path_probe_seal(const struct path_probe *probe, const uint8_t key[PATH_KEY_BYTES], uint8_t to[PATH_PROBE_BYTES])
{
	memcpy(to, magic, sizeof(magic));
	to[8] = (uint8_t)probe->kind;
	put_u64(to + 9, probe->session);
	put_u64(to + 17, probe->stamp);
	compute_mac(to, key, to + SIGNED_BYTES);
}

bool path_probe_parse(struct bytes datagram, struct path_probe *ret)
{
	struct cursor in = cursor_of(bytes_from(datagram, sizeof(magic)));
	uint8_t kind;

	if (datagram.len != PATH_PROBE_BYTES || memcmp(datagram.at, magic, sizeof(magic)) != 0)
		return false;
	kind = cursor_u8(&in);
	if (kind > PATH_PROBE_ANSWER)
		return false;
	ret->kind = (enum path_probe_kind)kind;
	ret->session = cursor_u64be(&in);
	ret->stamp = cursor_u64be(&in);
	return true;
}

bool path_probe_is_authentic(struct bytes datagram, const uint8_t key[PATH_KEY_BYTES])
{
	uint8_t mac[MAC_BYTES];

	if (datagram.len != PATH_PROBE_BYTES)
		return false;
	compute_mac(datagram.at, key, mac);
	return sodium_memcmp(mac, datagram.at + SIGNED_BYTES, MAC_BYTES) == 0;
}
