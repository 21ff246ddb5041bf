# What the packages rmw_shoal and rmw_shoal_bridge share: finding cargo, and building the Zenoh bridge with it.
cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH repository)
if(NOT DEFINED SHOAL_WITH_BRIDGE)
  set(SHOAL_WITH_BRIDGE "$ENV{SHOAL_WITH_BRIDGE}")
endif()

# Sets `cargo`, or stops with one message that lists all that is missing. Call it before project(), which would stop at
# a missing compiler and report nothing else.
function(check_requirements way)
  cmake_path(GET CMAKE_COMMAND PARENT_PATH cmake_folder)
  string(JOIN ":" prefixes ${CMAKE_PREFIX_PATH} $ENV{CMAKE_PREFIX_PATH})
  set(environment "PATH=$ENV{PATH}:${cmake_folder}" "CMAKE_PREFIX_PATH=${prefixes}")
  if(CARGO)
    list(APPEND environment "CARGO=${CARGO}")
  endif()
  execute_process(COMMAND ${CMAKE_COMMAND} -E env ${environment} sh "${repository}/packaging/check" --print-cargo ${way}
    OUTPUT_VARIABLE found OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_VARIABLE missing RESULT_VARIABLE failed)
  if(failed)
    # CMake leaves indented lines as they are, so the user can paste the commands.
    string(REPLACE "\n" "\n " missing " ${missing}")
    message(FATAL_ERROR "${missing}")
  endif()
  set(cargo "${found}" PARENT_SCOPE)
endfunction()

# Sets `cargo_build`, the command that builds with the given environment variables; and `out`, the folder for the
# stripped copies of what it builds.
macro(prepare_cargo)
  cmake_path(GET cargo PARENT_PATH rust)
  set(target_dir "$ENV{CARGO_TARGET_DIR}")
  if(NOT target_dir)
    set(target_dir "${CMAKE_CURRENT_BINARY_DIR}/cargo")
  endif()
  set(environment "PATH=${rust}:$ENV{PATH}" "CARGO_TARGET_DIR=${target_dir}" ${ARGN})
  if(CMAKE_CROSSCOMPILING)
    set(triple "${CMAKE_SYSTEM_PROCESSOR}-unknown-linux-gnu")
    string(TOUPPER "CARGO_TARGET_${triple}_LINKER" linker)
    string(REPLACE "-" "_" linker "${linker}")
    list(APPEND environment "CARGO_BUILD_TARGET=${triple}" "${linker}=${CMAKE_C_COMPILER}")
  endif()
  # No --locked: colcon-ros-cargo configures patches for the whole workspace, which cargo has to note in Cargo.lock.
  # make does not pass its job server on to this command, and cargo would warn about that.
  set(cargo_build ${CMAKE_COMMAND} -E env --unset=MAKEFLAGS --unset=MFLAGS ${environment} ${cargo} build --release)
  set(out "${CMAKE_CURRENT_BINARY_DIR}/out")
endmacro()

# Sets `command` to a command that runs `cargo_build` with the further arguments, and copies the `files` into `out`.
# `files` are names, separated by commas.
function(cargo_command command files)
  set(${command} ${CMAKE_COMMAND} "-DSTRIP=${CMAKE_STRIP}" "-DOUT=${out}" "-DFILES=${files}"
    -P "${repository}/packaging/run_cargo.cmake" -- ${cargo_build} ${ARGN} PARENT_SCOPE)
endfunction()

# Adds the target `bridge`, which builds shoal-bridge or takes the program that SHOAL_WITH_BRIDGE names, and installs it.
function(add_bridge)
  if(SHOAL_WITH_BRIDGE MATCHES "^(ON|OFF)?$")
    cargo_command(get_bridge shoal-bridge --package shoal-bridge --bin shoal-bridge)
  elseif(IS_ABSOLUTE "${SHOAL_WITH_BRIDGE}" AND EXISTS "${SHOAL_WITH_BRIDGE}" AND NOT IS_DIRECTORY "${SHOAL_WITH_BRIDGE}")
    set(get_bridge ${CMAKE_STRIP} -o "${out}/shoal-bridge" "${SHOAL_WITH_BRIDGE}")
  else()
    message(FATAL_ERROR "SHOAL_WITH_BRIDGE is '${SHOAL_WITH_BRIDGE}': set it to ON, to OFF, or to the absolute path of a "
      "shoal-bridge that is built already.")
  endif()
  add_custom_target(bridge ALL
    COMMAND ${CMAKE_COMMAND} -E make_directory "${out}"
    COMMAND ${get_bridge}
    WORKING_DIRECTORY "${repository}" USES_TERMINAL VERBATIM)
  install(PROGRAMS "${out}/shoal-bridge" DESTINATION bin)
endfunction()
