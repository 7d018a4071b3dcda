/* SPDX-License-Identifier: Apache-2.0 */
/* replay.c: runs a fuzz target on every input of its corpus, in place of libFuzzer (`make check-corpus`). The
 * program's name selects the corpus. Run it from the root of the source tree. */
#include <errno.h>
#include <glob.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int replay_file(const char *path)
{
	FILE *file = fopen(path, "rbe");
	struct stat st;
	uint8_t *data = NULL;
	int r = -1;

	if (!file)
		return -1;
	if (fstat(fileno(file), &st) == 0)
		data = malloc(st.st_size ? (size_t)st.st_size : 1);
	if (data && fread(data, 1, (size_t)st.st_size, file) == (size_t)st.st_size) {
		(void)LLVMFuzzerTestOneInput(data, (size_t)st.st_size);
		r = 0;
	}
	free(data);
	(void)fclose(file);
	return r;
}

int main(void)
{
	char pattern[256];
	glob_t inputs;

	(void)snprintf(pattern, sizeof(pattern), "tests/fuzz/corpus/%s/*", program_invocation_short_name);
	if (glob(pattern, 0, NULL, &inputs) != 0) {
		(void)fprintf(stderr, "no input matches %s\n", pattern);
		return 1;
	}
	for (size_t i = 0; i < inputs.gl_pathc; i++) {
		/* Before the run, so that the last line names the input that crashed. */
		(void)fprintf(stderr, "replaying %s\n", inputs.gl_pathv[i]);
		if (replay_file(inputs.gl_pathv[i]) < 0) {
			perror(inputs.gl_pathv[i]);
			return 1;
		}
	}
	globfree(&inputs);
	return 0;
}
