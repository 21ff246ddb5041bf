// Gives a message on DDS the source timestamp of its publisher.
//
// `rmw_publish` passes the current time to `DataWriter::write_w_timestamp`. This file replaces that function with one
// that passes the timestamp which the thread has set. build.rs exports the replacements.
#include <dlfcn.h>

#include <cstdint>

#define WRITE(parameters) "_ZN8eprosima7fastdds3dds10DataWriter17write_w_timestampE" parameters
#define WRITE_IN_VERSION_2 WRITE("PvRKNS_8fastrtps4rtps16InstanceHandle_tERKNS4_6Time_tE")
#define WRITE_IN_VERSION_3 WRITE("PKvRKNS0_4rtps16InstanceHandle_tERKNS1_6Time_tE")

struct DdsTime
{
  int32_t seconds;
  uint32_t nanoseconds;
};

namespace
{

using Write = int32_t (*)(void * writer, void * message, const void * instance, const DdsTime * time);

// In ns since 1970. Zero: the message keeps the current time.
thread_local int64_t timestamp = 0;

Write find(const char * name)
{
  return reinterpret_cast<Write>(dlsym(dlopen("librmw_fastrtps_cpp.so", RTLD_LAZY | RTLD_NOLOAD), name));
}

DdsTime choose(const DdsTime * now)
{
  constexpr int64_t second = 1'000'000'000;
  if (timestamp <= 0 || timestamp / second > INT32_MAX) {
    return *now;
  }
  return {static_cast<int32_t>(timestamp / second), static_cast<uint32_t>(timestamp % second)};
}

}  // namespace

int32_t write_in_version_2(void *, void *, const void *, const DdsTime *) asm(WRITE_IN_VERSION_2);
int32_t write_in_version_3(void *, void *, const void *, const DdsTime *) asm(WRITE_IN_VERSION_3);

int32_t write_in_version_2(void * writer, void * message, const void * instance, const DdsTime * now)
{
  static const Write write = find(WRITE_IN_VERSION_2);
  const DdsTime time = choose(now);
  return write(writer, message, instance, &time);
}

int32_t write_in_version_3(void * writer, void * message, const void * instance, const DdsTime * now)
{
  static const Write write = find(WRITE_IN_VERSION_3);
  const DdsTime time = choose(now);
  return write(writer, message, instance, &time);
}

extern "C" void shoal_dds_set_timestamp(int64_t nanoseconds)
{
  timestamp = nanoseconds;
}
