// Stands in for shoal-bridge in the tests of the packages, which would else compile Zenoh a second time.
#include <stdio.h>

int main(void)
{
  puts("the bridge runs");
  return 0;
}
