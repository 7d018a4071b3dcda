/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/fetch.h"

#include <arpa/nameser.h>
#include <resolv.h>
#include <stdlib.h>

#include "cli/admin/dialer.h"
#include "cli/admin/tunnel.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/multi/dnsaddr.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"

#define TOTAL_TIMEOUT_MS   20000
#define ATTEMPT_TIMEOUT_MS 3000
#define ADDRESSES_MAX  64
#define PORT_DEFAULT   4100
#define DNS_BYTES_MAX  65536

struct fetch {
	struct cli *c;
	const struct config *cfg;
	struct noise_static identity;
	struct peer_id self;
	struct maddr at[ADDRESSES_MAX]; /* distinct TCP addresses that end in /p2p/ID */
	size_t count;
};

/* Skips duplicates, this node, addresses that the dialer cannot use, and any beyond ADDRESSES_MAX. */
static void add_address(struct fetch *s, const struct maddr *addr)
{
	struct maddr bare = *addr;
	struct peer_id peer;

	if (!maddr_split_peer(&bare, &peer) || peer_id_eq(&peer, &s->self) ||
		(maddr_kind(&bare) != MADDR_TCP && maddr_kind(&bare) != MADDR_DNS))
		return;
	for (size_t i = 0; i < s->count; i++)
		if (maddr_eq(&s->at[i], addr))
			return;
	if (s->count < ADDRESSES_MAX)
		s->at[s->count++] = *addr;
}

/* Returns the data after the leading DNS name, or nothing if that name is malformed. */
static struct bytes skip_name(struct bytes in)
{
	int n = in.len ? dn_skipname(in.at, in.at + in.len) : -1;

	return n < 0 ? BYTES_NONE : bytes_from(in, (size_t)n);
}

static unsigned u16_at(struct bytes in, size_t at)
{
	return at + 2 <= in.len ? (unsigned)in.at[at] << 8 | in.at[at + 1] : 0;
}

/* Adds the addresses in the TXT records of a DNS response (RFC 1035 section 4.1). */
static void add_txt_records(struct fetch *s, struct dnsaddr *d, uint8_t id, struct bytes answer)
{
	unsigned questions = u16_at(answer, 4), records = u16_at(answer, 6);
	struct bytes rest = bytes_from(answer, NS_HFIXEDSZ);

	while (questions-- && rest.len)
		rest = bytes_from(skip_name(rest), NS_QFIXEDSZ);
	for (; records && rest.len; records--) {
		struct bytes head = skip_name(rest), in;
		struct buf text = BUF_INIT;
		struct maddr addr;

		rest = bytes_from(head, NS_RRFIXEDSZ);
		in = bytes_head(rest, u16_at(head, NS_RRFIXEDSZ - 2));
		rest = bytes_from(rest, in.len);
		/* A TXT record consists of length-prefixed strings of up to 255 bytes. */
		while (u16_at(head, 0) == ns_t_txt && in.len && in.at[0] < in.len) {
			(void)buf_put(&text, bytes_head(bytes_from(in, 1), in.at[0]));
			in = bytes_from(in, 1u + in.at[0]);
		}
		if (dnsaddr_answer(d, id, buf_bytes(&text), &addr) == 0)
			add_address(s, &addr);
		buf_deinit(&text);
	}
}

static void resolve_dnsaddrs(struct fetch *s)
{
	uint8_t *answer = xmalloc(DNS_BYTES_MAX);
	struct __res_state *state = xcalloc(1, sizeof(*state));
	struct dnsaddr *d = xcalloc(1, sizeof(*d));
	struct tunnel_config local;
	const char *problem = tunnel_load_config(s->c, &local);
	struct dnsaddr_ask ask;

	mem_wipe(&local.credentials, sizeof(local.credentials));
	dnsaddr_init(d);
	for (size_t i = 0; i < s->cfg->bootstrap_count; i++) {
		const struct config_bootstrap *b = &s->cfg->bootstrap[i];

		/* As in the daemon, entries that are not DNS names or exceed the limit are skipped. */
		(void)(b->type == BOOTSTRAP_DNS ? dnsaddr_add_name(d, bytes_str(b->name)) : dnsaddr_add(d, &b->maddr));
	}
	if (!problem && res_ninit(state) == 0) {
		state->retrans = 1;
		state->retry = 2;
		while (dnsaddr_next(d, &ask)) {
			int len = 0;

			if (!proxy_covers_name(&local.settings, bytes_str(ask.name)))
				len = res_nquery(state, ask.name, ns_c_in, ns_t_txt, answer, DNS_BYTES_MAX);
			if (len > 0)
				add_txt_records(s, d, ask.id, bytes_of(answer, (size_t)len));
			dnsaddr_done(d, ask.id);
		}
		res_nclose(state);
	}
	free(d);
	free(state);
	free(answer);
}

/* The recorded port may be an ephemeral one, so this node's own port and the default port are tried as well. */
static void add_member(struct fetch *s, const struct fetch_source *m)
{
	uint16_t ports[] = {0, s->cfg->listen_count ? s->cfg->listen[0].port : PORT_DEFAULT, PORT_DEFAULT};
	struct maddr_ip ip;
	struct maddr addr;

	if (maddr_to_ip(&m->seen, &ip) != 0)
		return;
	ports[0] = ip.port;
	for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++) {
		ip.port = ports[i];
		maddr_from_ip_tcp(&ip, &addr);
		if (ip.port && maddr_append_peer(&addr, &m->peer) == 0)
			add_address(s, &addr);
	}
}

/* Returns true if the node at `addr` provides a snapshot that this node's daemon will accept. */
static bool request_snapshot(struct fetch *s, const struct maddr *addr, struct snapshot *ret)
{
	struct snapshot_rules rules = {.cluster_id = s->cfg->cluster_id, .system = &s->cfg->system_keys.at[0],
		.source = SNAPSHOT_PULLED, .now = cli_now()};
	struct buf answer = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX + 4096);
	char text[MADDR_TEXT_MAX + 1];
	struct pull_answer a = {0};
	const char *why;
	bool is_valid;

	is_valid = dialer_ask(s->c, maddr_text(addr, text), &s->identity, PROTOCOL_MEMBERSHIP, BYTES_NONE, &answer, &why) == 0 &&
	       pull_answer_parse(buf_bytes(&answer), &a, NULL) == 0 && a.has_snapshot &&
	       snapshot_check(&a.snapshot, &rules, NULL) == 0;
	buf_deinit(&answer);
	if (is_valid)
		*ret = a.snapshot;
	else
		pull_answer_deinit(&a);
	return is_valid;
}

int fetch_snapshot(struct cli *c, const struct config *cfg, const struct key_pair *identity,
	const struct fetch_source *members, size_t count, struct snapshot *ret, struct maddr *ret_from)
{
	struct fetch *s = xcalloc(1, sizeof(*s));
	int64_t saved_timeout_ms = c->timeout_ms, until = cli_clock_ms() + TOTAL_TIMEOUT_MS;
	int err = P2P_ERR_NOT_FOUND;

	*s = (struct fetch){.c = c, .cfg = cfg};
	noise_static_init(&s->identity, identity, c->rng);
	key_pair_peer_id(identity, &s->self);
	for (size_t i = 0; i < cfg->bootstrap_count; i++)
		if (cfg->bootstrap[i].type == BOOTSTRAP_MULTIADDR)
			add_address(s, &cfg->bootstrap[i].maddr);
	resolve_dnsaddrs(s);
	for (size_t i = 0; i < count; i++)
		add_member(s, &members[i]);
	c->timeout_ms = ATTEMPT_TIMEOUT_MS;
	for (size_t i = 0; i < s->count && err && cli_clock_ms() < until; i++)
		if (request_snapshot(s, &s->at[i], ret)) {
			*ret_from = s->at[i];
			err = 0;
		}
	c->timeout_ms = saved_timeout_ms;
	noise_static_deinit(&s->identity);
	free(s);
	return err;
}
