// SPDX-License-Identifier: Apache-2.0
/** The connectivity matrix, built from the connections that each member reports. */
import type { Id, Node } from '../rpc/answers';

/** A round-trip time in ms. `true` means connected but not measured yet, `false` not connected, and `null` the node
 * itself. */
export type Link = number | boolean | null;

export interface Matrix {
	columns: Id[];
	rows: { id: Id; cells: Link[] }[];
	/** The number of omitted members. */
	left: number;
}

/** Builds the matrix in the order of `ids`. With more than `max` members, it has only responding members with a
 * missing connection between them. */
export function matrix(nodes: Node[], ids: Id[], max: number): Matrix {
	const reports = new Map(nodes.flatMap((n) => (n.links ? [[n.peer_id, n.links] as const] : [])));
	const link = (from: Id, to: Id): Link => {
		const ms = reports.get(from)?.[to];
		return from === to ? null : ms === undefined ? false : (ms ?? true);
	};
	const reporters = ids.filter((id) => reports.has(id));
	const shown = ids.length <= max ? ids
		: reporters.filter((id) => reporters.some((t) => link(t, id) === false || link(id, t) === false)).slice(0, max);
	return {
		columns: shown,
		rows: shown.filter((id) => reports.has(id)).map((id) => ({ id, cells: shown.map((to) => link(id, to)) })),
		left: ids.length - shown.length,
	};
}
