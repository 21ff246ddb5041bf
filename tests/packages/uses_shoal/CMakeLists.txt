cmake_minimum_required(VERSION 3.20)
project(uses_shoal)
find_package(ament_cmake REQUIRED)
# A program that asks for the first release gets every later one.
find_package(rmw_shoal 0.1 REQUIRED)

add_executable(by_target main.cpp)
target_link_libraries(by_target rmw_shoal::rmw_shoal)

# As packages do that take any RMW: find_package(${RMW_IMPLEMENTATION}).
add_executable(by_variables main.cpp)
target_include_directories(by_variables PRIVATE ${rmw_shoal_INCLUDE_DIRS})
target_link_libraries(by_variables ${rmw_shoal_LIBRARIES})

# As nodes do that leave the RMW to their user. ROS 2 from PyPI has Fast DDS in the place of librmw_implementation.
find_library(ANY_RMW NAMES rmw_implementation rmw_fastrtps_cpp REQUIRED)
add_executable(any_rmw any_rmw.cpp)
target_link_libraries(any_rmw rmw_shoal::extensions ${ANY_RMW})
target_link_options(any_rmw PRIVATE "LINKER:--allow-shlib-undefined")

install(TARGETS any_rmw by_target by_variables DESTINATION lib/${PROJECT_NAME})
ament_package()
