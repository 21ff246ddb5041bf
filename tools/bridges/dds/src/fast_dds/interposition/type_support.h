// Type supports for rmw_fastrtps_cpp that carry opaque bytes. type_support.rs documents the functions.
#pragma once

#include <array>
#include <cstdint>

#include "rust/cxx.h"

namespace shoal_dds
{

bool has_fast_dds_headers();
bool supports_keys();
const uint8_t * new_message_type(
  rust::Str scope, rust::Str name, uint8_t version, const std::array<uint8_t, 32> & hash, bool has_key);
const uint8_t * new_service_type(const uint8_t * request, const uint8_t * response);
void intercept_announcements(const uint8_t * announcement_type);

}  // namespace shoal_dds
