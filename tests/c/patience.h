// The time limit of the test programs in C and C++.
#ifndef PATIENCE_H_
#define PATIENCE_H_

#include <stdlib.h>

// The timeout of a wait that has to succeed: a minute, times the factor in SHOAL_TEST_SLOWDOWN.
static inline unsigned patience_seconds(void)
{
  const char * text = getenv("SHOAL_TEST_SLOWDOWN");
  const double factor = text ? strtod(text, NULL) : 1;
  return factor > 1 && factor <= 1000 ? (unsigned)(60 * factor) : 60;
}

#endif  // PATIENCE_H_
