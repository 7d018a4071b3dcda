// SPDX-License-Identifier: Apache-2.0
/** Formats the daemon's messages for display. */
import { isKnownName, nameOf } from './names';

const ID = /(?:12D3KooW|Qm)[1-9A-HJ-NP-Za-km-z]{38,46}/g;

/** Replaces peer IDs with names. "fra1-b (12D3KooW…)" becomes "fra1-b". */
export function named(text: string): string {
	return text.replace(ID, nameOf).replace(/(\S+) \(\1\)/g, '$1');
}

/** Turns a phrase of the daemon into a sentence. A name at its beginning keeps its case. */
export function sentence(phrase: string): string {
	const [first = ''] = phrase.split(' '), isName = !/^[a-z]+[,:]?$/.test(first) || isKnownName(first);
	const endsInCommand = /: p2posctl [^.]*$/.test(phrase);
	return (isName ? phrase : phrase.charAt(0).toUpperCase() + phrase.slice(1)) + (endsInCommand ? '' : '.');
}
