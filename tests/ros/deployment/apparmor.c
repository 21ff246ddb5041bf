// Does what AppArmor does on Ubuntu since 24.04: an ordinary user may make a user namespace, but has no capabilities
// in it. For /etc/ld.so.preload. With SHOAL_TEST_USER_NAMESPACES it does nothing, as on Ubuntu 22.04.
#define _GNU_SOURCE
#include <linux/capability.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

// The address sanitizer would refuse to start after this library.
const char * __asan_default_options(void)
{
  return "verify_asan_link_order=0";
}

int unshare(int flags)
{
  int is_restricted = (flags & CLONE_NEWUSER) && geteuid() != 0 && !getenv("SHOAL_TEST_USER_NAMESPACES");
  int result = syscall(SYS_unshare, flags);
  if (result == 0 && is_restricted) {
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};
    syscall(SYS_capset, &header, none);
  }
  return result;
}
