// SPDX-License-Identifier: Apache-2.0
/** Formats durations and times. */

const UNITS = [['d', 86400], ['h', 3600], ['min', 60], ['s', 1]] as const;
export type Unit = (typeof UNITS)[number][0];

/** Splits a duration into at most two units: 7800 s is [[2, 'h'], [10, 'min']], and 130 s is [[2, 'min']]. */
export function parts(ms: number): [number, Unit][] {
	let rest = Math.max(0, Math.round(ms / 1000));
	const found: [number, Unit][] = [];
	for (const [unit, size] of UNITS) {
		const n = Math.floor(rest / size);
		rest -= n * size;
		if (n > 0 || (unit === 's' && found.length === 0)) found.push([n, unit]);
		if (found.length && (found.length === 2 || unit === 'min' || (n === 0 && unit === 'h'))) break;
	}
	return found;
}

/** Formats a round-trip time with at least two significant digits: 0.21, 8.1, 37, 171. */
export function ms(value: number): string {
	return value >= 10 ? value.toFixed(0) : value >= 1 ? String(Number(value.toFixed(1))) : String(Number(value.toFixed(2)));
}

/** Formats a past time in the browser's time zone, with its date if it is more than 12 hours ago. */
export function clockTime(time: string | number, ageMs: number): string {
	const at = new Date(time), pad = (...numbers: number[]): string[] => numbers.map((n) => String(n).padStart(2, '0'));
	const date = ageMs > 12 * 3_600_000 ? `${pad(at.getFullYear(), at.getMonth() + 1, at.getDate()).join('-')} ` : '';
	return date + pad(at.getHours(), at.getMinutes(), at.getSeconds()).join(':');
}
