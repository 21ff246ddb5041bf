// Functions with which Rust reads and writes the containers of C++ messages. They never throw: a function that fails,
// for example because there is no memory, returns NULL or false.
//
// bridge.cc is compiled against this header, and the Rust declarations are generated from it. So it is C as well as C++.
#ifndef SHOAL_TYPESUPPORT_BRIDGE_H_
#define SHOAL_TYPESUPPORT_BRIDGE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "rosidl_runtime_c/message_initialization.h"

#ifdef __cplusplus
#define SHOAL_NOEXCEPT noexcept
extern "C" {
#else
#define SHOAL_NOEXCEPT
#endif

// The characters of a string, without the NUL at the end. In Rust this is `shoal_message::cdr::Span`.
typedef struct ShoalSpan
{
  const void * data;
  size_t len;
} ShoalSpan;

// std::string and std::u16string. `view` returns the characters. `resize` sets the length, and returns where to write
// that many characters. `assign` replaces the characters.
ShoalSpan shoal_string_view(const void * string) SHOAL_NOEXCEPT;
void * shoal_string_resize(void * string, size_t len) SHOAL_NOEXCEPT;
bool shoal_string_assign(void * string, const uint8_t * from, size_t len) SHOAL_NOEXCEPT;
ShoalSpan shoal_u16string_view(const void * string) SHOAL_NOEXCEPT;
void * shoal_u16string_resize(void * string, size_t len) SHOAL_NOEXCEPT;

// std::vector<bool>. `read` and `write` copy the elements out and in, one byte for each.
size_t shoal_bools_len(const void * vector) SHOAL_NOEXCEPT;
void shoal_bools_read(const void * vector, uint8_t * to, size_t len) SHOAL_NOEXCEPT;
bool shoal_bools_write(void * vector, const uint8_t * from, size_t len) SHOAL_NOEXCEPT;

// uint8[] from ROS 2 Lyrical on: rosidl::Buffer<uint8_t> in C++, and a sequence that may contain one in C. Earlier
// distributions do not have these functions. `view` returns the bytes, with NULL as their address if a device has them.
// `fetch` copies those of a device out; when it fails, the reason is in `why`, which has room for SHOAL_REASON
// characters. `resize` gives the field `len` bytes in the processor's memory, and returns where to write them.
// `words` returns the std::vector or the C sequence that names the bytes; NULL if a device has them.
#define SHOAL_REASON 256
ShoalSpan shoal_buffer_view(const void * buffer) SHOAL_NOEXCEPT;
bool shoal_buffer_fetch(const void * buffer, uint8_t * to, size_t len, char * why) SHOAL_NOEXCEPT;
void * shoal_buffer_resize(void * buffer, size_t len) SHOAL_NOEXCEPT;
void * shoal_buffer_words(void * buffer) SHOAL_NOEXCEPT;
void * shoal_bytes_words(void * sequence) SHOAL_NOEXCEPT;
ShoalSpan shoal_bytes_view(const void * sequence) SHOAL_NOEXCEPT;
bool shoal_bytes_fetch(const void * sequence, uint8_t * to, size_t len, char * why) SHOAL_NOEXCEPT;
void * shoal_bytes_resize(void * sequence, size_t len) SHOAL_NOEXCEPT;

// Whether a std::vector consists of the addresses of its first element, of the end of the last one, and of the end of its
// memory.
bool shoal_vector_is_three_addresses(void) SHOAL_NOEXCEPT;

// Allocate and free the memory of a std::vector of numbers. NULL if there is not enough memory.
uint8_t * shoal_vector_allocate(size_t bytes) SHOAL_NOEXCEPT;
void shoal_vector_free(uint8_t * first, size_t bytes) SHOAL_NOEXCEPT;

// Makes the elements of a std::vector take `bytes` bytes, without initialising them, and returns where to write them.
// Only for such vectors of three addresses, and for elements that consist of numbers.
void * shoal_vector_overwrite(void * vector, size_t bytes) SHOAL_NOEXCEPT;

// Calls the init function of an introspection type, for all fields.
bool shoal_init(
  void (* init)(void *, enum rosidl_runtime_c__message_initialization), void * message) SHOAL_NOEXCEPT;

// Calls the resize function of an introspection member.
bool shoal_resize(void (* resize)(void *, size_t), void * container, size_t len) SHOAL_NOEXCEPT;

#ifdef __cplusplus
}  // extern "C"
#endif

#endif  // SHOAL_TYPESUPPORT_BRIDGE_H_
