<?xml version="1.0"?>
<?xml-model href="http://download.ros.org/schema/package_format3.xsd" schematypens="http://www.w3.org/2001/XMLSchema"?>
<package format="3">
  <name>rmw_shoal_bridge</name>
  <version>0.7.0</version>
  <description>The Zenoh bridge of rmw_shoal, which connects other computers.</description>
  <!-- ROS 2 asks for an address. This project has none, and .invalid never exists. If you publish packages, put yours. -->
  <maintainer email="noreply@rmw-shoal.invalid">The maintainers of rmw_shoal</maintainer>
  <license>Apache-2.0</license>

  <buildtool_depend>ament_cmake</buildtool_depend>

  <build_depend>cargo</build_depend>

  <exec_depend>rmw_shoal</exec_depend>

  <export>
    <build_type>ament_cmake</build_type>
  </export>
</package>
