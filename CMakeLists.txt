# Has cargo build the plugin and the programs, and installs them as a ROS 2 package; see docs/start/installing.md.
cmake_minimum_required(VERSION 3.22)
include(packaging/cargo.cmake)
check_requirements(cmake)
project(rmw_shoal)

# Neither colcon nor CMake optimizes by default. cargo always does here.
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

find_package(ament_cmake REQUIRED)
find_package(ament_cmake_python REQUIRED)
find_package(rcutils REQUIRED)
find_package(rmw REQUIRED)
find_package(rosidl_runtime_c REQUIRED)

# The ROS to build against: the sourced prefixes with headers that the build reads, overlays first. A workspace may have a
# prefix for each package.
string(REPLACE ":" ";" sourced "${CMAKE_PREFIX_PATH}:$ENV{CMAKE_PREFIX_PATH}:$ENV{AMENT_PREFIX_PATH}")
set(prefixes "")
foreach(prefix ${sourced})
  get_filename_component(prefix "${prefix}" ABSOLUTE)
  file(GLOB headers "${prefix}/include/rmw" "${prefix}/include/rc*utils" "${prefix}/include/rosidl_*")
  if(headers)
    list(APPEND prefixes "${prefix}")
  endif()
endforeach()
# A toolchain file or rmw_DIR may name a ROS that is not sourced.
get_filename_component(rmw_prefix "${rmw_DIR}/../../.." ABSOLUTE)
if(NOT rmw_prefix IN_LIST prefixes)
  list(PREPEND prefixes "${rmw_prefix}")
endif()
# The DDS bridge needs Fast CDR, which is no ament package and may have a prefix of its own.
find_path(FASTCDR_INCLUDE fastcdr/Cdr.h PATHS ${sourced} PATH_SUFFIXES include include/fastcdr fastcdr NO_CMAKE_SYSTEM_PATH)
if(FASTCDR_INCLUDE)
  string(REGEX REPLACE "/include(/fastcdr)?/?$" "" fastcdr_prefix "${FASTCDR_INCLUDE}")
  list(APPEND prefixes "${fastcdr_prefix}")
else()
  message(STATUS "Fast CDR was not found, so `shoal bridge --dds` will not work")
endif()
list(REMOVE_DUPLICATES prefixes)
list(JOIN prefixes ":" ros_prefix)

prepare_cargo("ROS_PREFIX=${ros_prefix}")

# Always run cargo, which finds out by itself what has changed.
cargo_command(build_plugin librmw_shoal.so,shoal,shoal-bridge-dds
  --package rmw_shoal --package shoal-cli --package shoal-bridge-dds --lib --bin shoal --bin shoal-bridge-dds)
add_custom_target(build_with_cargo ALL
  COMMAND ${build_plugin}
  COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} "${out}/shoal" write-pages "${out}/share"
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}" USES_TERMINAL VERBATIM)

# The bridge contains Zenoh, which takes longer to compile than all the rest.
if(NOT SHOAL_WITH_BRIDGE STREQUAL "OFF")
  add_bridge()
  add_dependencies(bridge build_with_cargo)
endif()

install(FILES "${out}/librmw_shoal.so" DESTINATION lib)
install(PROGRAMS "${out}/shoal" "${out}/shoal-bridge-dds" DESTINATION bin)
install(DIRECTORY "${out}/share/" DESTINATION share)
install(DIRECTORY packaging/systemd DESTINATION share/${PROJECT_NAME})
install(DIRECTORY ffi/include/ DESTINATION include/${PROJECT_NAME})
ament_environment_hooks(packaging/shell/shoal.bash packaging/shell/shoal.zsh)
ament_python_install_package(shoal PACKAGE_DIR python/shoal SKIP_COMPILE)

include(packaging/extensions/extensions.cmake)
include(transports/transports.cmake)

# For packages that link the RMW itself, and then run on no other: the target rmw_shoal::rmw_shoal, and the
# variables rmw_shoal_LIBRARIES and rmw_shoal_INCLUDE_DIRS.
add_library(${PROJECT_NAME} INTERFACE)
target_include_directories(${PROJECT_NAME} INTERFACE "$<INSTALL_INTERFACE:include/${PROJECT_NAME}>")
target_link_libraries(${PROJECT_NAME} INTERFACE "$<INSTALL_INTERFACE:$<INSTALL_PREFIX>/lib/librmw_shoal.so>"
  rcutils::rcutils rmw::rmw rosidl_runtime_c::rosidl_runtime_c)
install(TARGETS ${PROJECT_NAME} EXPORT ${PROJECT_NAME})
ament_export_targets(${PROJECT_NAME})
ament_export_libraries(${PROJECT_NAME})
ament_export_include_directories(include/${PROJECT_NAME})
ament_export_dependencies(rcutils rmw rosidl_runtime_c)

register_rmw_implementation(
  "c:rosidl_typesupport_c:rosidl_typesupport_introspection_c"
  "cpp:rosidl_typesupport_cpp:rosidl_typesupport_introspection_cpp")
ament_package()
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "ROS 2 middleware for many nodes on one Linux computer
Nodes find each other, exchange samples, call services and read latched history
through shared memory. There is no daemon. Select it with
RMW_IMPLEMENTATION=rmw_shoal.")
include(packaging/debian/package.cmake)
