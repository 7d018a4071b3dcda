// SPDX-License-Identifier: Apache-2.0
/** The part of js-libp2p that the web UI uses: dialling nodes, and sending one request per stream. It is embedded in
 * the page as separate text, together with the ciphers. Only remote.ts runs it, so it costs the local backend
 * nothing. */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import { identify } from '@libp2p/identify';
import type { Connection } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { webSockets } from '@libp2p/websockets';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { seal, unseal } from '../crypto/sealed';

const ANSWER_BYTES_MAX = 8 * 1024 * 1024; // twice the largest response of p2posd

/** An authenticated connection to a node. */
export interface Line {
	peer: string;
	/** `question` is null if the protocol has no request. Rejects with an error named UnsupportedProtocolError if
	 * the node does not offer the protocol. */
	ask(protocol: string, question: string | null, signal: AbortSignal): Promise<string>;
	isOpen(): boolean;
	close(): void;
}

export interface Peer {
	/** `onOpen` is called when the WebSocket is open, before the node has authenticated. */
	dial(address: string, onOpen: () => void, signal: AbortSignal): Promise<Line>;
	stop(): void;
}

export interface Stack {
	/** `onGone` is called when a connection has closed, for any reason. */
	start(seed: Uint8Array, onGone: (line: Line) => void): Promise<Peer>;
	seal: typeof seal;
	unseal: typeof unseal;
}

async function ask(c: Connection, protocol: string, question: string | null, signal: AbortSignal): Promise<string> {
	const stream = await c.newStream(protocol, { signal });
	const abort = (): void => { stream.abort(new Error('timeout')); };
	signal.addEventListener('abort', abort);
	try {
		if (question !== null) {
			const bytes = new TextEncoder().encode(question);
			for (let at = 0; at < bytes.length; at += 65536)
				if (!stream.send(bytes.subarray(at, at + 65536))) await stream.onDrain({ signal });
		}
		await stream.close({ signal });
		const decoder = new TextDecoder();
		let text = '';
		for await (const chunk of stream) {
			text += decoder.decode(chunk.subarray(), { stream: true });
			if (text.length > ANSWER_BYTES_MAX) throw new Error('too long');
		}
		signal.throwIfAborted();
		return text;
	} catch (e) {
		stream.abort(e instanceof Error ? e : new Error(String(e)));
		throw e;
	} finally {
		signal.removeEventListener('abort', abort);
	}
}

async function start(seed: Uint8Array, onGone: (line: Line) => void): Promise<Peer> {
	const node = await createLibp2p({
		privateKey: await generateKeyPairFromSeed('Ed25519', seed),
		addresses: { listen: [] },
		transports: [webSockets()],
		connectionEncrypters: [noise()],
		streamMuxers: [yamux()],
		services: { identify: identify() },
		// The caller decides what may be dialled. Names are resolved by the page or by the browser.
		connectionGater: { denyDialMultiaddr: () => false },
		// The caller also sets the dial timeout.
		connectionManager: { reconnectRetries: 0, resolvers: {}, maxParallelDials: 32, dialTimeout: 60_000, addressDialTimeout: 60_000 },
	});
	return {
		async dial(address, onOpen, signal) {
			const onProgress = (e: { type: string }): void => { if (e.type === 'upgrader:encrypt-outbound-connection') onOpen(); };
			const [where = address, expected] = address.split('/p2p/');
			// Without the peer ID in the address, libp2p dials each address separately, even two of the same node.
			const c = await node.dial(multiaddr(where), { signal, onProgress });
			const line: Line = {
				peer: c.remotePeer.toString(),
				ask: (protocol, question, until) => ask(c, protocol, question, until),
				isOpen: () => c.status === 'open',
				close: () => { c.close().catch((e: unknown) => { c.abort(e instanceof Error ? e : new Error(String(e))); }); },
			};
			if (expected && expected !== line.peer) {
				line.close();
				throw Object.assign(new Error(line.peer), { name: 'OtherPeer' });
			}
			c.addEventListener('close', () => { onGone(line); });
			return line;
		},
		stop: () => { void node.stop(); },
	};
}

(globalThis as { p2posStack?: Stack }).p2posStack = { start, seal, unseal };
