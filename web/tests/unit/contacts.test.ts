// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countContacts, extractInvitation } from '../../src/model/contacts';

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

test('a greeting after the invitation is dropped', () => {
	for (const length of [40, 41, 42]) {
		const invitation = `p2pos-contact://${Buffer.concat([Buffer.alloc(length, 0xfb), Buffer.from([0x22, 0x10]), Buffer.alloc(16, 0xff)]).toString('base64url')}`;
		for (const greeting of ['\nAlice', ' see you', '\n谢谢']) assert.equal(extractInvitation(`${invitation.slice(0, 40)}\n${invitation.slice(40)}${greeting}`), invitation);
	}
});
