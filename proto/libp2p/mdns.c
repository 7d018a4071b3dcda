/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/mdns.h"

#include <assert.h>
#include <stdio.h>
#include <strings.h>

#include "proto/base/cursor.h"
#include "proto/base/err.h"

#define SERVICE     "_p2p._udp.local"
#define ADDR_PREFIX "dnsaddr="

#define HEADER_BYTES 12
#define NAME_SIZE    256 /* a full name and its NUL */
#define JUMPS_MAX    16
#define TEXT_MAX     255

#define TYPE_A      1
#define TYPE_PTR    12
#define TYPE_TXT    16
#define TYPE_AAAA   28
#define TYPE_SRV    33
#define TYPE_ANY    255
#define CLASS_IN    1
#define CLASS_FLUSH 0x8000 /* in a record: flush the cache; in a query: prefer a unicast response */
#define FLAG_ANSWER 0x8000
#define FLAGS_OWN   0x8400 /* an authoritative response */

#define ASK_MS_FIRST   1000
#define ASK_MS_MAX     300000
#define ANSWER_MS_MIN  20
#define ANSWER_MS_SPAN 100
#define ANSWER_MS_EACH 1000

/* ---- names ---- */

/* Reads a name as dot-separated labels. A dot or NUL inside a label becomes the byte 1, which matches no name that we
 * look for. A compression pointer must point before the start of the current part, so loops are impossible. */
static void read_name(struct cursor *c, char to[NAME_SIZE])
{
	struct cursor at = *c;
	size_t len = 0, piece = c->pos;
	unsigned jumps = 0;

	for (;;) {
		uint8_t n = cursor_u8(&at);
		struct bytes label;

		if (at.err || n == 0)
			break;
		if (n >= 0xc0) {
			size_t target = (size_t)(n & 0x3f) << 8 | cursor_u8(&at);

			if (!jumps++)
				c->pos = at.pos;
			if (at.err || target >= piece || target < HEADER_BYTES || jumps > JUMPS_MAX) {
				cursor_fail(&at, P2P_ERR_INVALID);
				break;
			}
			at.pos = piece = target;
			continue;
		}
		if (n > 63 || len + n + 2 > NAME_SIZE)
			cursor_fail(&at, P2P_ERR_INVALID);
		label = cursor_take(&at, n);
		if (at.err)
			break;
		if (len)
			to[len++] = '.';
		for (size_t i = 0; i < n; i++)
			to[len++] = label.at[i] == '.' || label.at[i] == 0 ? '\1' : (char)label.at[i];
	}
	to[len] = '\0';
	if (at.err)
		cursor_fail(c, at.err);
	else if (!jumps)
		c->pos = at.pos;
}

static void put_name(struct buf *out, const char *name)
{
	while (*name) {
		size_t n = strcspn(name, ".");

		assert(n > 0 && n <= 63);
		(void)buf_put_u8(out, (uint8_t)n); /* the size is checked once, at the end */
		(void)buf_put(out, bytes_of(name, n));
		name += n + (name[n] == '.');
	}
	(void)buf_put_u8(out, 0);
}

static bool is_ours(const char *name, const char *label)
{
	size_t n = label ? strlen(label) : 0;

	return n && strncasecmp(name, label, n) == 0 && name[n] == '.' && strcasecmp(name + n + 1, SERVICE) == 0;
}

/* ---- parsing ---- */

static bool is_usable_addr(const struct maddr *a)
{
	enum maddr_reach reach = maddr_reach(a);

	/* A link-local address needs an interface name, which our multiaddrs cannot hold. */
	if (reach != MADDR_REACH_PRIVATE && reach != MADDR_REACH_PUBLIC)
		return false;
	switch (maddr_kind(a)) {
	case MADDR_TCP:
	case MADDR_QUIC:
	case MADDR_WS: return true;
	case MADDR_WSS:
	case MADDR_CIRCUIT:
	case MADDR_OTHER:
	case MADDR_DNSADDR:
	case MADDR_DNS: break;
	}
	return false;
}

static void parse_text(struct mdns_packet *p, struct bytes text, bool is_gone)
{
	struct mdns_found f = {.is_gone = is_gone};
	size_t of_peer = 0;

	if (bytes_starts(text, BYTES_LIT(MDNS_NOTE_PREFIX)) && !p->note.at)
		p->note = bytes_from(text, sizeof(MDNS_NOTE_PREFIX) - 1);
	if (!bytes_starts(text, BYTES_LIT(ADDR_PREFIX)) || p->found_count == MDNS_FOUND_MAX ||
		maddr_parse(bytes_from(text, sizeof(ADDR_PREFIX) - 1), &f.addr) ||
		!maddr_split_peer(&f.addr, &f.peer) || !is_usable_addr(&f.addr))
		return;
	for (size_t i = 0; i < p->found_count; i++)
		of_peer += peer_id_eq(&p->found[i].peer, &f.peer);
	if (of_peer < MDNS_PEER_ADDRS_MAX)
		p->found[p->found_count++] = f;
}

static void parse_question(struct cursor *c, const char *label, struct mdns_packet *ret)
{
	char name[NAME_SIZE];
	uint16_t type;

	read_name(c, name);
	type = cursor_u16be(c);
	if ((cursor_u16be(c) & ~CLASS_FLUSH) != CLASS_IN || c->err)
		return;
	ret->asks |= is_ours(name, label) ||
		     ((type == TYPE_PTR || type == TYPE_ANY) && strcasecmp(name, SERVICE) == 0);
}

/* Ignores the owner name of a TXT record, because implementations use two different conventions. */
static bool parse_record(struct cursor *c, struct mdns_packet *ret)
{
	char name[NAME_SIZE];
	uint16_t type, class;
	struct cursor data;
	uint32_t ttl;

	read_name(c, name);
	type = cursor_u16be(c);
	class = cursor_u16be(c);
	ttl = cursor_u32be(c);
	data = cursor_of(cursor_take(c, cursor_u16be(c)));
	if (c->err || (class & ~CLASS_FLUSH) != CLASS_IN)
		return false;
	while (type == TYPE_TXT && !cursor_at_end(&data) && !data.err)
		parse_text(ret, cursor_take(&data, cursor_u8(&data)), ttl == 0);
	if (data.err)
		cursor_fail(c, data.err);
	return type == TYPE_PTR && strcasecmp(name, SERVICE) == 0;
}

int mdns_parse(struct bytes in, const char *label, struct mdns_packet *ret)
{
	struct cursor c = cursor_of(in);
	uint16_t flags, questions;
	unsigned records;
	bool is_about_us = false;

	ret->asks = false;
	ret->found_count = 0;
	ret->note = BYTES_NONE;
	if (in.len > MDNS_PACKET_MAX)
		return P2P_ERR_TOO_LARGE;
	(void)cursor_u16be(&c); /* mDNS does not use the message id */
	flags = cursor_u16be(&c);
	questions = cursor_u16be(&c);
	records = cursor_u16be(&c);
	records += cursor_u16be(&c);
	records += cursor_u16be(&c);
	if (c.err)
		return c.err;
	if (questions > MDNS_RECORDS_MAX || records > MDNS_RECORDS_MAX)
		return P2P_ERR_TOO_LARGE;
	while (questions-- && !c.err)
		parse_question(&c, label, ret);
	if (!(flags & FLAG_ANSWER))
		return c.err; /* the records in a query are only the sender's known answers */
	ret->asks = false;
	while (records-- && !c.err)
		is_about_us |= parse_record(&c, ret);
	if (c.err || !is_about_us) {
		ret->found_count = 0;
		ret->note = BYTES_NONE;
	}
	return c.err;
}

/* ---- encoding ---- */

static void put_header(struct buf *out, uint16_t flags, uint16_t questions, uint16_t answers, uint16_t more)
{
	(void)buf_put_u16be(out, 0);
	(void)buf_put_u16be(out, flags);
	(void)buf_put_u16be(out, questions);
	(void)buf_put_u16be(out, answers);
	(void)buf_put_u16be(out, 0);
	(void)buf_put_u16be(out, more);
}

int mdns_encode_query(struct buf *out)
{
	put_header(out, 0, 1, 0, 0);
	put_name(out, SERVICE);
	(void)buf_put_u16be(out, TYPE_PTR);
	return buf_put_u16be(out, CLASS_IN);
}

static void put_text(struct buf *out, const char *prefix, const char *text, size_t room)
{
	size_t len = strlen(prefix) + strlen(text);

	if (len > TEXT_MAX || out->len + 1 + len > room)
		return;
	(void)buf_put_u8(out, (uint8_t)len);
	(void)buf_put_str(out, prefix);
	(void)buf_put_str(out, text);
}

static void put_texts(struct buf *out, const struct mdns_self *self, size_t room)
{
	char text[MADDR_TEXT_MAX + 1];

	if (self->note)
		put_text(out, MDNS_NOTE_PREFIX, self->note, room);
	for (size_t i = 0; i < self->addr_count; i++) {
		struct maddr a = self->addrs[i];

		if (is_usable_addr(&a) && maddr_append_peer(&a, self->peer) == 0)
			put_text(out, ADDR_PREFIX, maddr_text(&a, text), room);
	}
}

static void put_record(
	struct buf *out, const char *name, uint16_t type, uint16_t class, uint32_t ttl, struct bytes data)
{
	put_name(out, name);
	(void)buf_put_u16be(out, type);
	(void)buf_put_u16be(out, class);
	(void)buf_put_u32be(out, ttl);
	(void)buf_put_u16be(out, (uint16_t)data.len);
	(void)buf_put(out, data);
}

/* The size of the host records, excluding the names and the address. */
#define HOST_BYTES (2 * (10 + 2) + 6)

static void put_host(struct buf *out, const char *name, const struct mdns_self *self)
{
	bool is_4 = self->host->family == 4;
	char host[NAME_SIZE];
	struct buf data = BUF_INIT;

	(void)snprintf(host, sizeof(host), "%s.local", self->label);
	(void)buf_put_u32be(&data, 0); /* priority and weight */
	(void)buf_put_u16be(&data, self->host->port);
	put_name(&data, host);
	put_record(out, name, TYPE_SRV, CLASS_IN | CLASS_FLUSH, self->ttl_sec, buf_bytes(&data));
	put_record(out, host, is_4 ? TYPE_A : TYPE_AAAA, CLASS_IN | CLASS_FLUSH, self->ttl_sec,
		bytes_of(self->host->ip, is_4 ? 4 : 16));
	buf_deinit(&data);
}

static size_t host_len(const char *name, const struct mdns_self *self)
{
	return self->host ? HOST_BYTES + strlen(name) + 2 * (strlen(self->label) + sizeof(".local")) + 16 : 0;
}

int mdns_encode_response(struct buf *out, const struct mdns_self *self)
{
	char name[NAME_SIZE];
	struct buf data = BUF_INIT;
	size_t begin = out->len, note;

	(void)snprintf(name, sizeof(name), "%s." SERVICE, self->label);
	put_header(out, FLAGS_OWN, 0, 1, self->host ? 3 : 1);
	put_name(&data, name);
	put_record(out, SERVICE, TYPE_PTR, CLASS_IN, self->ttl_sec, buf_bytes(&data));
	buf_reset(&data);
	note = self->note ? 1 + strlen(MDNS_NOTE_PREFIX) + strlen(self->note) : 0;
	/* The TXT strings are preceded by the encoded name (its length plus 2) and 10 bytes of record header. */
	put_texts(&data, self, MDNS_OWN_PACKET_MAX - (out->len - begin) - strlen(name) - 2 - 10 - host_len(name, self));
	put_record(out, name, TYPE_TXT, CLASS_IN | CLASS_FLUSH, self->ttl_sec, buf_bytes(&data));
	if (self->host)
		put_host(out, name, self);
	if (data.len <= note)
		buf_truncate(out, begin);
	assert(out->len - begin <= MDNS_OWN_PACKET_MAX);
	buf_deinit(&data);
	return out->len > begin ? 0 : P2P_ERR_NOT_FOUND;
}

void mdns_new_label(struct rng *rng, char *to)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789";

	for (size_t i = 0; i < MDNS_LABEL_BYTES; i++)
		to[i] = letters[rng_below(rng, sizeof(letters) - 1)];
	to[MDNS_LABEL_BYTES] = '\0';
}

/* ---- schedule ---- */

void mdns_schedule_init(struct mdns_schedule *p, mono_t now)
{
	*p = (struct mdns_schedule){.ask_at = now, .answer_at = MONO_NEVER, .wait_ms = ASK_MS_FIRST};
}

void mdns_schedule_response(struct mdns_schedule *p, struct rng *rng, mono_t now)
{
	mono_t at = mono_add_ms(now, ANSWER_MS_MIN + (int64_t)rng_below(rng, ANSWER_MS_SPAN + 1));

	if (!mono_is_never(p->answer_at))
		return;
	if (p->answered.ns)
		at = mono_max(at, mono_add_ms(p->answered, ANSWER_MS_EACH));
	p->answer_at = at;
}

bool mdns_take_due_query(struct mdns_schedule *p, struct rng *rng, mono_t now)
{
	if (!mono_reached(p->ask_at, now))
		return false;
	p->ask_at = mono_add_ms(now, rng_jitter(rng, p->wait_ms, 10));
	p->wait_ms = p->wait_ms * 3 < ASK_MS_MAX ? p->wait_ms * 3 : ASK_MS_MAX;
	return true;
}

bool mdns_take_due_response(struct mdns_schedule *p, mono_t now)
{
	if (!mono_reached(p->answer_at, now))
		return false;
	p->answer_at = MONO_NEVER;
	p->answered = now;
	return true;
}

mono_t mdns_schedule_deadline(const struct mdns_schedule *p)
{
	return mono_min(p->ask_at, p->answer_at);
}
