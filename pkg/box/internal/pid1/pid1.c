#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* become runs the command in its own process group, in the foreground if there is a terminal. */
static void become(char **command, const sigset_t *mask)
{
	setpgid(0, 0);
	tcsetpgrp(STDIN_FILENO, getpgrp()); /* SIGTTOU is still blocked */
	sigprocmask(SIG_SETMASK, mask, NULL);
	execvp(command[0], command);

	int failure = errno;
	dprintf(STDERR_FILENO, "docker-init: cannot run %s: %s\n", command[0], strerror(failure));
	_exit(failure == ENOENT ? 127 : 126);
}

/* reap collects all children that have exited, and exits as the command has if it is among them. */
static void reap(pid_t command)
{
	int status;
	pid_t child;

	while ((child = waitpid(-1, &status, WNOHANG)) > 0) {
		if (child != command)
			continue;
		_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
	}
}

/* glibc passes main's arguments to constructors. */
__attribute__((constructor)) static void pid1(int argc, char **argv)
{
	sigset_t all, inherited;

	if (argc < 3 || strcmp(argv[0], "/sbin/docker-init") != 0 || strcmp(argv[1], "--") != 0)
		return;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &inherited);
	signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit status */

	pid_t command = fork();
	if (command < 0) {
		dprintf(STDERR_FILENO, "docker-init: cannot start %s: %s\n", argv[2], strerror(errno));
		_exit(1);
	}
	if (command == 0)
		become(argv + 2, &inherited);

	for (;;) {
		int received = sigwaitinfo(&all, NULL);

		if (received == SIGCHLD)
			reap(command);
		else if (received > 0 && received != SIGTTIN && received != SIGTTOU)
			kill(command, received);
	}
}
