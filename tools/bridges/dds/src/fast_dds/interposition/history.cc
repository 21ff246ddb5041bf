// Corrects how Fast DDS drops a partly received message when a GAP declares it irrelevant.
//
// Fast DDS calls `History::remove_change_nts` of the base class for that, and for nothing else. That function frees the
// message but leaves it in the reader's own list, and a later take loops forever. This file replaces the function with
// `History::remove_change`, which reaches the reader's override. build.rs exports the replacements. If a build of Fast
// DDS binds its own functions, they have no effect, and watchdog.rs restarts the bridge.
#include <dlfcn.h>
#include <link.h>

#include <algorithm>

#define REMOVE_AT(scope)                                                    \
  "_ZN8eprosima" scope                                                      \
  "4rtps7History17remove_change_ntsEN9__gnu_cxx17__normal_iteratorIPKPNS1_" \
  "13CacheChange_tESt6vectorIS6_SaIS6_EEEEb"
#define REMOVE(scope) "_ZN8eprosima" scope "4rtps7History13remove_changeEPNS1_13CacheChange_tE"

namespace
{

// An iterator of a vector of pointers. After a removal, it points to the next message.
using Position = void * const *;
using Remove = bool (*)(void * history, void * message);

void * find(const char * name)
{
  return dlsym(dlopen("librmw_fastrtps_cpp.so", RTLD_LAZY | RTLD_NOLOAD), name);
}

bool is_in_virtual_table(const char * name, Position (*function)(void *, Position, bool))
{
  void ** table = static_cast<void **>(find(name));
  Dl_info library;
  void * symbol = nullptr;
  if (dladdr1(table, &library, &symbol, RTLD_DL_SYMENT) == 0 || symbol == nullptr) {
    return false;
  }
  const size_t length = static_cast<ElfW(Sym) *>(symbol)->st_size / sizeof(void *);
  return std::count(table, table + length, reinterpret_cast<void *>(function)) > 0;
}

}  // namespace

Position remove_in_version_2(void * history, Position position, bool) asm(REMOVE_AT("8fastrtps"));
Position remove_in_version_3(void * history, Position position, bool) asm(REMOVE_AT("7fastdds"));

Position remove_in_version_2(void * history, Position position, bool)
{
  static const auto remove = reinterpret_cast<Remove>(find(REMOVE("8fastrtps")));
  remove(history, *position);
  return position;
}

Position remove_in_version_3(void * history, Position position, bool)
{
  static const auto remove = reinterpret_cast<Remove>(find(REMOVE("7fastdds")));
  remove(history, *position);
  return position;
}

extern "C" bool shoal_dds_replaces_history_function()
{
  return is_in_virtual_table("_ZTVN8eprosima8fastrtps4rtps7HistoryE", remove_in_version_2) ||
         is_in_virtual_table("_ZTVN8eprosima7fastdds4rtps7HistoryE", remove_in_version_3);
}
