// SPDX-License-Identifier: Apache-2.0
/** The state of contacts, and invitations as people paste them. Pure. */
import type { Contact } from './answers';

type Listed = Pick<Contact, 'status' | 'blocked' | 'block_only'>;

/** A blocked peer can have a connection for a moment, but is never shown as online. */
export const stateOf = (c: Listed): Contact['status'] | 'blocked' => (c.blocked ? 'blocked' : c.status);

export function countContacts(listed: Listed[]): { online: number; all: number } {
	const contacts = listed.filter((c) => !c.block_only);
	return { online: contacts.filter((c) => stateOf(c) === 'connected').length, all: contacts.length };
}

/** Drops the text before the invitation, such as the command that `contact invite` prints, and the text after the
 * next empty line. Joins the lines of a wrapped invitation. The node validates the result. */
export function extractInvitation(pasted: string): string {
	const from = Math.max(0, pasted.indexOf('p2pos-contact://'));
	return (pasted.slice(from).trim().split(/\n\s*\n/)[0] ?? '').replace(/\s/g, '');
}
