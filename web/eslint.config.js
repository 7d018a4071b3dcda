// SPDX-License-Identifier: Apache-2.0
import { defineConfig } from 'eslint/config';
import tseslint from 'typescript-eslint';

export default defineConfig(
	{ ignores: ['node_modules', 'tests/*.mjs'] },
	...tseslint.configs.strictTypeChecked,
	{
		languageOptions: { parserOptions: { projectService: { allowDefaultProject: ['eslint.config.js'] } } },
		rules: {
			eqeqeq: 'error',
			'@typescript-eslint/no-floating-promises': ['error', { allowForKnownSafeCalls: [{ from: 'package', name: ['test'], package: 'node:test' }] }],
			'@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true }],
			// Text from peers must never be inserted as HTML.
			'no-restricted-syntax': ['error', { selector: 'JSXAttribute[name.name="dangerouslySetInnerHTML"]', message: 'text stays text' }],
			'no-restricted-properties': ['error', { property: 'innerHTML' }, { property: 'localStorage' }, { property: 'sessionStorage' }, { property: 'cookie' }],
			'no-restricted-globals': ['error', 'localStorage', 'sessionStorage', 'indexedDB'],
		},
	},
);
