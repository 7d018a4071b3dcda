/* SPDX-License-Identifier: Apache-2.0 */
/* p2posctl: parses the command line, runs one command, ends with its exit code. */
#include "cli/cli.h"

int main(int argc, char **argv)
{
	return cli_main(argc, argv, cli_parse);
}
