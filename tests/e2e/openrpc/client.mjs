// SPDX-License-Identifier: Apache-2.0
// node client.mjs SOCKET DIRECTORY: generates a client in DIRECTORY, calls the node, and prints the outcomes as JSON.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const require = createRequire(import.meta.url);
const { Client, HTTPTransport, RequestManager } = require('@open-rpc/client-js');
const generate = require('@open-rpc/generator').default;
const { validateOpenRPCDocument } = require('@open-rpc/schema-utils-js');
const Ajv = require('ajv');
const { buildSync } = require('esbuild');

const [socketPath, directory] = process.argv.slice(2);

async function exchange(request) {
	const socket = connect(socketPath);
	socket.write(`${request}\n`);
	for await (const line of createInterface({ input: socket })) {
		socket.destroy();
		return line;
	}
	throw new Error('the daemon closed the connection');
}

// The generator's template has two bugs. It does not quote a method name that contains a dot, and it gives its
// validator a list of arguments even if the method takes them by name.
function fixTemplate(source) {
	return source
		.replace(/public (\w+\.\w+):/g, 'public "$1":')
		.replace(/validate\(\s*methodName,\s*params/, 'validate(methodName, _.zipObject(_.map(methodObject.params, "name"), params)');
}

async function generateClient(document) {
	await generate({
		openrpcDocument: structuredClone(document),
		outDir: directory,
		components: [{ type: 'client', language: 'typescript', name: 'p2pos' }],
	});
	const source = join(directory, 'client/typescript/src/index.ts');
	writeFileSync(source, fixTemplate(readFileSync(source, 'utf8')));

	const outfile = join(directory, 'client.cjs');
	const nodePaths = [fileURLToPath(new URL('node_modules', import.meta.url))];
	buildSync({ entryPoints: [source], outfile, nodePaths, bundle: true, platform: 'node', logLevel: 'error' });

	// The library has no transport for Unix sockets, but its HTTP transport accepts a replacement for fetch.
	const address = { type: 'http', host: '127.0.0.1', port: 0 };
	const fetcher = async (_, { body }) => ({ text: () => exchange(body) });
	const client = new (require(outfile).default)({ transport: address });
	client.rpc = new Client(new RequestManager([new HTTPTransport('', { fetcher })]));
	return client;
}

const document = JSON.parse(await exchange('{"jsonrpc":"2.0","id":1,"method":"rpc.discover"}')).result;
assert.equal(validateOpenRPCDocument(document), true);
assert.notEqual(validateOpenRPCDocument({ ...document, methods: [{ name: 'without.params' }] }), true);

const client = await generateClient(document);
const ajv = new Ajv();

async function call(name, ...args) {
	const result = await client[name](...args);
	const { schema } = document.methods.find((method) => method.name === name).result;
	assert.ok(ajv.validate({ allOf: [schema], components: document.components }, result), `${name}: ${ajv.errorsText()}`);
	return result;
}

const status = await call('node.status');
console.log(JSON.stringify({
	status,
	member: (await call('member.get', status.node.peer_id)).member,
	level: (await call('log.set_level', 'debug')).level,
	error: await call('service.get', 'absent').catch((error) => error.data.reason),
	refusedByClient: await client['member.history']('many').then(() => false, Array.isArray),
}));
