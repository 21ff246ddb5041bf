// Stands in for the plugin in `cargo xtask mixed`, and passes every call on to one of two real plugins.
//
// The rclpy cases fork their nodes from one process, so LD_PRELOAD alone would give all nodes the same plugin. With
// this library, forked children use the two plugins in turn. A process that has called rmw_init keeps its plugin.
//
// SHOAL_TEST_PLUGIN_0, SHOAL_TEST_PLUGIN_1   the plugins; a program starts with plugin 0
// SHOAL_TEST_PLUGINS_USED                    a file, to which each rmw_init appends the name of its plugin
//
// functions.inc has a line FUNCTION(name) for each function of the plugins, except rmw_init.
#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

// Some functions take structs by value, so only a jump passes all arguments on.
#define FUNCTION(name)                                      \
  __attribute__((visibility("hidden"))) void * real_##name; \
  __asm__(".pushsection .text; .globl " #name "; " #name ": jmp *real_" #name "(%rip); .popsection");
#include "functions.inc"
#undef FUNCTION

static void * plugins[2];
static const char * paths[2];
static unsigned chosen;
static unsigned forks;
static bool is_in_use;

// Makes this process use plugin 0 or 1.
void choose_plugin(unsigned index)
{
  chosen = index;
#define FUNCTION(name) real_##name = dlsym(plugins[index], #name);
#include "functions.inc"
#undef FUNCTION
}

int rmw_init(const void * options, void * context)
{
  is_in_use = true;
  FILE * used = fopen(getenv("SHOAL_TEST_PLUGINS_USED"), "ae");
  if (used) {  // Some cases run as another user.
    fprintf(used, "%s\n", paths[chosen]);
    fclose(used);
  }
  int (*real)(const void *, void *) = dlsym(plugins[chosen], "rmw_init");
  return real(options, context);
}

static void count_fork(void)
{
  forks++;
}

static void choose_in_child(void)
{
  if (!is_in_use) {
    choose_plugin(forks % 2);
  }
}

__attribute__((constructor)) static void load_plugins(void)
{
  paths[0] = getenv("SHOAL_TEST_PLUGIN_0");
  paths[1] = getenv("SHOAL_TEST_PLUGIN_1");
  for (int i = 0; i < 2; i++) {
    plugins[i] = paths[i] ? dlopen(paths[i], RTLD_NOW | RTLD_LOCAL) : NULL;
    if (!plugins[i]) {
      fprintf(stderr, "cannot load SHOAL_TEST_PLUGIN_%d: %s\n", i, paths[i] ? dlerror() : "it is not set");
      exit(1);
    }
  }
  choose_plugin(0);
  pthread_atfork(count_fork, NULL, choose_in_child);
}
