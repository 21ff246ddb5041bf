// backends.h for the back ends that pluginlib finds. Only compiled where ROS has their registry.
#include "backends.h"

#include <dlfcn.h>

#include <cstdio>
#include <deque>
#include <memory>
#include <stdexcept>
#include <string>
#include <typeinfo>
#include <unordered_map>
#include <utility>
#include <vector>

#include "rcutils/logging_macros.h"
#include "rosidl_buffer/buffer.hpp"
#include "rosidl_buffer_backend_registry/buffer_backend_registry.hpp"
#include "rosidl_runtime_c/primitives_sequence_functions.h"

namespace
{

using Buffer = rosidl::Buffer<std::uint8_t>;
using Implementation = rosidl::BufferImplBase<std::uint8_t>;
using Bytes = rosidl_runtime_c__uint8__Sequence;

// Returns the result of `call`. After an exception it writes the reason to `why`, and returns false or NULL.
template <typename Call>
auto guarded(char * why, Call call) noexcept -> decltype(call())
{
  try {
    return call();
  } catch (const std::exception & error) {
    std::snprintf(why, SHOAL_REASON, "%s", error.what());
  } catch (...) {
    std::snprintf(why, SHOAL_REASON, "the back end threw something that is no std::exception");
  }
  return {};
}

using Plugin = std::shared_ptr<rosidl::BufferBackend>;

// Never destroyed, because other threads may still publish while the process exits.
struct Backend
{
  explicit Backend(const Plugin & loaded)
  : plugin(loaded),
    name(loaded->get_backend_type()),
    metadata(loaded->get_backend_metadata()),
    shown{this, name.c_str(), metadata.c_str(), loaded->get_descriptor_type_support()}
  {
  }

  Plugin::weak_type plugin;
  std::string name;
  std::string metadata;
  shoal_backend_t shown;
};

// pluginlib unloads its libraries at the exit, but a static message of the user may need their code after that.
void keep_loaded(const rosidl::BufferBackend & plugin)
{
  Dl_info library;
  if (dladdr(&typeid(plugin), &library) != 0) {
    dlopen(library.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
  }
}

const std::deque<Backend> * load_backends()
{
  auto * registry = new rosidl_buffer_backend_registry::BufferBackendRegistry();
  auto * backends = new std::deque<Backend>();
  std::vector<Plugin> plugins;
  for (const auto & name : registry->get_backend_names()) {
    char why[SHOAL_REASON] = "it cannot be loaded";
    const Plugin plugin = registry->create_backend_instance(name);
    if (plugin && guarded(why, [&] { return &backends->emplace_back(plugin); })) {
      keep_loaded(*plugin);
      plugins.push_back(plugin);
    } else {
      RCUTILS_LOG_WARN_NAMED("rmw_shoal", "the buffer back end %s is not used: %s", name.c_str(), why);
    }
  }
  // Created after pluginlib's static variables, so the plugins are destroyed before those, as pluginlib demands.
  static const auto owner = std::make_pair(registry, std::move(plugins));
  return backends;
}

// Throws once the exit has destroyed the plugin.
Plugin plugin_of(void * self)
{
  return Plugin(static_cast<Backend *>(self)->plugin);
}

// NULL for a C sequence that has bytes of its own.
const Buffer * buffer_in(shoal_buffer_field_t field)
{
  if (field.is_cpp) {
    return static_cast<const Buffer *>(field.at);
  }
  const auto & bytes = *static_cast<const Bytes *>(field.at);
  return bytes.is_rosidl_buffer ? reinterpret_cast<const Buffer *>(bytes.data) : nullptr;
}

const shoal_backend_t * backend_at(std::size_t index)
{
  char ignored[SHOAL_REASON];
  static const auto * const backends = guarded(ignored, load_backends);
  return backends != nullptr && index < backends->size() ? &(*backends)[index].shown : nullptr;
}

bool created(void * self, const rmw_topic_endpoint_info_t * own, char * why)
{
  return guarded(why, [&] {
    plugin_of(self)->on_creating_endpoint(*own);
    return true;
  });
}

bool discovered(void * self, const rmw_topic_endpoint_info_t * peer, const char * const * backends)
{
  char ignored[SHOAL_REASON];
  return guarded(ignored, [&] {
    std::unordered_map<std::string, std::string> supported;
    for (; *backends != nullptr; backends += 2) {
      supported.emplace(backends[0], backends[1]);
    }
    // The other endpoints are needed only for groups, and each peer gets its own descriptor here.
    return plugin_of(self)->on_discovering_endpoint(*peer, {}, supported).first;
  });
}

bool owns(void * self, shoal_buffer_field_t field)
{
  char ignored[SHOAL_REASON];
  return guarded(ignored, [&] {
    const Buffer * buffer = buffer_in(field);
    return buffer != nullptr && buffer->get_backend_type() == plugin_of(self)->get_backend_type();
  });
}

bool describe(
  void * self, shoal_buffer_field_t field, const rmw_topic_endpoint_info_t * peer, void (*use)(void *, const void *),
  void * user, char * why)
{
  return guarded(why, [&] {
    const auto descriptor = plugin_of(self)->create_descriptor_with_endpoint(buffer_in(field)->get_impl(), *peer);
    if (!descriptor) {
      throw std::runtime_error("it does not share this buffer");
    }
    use(user, descriptor.get());
    return true;
  });
}

void * open_buffer(
  void * self, const void * descriptor, const rmw_topic_endpoint_info_t * peer, std::size_t * size, char * why)
{
  return guarded(why, [&] {
    auto erased = plugin_of(self)->from_descriptor_with_endpoint(descriptor, *peer);
    // A buffer cannot keep the deleter. It calls the virtual destructor instead.
    std::unique_ptr<Implementation> imported(static_cast<Implementation *>(erased.release()));
    auto buffer = std::make_unique<Buffer>(std::move(imported));
    *size = buffer->size();
    return buffer.release();
  });
}

void install(void * imported, shoal_buffer_field_t field) noexcept
{
  std::unique_ptr<Buffer> buffer(static_cast<Buffer *>(imported));
  if (field.is_cpp) {
    *static_cast<Buffer *>(field.at) = std::move(*buffer);
    return;
  }
  auto & bytes = *static_cast<Bytes *>(field.at);
  rosidl_runtime_c__uint8__Sequence__fini(&bytes);
  bytes.size = buffer->size();
  bytes.data = reinterpret_cast<std::uint8_t *>(buffer.release());
  bytes.is_rosidl_buffer = true;
  bytes.owns_rosidl_buffer = true;
}

void close_buffer(void * imported) noexcept
{
  delete static_cast<Buffer *>(imported);
}

}  // namespace

const shoal_backends_t shoal_ros_backends = {backend_at, created,     discovered, owns,
                                             describe,   open_buffer, install,    close_buffer};
