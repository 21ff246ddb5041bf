<?xml version="1.0"?>
<?xml-model href="http://download.ros.org/schema/package_format3.xsd" schematypens="http://www.w3.org/2001/XMLSchema"?>
<package format="3">
  <name>rmw_shoal</name>
  <version>0.7.0</version>
  <description>ROS 2 middleware for many nodes on one Linux computer, through shared memory.</description>
  <!-- ROS 2 asks for an address. This project has none, and .invalid never exists. If you publish packages, put yours. -->
  <maintainer email="noreply@rmw-shoal.invalid">The maintainers of rmw_shoal</maintainer>
  <license>Apache-2.0</license>

  <buildtool_depend>ament_cmake</buildtool_depend>
  <buildtool_depend>ament_cmake_python</buildtool_depend>

  <!-- Ubuntu's default cargo is too old. packaging/check shows how to get a newer one. -->
  <build_depend>cargo</build_depend>
  <build_depend>libclang-dev</build_depend>
  <build_depend>rosidl_runtime_cpp</build_depend>
  <build_depend>rosidl_typesupport_fastrtps_cpp</build_depend>
  <build_depend>rosidl_typesupport_introspection_c</build_depend>
  <build_depend>rosidl_typesupport_introspection_cpp</build_depend>

  <depend>rcutils</depend>
  <depend>rmw</depend>
  <depend condition="$ROS_DISTRO == lyrical or $ROS_DISTRO == rolling">rosidl_buffer_backend_registry</depend>
  <depend>rosidl_runtime_c</depend>

  <member_of_group>rmw_implementation_packages</member_of_group>

  <export>
    <build_type>ament_cmake</build_type>
  </export>
</package>
