/* SPDX-License-Identifier: Apache-2.0 */
/* job_output.h: what the standard output of `once` is for. A server that skips the job leaves it empty. */
#ifndef P2POS_CLI_CMD_SERVICE_JOB_OUTPUT_H
#define P2POS_CLI_CMD_SERVICE_JOB_OUTPUT_H

#include <stdint.h>

enum job_output {
	JOB_OUTPUT_OTHER,   /* a device, a caller's or a logger's pipe, or a file that is appended to or has content */
	JOB_OUTPUT_LOG,     /* an empty file that also takes the errors, or that a calling script has opened earlier */
	JOB_OUTPUT_PRODUCT, /* `once ... | gzip`, `$(once ...)`, or `once ... > FILE`, which has just been emptied */
};

/* `invoked_ms` is the start of this program, on the wall clock. */
enum job_output job_output_classify(int64_t invoked_ms);

#endif
