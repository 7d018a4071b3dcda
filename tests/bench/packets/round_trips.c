/* SPDX-License-Identifier: Apache-2.0 */
/* round_trips CLIENT_FD SERVER_FD COUNT: prints the CPU time in ns of a round trip between two connected sockets. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>

static bool pass_datagram(int from, int to)
{
	char datagram[64] = "";

	return send(from, datagram, sizeof(datagram), 0) > 0 && recv(to, datagram, sizeof(datagram), 0) > 0;
}

int main(int argc, char **argv)
{
	const struct timeval patience = {.tv_sec = 5};
	int client, server;
	long count;
	clock_t began;

	if (argc != 4)
		return EXIT_FAILURE;
	client = (int)strtol(argv[1], NULL, 10);
	server = (int)strtol(argv[2], NULL, 10);
	count = strtol(argv[3], NULL, 10);
	(void)setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	(void)setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	began = clock();
	for (long i = 0; i < count; i++)
		if (!pass_datagram(client, server) || !pass_datagram(server, client)) {
			perror("a datagram was lost");
			return EXIT_FAILURE;
		}
	printf("%.0f\n", (double)(clock() - began) * 1e9 / CLOCKS_PER_SEC / (double)count);
	return EXIT_SUCCESS;
}
