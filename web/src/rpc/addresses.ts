// SPDX-License-Identifier: Apache-2.0
/** Pure functions that derive the addresses a browser can dial from bundles and DNS (p2pos.md, section 5;
 * websocket.md). */
import { keyOf } from '../crypto/canon';

const DEPTH_MAX = 4, RECORDS_MAX = 100; // the same limits as in p2posd
export const DNS_DEFAULT = 'https://cloudflare-dns.com/dns-query';

const HOST = /^(?!-)[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*\.?$/;
const PRIVATE = /^(0|10|127|169\.254|192\.168|172\.(1[6-9]|2\d|3[01])|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\./;

/** Returns the DNS name to look up, or null if the text is a literal address or invalid. */
export function nameIn(text: string): string | null {
	const name = /^\/dnsaddr\/([^/]+)/.exec(text)?.[1] ?? text;
	return HOST.test(name) && !/^[\d.]+$/.test(name) ? name.replace(/\.$/, '') : null;
}

export const isSecured = (address: string): boolean => /\/(tls|wss)(\/|$)/.test(address);
/** Whether the address is unencrypted and not local. A page served over HTTPS may not open such an address. */
export const isPlain = (address: string): boolean => !isSecured(address) && !/^\/(ip4\/127\.|ip6\/::1\/|dns[46]?\/localhost\/)/.test(address);

/** Returns the address under libp2p.direct that a node has if it uses AutoTLS. */
function direct(ip: string, port: string, id: string): string[] {
	const key = keyOf(id);
	if (!key || PRIVATE.test(ip)) return [];
	const cid = Uint8Array.of(1, 0x72, 0, 36, 8, 1, 18, 32, ...key).reduce((n, byte) => (n << 8n) | BigInt(byte), 0n).toString(36);
	return [`/dns4/${ip.replaceAll('.', '-')}.k${cid}.libp2p.direct/tcp/${port === '4100' ? '4101' : port}/tls/ws`];
}

/** Whether this looks like the source address of a TCP connection and not a listener. Ephemeral ports start at
 * 32768. */
export const isOutgoing = (address: string): boolean => Number(/\/tcp\/(\d+)$/.exec(address)?.[1] ?? 0) >= 32768;

/** Converts an address to those that a browser can dial, most likely first, or to none. A TCP listener also accepts
 * WebSocket on the same port. */
export function dialable(address: string, isSecure: boolean): string[] {
	const [where = '', id = ''] = address.trim().split('/p2p/'), tail = id && `/p2p/${id}`;
	if (id.includes('/') || !/^\/(ip[46]|dns[46]?)\/[^/]+\/(tcp|udp)\/\d+/.test(where)) return [];
	const [, kind = '', host = '', port = '', rest = ''] = /^\/([^/]+)\/([^/]+)\/(?:tcp|udp)\/(\d+)(.*)$/.exec(where) ?? [];
	const at = (to: string, over: string): string => `/${kind}/${host}/tcp/${to}${over}`;
	let all: string[];
	const name = /^\/tls\/sni\/([^/]+)\/ws$/.exec(rest)?.[1];
	if (name) all = [`/dns/${name}/tcp/${port}/tls/ws`];
	else if (/^(\/tls)?\/ws$|^\/wss$/.test(rest)) all = [where];
	else if (rest !== '' && rest !== '/quic-v1') return [];
	else if (kind.startsWith('ip')) all = [at(port, '/ws'), ...kind === 'ip4' ? direct(host, port, id) : []];
	else all = [at(port, '/ws'), at(port === '4100' ? '4101' : port, '/tls/ws')];
	const open = all.filter((a) => !isSecure || !isPlain(a));
	return (open.length ? open : all).map((a) => a + tail);
}

/** A name without TXT records is treated as the host name of a node. */
export const ofHost = (name: string, isSecure: boolean): string[] => dialable(`/dns/${name}/tcp/4100`, isSecure);

/** Resolves a name to all its addresses. `lookup` returns the TXT records of one name. */
export async function addressesOf(name: string, lookup: (name: string) => Promise<string[]>): Promise<string[]> {
	const found = new Set<string>(), asked = new Set<string>();
	let records = 0;
	const follow = async (next: string, depth: number): Promise<void> => {
		if (asked.has(next) || depth > DEPTH_MAX) return;
		asked.add(next);
		let texts = await lookup(`_dnsaddr.${next}`);
		if (!texts.length && depth === 1) texts = await lookup(next);
		await Promise.all(texts.map(async (text) => {
			const address = text.replace(/^dnsaddr=/, ''), further = address.startsWith('/dnsaddr/') ? nameIn(address) : null;
			if (!address.startsWith('/') || ++records > RECORDS_MAX) return;
			if (further) await follow(further, depth + 1);
			else found.add(address);
		}));
	};
	await follow(name, 1);
	return [...found];
}

/* ---- DNS over HTTPS (RFC 8484) ---- */

const TXT = 16;

/** Encodes a TXT query for the `dns` parameter of the URL. */
export function question(name: string): string {
	const bytes = [0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
	for (const label of name.split('.')) bytes.push(label.length, ...new TextEncoder().encode(label));
	bytes.push(0, 0, TXT, 0, 1);
	return btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');
}

/** Returns the text of each TXT record in a response, with its strings joined. Throws if the response is malformed. */
export function texts(answer: Uint8Array): string[] {
	const view = new DataView(answer.buffer, answer.byteOffset, answer.byteLength), found: string[] = [];
	let at = 12;
	const skipName = (): void => {
		for (; view.getUint8(at); at += view.getUint8(at) + 1)
			if (view.getUint8(at) >= 0xc0) {
				at += 2;
				return;
			}
		at += 1;
	};
	const code = view.getUint8(3) & 15;
	if (code !== 0 && code !== 3) throw new Error(`DNS error ${code}`); // 3 is NXDOMAIN
	for (let n = view.getUint16(4); n; n--) {
		skipName();
		at += 4;
	}
	for (let n = view.getUint16(6); n; n--) {
		skipName();
		const type = view.getUint16(at), end = at + 10 + view.getUint16(at + 8);
		let text = '';
		if (end > answer.length) throw new Error('cut short');
		for (let i = at + 10; type === TXT && i < end; i += view.getUint8(i) + 1) text += new TextDecoder().decode(answer.subarray(i + 1, Math.min(end, i + 1 + view.getUint8(i))));
		if (type === TXT) found.push(text);
		at = end;
	}
	return found;
}
