/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.h: closes the file descriptors that a new process has inherited. */
#ifndef P2POS_SUPERVISOR_PROCESS_DESCRIPTORS_H
#define P2POS_SUPERVISOR_PROCESS_DESCRIPTORS_H

/* Closes `first` and all higher descriptors. glibc has closefrom() only from 2.34 on. */
void descriptors_close_from(int first);

#endif
