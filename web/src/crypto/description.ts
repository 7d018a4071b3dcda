// SPDX-License-Identifier: Apache-2.0
/** The cluster description that a snapshot carries, with the rules of proto/p2pos/snapshot_description.c. Pure. */
import { bytesToHex } from '@noble/hashes/utils.js';
import type { DescriptionChange } from '../rpc/rpc-types';
import { sha256Hex, utf8 } from './canon';
import { peerOf } from '../model/roles';
import type { Document } from './signed';

/** The format is in proto/p2pos/description.h. It comes from a node, so no key is assumed to have its type. */
export type Description = Record<string, unknown>;

const asObject = (of: unknown): Description => (typeof of === 'object' && of !== null ? (of as Description) : {});
const entriesOf = (of: unknown): [string, unknown][] => Object.entries(asObject(of));

/** Compact JSON with its keys sorted bytewise. JSON.stringify() would put "9" before "10". */
export function canonicalJson(of: unknown): string {
	if (Array.isArray(of)) return `[${of.map(canonicalJson).join()}]`;
	// Jansson writes the digits of an escape in upper case.
	if (typeof of !== 'object' || of === null) return JSON.stringify(of).replace(/\\(?:u(.{4})|.)/g, (all, digits?: string) => (digits ? `\\u${digits.toUpperCase()}` : all));
	const fields = entriesOf(of).map(([key, value]) => ({ order: bytesToHex(utf8(key)), text: `${canonicalJson(key)}:${canonicalJson(value)}` }));
	return `{${fields.sort((a, b) => (a.order < b.order ? -1 : 1)).map((f) => f.text).join()}}`;
}

/** The text that the issuer of the snapshot with this hash signs. */
export function descriptionText(d: Document, hash: string, body: Description): string {
	const ofBasis = d.basis?.description?.body;
	return ['p2pos/description', d.cluster_id, hash, sha256Hex(canonicalJson(body)), ofBasis ? sha256Hex(canonicalJson(ofBasis)) : ''].join('|');
}

/** What admins have signed. An approver can only grant tags to the members that it has added to its basis. */
function resolveSigned(d: Document): Description | null {
	if (!d.description) return null;
	const full = d.basis ?? d, body = { ...full.description?.body };
	const listed = new Set(d.members.map(peerOf)), chosen = new Set(full.members.map(peerOf));
	const added = entriesOf(d.description.body.members).filter(([id, entry]) => listed.has(id) && !chosen.has(id) && asObject(entry).tags);
	const members = entriesOf(body.members).filter(([id]) => listed.has(id) && chosen.has(id));
	return { ...body, members: Object.fromEntries([...members, ...added.map(([id, entry]) => [id, { tags: asObject(entry).tags }] as const)]) };
}

/** The current description, or null if the cluster has none. It may be the unsigned one that the node has kept, so
 * show listChanges() before signing it. */
export const descriptionOf = (d: Document | null | undefined): Description | null => (d ? d.kept ?? resolveSigned(d) : null);

type Statement = Omit<DescriptionChange, 'action'>;

/** As in proto/description/diff.c. Unknown keys are listed too, so that nothing is signed unseen. */
function listStatements(d: Description | null): Map<string, Statement> {
	const { admins, members, services, ...rest } = d ?? {}, all: Statement[] = [];
	const addOthers = (of: Description, subject: Partial<Statement>): void => {
		for (const [key, value] of entriesOf(of)) all.push({ ...subject, kind: 'other', value: `${key}: ${canonicalJson(value)}` });
	};
	const textOf = (value: unknown): string => (typeof value === 'string' ? value : canonicalJson(value));
	for (const [name, id] of entriesOf(admins)) all.push({ kind: 'admin', peer_id: textOf(id), value: name });
	for (const [peer_id, entry] of entriesOf(members)) {
		const { name, tags, denied, ...others } = asObject(entry);
		if (name !== undefined) all.push({ kind: 'name', peer_id, value: textOf(name) });
		for (const [kind, of] of entriesOf({ tag: tags, denial: denied })) for (const [key, value] of entriesOf(of)) all.push({ kind, peer_id, value: `${key}=${textOf(value)}` });
		addOthers(others, { peer_id });
	}
	if (services) all.push({ kind: 'services', value: '' });
	for (const [service, entry] of entriesOf(services)) {
		const { non_voting: words, ...others } = asObject(entry);
		for (const [, word] of entriesOf(words)) all.push({ kind: 'candidate', service, value: textOf(word) });
		addOthers(others, { service });
	}
	delete rest.serial; // it only counts the changes
	addOthers(rest, {});
	return new Map(all.map((s) => [JSON.stringify(s), s]));
}

/** What a signature for `next` withdraws and grants. A grant that the node has only kept counts as new. */
export function listChanges(base: Document | null | undefined, next: Description | null): DescriptionChange[] {
	const inForce = listStatements(descriptionOf(base)), after = listStatements(next);
	const signed = base?.kept ? listStatements(resolveSigned(base)) : inForce;
	const missing = (from: typeof after, other: typeof after, action: string): DescriptionChange[] => [...from].filter(([key]) => !other.has(key)).map(([, s]) => ({ ...s, action }));
	return [...missing(new Map([...signed, ...inForce]), after, 'remove'), ...missing(after, signed, 'add')];
}

export const findAdminName = (d: Description | null, id: string): string | undefined => entriesOf(d?.admins).find(([, key]) => key === id)?.[0];

/** The names, IDs and tags that make a non-voting member a candidate. Null until an admin has decided on them. */
export const listCandidates = (d: Description | null, service: string): string[] | null => (
	d?.services ? entriesOf(asObject(asObject(d.services)[service]).non_voting).map(([, word]) => String(word)) : null);
