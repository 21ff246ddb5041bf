// A device and its buffer back end, for tests on any distribution. tests/ros/support/device.py loads this library.
//
// A block of the device is a file. A uint8[] is on the device if its bytes are a Token. The back end has the traps of
// the real ones: it overwrites a block as soon as the publisher's process no longer holds it, and an import does not
// notice that; an import waits while the publisher is stopped, and returns an empty buffer if the publisher is dead.
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../../ffi/src/devices/backends.h"
#include "builtin_interfaces/msg/time.h"
#include "rosidl_runtime_c/primitives_sequence_functions.h"

typedef rosidl_runtime_c__uint8__Sequence Bytes;

// The PID in `sec`, and the number of the block in `nanosec`.
typedef builtin_interfaces__msg__Time Descriptor;

typedef struct Token
{
  char mark[8];
  uint32_t block;
  uint32_t size;
} Token;

typedef struct Import
{
  Descriptor descriptor;
  Bytes bytes;
} Import;

// What a test reads: copies to the CPU, buffers that were put into messages, and blocks in use.
atomic_int device_copies, device_installs, device_blocks;
// What a test sets: the process stops itself in its next call of that kind; each import or each copy fails.
atomic_int device_stops_in_created, device_stops_in_describe, device_stops_in_open, device_fails, device_fails_to_copy;
// An import that waits holds up all other imports of the process.
atomic_int device_has_one_lock;

static pthread_mutex_t import_lock = PTHREAD_MUTEX_INITIALIZER;
static atomic_int holders[4096];

static int open_block(int pid, uint32_t block)
{
  char path[4096];
  snprintf(path, sizeof(path), "%s/block.%d.%u", getenv("TEST_DEVICE_FOLDER"), pid, block);
  return open(path, O_RDWR | O_CLOEXEC);
}

void device_hold(uint32_t block)
{
  if (holders[block]++ == 0) {
    device_blocks++;
  }
}

void device_release(uint32_t block)
{
  if (--holders[block] > 0) {
    return;
  }
  const int file = open_block(getpid(), block);
  const off_t size = lseek(file, 0, SEEK_END);
  if (ftruncate(file, 0) != 0 || ftruncate(file, size) != 0) {
    abort();
  }
  close(file);
  device_blocks--;
}

static const Token * token_in(const Bytes * bytes)
{
  return bytes->size == sizeof(Token) && memcmp(bytes->data, "ondevice", 8) == 0 ? (const Token *)bytes->data : NULL;
}

static ShoalSpan view(const void * sequence)
{
  const Bytes * bytes = sequence;
  const Token * token = token_in(bytes);
  return token ? (ShoalSpan){NULL, token->size} : (ShoalSpan){bytes->data, bytes->size};
}

static bool fetch(const void * sequence, uint8_t * to, size_t len, char * why)
{
  if (device_fails_to_copy) {
    snprintf(why, SHOAL_REASON, "there is no memory for a copy");
    return false;
  }
  const int file = open_block(getpid(), token_in(sequence)->block);
  const bool is_whole = read(file, to, len) == (ssize_t)len;
  close(file);
  device_copies++;
  snprintf(why, SHOAL_REASON, "the block is too short");
  return is_whole;
}

static void * resize(void * sequence, size_t len)
{
  Bytes * bytes = sequence;
  rosidl_runtime_c__uint8__Sequence__fini(bytes);
  return rosidl_runtime_c__uint8__Sequence__init(bytes, len) ? bytes->data : NULL;
}

static const char * accepted(void)
{
  return getenv("TEST_DEVICE_ACCEPTED");
}

static const shoal_backend_t * backend_at(size_t index)
{
  static shoal_backend_t backend = {.name = "test"};
  backend.metadata = getenv("TEST_DEVICE_NAME");
  backend.descriptor_type = ROSIDL_GET_MSG_TYPE_SUPPORT(builtin_interfaces, msg, Time);
  return index == 0 ? &backend : NULL;
}

static bool created(void * self, const rmw_topic_endpoint_info_t * own, char * why)
{
  if (atomic_exchange(&device_stops_in_created, 0)) {
    raise(SIGSTOP);
  }
  return true;
}

static bool discovered(void * self, const rmw_topic_endpoint_info_t * peer, const char * const * backends)
{
  return backends[0] != NULL && strcmp(backends[1], getenv("TEST_DEVICE_NAME")) == 0;
}

static bool owns(void * self, shoal_buffer_field_t field)
{
  return !field.is_cpp && token_in(field.at) != NULL;
}

static bool describe(
  void * self, shoal_buffer_field_t field, const rmw_topic_endpoint_info_t * peer, void (*use)(void *, const void *),
  void * user, char * why)
{
  if (atomic_exchange(&device_stops_in_describe, 0)) {
    raise(SIGSTOP);
  }
  use(user, &(Descriptor){getpid(), token_in(field.at)->block});
  return true;
}

// The letter of /proc for the state of a process: T if it is stopped, and Z if it is dead.
static char state_of(int pid)
{
  char path[64];
  char state = 'Z';
  snprintf(path, sizeof(path), "/proc/%d/stat", pid);
  FILE * file = fopen(path, "re");
  if (file != NULL) {
    if (fscanf(file, "%*d %*s %c", &state) != 1) {
      state = 'Z';
    }
    fclose(file);
  }
  return state;
}

static void * open_buffer(
  void * self, const void * descriptor, const rmw_topic_endpoint_info_t * peer, size_t * size, char * why)
{
  if (device_fails) {
    snprintf(why, SHOAL_REASON, "the device is broken");
    return NULL;
  }
  if (atomic_exchange(&device_stops_in_open, 0)) {
    raise(SIGSTOP);
  }
  Import * import = calloc(1, sizeof(Import));
  import->descriptor = *(const Descriptor *)descriptor;
  const int pid = import->descriptor.sec;
  const bool locks = device_has_one_lock;
  if (locks) {
    pthread_mutex_lock(&import_lock);
  }
  while (state_of(pid) == 'T') {
    usleep(5000);
  }
  if (locks) {
    pthread_mutex_unlock(&import_lock);
  }
  const int file = open_block(pid, import->descriptor.nanosec);
  *size = state_of(pid) == 'Z' ? 0 : (size_t)lseek(file, 0, SEEK_END);
  if (pid == getpid()) {
    device_hold(import->descriptor.nanosec);
  } else {
    *size = (size_t)pread(file, resize(&import->bytes, *size), *size, 0);
  }
  close(file);
  return import;
}

static void install(void * buffer, shoal_buffer_field_t field)
{
  rosidl_runtime_c__uint8__Sequence__fini(field.at);
  *(Bytes *)field.at = ((Import *)buffer)->bytes;
  free(buffer);
  device_installs++;
}

static void close_buffer(void * buffer)
{
  Import * import = buffer;
  if (import->descriptor.sec == getpid()) {
    device_release(import->descriptor.nanosec);
  }
  rosidl_runtime_c__uint8__Sequence__fini(&import->bytes);
  free(import);
}

const shoal_test_device_t shoal_test_device = {
  {backend_at, created, discovered, owns, describe, open_buffer, install, close_buffer}, accepted, view, fetch, resize};
