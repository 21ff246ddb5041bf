// What the plugin needs of ROS's buffer back ends. backends.cc implements it from ROS 2 Lyrical on, and a library of
// the tests on any distribution. The Rust declarations are generated from this header.
#ifndef SHOAL_DEVICES_BACKENDS_H_
#define SHOAL_DEVICES_BACKENDS_H_

#include "../typesupport/bridge.h"
#include "rmw/topic_endpoint_info.h"
#include "rosidl_runtime_c/message_type_support_struct.h"

#ifdef __cplusplus
extern "C" {
#endif

// A back end. It stays loaded, and its pointers stay valid, until the process ends.
typedef struct shoal_backend_t
{
  void * self;
  const char * name;
  const char * metadata;
  const rosidl_message_type_support_t * descriptor_type;
} shoal_backend_t;

// A uint8[] in a C or C++ message.
typedef struct shoal_buffer_field_t
{
  void * at;
  bool is_cpp;
} shoal_buffer_field_t;

// Any thread may call these functions, and none throws. A function that fails returns false or NULL, and writes the
// reason to `why`, which has room for SHOAL_REASON characters.
typedef struct shoal_backends_t
{
  // Returns a back end, or NULL after the last one. The first call loads all back ends.
  const shoal_backend_t * (*at)(size_t index);
  // Tells a back end of an endpoint of this process.
  bool (*created)(void * self, const rmw_topic_endpoint_info_t * own, char * why);
  // Tells a back end of a peer, and returns whether it can share buffers with that peer. `backends` has the name and
  // the metadata of each back end of the peer, and then NULL.
  bool (*discovered)(void * self, const rmw_topic_endpoint_info_t * peer, const char * const * backends);
  // Whether a back end has the bytes of a field.
  bool (*owns)(void * self, shoal_buffer_field_t field);
  // Makes the descriptor of a field for a peer, and passes it to `use`.
  bool (*describe)(
    void * self, shoal_buffer_field_t field, const rmw_topic_endpoint_info_t * peer,
    void (*use)(void * user, const void * descriptor), void * user, char * why);
  // Imports a buffer, and writes its size. This may wait for the process of the peer.
  void * (*open)(
    void * self, const void * descriptor, const rmw_topic_endpoint_info_t * peer, size_t * size, char * why);
  // Each imported buffer is passed to one of these two: it is moved into a field, or released.
  void (*install)(void * buffer, shoal_buffer_field_t field);
  void (*close)(void * buffer);
} shoal_backends_t;

// The global variable `shoal_test_device` of a library of the tests. It replaces ROS's back ends, each subscription's
// `acceptable_buffer_backends`, and the functions of bridge.h for a uint8[] in a C message.
typedef struct shoal_test_device_t
{
  shoal_backends_t backends;
  const char * (*accepted)(void);
  ShoalSpan (*view)(const void * sequence);
  bool (*fetch)(const void * sequence, uint8_t * to, size_t len, char * why);
  void * (*resize)(void * sequence, size_t len);
} shoal_test_device_t;

#if __has_include("rosidl_buffer_backend_registry/buffer_backend_registry.hpp")
extern const shoal_backends_t shoal_ros_backends;
#endif

#ifdef __cplusplus
}  // extern "C"
#endif

#endif  // SHOAL_DEVICES_BACKENDS_H_
