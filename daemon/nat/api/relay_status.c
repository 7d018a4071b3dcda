/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/api/relay_status.h"

#include "daemon/control/shape.h"
#include "daemon/nat/feature.h"

json_t *relay_json(const struct control_node *n)
{
	struct relay_server_stats s;
	struct hole_puncher_stats punches;
	struct peer_id relay;
	json_t *places;

	places = json_array();
	relay_server_stats(nat_of(n)->server, &s);
	hole_puncher_stats(nat_of(n)->punches, &punches);
	for (size_t i = 0; relay_client_reservation_at(nat_of(n)->client, i, &relay, NULL); i++)
		json_array_append_new(places, json_pack("{s:o}", "peer_id", shape_peer(&relay)));
	return json_pack("{s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:{s:I, s:I}}", "serves", s.is_open ? 1 : 0,
		"reservations", (json_int_t)s.reservations, "reservations_max",
		(json_int_t)n->config->relay.reservations, "circuits", (json_int_t)s.circuits, "refused",
		(json_int_t)s.refused_reservations + (json_int_t)s.refused_circuits, "cut", (json_int_t)s.cut, "bytes",
		(json_int_t)s.bytes, "places", places, "holepunch", "ok", (json_int_t)punches.ok, "failed",
		(json_int_t)punches.failed);
}
