// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countContacts, extractInvitation } from '../../src/contacts';

test('a blocked peer is not online, and one that is only blocked is not a contact', () => {
	assert.deepEqual(countContacts([
		{ status: 'connected', blocked: false, block_only: false }, { status: 'unknown', blocked: false, block_only: false },
		{ status: 'connected', blocked: true, block_only: false }, { status: 'away', blocked: true, block_only: true },
	]), { online: 1, all: 3 });
});

test('an invitation is found in the output of contact invite, and across line breaks', () => {
	const invitation = 'p2pos-contact://Cg-_ab';
	for (const pasted of [invitation, ` ${invitation}\n`, 'p2pos-contact://Cg\r\n -_ab', `Send it.\n  p2posctl contact accept --as NAME ${invitation}\n\nIt works only here.`]) {
		assert.equal(extractInvitation(pasted), invitation);
	}
	assert.equal(extractInvitation(' \n'), '');
});
