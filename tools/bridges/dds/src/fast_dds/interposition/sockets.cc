// The dynamic loader prefers a program's own functions to those of the C library. So Fast DDS calls these four.
// A fortified header would define `recvfrom` itself.
#undef _FORTIFY_SOURCE
#include "shoal-bridge-dds/src/fast_dds/interposition/sockets.h"

#include <dlfcn.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "shoal-bridge-dds/src/fast_dds/interposition/sockets.rs.h"

namespace
{

rust::Slice<const uint8_t> slice(const void * bytes, size_t size)
{
  return {static_cast<const uint8_t *>(bytes), size};
}

}  // namespace

extern "C" ssize_t sendto(int socket, const void * bytes, size_t size, int flags, const sockaddr * to, socklen_t length)
{
  if (to != nullptr && shoal_dds::take_datagram(socket, slice(to, length), slice(bytes, size))) {
    return static_cast<ssize_t>(size);
  }
  return syscall(SYS_sendto, socket, bytes, size, flags, to, length);
}

extern "C" ssize_t sendmsg(int socket, const msghdr * message, int flags)
{
  if (message->msg_name == nullptr || message->msg_controllen != 0) {
    return syscall(SYS_sendmsg, socket, message, flags);
  }
  std::vector<uint8_t> joined;
  rust::Slice<const uint8_t> bytes;
  if (message->msg_iovlen == 1) {
    bytes = slice(message->msg_iov->iov_base, message->msg_iov->iov_len);
  } else {
    for (size_t index = 0; index < message->msg_iovlen; ++index) {
      const auto * part = static_cast<const uint8_t *>(message->msg_iov[index].iov_base);
      joined.insert(joined.end(), part, part + message->msg_iov[index].iov_len);
    }
    bytes = slice(joined.data(), joined.size());
  }
  const auto * to = static_cast<const sockaddr *>(message->msg_name);
  return sendto(socket, bytes.data(), bytes.size(), flags, to, message->msg_namelen);
}

extern "C" ssize_t recvfrom(int socket, void * bytes, size_t size, int flags, sockaddr * from, socklen_t * length)
{
  if (from != nullptr) {
    shoal_dds::prepare_receiving(socket);
  }
  const ssize_t received = syscall(SYS_recvfrom, socket, bytes, size, flags, from, length);
  if (received > 0 && size > 0 && from != nullptr) {
    shoal_dds::record_received(slice(from, *length), slice(bytes, std::min<size_t>(size, received)));
  }
  return received;
}

extern "C" ssize_t recvmsg(int socket, msghdr * message, int flags)
{
  if (message->msg_name == nullptr || message->msg_iovlen != 1 || message->msg_controllen != 0) {
    return syscall(SYS_recvmsg, socket, message, flags);
  }
  message->msg_flags = 0;
  auto * from = static_cast<sockaddr *>(message->msg_name);
  return recvfrom(socket, message->msg_iov->iov_base, message->msg_iov->iov_len, flags, from, &message->msg_namelen);
}

bool shoal_dds::replaces_send_functions()
{
  return dlsym(RTLD_DEFAULT, "sendto") == reinterpret_cast<void *>(&sendto) &&
         dlsym(RTLD_DEFAULT, "sendmsg") == reinterpret_cast<void *>(&sendmsg);
}
