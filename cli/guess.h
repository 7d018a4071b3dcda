/* SPDX-License-Identifier: Apache-2.0 */
/* guess.h: finds what the user meant by an unknown command.
 *
 * People run what is suggested, and similar words can mean opposite things ("promote", "remove"). So a guess is either
 * a listed synonym, or the only word of which the input is an evident typo. */
#ifndef P2POS_CLI_GUESS_H
#define P2POS_CLI_GUESS_H

#include <stdbool.h>

#define GUESS_SIZE 64 /* longer input is cut, and matches nothing */

/* `noun` is a group of commands, or NULL if `word` is the first word. */
bool guess_command(const char *noun, const char *word, char ret_guess[GUESS_SIZE]);

#endif
