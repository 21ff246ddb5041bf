"""The stress programs of the plugin, with the stalls of many seeds."""
import os
from pathlib import Path

from support.case import SIM_SEEDS, Trial, case

from .runs import compiled, environment, passes


def survives(t: Trial, program: str, *arguments: str, seeds: int) -> None:
    command = [os.path.join(os.environ["SHOAL_STRESS"], program), *arguments]
    run = passes(t, f"--seeds={seeds}", *command, env=dict(environment(t), LD_PRELOAD=""))
    t.note(run.messages.splitlines()[-1])


@case(limit=300 + 5 * SIM_SEEDS)
def no_message_of_a_killed_talker_is_lost_under_stalls(t: Trial) -> None:
    survives(t, "relay", seeds=SIM_SEEDS)


@case(limit=300 + 5 * SIM_SEEDS)
def each_item_of_a_work_queue_is_done_once_under_stalls_and_kills(t: Trial) -> None:
    survives(t, "work", "--items=100", "--kills=3", seeds=SIM_SEEDS // 5 + 1)


#: rclpy shuts its context down in a thread after a signal, while the main thread does the same and finalizes it.
SHUTDOWN_AND_FINI = """
#include <pthread.h>
#include <rmw/rmw.h>
#include <unistd.h>
rmw_context_t context;
volatile int is_in_call;
void * shut_down(void * unused) { is_in_call = 1; return rmw_shutdown(&context) ? &context : unused; }
int main(void) {
  rmw_init_options_t options = rmw_get_zero_initialized_init_options();
  if (rmw_init_options_init(&options, rcutils_get_default_allocator())) return 2;
  options.enclave = "/";
  if (rmw_init(&options, &context)) return 3;
  pthread_t thread;
  pthread_create(&thread, 0, shut_down, 0);
  while (!is_in_call) usleep(100);
  if (rmw_shutdown(&context) || rmw_context_fini(&context)) return 4;
  return pthread_join(thread, 0);
}
"""


@case()
def a_context_can_be_finalized_while_another_thread_shuts_it_down(t: Trial) -> None:
    prefix = Path(os.environ["ROS_PREFIX"])
    includes = [f"-I{prefix}/include{folder}" for folder in ("", "/rmw", "/rcutils", "/rosidl_runtime_c",
                                                             "/rosidl_typesupport_interface",
                                                             "/rosidl_dynamic_typesupport")]
    libraries = [os.environ["RMW_LIB"], f"-L{prefix}/lib", "-lrmw", "-lrcutils"]
    program = compiled(t, SHUTDOWN_AND_FINI, "-pthread", *includes, "-xnone", *libraries)
    spoiled_when_free = "glibc.malloc.tcache_count=0:glibc.malloc.perturb=165"
    passes(t, "--seeds=100", program, env=dict(environment(t), GLIBC_TUNABLES=spoiled_when_free))
