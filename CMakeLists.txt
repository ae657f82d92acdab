cmake_minimum_required(VERSION 3.25)
project(ringtail VERSION 0.4.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Release: -O2, frame pointers for profilers, NDEBUG (RT_DCHECK only on request).
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG -fno-omit-frame-pointer")
# Dev: quick to compile, with every debug check.
set(CMAKE_CXX_FLAGS_DEV "-Og -g1")

set(RINGTAIL_SANITIZE "" CACHE STRING "address, thread or empty: sanitizers to build with")
option(RINGTAIL_FUZZ "build the libFuzzer targets (clang)" OFF)
option(RINGTAIL_LTO "link-time optimisation of the layers and the programs" OFF)
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ${RINGTAIL_LTO})
# A static library is compiled without waiting for those that it uses.
set(CMAKE_OPTIMIZE_DEPENDENCIES ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

# Adds ccache, and -Werror if the environment has RINGTAIL_WERROR=1.
set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/tools/compile.sh)

add_compile_options(-Wall -Wextra -Wconversion -Wshadow)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # The same warnings as from g++, which reports neither signedness nor deletions by unique_ptr.
  add_compile_options(-Wno-sign-conversion -Wno-delete-non-abstract-non-virtual-dtor)
endif()
if(RINGTAIL_SANITIZE)
  add_compile_options(-O1 -g1)  # lines are all that a report names: builds a third faster
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # It sees uninitialised variables that are none in instrumented code.
    add_compile_options(-Wno-maybe-uninitialized)
  endif()
endif()
if(RINGTAIL_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
elseif(RINGTAIL_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer)
  add_link_options(-fsanitize=thread)
endif()

if(RINGTAIL_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)  # all layers report what an input reaches
endif()

include_directories(${CMAKE_SOURCE_DIR})
include_directories(SYSTEM ${CMAKE_BINARY_DIR}/generated)  # its warnings are not ours

# What the Makefile builds by name; each gathers those of its programs that exist.
foreach(group node_programs programs test_programs unit_tests sim_programs fuzz_targets
              bench_programs)
  add_custom_target(${group})
endforeach()

include(tools/dependencies.cmake)
include(tools/units.cmake)

# <path>.proto to generated/<path>.pb.{h,cc}. Generating is a target of its own, so that the layers
# wait for the headers only.
set(generated)
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/generated)
foreach(proto broker/shard/letters broker/standby/link cluster/control cluster/metadata/commands
              cluster/metadata/records cluster/raft/raft gm/letters queue/common/feed
              queue/common/letters queue/mirror/letters queue/stream/letters)
  set(out ${CMAKE_BINARY_DIR}/generated/${proto}.pb)
  add_custom_command(
    OUTPUT ${out}.cc ${out}.h
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}
            --cpp_out=${CMAKE_BINARY_DIR}/generated ${CMAKE_SOURCE_DIR}/${proto}.proto
    DEPENDS ${proto}.proto)
  list(APPEND generated ${out}.cc)
endforeach()
set(methods ${CMAKE_BINARY_DIR}/generated/broker/codec/amqp091/methods)
add_custom_command(
  OUTPUT ${methods}.cc ${methods}.h
  COMMAND ${PYTHON} ${CMAKE_SOURCE_DIR}/tools/gen_methods.py ${CMAKE_BINARY_DIR}/generated
  DEPENDS tools/gen_methods.py)
add_custom_target(generate_sources DEPENDS ${generated} ${methods}.cc)

# One static library per layer; tools/lint_layers.py holds the table of who may include whom.
# A layer has the sources in and below its DIRS, except those in the folders that EXCEPT matches.
function(ringtail_layer name)
  cmake_parse_arguments(LAYER "" "EXCEPT" "DIRS;USES" ${ARGN})
  list(TRANSFORM LAYER_DIRS APPEND /*.cc)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${LAYER_DIRS})
  list(FILTER sources EXCLUDE REGEX "[/_]main\\.cc$|^${LAYER_EXCEPT}/")
  add_library(${name} STATIC)
  ringtail_sources(${name} ${sources})
  target_link_libraries(${name} PUBLIC ${LAYER_USES})
endfunction()

# From the top, so that the longest units start first.
ringtail_layer(rt_broker DIRS broker EXCEPT "broker/(amqp_client|codec|http_client|message|runtime)"
               USES rt_message rt_cluster rt_http_client rt_runtime PkgConfig::PROMETHEUS
                    PkgConfig::LDAP wslay::wslay)
ringtail_layer(rt_ctl DIRS tools/ctl USES rt_runtime rt_message rt_http_client rt_cluster)
ringtail_layer(rt_queue DIRS queue USES rt_gm rt_runtime rt_cluster)
ringtail_layer(rt_cluster DIRS cluster USES rt_runtime rt_proto raft::raft OpenSSL::Crypto)
ringtail_layer(rt_message DIRS broker/codec broker/message EXCEPT broker/codec/amqp091
               USES rt_amqp rt_queue nlohmann_json::nlohmann_json PkgConfig::LZ4 Snappy::snappy
                    PkgConfig::ZSTD)

add_library(rt_proto STATIC ${generated})
add_dependencies(rt_proto generate_sources)
target_compile_options(rt_proto PRIVATE -w)
target_link_libraries(rt_proto PUBLIC protobuf::libprotobuf-lite)
set_target_properties(rt_proto PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)

ringtail_layer(rt_runtime DIRS broker/runtime EXCEPT broker/runtime/sim
               USES PkgConfig::UV PkgConfig::PCRE2 PkgConfig::DEFLATE OpenSSL::SSL OpenSSL::Crypto
                    fmt::fmt spdlog::spdlog Boost::headers cxxopts::cxxopts Threads::Threads)
if(use_mimalloc)
  target_compile_definitions(rt_runtime PRIVATE RINGTAIL_MIMALLOC)
  target_link_libraries(rt_runtime PUBLIC mimalloc)
endif()
if(RINGTAIL_SANITIZE STREQUAL "thread")
  add_library(visible_close OBJECT tests/sanitizers/visible_close.cc)
  add_dependencies(rt_runtime visible_close)
  target_link_libraries(rt_runtime INTERFACE $<TARGET_OBJECTS:visible_close> ${CMAKE_DL_LIBS})
endif()
ringtail_layer(rt_simulator DIRS broker/runtime/sim USES rt_runtime)
ringtail_layer(rt_amqp DIRS broker/amqp_client broker/codec/amqp091 USES rt_runtime)
target_sources(rt_amqp PRIVATE ${methods}.cc)
ringtail_layer(rt_http_client DIRS broker/http_client USES rt_runtime)
if(RINGTAIL_SANITIZE STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ warns that ThreadSanitizer does not see the fences around Asio's handlers. That could only
  # add reports, never hide one.
  target_compile_options(rt_http_client PUBLIC -Wno-tsan)
endif()
ringtail_layer(rt_gm DIRS gm USES rt_runtime rt_proto)
ringtail_layer(rt_perf DIRS tools/perf USES rt_amqp rt_runtime)
set(node_layers rt_runtime rt_amqp rt_gm rt_queue rt_message rt_broker rt_proto rt_cluster)

# The page for browsers, into share/page beside the programs: the one thing that is built from
# packages of a network, and that may be missing (tools/page.sh).
file(GLOB_RECURSE page_sources CONFIGURE_DEPENDS broker/http/page/*)
add_custom_command(
  OUTPUT share/page/index.html
  COMMAND ${CMAKE_SOURCE_DIR}/tools/page.sh ${CMAKE_BINARY_DIR}
  DEPENDS ${page_sources} tools/page.sh)
add_custom_target(page ALL DEPENDS share/page/index.html)

ringtail_executable(ringtail SOURCES broker/main.cc USES rt_broker FIRST ${node_layers})
ringtail_executable(ringtailctl SOURCES tools/ctl/main.cc USES rt_ctl)
ringtail_executable(ringtail-perf SOURCES tools/perf/main.cc USES rt_perf)
# What the files of queues hold. zlib: an opinion of its own on the checksums.
ringtail_executable(ringtail-dump SOURCES tools/dump/main.cc tools/dump/dump.cc
                    USES rt_queue ZLIB::ZLIB nlohmann_json::nlohmann_json)

# Prints the tables that docs/reference/ is generated from.
ringtail_executable(ringtail-reference SOURCES tools/reference/main.cc USES rt_broker rt_ctl)

ringtail_executable(raft_check SOURCES tools/raft_check/main.cc USES rt_cluster)
if(NOT CMAKE_CROSSCOMPILING)
  add_custom_command(TARGET raft_check POST_BUILD COMMAND $<TARGET_FILE:raft_check>)
endif()
add_dependencies(ringtail raft_check)

# What `make run` and `make cluster` build.
add_dependencies(node_programs ringtail ringtailctl page)
add_dependencies(programs node_programs ringtail-perf ringtail-dump ringtail-reference)

# Loaded by the programs of the tarball only (tools/packaging/dist.sh).
add_library(ringtail-openssl-defaults MODULE tools/packaging/openssl_defaults.cc)
add_dependencies(programs ringtail-openssl-defaults)

# Manual pages and completions, where packages look for them.
ringtail_executable(ringtail-share SOURCES tools/ctl/share_main.cc USES rt_ctl)
set(share ${CMAKE_BINARY_DIR}/share)
add_custom_command(
  OUTPUT ${share}/man/man1/ringtailctl.1
  COMMAND ${CMAKE_COMMAND} -E make_directory ${share}/man/man1 ${share}/man/man8
          ${share}/bash-completion/completions ${share}/zsh/site-functions
  COMMAND ringtail-share ${share}
  COMMAND ${CMAKE_SOURCE_DIR}/tools/help_to_manual.sh $<TARGET_FILE:ringtail-perf>
          "load and verification for AMQP brokers" ${share}/man/man1
  COMMAND ${CMAKE_SOURCE_DIR}/tools/help_to_manual.sh $<TARGET_FILE:ringtail-dump>
          "print what the files of queues hold" ${share}/man/man1
  DEPENDS ringtail-share ringtail-perf ringtail-dump tools/help_to_manual.sh)
add_custom_target(share ALL DEPENDS ${share}/man/man1/ringtailctl.1)
add_dependencies(programs share)

include(tests/programs.cmake)
enable_testing()
include(tests/tests.cmake)
