# Runs cargo, and puts stripped copies of what it has built into a folder:
#   cmake -DSTRIP=strip -DOUT=folder -DFILES=name,name -P run_cargo.cmake -- COMMAND...
# Only cargo knows where its output is: CARGO_BUILD_TARGET and cargo's configuration files change the folder, and the
# usual folder may then hold an older build.
cmake_minimum_required(VERSION 3.22)

math(EXPR last "${CMAKE_ARGC} - 1")
foreach(index RANGE ${last})
  if(is_command)
    list(APPEND command "${CMAKE_ARGV${index}}")
  elseif(CMAKE_ARGV${index} STREQUAL "--")
    set(is_command ON)
  endif()
endforeach()
execute_process(COMMAND ${command} --message-format=json-render-diagnostics
  OUTPUT_VARIABLE messages COMMAND_ERROR_IS_FATAL ANY)

file(MAKE_DIRECTORY "${OUT}")
string(REPLACE "," ";" names "${FILES}")
foreach(name IN LISTS names)
  # Cargo lists the files of each crate as JSON strings. This pattern matches those that end in the name.
  string(REGEX MATCHALL "\"/[^\"\n]*/release/${name}\"" files "${messages}")
  list(REMOVE_DUPLICATES files)
  list(LENGTH files count)
  if(NOT count EQUAL 1)
    message(FATAL_ERROR "cargo has built ${count} files named ${name}: set build.target in cargo's configuration to one "
      "target, or to none.")
  endif()
  string(JSON file GET "[${files}]" 0)
  execute_process(COMMAND "${STRIP}" -o "${OUT}/${name}" "${file}" COMMAND_ERROR_IS_FATAL ANY)
endforeach()
