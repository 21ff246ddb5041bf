// Calls the RMW API and the extensions of the plugin that this program is linked against.
#include <rmw/rmw.h>

#include <cstdio>
#include <cstdlib>
#include <shoal.hpp>
#include <shoal_captures.hpp>

int main()
{
  const shoal::Interrupt interrupt;
  std::puts(rmw_get_implementation_identifier());
  // The plugin finds the `shoal` that was installed with it.
  setenv("PATH", "/nowhere", 1);
  char folder[] = "bag-XXXXXX";
  const std::string bag = mkdtemp(folder);
  shoal::Recorder(bag, {"/nothing"}).close();
  return shoal::Follower(bag + "/" + bag + "_0.mcap").next() == SHOAL_END_OF_STREAM ? 0 : 1;
}
