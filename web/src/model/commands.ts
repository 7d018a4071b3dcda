// SPDX-License-Identifier: Apache-2.0
/** Builds commands that are safe to paste into a shell, whatever the address bar or a peer supplied. Pure. */

export const quote = (word: string): string => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** Does the command contain one of the placeholders in the daemon's advice, which the reader must replace first? */
export const hasPlaceholder = (command: string): boolean => / @?(ID|DIR|FILE|IF|KEY|STRING)( |$)/.test(command);
