/* SPDX-License-Identifier: Apache-2.0 */
/* announce.c: selects the addresses that this node advertises.
 *
 * An address in `listen` may appear after start-up, disappear and return, as with DHCP, a VPN or a virtual IP. Its
 * socket stays open throughout, but the address is advertised only while the host has it. */
#include "daemon/io/interfaces.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"

#define MISSING_RETRY_MS 2000 /* interval for checking whether a missing address has appeared */

static void log_address_change(const struct maddr_ip *ip, bool is_here)
{
	char text[CONFIG_ENDPOINT_SIZE];

	config_endpoint_text(ip, text);
	if (is_here)
		log_info("NETWORK", "listen_address_here", kv_text("address", text));
	else
		log_warn("NETWORK", "listen_address_away", kv_text("address", text),
			kv_text("text",
				"this host does not have the address yet; p2posd starts listening when it appears"));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	node_announce(arg);
}

void node_announce(struct node *n)
{
	struct listen_door sockets[LISTEN_DOORS_MAX];
	size_t count, here = 0;
	uint32_t away = 0;
	bool is_changed;

	if (n->face.is_stopping) /* the listener may have been freed */
		return;
	count = listener_doors(n->face.listener, sockets, LISTEN_DOORS_MAX);
	swarm_set_dscp(n->swarm, (uint8_t)n->config->net.dscp);
	path_drive_configure(n->networks, sockets, count,
		&(struct network_policy){
			n->config->net.prefer_network, n->config->net.ignored, n->config->net.ignored_count});
	for (size_t i = 0; i < count; i++) {
		bool is_here = interface_has(&sockets[i].ip);
		uint32_t bit = UINT32_C(1) << i;

		if (!is_here)
			away |= bit;
		if ((away & bit) != (n->away & bit))
			log_address_change(&sockets[i].ip, is_here);
		if (is_here)
			sockets[here++] = sockets[i];
	}
	n->away = away;
	is_changed = self_set_addrs(n->self, sockets, here, n->config->announce, n->config->announce_count);
	if (is_changed)
		identify_push_all(n->identify);
	features_notify(&n->face, ON_SOCKETS_CHECKED, .sockets = sockets, .number = (int64_t)here, .is_on = is_changed);
	if (away) {
		if (!timer_is_armed(&n->away_timer))
			n->away_timer = TIMER(on_timer, n);
		loop_timer_in_ms(n->loop, &n->away_timer, MISSING_RETRY_MS);
	}
}
