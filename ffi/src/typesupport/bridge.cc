#include "bridge.h"

#include <cstring>
#include <exception>
#include <memory>
#include <string>
#include <vector>

#if __has_include("rosidl_buffer/buffer.hpp")
#define WITH_BUFFERS
#include "rosidl_buffer/buffer.hpp"
#include "rosidl_runtime_c/primitives_sequence_functions.h"
#endif
#include "rosidl_typesupport_introspection_c/message_introspection.h"
#include "rosidl_typesupport_introspection_c/service_introspection.h"
#include "rosidl_typesupport_introspection_cpp/message_introspection.hpp"
#include "rosidl_typesupport_introspection_cpp/service_introspection.hpp"

namespace {

// The Rust side reads the introspection of C++ through the C structures, so both must have the same layout.
using CMember = rosidl_typesupport_introspection_c__MessageMember;
using CppMember = rosidl_typesupport_introspection_cpp::MessageMember;
using CMembers = rosidl_typesupport_introspection_c__MessageMembers;
using CppMembers = rosidl_typesupport_introspection_cpp::MessageMembers;
using CService = rosidl_typesupport_introspection_c__ServiceMembers;
using CppService = rosidl_typesupport_introspection_cpp::ServiceMembers;

#define SAME_PLACE(C, Cpp, field) \
  static_assert(offsetof(C, field) == offsetof(Cpp, field), #field " lies elsewhere in C++")

static_assert(sizeof(CMember) == sizeof(CppMember), "members differ in C and C++");
SAME_PLACE(CMember, CppMember, name_);
SAME_PLACE(CMember, CppMember, type_id_);
SAME_PLACE(CMember, CppMember, string_upper_bound_);
SAME_PLACE(CMember, CppMember, members_);
SAME_PLACE(CMember, CppMember, is_array_);
SAME_PLACE(CMember, CppMember, array_size_);
SAME_PLACE(CMember, CppMember, is_upper_bound_);
SAME_PLACE(CMember, CppMember, offset_);
SAME_PLACE(CMember, CppMember, size_function);
SAME_PLACE(CMember, CppMember, get_const_function);
SAME_PLACE(CMember, CppMember, get_function);
SAME_PLACE(CMember, CppMember, resize_function);
static_assert(sizeof(CMembers) == sizeof(CppMembers), "messages differ in C and C++");
SAME_PLACE(CMembers, CppMembers, message_namespace_);
SAME_PLACE(CMembers, CppMembers, message_name_);
SAME_PLACE(CMembers, CppMembers, member_count_);
SAME_PLACE(CMembers, CppMembers, size_of_);
SAME_PLACE(CMembers, CppMembers, members_);
SAME_PLACE(CMembers, CppMembers, init_function);
SAME_PLACE(CMembers, CppMembers, fini_function);
static_assert(sizeof(CService) == sizeof(CppService), "services differ in C and C++");
SAME_PLACE(CService, CppService, service_namespace_);
SAME_PLACE(CService, CppService, service_name_);
SAME_PLACE(CService, CppService, request_members_);
SAME_PLACE(CService, CppService, response_members_);

// cpp.rs assumes this size for both string classes.
static_assert(sizeof(std::string) == 32 && sizeof(std::u16string) == 32, "cpp.rs: STRING_SIZE is wrong here");
static_assert(sizeof(bool) == 1, "booleans are bytes on the wire");

template<typename String>
ShoalSpan view(const void * string) noexcept
{
  const auto & s = *static_cast<const String *>(string);
  return {s.data(), s.size()};
}

template<typename String>
void * resize(void * string, std::size_t len) noexcept
{
  try {
    auto & s = *static_cast<String *>(string);
    s.resize(len);
    return &s[0];
  } catch (...) {
    return nullptr;
  }
}

// Whether a vector with 3 elements and memory for 7 consists of these three addresses.
template<typename T>
bool is_three_addresses()
{
  std::vector<T> vector;
  vector.reserve(7);
  vector.resize(3);
  const T * expected[] = {vector.data(), vector.data() + 3, vector.data() + vector.capacity()};
  return sizeof(vector) == sizeof(expected) && std::memcmp(&vector, expected, sizeof(expected)) == 0;
}

#ifdef WITH_BUFFERS
SAME_PLACE(CMember, CppMember, is_rosidl_buffer_);

using Buffer = rosidl::Buffer<std::uint8_t>;
using Storage = std::vector<std::uint8_t>;
using Bytes = rosidl_runtime_c__uint8__Sequence;

// The vector of a buffer; NULL if a device has the bytes. The buffer tells this only by an exception, which costs
// nothing where there is a vector.
template<typename Vector, typename Any>
Vector * storage(Any & buffer) noexcept
{
  try {
    return &static_cast<Vector &>(buffer);
  } catch (...) {
    return nullptr;
  }
}

// Copies the text, as much as there is room for.
void say(char * why, const char * text) noexcept
{
  std::strncpy(why, text, SHOAL_REASON - 1);
  why[SHOAL_REASON - 1] = '\0';
}

// The buffer that a C sequence contains; NULL if it has bytes of its own.
const Buffer * inner(const Bytes & bytes) noexcept
{
  return bytes.is_rosidl_buffer ? reinterpret_cast<const Buffer *>(bytes.data) : nullptr;
}
#endif

}  // namespace

extern "C" {

ShoalSpan shoal_string_view(const void * string) noexcept
{
  return view<std::string>(string);
}

void * shoal_string_resize(void * string, std::size_t len) noexcept
{
  return resize<std::string>(string, len);
}

bool shoal_string_assign(void * string, const std::uint8_t * from, std::size_t len) noexcept
{
  try {
    static_cast<std::string *>(string)->assign(reinterpret_cast<const char *>(from), len);
    return true;
  } catch (...) {
    return false;
  }
}

ShoalSpan shoal_u16string_view(const void * string) noexcept
{
  return view<std::u16string>(string);
}

void * shoal_u16string_resize(void * string, std::size_t len) noexcept
{
  return resize<std::u16string>(string, len);
}

std::size_t shoal_bools_len(const void * vector) noexcept
{
  return static_cast<const std::vector<bool> *>(vector)->size();
}

void shoal_bools_read(const void * vector, std::uint8_t * to, std::size_t len) noexcept
{
  const auto & v = *static_cast<const std::vector<bool> *>(vector);
  for (std::size_t i = 0; i < len; ++i) {
    // Another thread may have shrunk the vector since its length was read. Then the rest is zeros.
    to[i] = i < v.size() && v[i] ? 1 : 0;
  }
}

bool shoal_bools_write(void * vector, const std::uint8_t * from, std::size_t len) noexcept
{
  try {
    auto & v = *static_cast<std::vector<bool> *>(vector);
    v.resize(len);
    for (std::size_t i = 0; i < len; ++i) {
      v[i] = from[i] != 0;
    }
    return true;
  } catch (...) {
    return false;
  }
}

#ifdef WITH_BUFFERS
ShoalSpan shoal_buffer_view(const void * buffer) noexcept
{
  const auto & b = *static_cast<const Buffer *>(buffer);
  if (const Storage * here = storage<const Storage>(b)) {
    return {here->data(), here->size()};
  }
  try {
    return {nullptr, b.size()};
  } catch (...) {
    // Pretend that the device has one byte. The caller then asks shoal_buffer_fetch() for it, which fails and gives the
    // reason.
    return {nullptr, 1};
  }
}

bool shoal_buffer_fetch(const void * buffer, std::uint8_t * to, std::size_t len, char * why) noexcept
{
  try {
    const auto copy = static_cast<const Buffer *>(buffer)->get_impl()->to_cpu();
    const auto * here = dynamic_cast<const rosidl::CpuBufferImpl<std::uint8_t> *>(copy.get());
    if (here != nullptr && here->get_storage().size() == len) {
      std::memcpy(to, here->get_storage().data(), len);
      return true;
    }
    say(why, here != nullptr ? "its to_cpu() returned another number of bytes" : "its to_cpu() returned no copy");
  } catch (const std::exception & e) {
    say(why, e.what());
  } catch (...) {
    say(why, "its to_cpu() threw something that is no std::exception");
  }
  return false;
}

void * shoal_buffer_resize(void * buffer, std::size_t len) noexcept
{
  try {
    auto & b = *static_cast<Buffer *>(buffer);
    if (storage<Storage>(b) == nullptr) {
      b = Buffer();
    }
    static const bool is_known = shoal_vector_is_three_addresses();
    if (is_known && len > 0) {
      return shoal_vector_overwrite(storage<Storage>(b), len);
    }
    b.resize(len);
    return b.data();
  } catch (...) {
    return nullptr;
  }
}

void * shoal_buffer_words(void * buffer) noexcept
{
  return storage<Storage>(*static_cast<Buffer *>(buffer));
}

void * shoal_bytes_words(void * sequence) noexcept
{
  return static_cast<Bytes *>(sequence)->is_rosidl_buffer ? nullptr : sequence;
}

ShoalSpan shoal_bytes_view(const void * sequence) noexcept
{
  const auto & bytes = *static_cast<const Bytes *>(sequence);
  const Buffer * buffer = inner(bytes);
  return buffer != nullptr ? shoal_buffer_view(buffer) : ShoalSpan{bytes.data, bytes.size};
}

bool shoal_bytes_fetch(const void * sequence, std::uint8_t * to, std::size_t len, char * why) noexcept
{
  if (const Buffer * buffer = inner(*static_cast<const Bytes *>(sequence))) {
    return shoal_buffer_fetch(buffer, to, len, why);
  }
  say(why, "its data pointer is NULL");
  return false;
}

void * shoal_bytes_resize(void * sequence, std::size_t len) noexcept
{
  auto & bytes = *static_cast<Bytes *>(sequence);
  if (!bytes.is_rosidl_buffer && len <= bytes.capacity) {
    bytes.size = len;
    return bytes.data;
  }
  rosidl_runtime_c__uint8__Sequence__fini(&bytes);
  return rosidl_runtime_c__uint8__Sequence__init(&bytes, len) ? bytes.data : nullptr;
}
#endif

// Weak, so that a test can stand for another C++ library.
[[gnu::weak]] bool shoal_vector_is_three_addresses() noexcept
{
  try {
    return is_three_addresses<std::uint8_t>() && is_three_addresses<double>();
  } catch (...) {
    return false;
  }
}

// For elements that are aligned to at most 8 bytes, their own allocator makes the same calls.
std::uint8_t * shoal_vector_allocate(std::size_t bytes) noexcept
{
  try {
    return std::allocator<std::uint8_t>().allocate(bytes);
  } catch (...) {
    return nullptr;
  }
}

void shoal_vector_free(std::uint8_t * first, std::size_t bytes) noexcept
{
  std::allocator<std::uint8_t>().deallocate(first, bytes);
}

// No member of std::vector grows it without writing the elements. assign() would write them once, but needs the type of
// the elements, and copies by memmove, which is slow for our usual addresses (see bulk.rs).
void * shoal_vector_overwrite(void * vector, std::size_t bytes) noexcept
{
  struct {std::uint8_t * first, * end, * limit;} words;
  std::memcpy(&words, vector, sizeof(words));
  const auto capacity = static_cast<std::size_t>(words.limit - words.first);
  if (capacity < bytes) {
    std::uint8_t * larger = shoal_vector_allocate(bytes);
    if (larger == nullptr) {
      return nullptr;
    }
    if (words.first != nullptr) {
      shoal_vector_free(words.first, capacity);
    }
    words.first = larger;
    words.limit = larger + bytes;
  }
  words.end = words.first + bytes;
  std::memcpy(vector, &words, sizeof(words));
  return words.first;
}

bool shoal_init(void (* init)(void *, enum rosidl_runtime_c__message_initialization), void * message) noexcept
{
  using rosidl_runtime_cpp::MessageInitialization;
  try {
    reinterpret_cast<void (*)(void *, MessageInitialization)>(init)(message, MessageInitialization::ALL);
    return true;
  } catch (...) {
    return false;
  }
}

bool shoal_resize(void (* resize)(void *, std::size_t), void * container, std::size_t len) noexcept
{
  try {
    resize(container, len);
    return true;
  } catch (...) {
    return false;
  }
}

}  // extern "C"
