# The plugins `shoal` of image_transport and point_cloud_transport, each where its package is installed.
#
# package.xml cannot name these packages: they depend on rmw_implementation, which depends on every RMW.
# -DCMAKE_DISABLE_FIND_PACKAGE_image_transport=ON leaves a plugin out.

# Finding these packages also finds the selected RMW, and rmw_shoal is not installed yet. The choice does not affect the
# plugins. ROS 2 copies it from the environment into the cache.
if("$ENV{RMW_IMPLEMENTATION}" STREQUAL PROJECT_NAME)
  unset(ENV{RMW_IMPLEMENTATION})
endif()
if(RMW_IMPLEMENTATION STREQUAL PROJECT_NAME)
  unset(RMW_IMPLEMENTATION CACHE)
endif()

# Plugins get a node before the version `changing`, and node interfaces from `changed` on (Lyrical). The versions
# between them were only in Rolling.
macro(add_transport package changing changed)
  find_package(${package} QUIET)
  set(found_version "${${package}_VERSION}")
  if(${package}_FOUND AND (found_version VERSION_LESS ${changing} OR found_version VERSION_GREATER_EQUAL ${changed}))
    find_package(pluginlib REQUIRED)
    add_library(shoal_${package} SHARED transports/${package}.cpp)
    target_compile_features(shoal_${package} PRIVATE cxx_std_17)
    if(found_version VERSION_GREATER_EQUAL ${changed})
      target_compile_definitions(shoal_${package} PRIVATE SHOAL_NODE_INTERFACES)
    endif()
    target_link_libraries(shoal_${package} PRIVATE extensions ${package}::${package} pluginlib::pluginlib)
    # A node may keep a message, whose destructor is in this library, after pluginlib has unloaded the library.
    target_link_options(shoal_${package} PRIVATE "LINKER:-z,nodelete")
    install(TARGETS shoal_${package} LIBRARY DESTINATION lib)
    pluginlib_export_plugin_description_file(${package} transports/${package}.xml)
  elseif(NOT ${package}_FOUND)
    message(STATUS "The plugin for ${package} is left out, because ${package} is not installed.")
  else()
    message(WARNING "The plugin for ${package} is left out: it needs a version < ${changing} or >= ${changed}.")
  endif()
endmacro()

add_transport(image_transport 6.2 6.4)
add_transport(point_cloud_transport 5.2 5.4)
