// SPDX-License-Identifier: Apache-2.0
/** Reads the codes that the daemon can report from its source, and checks that each has its Chinese text. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { diagnosesZh as d } from '../../src/i18n/diagnosis-words';
import { languages } from '../../src/i18n/words';

const { en, zh } = languages;
assert(en && zh);

/** The files, or all C files in the folders. Adjacent string literals are joined. */
function read(...paths: string[]): string {
	const files = paths.flatMap((path) => (path.endsWith('/') ? readdirSync(`../${path}`, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.c')).map((name) => path + name) : path));
	return files.map((file) => readFileSync(`../${file}`, 'utf8')).join('\n').replace(/"\s+"/g, '');
}

const find = (source: string, ...patterns: RegExp[]): string[] => [...new Set(patterns.flatMap((p) => [...source.matchAll(p)].map(([, code = '']) => code)))];

/** The names in the X macro `list`. */
const findListed = (source: string, list: string): string[] => find(new RegExp(`#define ${list}\\(X\\)(.*\\\\\\n)*.*`).exec(source)?.[0] ?? '', /X\(\w+, "(\w+)"/g);

/** `atLeast` fails the test if a pattern has stopped matching the source. */
function assertCovered(codes: string[], atLeast: number, ...tables: object[]): void {
	assert(codes.length >= atLeast, `only ${codes.length} codes were found in the source`);
	assert.deepEqual(codes.filter((code) => !tables.some((table) => code in table)), [], 'these codes have no text in web/src');
}

test('each finding and each cause of a bad state has a Chinese diagnosis', () => {
	assertCovered(find(read('proto/diagnose/causes.c'), /\.word = "(\w+)"/g), 30, d.findings);
	const states = /void explain_unconfigured[^]*void say_first_line/.exec(read('proto/diagnose/explain.c'))?.[0] ?? '';
	const causes = find(states, /->cause = "(\w+)"/g, /->cause = .*\? "(\w+)"/g, /->cause = .*: "(\w+)"/g);
	assertCovered(causes.filter((code) => code !== 'quorum'), 6, d.causes, d.findings);
});

test('each problem that the daemon detects has Chinese text', () => {
	const codes = find(read('proto/diagnose/problem_list.h'), /X\(\w+, "(\w+)", (?:CRITICAL|WARNING|NOTE)/g);
	// Only the English text of an unknown alert says what is wrong.
	assertCovered(codes.filter((code) => code !== 'unknown_alert'), 80, d.verdicts, d.alerts, d.findings);
});

test('each reason why a server must not fail has Chinese text', () => {
	assertCovered(findListed(read('proto/diagnose/forecast.h'), 'FORECAST_REASONS').filter((code) => code !== 'none'), 9, d.forecasts);
});

test('each consequence of an operation or of a membership change has Chinese text', () => {
	assertCovered(findListed(read('proto/diagnose/consequences.h'), 'CONSEQUENCE_TYPES'), 26, d.consequences, zh.warnings);
});

test('each lease problem has text', () => {
	assertCovered(findListed(read('proto/lease/problems.h'), 'LEASE_OUTAGES').filter((code) => code !== 'none'), 8, d.outages);
	for (const w of [en, zh]) assertCovered(findListed(read('proto/lease/wire.h'), 'LEASES_WHYS'), 12, w.ops.vacancies);
});

test('each state of a candidate and each cause of a failover has text', () => {
	const source = read('proto/service/report.h');
	for (const w of [en, zh]) {
		assertCovered(findListed(source, 'REPORT_STATES'), 10, w.ops.candidateStates);
		assertCovered(findListed(source, 'REPORT_CAUSES'), 9, w.ops.causes);
	}
});

test('each reason for being offline has text', () => {
	const losses = find(read('proto/liveness/alive.c'), /case LOSS_(?!NONE)\w+: return "(\w+)"/g);
	for (const w of [en, zh]) assertCovered(losses, 8, w.reasons);
});

test('each reason of a dead letter has text', () => {
	for (const w of [en, zh]) assertCovered(find(read('proto/messages/message.h'), /X\(\w+, \d+, "(\w+)"/g), 16, w.talk.why);
});

test('each RPC error has Chinese text', () => {
	assertCovered(find(read('proto/rpc/errors.h'), /X\(\w+, -?\d+, "(\w+)"/g), 25, d.errors);
});

test('each command that a diagnosis suggests has a Chinese label', () => {
	const fixes = find(read('proto/diagnose/causes.c'), /\.fix = "((?:[^"\\]|\\.)*)"/g);
	const commands = fixes.flatMap((fix) => find(fix, /: ((?:p2posctl|systemctl|journalctl|timedatectl|chronyc|ip) [^;]+)/g));
	assert(commands.length > 20);
	assert.deepEqual(commands.filter((command) => !Object.keys(d.commands).some((start) => command.includes(start))), []);
});

test('the Chinese tables have every entry of the English ones, in Chinese', () => {
	const compare = (english: object, chinese: object, path: string): void => {
		for (const [key, value] of Object.entries(english) as [string, unknown][]) {
			const other = (chinese as Record<string, unknown>)[key];
			assert(other !== undefined, `${path}.${key} is missing`);
			if (typeof value === 'string' && /[a-z]{3}/.test(value)) assert.match(other as string, /\p{Script=Han}/u, `${path}.${key}`);
			else if (value && typeof value === 'object' && !('props' in value)) compare(value, other as object, `${path}.${key}`);
		}
	};
	compare(en, zh, 'words');
});
