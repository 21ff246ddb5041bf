// Preloaded into the programs of a scene, so that they meet the settings of a usual robot, whatever this machine has:
// Linux's default limit for socket buffers, no BBR, and a kernel before 6.15.
#define _GNU_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

// The default of net.core.rmem_max and wmem_max.
static const int largest_buffer = 212992;

// TCP_RTO_MAX_MS, which is new in Linux 6.15.
static const int longest_pause_option = 44;

int setsockopt(int socket, int level, int option, const void * value, socklen_t length)
{
  const int is_buffer = level == SOL_SOCKET && (option == SO_RCVBUF || option == SO_SNDBUF);
  if (is_buffer && length == sizeof(int) && *(const int *)value > largest_buffer) {
    value = &largest_buffer;
  }
  if (level == IPPROTO_TCP && option == TCP_CONGESTION && length >= 3 && memcmp(value, "bbr", 3) == 0) {
    errno = ENOENT;
    return -1;
  }
  if (level == IPPROTO_TCP && option == longest_pause_option) {
    errno = ENOPROTOOPT;
    return -1;
  }
  return (int)syscall(SYS_setsockopt, socket, level, option, value, length);
}
