// SPDX-License-Identifier: Apache-2.0
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { build } from 'esbuild';
import { defineConfig, type Plugin, transformWithEsbuild } from 'vite';

const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

const inScript = (code: string): string => code.replaceAll('</script', '<\\/script').replaceAll('<!--', '<\\!--');
const packageOf = (path: string): string | undefined => /.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0];

/** Builds js-libp2p and its dependencies as a separate, minified script. The local backend does not run it. */
async function stack(): Promise<{ code: string; packages: string[] }> {
	const made = await build({
		absWorkingDir: import.meta.dirname, entryPoints: ['src/rpc/stack.ts'], bundle: true, write: false, format: 'iife', platform: 'browser', target: 'es2022',
		minify: true, lineLimit: 160, legalComments: 'none', metafile: true,
	});
	return { code: made.outputFiles[0]?.text ?? '', packages: Object.keys(made.metafile.inputs).map((path) => `${import.meta.dirname}/${path}`) };
}

/** Collects the licenses of the bundled packages, each text once. A package without a license file must declare Apache-2.0. */
function licenses(paths: string[]): string {
	const holders = new Map<string, Set<string>>();
	for (const dir of [...new Set(paths.map(packageOf))].sort()) {
		if (!dir) continue;
		const file = readdirSync(dir).find((name) => /^licen[cs]e/i.test(name));
		const { license } = JSON.parse(readFileSync(`${dir}/package.json`, 'utf8')) as { license: string };
		if (!file && !license.includes('Apache-2.0')) throw new Error(`${dir}: ${license}, and no text of it`);
		const text = readFileSync(file ? `${dir}/${file}` : '../LICENSE', 'utf8').trim();
		holders.set(text, (holders.get(text) ?? new Set()).add(dir.split('/node_modules/').at(-1) ?? ''));
	}
	return [...holders].map(([text, of]) => `Contains ${[...of].join(', ')}.\n\n${text}`).join('\n\n').replaceAll('--', '- -');
}

/** Inlines everything into one HTML file, whose policy allows only these scripts, by hash. Our own code is not minified. */
function oneFile(): Plugin {
	return {
		name: 'one-file',
		enforce: 'post',
		async generateBundle(_, bundle) {
			let script = '', style = '';
			const { code: libp2p, packages } = await stack(), remote = inScript(libp2p);
			for (const [name, part] of Object.entries(bundle)) {
				if (part.type === 'chunk') {
					const { code } = await transformWithEsbuild(part.code, 'page.js', { target: 'es2022', legalComments: 'none', sourcemap: false, lineLimit: 160 });
					script += inScript(code);
					packages.push(...part.moduleIds.filter(packageOf));
				}
				else if (name.endsWith('.css')) style += String(part.source);
				else continue;
				Reflect.deleteProperty(bundle, name);
			}
			const page = bundle['index.html'];
			if (page?.type !== 'asset') throw new Error('no index.html');
			const policy = `default-src 'none'; script-src ${hash(script)} ${hash(remote)}; style-src ${hash(style)}; img-src 'self' data:; ` +
				`connect-src 'self' https: ws: wss:; base-uri 'none'; form-action 'none'`;
			page.source = String(page.source)
				.replace(/\s*<(script type="module"|link rel="stylesheet")[^>]*>(<\/script>)?/g, '')
				.replace('<head>', () => `<head>\n<meta http-equiv="Content-Security-Policy" content="${policy}">`)
				.replace('</head>', () => `<style>${style}</style>\n</head>`)
				// The application starts while the browser is still reading js-libp2p, which is larger and needed later.
				.replace('</body>', () => `<script type="module" async>${script}</script>\n<script type="text/plain" id="stack">${remote}</script>\n</body>`)
				.replace('</html>', () => `</html>\n<!--\n${licenses(packages)}\n-->`); // a browser looks for the charset near the beginning
		},
	};
}

export default defineConfig({
	base: './',
	plugins: [oneFile()],
	build: { target: 'es2022', minify: false, cssMinify: false, modulePreload: false, cssCodeSplit: false, reportCompressedSize: false, emptyOutDir: true },
});
