# The Zenoh bridge as a package of its own, to add to an rmw_shoal that was built without it; see
# docs/start/installing.md.
cmake_minimum_required(VERSION 3.22)
include(../cargo.cmake)
check_requirements(bridge)
project(rmw_shoal_bridge C)

find_package(ament_cmake REQUIRED)

prepare_cargo()
add_bridge()

ament_package()
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "Zenoh bridge of rmw_shoal
Connects the ROS 2 nodes of this computer with other computers, and with nodes
on rmw_zenoh_cpp. Start it with `shoal bridge`.")
include(../debian/package.cmake)
