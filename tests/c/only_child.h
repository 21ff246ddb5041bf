// Finds the child of a test program. Some kernels, such as a Jetson's, lack the file `children` in /proc.
#ifndef ONLY_CHILD_H_
#define ONLY_CHILD_H_

#include <dirent.h>
#include <sys/wait.h>

#include "shoal_test.h"

static inline pid_t only_child(void)
{
  DIR * processes = opendir("/proc");
  CHECK(processes != NULL);
  pid_t child = 0;
  for (struct dirent * entry = readdir(processes); entry != NULL; entry = readdir(processes)) {
    const pid_t pid = atoi(entry->d_name);
    siginfo_t state;
    // This call fails unless the process is a child.
    if (pid > 0 && waitid(P_PID, (id_t)pid, &state, WEXITED | WNOHANG | WNOWAIT) == 0) {
      CHECK(child == 0);
      child = pid;
    }
  }
  closedir(processes);
  CHECK(child > 1);
  return child;
}

#endif  // ONLY_CHILD_H_
