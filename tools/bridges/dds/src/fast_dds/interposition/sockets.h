// sockets.rs documents the function.
#pragma once

namespace shoal_dds
{

bool replaces_send_functions();

}  // namespace shoal_dds
