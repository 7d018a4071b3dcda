/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/around.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/io/proxy.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/diagnose/findings.h"

void around_note_starved(struct control *c)
{
	struct swarm_stats s = {0};

	if (!c->node->swarm)
		return;
	swarm_stats(c->node->swarm, &s);
	if (s.starved != c->starved_seen)
		c->starved_at = loop_wall(c->loop);
	c->starved_seen = s.starved;
}

static void look_at_alerts(const struct control *c, struct around *a)
{
	size_t n = c->alerts.count;

	for (size_t i = 0; i < n; i++) {
		const struct alert *x = &c->alerts.kept[n - 1 - i];

		a->alerts[i] = (struct core_alert){x->kind, x->text, x->at};
	}
	a->facts.alerts = a->alerts;
	a->facts.alert_count = n;
}

/* Notes a bootstrap entry whose TXT records cannot be looked up (daemon/io/dns.h). */
static void note_skipped_txt(const struct control_node *n, const struct control_seed *s, struct around *a)
{
	struct bytes name = bytes_str(s->address);
	struct maddr m;

	if (!proxy_is_enabled(n->proxy) || n->config->dns.doh != DOH_OFF)
		return;
	if (!s->is_dns) {
		if (maddr_parse(name, &m) || maddr_kind(&m) != MADDR_DNSADDR)
			return;
		name = maddr_dns_name(&m);
	}
	if (!proxy_is_required_for_name(n->proxy, name))
		return;
	(void)text_copy(a->txt_skipped, sizeof(a->txt_skipped), name);
	a->facts.txt_skipped = a->txt_skipped;
}

static void look_at_bootstrap(const struct control_node *n, struct around *a)
{
	struct control_seed *s = xcalloc(1, sizeof(*s));

	for (size_t i = 0; n->seeds->at(n, i, s); i++) {
		a->facts.bootstrap_entries++;
		note_skipped_txt(n, s, a);
		if (s->was_host && !a->facts.dns_host) {
			(void)text_copy(a->dns_host, sizeof(a->dns_host), bytes_str(s->address));
			a->facts.dns_host = a->dns_host;
		}
		if (!s->is_dns || !s->err || s->count || a->facts.dns_failed)
			continue;
		(void)text_copy(a->dns_failed, sizeof(a->dns_failed), bytes_str(s->address));
		a->facts.dns_failed = a->dns_failed;
		a->facts.dns_err = s->err;
		a->facts.doh_fault = s->doh_fault;
	}
	free(s);
}

static void look_at_networks(struct around *a)
{
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	uint8_t bits[INTERFACE_IPS_MAX];
	size_t count = interface_networks(ips, bits, INTERFACE_IPS_MAX);

	for (size_t i = 0; i < count; i++)
		a->networks[i] = (struct core_network){ips[i], bits[i]};
	a->facts.networks = a->networks;
	a->facts.network_count = count;
}

void around_look(struct control *c, struct around *ret)
{
	const struct control_node *n = c->node;
	struct store_figures store;

	*ret = (struct around){.facts = {.starved_at = WALL_ZERO}};
	around_note_starved(c);
	ret->facts.starved_at = c->starved_at;
	look_at_alerts(c, ret);
	look_at_bootstrap(n, ret);
	look_at_networks(ret);
	if (proxy_is_enabled(n->proxy)) {
		ret->facts.proxy = proxy_get_health(n->proxy);
		ret->facts.proxy_url = proxy_format_url(&n->config->proxy.settings, ret->proxy_url);
	}
	ret->facts.lacks_system_key = n->invites && invite_drive_lacks_key(n->invites);
	store_figures(n->store, &store);
	ret->facts.is_disk_full = store.is_disk_full || (n->self_check && n->self_check->is_disk_full);
}

struct findings *around_add_alerts(
	const struct control *c, const struct core_view *view, const struct around *a, struct view_alerts *list)
{
	static const enum cause_id kinds[] = {CAUSE_DISK_FULL, CAUSE_NO_DESCRIPTORS, CAUSE_UDP_BLOCKED};
	wall_t wall = loop_wall(c->loop);
	mono_t now = loop_now(c->loop);
	struct findings *f = xcalloc(1, sizeof(*f));

	findings_make(c->node->core, view, &a->facts, wall, now, f);
	for (size_t i = 0; i < f->count; i++)
		for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++)
			if (f->list[i].id == kinds[k])
				view_add_alert(list, f->list[i].cause, NULL, json_string(f->list[i].text));
	return f;
}
