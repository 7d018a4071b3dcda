// SPDX-License-Identifier: Apache-2.0
// A scripted libp2p peer for the page to connect to. Its argument is JSON: {PROTOCOL:ANSWER}, or
// {PROTOCOL:{METHOD:RESULT}} if requests name a method. It prints its address, and exits at the end of its input.
import { generateKeyPair } from '@libp2p/crypto/keys';
import { identify } from '@libp2p/identify';
import { noise } from '@libp2p/noise';
import { webSockets } from '@libp2p/websockets';
import { yamux } from '@libp2p/yamux';

Promise.withResolvers ??= function withResolvers() { // as of Node.js 22
	const out = {};
	out.promise = new Promise((resolve, reject) => Object.assign(out, { resolve, reject }));
	return out;
};
const { createLibp2p } = await import('libp2p');
const answers = JSON.parse(process.argv[2]);
const node = await createLibp2p({
	privateKey: await generateKeyPair('Ed25519'), addresses: { listen: ['/ip4/127.0.0.1/tcp/0/ws'] }, transports: [webSockets()],
	connectionEncrypters: [noise()], streamMuxers: [yamux()], services: { identify: identify() }, connectionMonitor: { enabled: false },
});
for (const [protocol, answer] of Object.entries(answers))
	await node.handle(protocol, async (stream) => {
		let question = '';
		for await (const chunk of stream) question += new TextDecoder().decode(chunk.subarray());
		const { id, method } = question ? JSON.parse(question) : {}, result = method && answer[method];
		stream.send(new TextEncoder().encode(JSON.stringify(!method ? answer : result ? { jsonrpc: '2.0', id, result }
			: { jsonrpc: '2.0', id, error: { code: -32601, message: 'there is no such method', data: { reason: 'method_not_found' } } })));
		await stream.close();
	});
process.stdout.write(`${node.getMultiaddrs()[0]}\n`);
process.stdin.resume().on('end', () => { process.exit(0); });
