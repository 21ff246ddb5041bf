// Linked with step_clock.c into a library to preload: SIGWINCH sets the program's wall clock back by an hour.
#define _GNU_SOURCE
#include <signal.h>
#include <stdint.h>
#include <unistd.h>

void step_clock(int64_t seconds);

static void set_back(int number)
{
  static const char text[] = "the test has set the clock\n";
  (void)number;
  step_clock(-3600);
  if (write(STDERR_FILENO, text, sizeof(text) - 1) < 0) {
    _exit(1);
  }
}

__attribute__((constructor)) static void install(void)
{
  signal(SIGWINCH, set_back);
}
