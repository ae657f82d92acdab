# Groups source files into translation units (docs/decisions/0073-build-loop.md). Most of the time
# to compile one file goes to headers, which the files of a unit share.

set(RINGTAIL_UNITY ON CACHE STRING
    "ON: few large units; FOLDERS: one unit for each folder; OFF: one for each file")
if(NOT RINGTAIL_UNITY MATCHES "^(ON|FOLDERS|OFF)$")
  message(FATAL_ERROR "RINGTAIL_UNITY is '${RINGTAIL_UNITY}'; it must be ON, FOLDERS or OFF")
endif()
if(RINGTAIL_UNITY AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # It takes the file that includes the sources for a source, and them for headers.
  add_compile_options(-Wno-subobject-linkage)
  # The compiler collects its garbage only above 1.5 GB.
  add_compile_options(--param=ggc-min-heapsize=1500000 --param=ggc-min-expand=50)
endif()

# UNIT=PATTERN; the first match counts. A target's other files share one unit. A unit whose name
# begins with "cold_" is outside the path from a publisher to a consumer, and is optimised less.
set(unit_patterns
  "cold_http=^broker/http/"
  "cold_services=^broker/((auth_backends|definitions|federation|move|shovel|topology)/|[a-z_]+\\.cc)"
  "cold_standby=^(broker|queue/classic)/standby/|^queue/stream/standby_"
  "cold_config=^broker/runtime/config/"
  "cold_tools=^(broker/http_client|tools/(ctl|dump|raft_check|reference))/"
  "protocols=^broker/(filter|mqtt_cluster|protocol/(amqp10|mqtt|stomp|stream|websocket))/"
  "storage=^queue/(store|stream)/"
  "checkers=^tests/sim/checkers/")

set(cold_options)
set(quick_options)  # for tests, and for code that mostly waits or runs once
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(cold_options -O1)
  set(quick_options -Og)
elseif(RINGTAIL_SANITIZE AND NOT RINGTAIL_FUZZ)
  # Optimising instrumented code nearly triples the time to compile it.
  set(cold_options -O0)
  set(quick_options -O0)
endif()

# `make dev` lists the files that are being edited here. Each is compiled alone.
set(edited_list ${CMAKE_BINARY_DIR}/edited.txt)
if(NOT EXISTS ${edited_list})
  file(TOUCH ${edited_list})
endif()
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${edited_list})
file(STRINGS ${edited_list} edited_files)

function(ringtail_unit_of path result)
  set(unit main)
  if(RINGTAIL_UNITY STREQUAL "FOLDERS")
    cmake_path(GET path PARENT_PATH folder)
    string(MAKE_C_IDENTIFIER ${folder} unit)
    # Large folders are split by initial letter, so that a new file moves no other.
    if(folder MATCHES "^(tests/(sim|unit/[a-z]+)|broker/http/routes|tools/ctl/commands)$")
      foreach(initials a-e f-m n-r)
        if(path MATCHES "/[${initials}][^/]*$")
          string(APPEND unit _${initials})
        endif()
      endforeach()
    endif()
  else()
    foreach(row ${unit_patterns})
      string(REGEX MATCH "^([a-z_]+)=(.*)" row "${row}")
      set(name ${CMAKE_MATCH_1})
      if(path MATCHES "${CMAKE_MATCH_2}")
        set(unit ${name})
        break()
      endif()
    endforeach()
  endif()
  set(${result} ${unit} PARENT_SCOPE)
endfunction()

# Adds sources, named relative to the repository, to a target.
function(ringtail_sources target)
  set(units)
  foreach(path ${ARGN})
    if(NOT RINGTAIL_UNITY OR path IN_LIST edited_files)
      target_sources(${target} PRIVATE ${path})
    else()
      ringtail_unit_of(${path} unit)
      list(APPEND units ${unit})
      string(APPEND includes_${unit} "#include \"${path}\"\n")
    endif()
  endforeach()
  list(REMOVE_DUPLICATES units)
  foreach(unit ${units})
    set(file ${CMAKE_BINARY_DIR}/units/${target}.${unit}.cc)
    file(CONFIGURE OUTPUT ${file} CONTENT "${includes_${unit}}" @ONLY)
    target_sources(${target} PRIVATE ${file})
    if(unit MATCHES "^cold_(config|tools)")
      set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS "${quick_options}")
    elseif(unit MATCHES "^cold_")
      set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS "${cold_options}")
    endif()
  endforeach()
  add_dependencies(${target} generate_sources)
endfunction()

# ringtail_executable(NAME SOURCES file... USES library... [FIRST layer...])
# The linker keeps the first copy of each inline function. The fully optimised units of the FIRST
# layers are therefore linked before the program's own code, which is the target NAME_code.
function(ringtail_executable name)
  cmake_parse_arguments(PROGRAM "" "" "SOURCES;USES;FIRST" ${ARGN})
  add_library(${name}_code OBJECT EXCLUDE_FROM_ALL)
  ringtail_sources(${name}_code ${PROGRAM_SOURCES})
  target_link_libraries(${name}_code PRIVATE ${PROGRAM_USES})
  list(TRANSFORM PROGRAM_FIRST REPLACE ".+" "$<FILTER:$<TARGET_OBJECTS:\\0>,EXCLUDE,[.]cold_>")
  add_executable(${name} ${PROGRAM_FIRST} $<TARGET_OBJECTS:${name}_code>)
  target_link_libraries(${name} PRIVATE ${PROGRAM_USES})
endfunction()
