// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addressesOf, dialable, isOutgoing, isPlain, nameIn, ofHost, question, texts } from '../../src/rpc/addresses';

const ID = '12D3KooWFgLQDxrVLQ8Pjrv1ran2vha75Cm36LoCSKawRRXPr81S';
const CID = 'k51qzi5uqu5dicqef9mimrpz303uktru72qh0fjh4vt39a9w7rwoixkitrl7fh';

test('a browser dials WebSocket on the TCP port of a node', () => {
	assert.deepEqual(dialable(`/ip4/127.0.0.1/tcp/4100/p2p/${ID}`, false), [`/ip4/127.0.0.1/tcp/4100/ws/p2p/${ID}`]);
	assert.deepEqual(dialable('/ip4/127.0.0.1/udp/4100/quic-v1', false), ['/ip4/127.0.0.1/tcp/4100/ws']);
	assert.deepEqual(dialable('/ip6/::1/tcp/4100/ws', true), ['/ip6/::1/tcp/4100/ws']);
	assert.deepEqual(dialable('/dns4/web1.example.org/tcp/4100', false), ['/dns4/web1.example.org/tcp/4100/ws', '/dns4/web1.example.org/tcp/4101/tls/ws']);
	for (const no of ['', '/ip4/1.2.3.4', `/ip4/1.2.3.4/tcp/1/p2p/${ID}/p2p-circuit`, '/ip4/1.2.3.4/udp/1/quic-v1/webtransport', 'example.org', '/unix/x/tcp/1'])
		assert.deepEqual(dialable(no, false), [], no);
});

test('a page served over HTTPS dials TLS addresses', () => {
	assert.deepEqual(dialable(`/ip4/203.0.113.11/tcp/4001/p2p/${ID}`, true), [`/dns4/203-0-113-11.${CID}.libp2p.direct/tcp/4001/tls/ws/p2p/${ID}`]);
	assert.deepEqual(dialable('/ip4/203.0.113.11/tcp/4101/tls/sni/a.b.libp2p.direct/ws', true), ['/dns/a.b.libp2p.direct/tcp/4101/tls/ws']);
	assert.deepEqual(dialable('/dns4/web1.example.org/tcp/443', true), ['/dns4/web1.example.org/tcp/443/tls/ws']);
	assert.deepEqual(ofHost('web1.example.org', true), ['/dns/web1.example.org/tcp/4101/tls/ws']);
	const plain = dialable('/ip4/203.0.113.11/tcp/4100', true); // shown, with the reason
	assert.deepEqual(plain, ['/ip4/203.0.113.11/tcp/4100/ws']);
	assert(isPlain(plain[0] ?? '') && !isPlain('/ip4/127.0.0.1/tcp/1/ws') && !isPlain('/dns4/a/tcp/1/wss') && !isPlain('/dns4/a/tcp/1/tls/sni/b/ws'));
});

test('the source address of a connection is not dialled', () => {
	assert.ok(isOutgoing('/ip4/127.0.0.1/tcp/44646') && isOutgoing('/ip6/::1/tcp/32768'));
	for (const no of ['/ip4/127.0.0.1/tcp/32767', '/ip4/127.0.0.1/udp/44646/quic-v1', '/ip4/127.0.0.1/tcp/44646/ws', '']) assert.ok(!isOutgoing(no), no);
});

test('names are distinguished from literal addresses', () => {
	assert.equal(nameIn('example.org'), 'example.org');
	assert.equal(nameIn('/dnsaddr/example.org./p2p/x'), 'example.org');
	for (const no of ['', '203.0.113.11', '/ip4/1.2.3.4/tcp/1', 'a b', '-x.org', 'https://example.org']) assert.equal(nameIn(no), null, no);
});

test('dnsaddr records are followed within limits', async () => {
	const zone: Record<string, string[]> = {
		'_dnsaddr.a.org': ['dnsaddr=/ip4/1.2.3.4/tcp/1', '/dnsaddr/b.org', 'dnsaddr=/dnsaddr/a.org', 'v=spf1'], '_dnsaddr.b.org': ['/ip4/1.2.3.5/tcp/1', 'dnsaddr=/ip4/1.2.3.4/tcp/1'],
		'plain.org': ['dnsaddr=/ip4/1.2.3.6/tcp/1'],
	};
	const asked: string[] = [];
	const lookup = (name: string): Promise<string[]> => {
		asked.push(name);
		return Promise.resolve(zone[name] ?? [`/dnsaddr/${asked.length}.org`]);
	};
	assert.deepEqual((await addressesOf('a.org', lookup)).sort(), ['/ip4/1.2.3.4/tcp/1', '/ip4/1.2.3.5/tcp/1']);
	assert.deepEqual(asked, ['_dnsaddr.a.org', '_dnsaddr.b.org']);
	asked.length = 0;
	assert.deepEqual(await addressesOf('endless.org', lookup), []);
	assert.equal(asked.length, 4);
	assert.deepEqual(await addressesOf('plain.org', (name) => Promise.resolve(zone[name] ?? [])), ['/ip4/1.2.3.6/tcp/1']);
});

test('a DNS answer is read record by record', () => {
	assert.equal(question('a.org'), 'AAABAAABAAAAAAAAAWEDb3JnAAAQAAE');
	const name = [1, 97, 3, 111, 114, 103, 0], ask = [...name, 0, 16, 0, 1];
	const record = (type: number, data: number[]): number[] => [0xc0, 12, 0, type, 0, 1, 0, 0, 0, 9, 0, data.length, ...data];
	const answer = (...records: number[][]): Uint8Array => Uint8Array.of(0, 0, 0x81, 0x80, 0, 1, 0, records.length, 0, 0, 0, 0, ...ask, ...records.flat());
	assert.deepEqual(texts(answer(record(5, name), record(16, [2, 104, 105, 3, 33, 33, 33]), record(16, [1, 120]))), ['hi!!!', 'x']);
	assert.deepEqual(texts(Uint8Array.of(0, 0, 0x81, 0x83, 0, 0, 0, 0, 0, 0, 0, 0)), []);
	const whole = answer(record(16, [1, 120]));
	for (let n = 0; n < whole.length; n++) assert.throws(() => texts(whole.subarray(0, n)), `${n}`);
	assert.throws(() => texts(Uint8Array.of(0, 0, 0x81, 0x82, 0, 0, 0, 0, 0, 0, 0, 0)), /DNS error 2/);
	assert.throws(() => texts(Uint8Array.of(0, 0, 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0, 0x3f)));
});
