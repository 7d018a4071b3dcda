// SPDX-License-Identifier: Apache-2.0
/** The state of contacts, and invitations as people paste them. Pure. */
import type { Contact } from '../rpc/answers';

const PREFIX = 'p2pos-contact://';
const INVITATION_MAX = 4096; // with white space; the node accepts half as much

type Listed = Pick<Contact, 'status' | 'blocked' | 'block_only'>;

/** A blocked peer can have a connection for a moment, but is never shown as online. */
export const stateOf = (c: Listed): Contact['status'] | 'blocked' => (c.blocked ? 'blocked' : c.status);

export function countContacts(listed: Listed[]): { online: number; all: number } {
	const contacts = listed.filter((c) => !c.block_only);
	return { online: contacts.filter((c) => stateOf(c) === 'connected').length, all: contacts.length };
}

/** The last field of an invitation is its secret: the tag 0x22, the length, and 16 bytes. */
function isComplete(invitation: string): boolean {
	try {
		return atob(invitation.slice(PREFIX.length).replaceAll('-', '+').replaceAll('_', '/')).slice(-18, -16) === '\x22\x10';
	} catch {
		return false;
	}
}

/** Drops the text before the invitation, such as the command that `contact invite` prints, and the text after it.
 * Joins the lines of a wrapped invitation. The node validates the result. */
export function extractInvitation(pasted: string): string {
	const from = Math.max(0, pasted.indexOf(PREFIX)), paragraph = pasted.slice(from, from + INVITATION_MAX).trim().split(/\n\s*\n/)[0] ?? '';
	let joined = '';
	for (const word of paragraph.split(/\s+/)) if (!isComplete(joined)) joined += word;
	return joined;
}
