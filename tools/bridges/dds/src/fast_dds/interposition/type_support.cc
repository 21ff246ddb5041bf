#include "shoal-bridge-dds/src/fast_dds/interposition/type_support.h"

#include "shoal-bridge-dds/src/fast_dds/interposition/type_support.rs.h"

#if __has_include(<rosidl_typesupport_fastrtps_cpp/service_type_support.h>) && __has_include(<fastcdr/Cdr.h>)

#include <rosidl_typesupport_fastrtps_cpp/service_type_support.h>
#include <rosidl_typesupport_introspection_c/field_types.h>
#include <rosidl_typesupport_introspection_c/message_introspection.h>

#include <cstring>
#include <string>

namespace shoal_dds
{
namespace
{

using eprosima::fastcdr::Cdr;

constexpr char FAST_DDS[] = "rosidl_typesupport_fastrtps_cpp";
constexpr char INTROSPECTION[] = "rosidl_typesupport_introspection_c";
constexpr size_t HEADER = 4;

// Jazzy's plugin refuses a type without introspection. Later plugins would announce the made-up fields to their peers,
// which then refuse to match. Only Jazzy has this header.
#if __has_include(<rmw/localhost.h>)
constexpr bool HAS_INTROSPECTION = true;
#else
constexpr bool HAS_INTROSPECTION = false;
#endif

// Fast CDR has no public function that returns the size of its buffer, and an opaque message has no other length. So
// this file is compiled with -fno-access-control, and uses the stream's two iterators. They are defined in the
// installed headers, so the program need not link Fast CDR.
size_t remaining_bytes(const Cdr & stream)
{
  return stream.end_ - stream.offset_;
}

uint8_t * position(Cdr & stream)
{
  return reinterpret_cast<uint8_t *>(&stream.offset_);
}

// Overwrites the last `back` bytes of the stream, and appends the rest of `bytes`.
bool overwrite(Cdr & stream, size_t back, const uint8_t * bytes, size_t size)
{
  if (size < back || size - back > remaining_bytes(stream)) {
    return false;
  }
  std::memcpy(position(stream) - back, bytes, size);
  stream.offset_ += size - back;
  return true;
}

// A `Payload` includes its encapsulation header. The plugin has just written or read a header when it calls these two.
bool serialize(const void * payload, Cdr & stream)
{
  const auto bytes = static_cast<const Payload *>(payload)->bytes();
  return overwrite(stream, HEADER, bytes.data(), bytes.size());
}

bool deserialize(Cdr & stream, void * payload)
{
  static_cast<Payload *>(payload)->assign({position(stream) - HEADER, remaining_bytes(stream) + HEADER});
  return true;
}

uint32_t body_size(const void * payload)
{
  const size_t size = static_cast<const Payload *>(payload)->bytes().size();
  return size < HEADER ? 0 : static_cast<uint32_t>(size - HEADER);
}

size_t max_size(char & bounds)
{
  bounds = ROSIDL_TYPESUPPORT_FASTRTPS_UNBOUNDED_TYPE;
  return HEADER;
}

// The headers of Jazzy have the callbacks for keys, but its plugin ignores them.
#if __has_include(<rmw/localhost.h>)
#define SHOAL_HAS_KEYS 0
#else
#define SHOAL_HAS_KEYS 1

size_t max_key_size(bool & is_unbounded)
{
  const size_t length = max_key_length();
  is_unbounded = length == 0;
  return length;
}

size_t key_size(const void * payload)
{
  return serialized_key(*static_cast<const Payload *>(payload), false, 8).size();
}

bool serialize_key(const void * payload, Cdr & stream)
{
  const bool is_big_endian = stream.endianness_ == Cdr::BIG_ENDIANNESS;
  const rust::Vec<uint8_t> key = serialized_key(*static_cast<const Payload *>(payload), is_big_endian, stream.align64_);
  return overwrite(stream, 0, key.data(), key.size());
}

message_type_support_key_callbacks_t key_callbacks = {max_key_size, key_size, serialize_key};
#endif

struct MessageType : rosidl_message_type_support_t
{
  std::string scope;
  std::string name;
  rosidl_type_hash_t hash;
  message_type_support_callbacks_t callbacks;
  rosidl_message_type_support_t introspection;
  rosidl_typesupport_introspection_c__MessageMembers members;
  rosidl_typesupport_introspection_c__MessageMember member;
};

struct ServiceType : rosidl_service_type_support_t
{
  std::string name;
  service_type_support_callbacks_t callbacks;
};

const MessageType & message_type(const rosidl_message_type_support_t * handle)
{
  return *static_cast<const MessageType *>(handle);
}

const rosidl_message_type_support_t * find_handle(const rosidl_message_type_support_t * handle, const char * wanted)
{
  if (std::strcmp(wanted, FAST_DDS) == 0) {
    return handle;
  }
  if (!HAS_INTROSPECTION || std::strcmp(wanted, INTROSPECTION) != 0) {
    return nullptr;
  }
  // The plugin compares the identifier with its own by address.
  auto & introspection = const_cast<MessageType &>(message_type(handle)).introspection;
  introspection.typesupport_identifier = wanted;
  return &introspection;
}

// The callbacks of `ParticipantEntitiesInfo` before `intercept_announcements` replaced them.
message_type_support_callbacks_t original_announcement;

bool serialize_announcement(const void * announcement, Cdr & stream)
{
  const uint8_t * start = position(stream);
  if (!original_announcement.cdr_serialize(announcement, stream)) {
    return false;
  }
  const size_t written = position(stream) - start;
  const rust::Vec<uint8_t> converted = convert_announcement({start, written});
  return overwrite(stream, written, converted.data(), converted.size());
}

uint32_t size_of_announcement(const void * announcement)
{
  // The form may change after this call. In Humble's, each GID grows from 16 to 24 bytes, and nothing else grows.
  return original_announcement.get_serialized_size(announcement) * 3 / 2 + 1;
}

}  // namespace

bool has_fast_dds_headers()
{
  return true;
}

bool supports_keys()
{
  return SHOAL_HAS_KEYS;
}

const uint8_t * new_message_type(
  rust::Str scope, rust::Str name, uint8_t version, const std::array<uint8_t, 32> & hash, [[maybe_unused]] bool has_key)
{
  auto & type = *new MessageType();
  type.scope = std::string(scope);
  type.name = std::string(name);
  type.hash.version = version;
  std::memcpy(type.hash.value, hash.data(), hash.size());

  type.callbacks.message_namespace_ = type.members.message_namespace_ = type.scope.c_str();
  type.callbacks.message_name_ = type.members.message_name_ = type.name.c_str();
  type.callbacks.cdr_serialize = serialize;
  type.callbacks.cdr_deserialize = deserialize;
  type.callbacks.get_serialized_size = body_size;
  type.callbacks.max_serialized_size = max_size;
#if SHOAL_HAS_KEYS
  type.callbacks.key_callbacks = has_key ? &key_callbacks : nullptr;
#endif

  type.member.name_ = "opaque";
  type.member.type_id_ = rosidl_typesupport_introspection_c__ROS_TYPE_UINT8;
  type.members.member_count_ = 1;
  type.members.members_ = &type.member;
  type.introspection.data = &type.members;

  type.typesupport_identifier = FAST_DDS;
  type.data = &type.callbacks;
  type.func = find_handle;
  type.get_type_hash_func = [](const rosidl_message_type_support_t * handle) { return &message_type(handle).hash; };
  return reinterpret_cast<const uint8_t *>(static_cast<rosidl_message_type_support_t *>(&type));
}

const uint8_t * new_service_type(const uint8_t * request, const uint8_t * response)
{
  auto & type = *new ServiceType();
  type.request_typesupport = reinterpret_cast<const rosidl_message_type_support_t *>(request);
  type.response_typesupport = reinterpret_cast<const rosidl_message_type_support_t *>(response);
  const MessageType & message = message_type(type.request_typesupport);
  type.name = message.name.substr(0, message.name.rfind('_'));
  type.callbacks = {message.scope.c_str(), type.name.c_str(), type.request_typesupport, type.response_typesupport};

  type.typesupport_identifier = FAST_DDS;
  type.data = &type.callbacks;
  type.func = [](const rosidl_service_type_support_t * handle, const char * wanted) {
    return std::strcmp(wanted, FAST_DDS) == 0 ? handle : nullptr;
  };
  type.get_type_hash_func = [](const rosidl_service_type_support_t * handle) {
    return &message_type(handle->request_typesupport).hash;
  };
  return reinterpret_cast<const uint8_t *>(static_cast<rosidl_service_type_support_t *>(&type));
}

void intercept_announcements(const uint8_t * announcement_type)
{
  const auto * handle = reinterpret_cast<const rosidl_message_type_support_t *>(announcement_type);
  auto & callbacks = *static_cast<message_type_support_callbacks_t *>(const_cast<void *>(handle->data));
  original_announcement = callbacks;
  callbacks.cdr_serialize = serialize_announcement;
  callbacks.get_serialized_size = size_of_announcement;
}

}  // namespace shoal_dds

#else

// Without the headers of Fast DDS the program only reports what to install, and calls none of the other functions.
namespace shoal_dds
{

bool has_fast_dds_headers()
{
  return false;
}

bool supports_keys()
{
  return false;
}

const uint8_t * new_message_type(rust::Str, rust::Str, uint8_t, const std::array<uint8_t, 32> &, bool)
{
  return nullptr;
}

const uint8_t * new_service_type(const uint8_t *, const uint8_t *)
{
  return nullptr;
}

void intercept_announcements(const uint8_t *)
{
}

}  // namespace shoal_dds

#endif
