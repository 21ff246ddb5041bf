// Linked with step_clock.c into a library to preload: SIGWINCH moves the program's wall clock by the seconds
// in the variable CLOCK_STEP.
#define _GNU_SOURCE
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

void step_clock(int64_t seconds);

static int64_t step;

static void set_clock(int number)
{
  static const char text[] = "the test has set the clock\n";
  (void)number;
  step_clock(step);
  if (write(STDERR_FILENO, text, sizeof(text) - 1) < 0) {
    _exit(1);
  }
}

__attribute__((constructor)) static void install(void)
{
  const char * seconds = getenv("CLOCK_STEP");
  step = seconds ? strtol(seconds, NULL, 10) : 0;
  signal(SIGWINCH, set_clock);
}
