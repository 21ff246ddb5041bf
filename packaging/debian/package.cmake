# Lets `cpack` pack what is installed as ros-<distribution>-rmw-shoal or ros-<distribution>-rmw-shoal-bridge.
# `cargo xtask package` does that.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGING_INSTALL_PREFIX "${CMAKE_INSTALL_PREFIX}")
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/documents.cmake")

# These are the names that ROS gives its packages.
set(ros "ros-$ENV{ROS_DISTRO}")
list(TRANSFORM ${PROJECT_NAME}_EXEC_DEPENDS PREPEND "${ros}-" OUTPUT_VARIABLE depends)
list(JOIN depends ", " depends)
string(REPLACE "_" "-" CPACK_DEBIAN_PACKAGE_DEPENDS "${depends}")
string(REPLACE "_" "-" CPACK_PACKAGE_NAME "${ros}-${PROJECT_NAME}")
set(CPACK_PACKAGE_VERSION "${${PROJECT_NAME}_VERSION}")
set(CPACK_PACKAGE_CONTACT "${${PROJECT_NAME}_MAINTAINER}")
# Both packages may have the Zenoh bridge. The package that is installed last then owns its files.
set(CPACK_DEBIAN_PACKAGE_REPLACES "${ros}-rmw-shoal" "${ros}-rmw-shoal-bridge")
list(REMOVE_ITEM CPACK_DEBIAN_PACKAGE_REPLACES "${CPACK_PACKAGE_NAME}")

set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_SECTION misc)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)
endif()
# Adds the packages of the C and C++ libraries, with the versions that the plugin needs.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
list(TRANSFORM prefixes APPEND /lib OUTPUT_VARIABLE CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS)
include(CPack)
