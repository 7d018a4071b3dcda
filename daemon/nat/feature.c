/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects the NAT traversal to the node. */
#include "daemon/nat/api/reachability_status.h"
#include "daemon/nat/api/relay_status.h"
#include "daemon/control/status.h"
#include "daemon/nat/feature_private.h"

#include "daemon/sys/metrics.h"

static void start(void *state, struct control_node *n)
{
	struct nat_feature *f = state;

	f->node = n;
	nat_start_reach(f);
	nat_start_relays(f);
	uplinks_start(f);
}

static int use_listener(void *state, struct buf *what)
{
	struct nat_feature *f = state;

	(void)what;
	hole_puncher_set_listener(f->punches, f->node->listener);
	return 0;
}

static void reload(void *state)
{
	uplinks_review(state);
	nat_update_relays(state);
}

static void note_identify(struct nat_feature *f, const struct identify_news *news)
{
	const struct control_node *n = f->node;
	struct maddr_ip ip;

	/* A punch was let in as an answer: nobody else would be. */
	if (!hole_puncher_made_conn(f->punches, news->conn) && reach_on_identify(f->reach, news)) {
		if (maddr_to_ip(reach_last_inbound_addr(f->reach), &ip) == 0)
			self_set_reached(
				n->self, &ip); /* advertised within a minute, or together with the certificate */
		features_notify(n, ON_DIALED_FROM_OUTSIDE);
	}
	if (hole_puncher_on_identify(f->punches, news, core_conn_class(n->core, news->conn) == CORE_MEMBER))
		nat_note_new_address(f);
	loop_at_turn_end(n->loop, &f->update_roles);
}

static void note_sockets(struct nat_feature *f, const struct feature_event *e)
{
	if (e->is_on) {
		hole_puncher_restart(f->punches);
		uplinks_announce(f);
		features_notify(f->node, ON_CONNECTIVITY_CHANGED);
	}
	reach_set_listeners(f->reach, e->sockets, (size_t)e->number, f->node->config->announce_count > 0);
	nat_update_port_mapping(f);
}

static bool is_our_relay(const struct nat_feature *f, const struct peer_id *peer)
{
	struct peer_id relay;

	for (size_t i = 0; relay_client_reservation_at(f->client, i, &relay, NULL); i++)
		if (peer_id_eq(&relay, peer))
			return true;
	return false;
}

/* The core may close a connection without streams, unless it carries a reservation. */
static void offer_idle_conns(const struct nat_feature *f)
{
	const struct control_node *n = f->node;
	struct swarm_conn c;

	for (uint64_t id = swarm_next(n->swarm, 0); id; id = swarm_next(n->swarm, id))
		if (swarm_get(n->swarm, id, &c) && c.is_up && c.streams_in + c.streams_out == 0 &&
			!is_our_relay(f, &c.peer))
			drive_conn_idle(n->drive, id);
}

static void on_event(void *state, const struct feature_event *e)
{
	struct nat_feature *f = state;

	switch (e->kind) {
	case ON_READY: reload(f); break;
	case ON_CONN_UP:
		nat_note_conn(f, e->conn);
		uplinks_note_up(f, e->conn);
		break;
	case ON_CONN_GONE:
		nat_note_conn(f, e->conn);
		uplinks_note_gone(f, e->conn);
		break;
	case ON_IDENTIFIED: note_identify(f, e->identify); break;
	case ON_SOCKETS_CHECKED: note_sockets(f, e); break;
	case ON_MINUTE: offer_idle_conns(f); break;
	case ON_DISCONNECTING:
		hole_puncher_set_listener(f->punches, NULL);
		uplinks_stop(f);
		break;
	default: break;
	}
}

static void on_decision(void *state, const struct core_decision *d)
{
	struct nat_feature *f = state;

	if (d->kind != CORE_MEMBERSHIP)
		return;
	reload(f);
	loop_at_turn_end(f->node->loop, &f->advertise);
}

static bool admits(void *state, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	const struct nat_feature *f = state;

	return reach_admit_dial_back(f->reach, c, ret_grant) || uplinks_expects(f, c, ret_grant);
}

static void measure(void *state)
{
	const struct nat_feature *f = state;
	struct relay_server_stats relay;

	relay_server_stats(f->server, &relay);
	metric_set(M_RELAY_RESERVATIONS, (double)relay.reservations);
	for (enum reach_state s = REACH_UNKNOWN; s <= REACH_PRIVATE; s++)
		metric_set(M_NAT_REACHABILITY, s == reach_get_state(f->reach), reach_state_name(s));
}

static void status(void *state, struct node_status *s)
{
	const struct control_node *n = ((struct nat_feature *)state)->node;

	if (s->reply)
		json_object_update_new(
			s->reply, json_pack("{s:o, s:o}", "relay", relay_json(n), "reachability", reach_json(n)));
	if (s->notes)
		reach_explain(n, s);
}

static void stop(void *state)
{
	struct nat_feature *f = state;

	uplinks_stop(f);
	hole_puncher_free(f->punches);
}

static void release(void *state)
{
	struct nat_feature *f = state;

	port_mapper_free(f->router);
	reach_free(f->reach);
	relay_client_free(f->client);
	relay_client_free(f->named);
	relay_server_free(f->server);
	loop_turn_end_cancel(&f->advertise);
	loop_turn_end_cancel(&f->update_roles);
	loop_timer_stop(f->node->loop, &f->address_check);
}

const struct feature nat_feature_table = {
	.state_size = sizeof(struct nat_feature),
	.start = start,
	.listen = use_listener,
	.reload = reload,
	.on_event = on_event,
	.on_decision = on_decision,
	.admits = admits,
	.measure = measure,
	.status = status,
	.stop = stop,
	.release = release,
};
