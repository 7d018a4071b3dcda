/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.h: closes file descriptors. */
#ifndef P2POS_SUPERVISOR_PROCESS_DESCRIPTORS_H
#define P2POS_SUPERVISOR_PROCESS_DESCRIPTORS_H

/* Closes `*fd` unless it is negative, and sets it to -1. */
void descriptors_close(int *fd);
/* Closes `first` and all higher descriptors. glibc has closefrom() only from 2.34 on. */
void descriptors_close_from(int first);

#endif
