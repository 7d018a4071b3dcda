/* SPDX-License-Identifier: Apache-2.0 */
/* journal.h: the priority of a line on standard error, if that leads to the systemd journal. */
#ifndef P2POS_UI_JOURNAL_H
#define P2POS_UI_JOURNAL_H

/* Each returns the text with which the line must begin (sd-daemon(3)), or "" outside the journal. */
const char *journal_warning(void);
const char *journal_error(void);

#endif
