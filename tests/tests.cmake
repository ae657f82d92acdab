# Registers every test with CTest (docs/internals/TESTING.md). The list is made each time that ctest
# starts, so a new script needs no CMake run.
get_directory_property(targets BUILDSYSTEM_TARGETS)
set(doctest_programs)
foreach(target ${targets})
  get_target_property(type ${target} TYPE)
  if(type STREQUAL "EXECUTABLE" AND target MATCHES "^(unit|sim)_")
    list(APPEND doctest_programs ${target})
  endif()
endforeach()

file(CONFIGURE OUTPUT find_tests.cmake @ONLY CONTENT [[
execute_process(
  COMMAND "@PYTHON@" -B -m runner.registration "@CMAKE_BINARY_DIR@" @doctest_programs@
  WORKING_DIRECTORY "@CMAKE_CURRENT_LIST_DIR@"
  OUTPUT_VARIABLE registration
  COMMAND_ERROR_IS_FATAL ANY)
cmake_language(EVAL CODE "${registration}")
]])
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_BINARY_DIR}/find_tests.cmake)
