// SPDX-License-Identifier: Apache-2.0
// Drives a browser for the Python tests. Each line on standard input is a JSON string with the body of an async
// function of `page`, `context` and `browser` (playwright-core). The result is printed on one line, as {"ok":…} or
// {"error":"…"}. The line `true` opens a new context and page, and `false` closes them. Exits at the end of its input.
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { chromium } from 'playwright-core';

const executablePath = process.env.CHROMIUM ?? process.env.PATH.split(':').flatMap((dir) => {
	try {
		return readdirSync(dir).filter((name) => name === 'chromium').map((name) => `${dir}/${name}`);
	} catch {
		return [];
	}
})[0];
if (!executablePath) throw new Error('no chromium on PATH; CHROMIUM names another one');

// The browser must contact only the servers of the test.
const args = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'];
const browser = await chromium.launch({ executablePath, args });
let context, page;

async function openContext() {
	context = await browser.newContext({ viewport: { width: 1280, height: 900 }, locale: 'en-GB' });
	page = await context.newPage();
	context.setDefaultTimeout(1000 * Number(process.env.P2POS_PATIENCE ?? 60));
}

for await (const line of createInterface({ input: process.stdin })) {
	let answer;
	try {
		const code = JSON.parse(line);
		if (code === false) await context.close();
		const run = code === true ? openContext : new Function('page', 'context', 'browser', `return (async () => { ${code} })()`);
		answer = { ok: (await run(page, context, browser)) ?? null };
	} catch (e) {
		answer = { error: String(e?.message ?? e) };
	}
	process.stdout.write(`${JSON.stringify(answer)}\n`);
}
await browser.close();
