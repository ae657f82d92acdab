cmake_minimum_required(VERSION 3.25)
project(ringtail VERSION 0.4.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Release: -O2, frame pointers for profilers, NDEBUG (RT_DCHECK off, RT_CHECK stays on).
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1 -DNDEBUG -fno-omit-frame-pointer")

set(RINGTAIL_SANITIZE "" CACHE STRING "address, thread or empty: sanitizers to build with")
option(RINGTAIL_FUZZ "build the libFuzzer targets (clang)" OFF)
option(RINGTAIL_LTO "link-time optimisation of the layers and the programs" OFF)
# Much of a file's compilation is the headers that it shares with the others of its directory
# (docs/decisions/0027-build-time.md).
option(RINGTAIL_UNITY "compile the files of a directory together" ON)
set(CMAKE_UNITY_BUILD ${RINGTAIL_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 16)  # for tests; libraries use ringtail_unity_groups
# A static library is compiled without waiting for those that it uses.
set(CMAKE_OPTIMIZE_DEPENDENCIES ON)
if(RINGTAIL_UNITY AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # It takes the file that includes the sources for a source, and them for headers.
  add_compile_options(-Wno-subobject-linkage)
endif()

# Adds ccache, and -Werror if the environment has RINGTAIL_WERROR=1.
set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/tools/compile.sh)

add_compile_options(-Wall -Wextra -Wconversion -Wshadow)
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
foreach(group node_programs programs unit_tests sim_programs fuzz_targets bench_programs)
  add_custom_target(${group})
endforeach()

include(tools/dependencies.cmake)

# One translation unit for each directory. Small ones share a unit, so that none takes much longer
# than the others.
function(ringtail_unity_groups target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${source})
    if(path MATCHES "^broker/(protocol/amqp091|session)/")
      set(group sessions)
    elseif(path MATCHES "^broker/mqtt_cluster/")
      set(group mqtt)
    elseif(path MATCHES "^broker/protocol/websocket/")
      set(group stomp)
    elseif(path MATCHES "^broker/(bridge|federation|shovel)/")
      set(group bridges)
    elseif(path MATCHES "^broker/(auth/|move/|queue_client/|shard/|topology/|node\\.cc)")
      set(group services)
    elseif(path MATCHES "^broker/(definitions/|[a-z_]+\\.cc)")
      set(group startup)
    elseif(path MATCHES "^broker/http/(history|metrics)/")
      set(group statistics)
    elseif(path MATCHES "^broker/runtime/(log|os|text)/")
      set(group runtime)
    elseif(path MATCHES "^cluster/metadata/")
      set(group metadata)
    elseif(path MATCHES "^queue/classic/features/")
      set(group queue_features)
    elseif(path MATCHES "^queue/(classic|common|delivery|registry)/")
      set(group queue)  # the compiler inlines along the path of a message
    elseif(path MATCHES "^queue/replica/")
      set(group mirror)
    elseif(path MATCHES "^queue/store/")
      set(group store)
    elseif(path MATCHES "^queue/stream/")
      set(group streams)
    elseif(path MATCHES "^broker/(filter|protocol/stream)/")
      set(group stream_clients)
    elseif(path MATCHES "^tools/ctl/offline/")
      set(group ctl)
    else()
      cmake_path(GET source PARENT_PATH directory)
      cmake_path(GET directory FILENAME group)
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# <path>.proto to generated/<path>.pb.{h,cc}. Generating is a target of its own, so that the layers
# wait for the headers only.
set(generated)
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/generated)
foreach(proto broker/shard/letters cluster/control cluster/metadata/commands cluster/metadata/records
              cluster/raft/raft gm/letters queue/common/letters queue/mirror/letters
              queue/stream/letters)
  set(out ${CMAKE_BINARY_DIR}/generated/${proto}.pb)
  add_custom_command(
    OUTPUT ${out}.cc ${out}.h
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}
            --cpp_out=${CMAKE_BINARY_DIR}/generated ${CMAKE_SOURCE_DIR}/${proto}.proto
    DEPENDS ${proto}.proto)
  list(APPEND generated ${out}.cc)
endforeach()
add_custom_target(generate_proto DEPENDS ${generated})
add_library(rt_proto STATIC ${generated})
add_dependencies(rt_proto generate_proto)
target_compile_options(rt_proto PRIVATE -w)
target_link_libraries(rt_proto PUBLIC protobuf::libprotobuf-lite)
set_target_properties(rt_proto PROPERTIES INTERPROCEDURAL_OPTIMIZATION ${RINGTAIL_LTO})

# One static library per layer; tools/lint_layers.py holds the table of who may include whom.
function(ringtail_layer name)
  cmake_parse_arguments(LAYER "" "" "DIRS;USES" ${ARGN})
  set(sources)
  foreach(dir ${LAYER_DIRS})
    file(GLOB found CONFIGURE_DEPENDS ${dir}/*.cc)
    list(APPEND sources ${found})
  endforeach()
  list(FILTER sources EXCLUDE REGEX "/(share_)?main\\.cc$")
  add_library(${name} STATIC ${sources})
  add_dependencies(${name} generate_proto)
  target_link_libraries(${name} PUBLIC ${LAYER_USES})
  set_target_properties(${name} PROPERTIES INTERPROCEDURAL_OPTIMIZATION ${RINGTAIL_LTO})
  ringtail_unity_groups(${name})
endfunction()

ringtail_layer(rt_runtime DIRS broker/runtime broker/runtime/config broker/runtime/log
                    broker/runtime/os broker/runtime/text broker/runtime/tls broker/runtime/uv
               USES PkgConfig::UV PkgConfig::PCRE2 PkgConfig::DEFLATE OpenSSL::SSL OpenSSL::Crypto fmt::fmt spdlog::spdlog
                    Boost::headers cxxopts::cxxopts Threads::Threads)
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
ringtail_layer(rt_http_client DIRS broker/http_client USES rt_runtime)
if(RINGTAIL_SANITIZE STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ warns that ThreadSanitizer does not see the fences around Asio's handlers. That could only
  # add reports, never hide one.
  target_compile_options(rt_http_client PUBLIC -Wno-tsan)
endif()
ringtail_layer(rt_gm DIRS gm USES rt_runtime rt_proto)
ringtail_layer(rt_cluster DIRS cluster cluster/link cluster/metadata cluster/metadata/placement
                    cluster/metadata/views cluster/raft
               USES rt_runtime rt_proto raft::raft OpenSSL::Crypto)
ringtail_layer(rt_queue DIRS queue/common queue/registry queue/classic queue/classic/features queue/delivery
                    queue/mirror queue/replica queue/store queue/store/deleted
                    queue/store/journal queue/stream queue/stream/log
               USES rt_gm rt_runtime rt_cluster)
ringtail_layer(rt_message DIRS broker/codec/amqp10 broker/codec/mqtt broker/codec/stomp
                    broker/codec/stream broker/message
               USES rt_amqp rt_queue nlohmann_json::nlohmann_json PkgConfig::LZ4 PkgConfig::SNAPPY
                    PkgConfig::ZSTD)
ringtail_layer(rt_broker DIRS broker broker/auth broker/auth_backends broker/bridge
                    broker/definitions broker/federation broker/filter
                    broker/http broker/http/history broker/http/metrics broker/http/routes
                    broker/http/transport broker/http/views broker/move broker/mqtt_cluster
                    broker/protocol/amqp091 broker/protocol/amqp10 broker/protocol/mqtt
                    broker/protocol/stomp broker/protocol/stream broker/protocol/websocket
                    broker/queue_client broker/routing broker/session broker/session/connection
                    broker/shard broker/shovel broker/topology
               USES rt_message rt_cluster rt_http_client rt_runtime PkgConfig::PROMETHEUS
                    PkgConfig::LDAP ${WSLAY_LIBRARY})

# The page for browsers, into share/page beside the programs: the one thing that is built from
# packages of a network, and that may be missing (tools/page.sh).
file(GLOB_RECURSE page_sources CONFIGURE_DEPENDS broker/http/page/*)
add_custom_command(
  OUTPUT share/page/index.html
  COMMAND ${CMAKE_SOURCE_DIR}/tools/page.sh ${CMAKE_BINARY_DIR}
  DEPENDS ${page_sources} tools/page.sh)
add_custom_target(page ALL DEPENDS share/page/index.html)

function(ringtail_program name main)
  if(EXISTS ${CMAKE_SOURCE_DIR}/${main})
    add_executable(${name} ${main})
    target_link_libraries(${name} PRIVATE ${ARGN})
    set_target_properties(${name} PROPERTIES INTERPROCEDURAL_OPTIMIZATION ${RINGTAIL_LTO})
    add_dependencies(programs ${name})
  endif()
endfunction()

ringtail_program(ringtail broker/main.cc rt_broker)

add_executable(raft_check tools/raft_check/main.cc)
target_link_libraries(raft_check PRIVATE rt_cluster)
if(NOT CMAKE_CROSSCOMPILING)
  add_custom_command(TARGET raft_check POST_BUILD COMMAND $<TARGET_FILE:raft_check>)
endif()
add_dependencies(ringtail raft_check)

ringtail_layer(rt_perf DIRS tools/perf USES rt_amqp rt_runtime)
ringtail_program(ringtail-perf tools/perf/main.cc rt_perf)

ringtail_layer(rt_ctl DIRS tools/ctl tools/ctl/backup tools/ctl/commands tools/ctl/migrate
                    tools/ctl/offline
               USES rt_runtime rt_message rt_http_client rt_cluster)
ringtail_program(ringtailctl tools/ctl/main.cc rt_ctl)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  target_compile_options(rt_ctl PRIVATE -O1)  # it mostly waits for the node
endif()

# What `make run` and `make cluster` build.
add_dependencies(node_programs ringtail ringtailctl page)
add_dependencies(programs page)

# Loaded by the programs of the tarball only (tools/packaging/dist.sh).
add_library(ringtail-openssl-defaults MODULE tools/packaging/openssl_defaults.cc)
add_dependencies(programs ringtail-openssl-defaults)

# Manual pages and completions, where packages look for them.
add_executable(ringtail-share tools/ctl/share_main.cc)
target_link_libraries(ringtail-share PRIVATE rt_ctl)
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

# What the files of queues hold. zlib: an opinion of its own on the checksums.
add_executable(ringtail-dump tools/dump/main.cc tools/dump/dump.cc)
target_link_libraries(ringtail-dump PRIVATE rt_queue ZLIB::ZLIB nlohmann_json::nlohmann_json)
add_dependencies(programs ringtail-dump)

# Half of the time that a whole build takes is that of tests, which nobody measures.
function(ringtail_test_options target)
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(${target} PRIVATE -O1 -g0)
  endif()
endfunction()

# Unit tests: one program per layer, tests/unit/<layer>/*_test.cc.
add_library(doctest_main OBJECT tests/unit/main.cc)
target_link_libraries(doctest_main PUBLIC doctest::doctest)
ringtail_test_options(doctest_main)
function(ringtail_unit layer)
  file(GLOB found CONFIGURE_DEPENDS tests/unit/${layer}/*_test.cc)
  if(found)
    add_executable(unit_${layer} ${found})
    target_link_libraries(unit_${layer} PRIVATE ${ARGN} rt_simulator doctest_main)
    ringtail_test_options(unit_${layer})
    # Where tests find the files they read.
    target_compile_definitions(unit_${layer} PRIVATE RINGTAIL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    add_dependencies(unit_tests unit_${layer})
  endif()
endfunction()
ringtail_unit(runtime rt_runtime ZLIB::ZLIB)
ringtail_unit(amqp rt_amqp)
ringtail_unit(cluster rt_cluster ZLIB::ZLIB)
ringtail_unit(queue rt_queue ZLIB::ZLIB)
ringtail_unit(broker rt_broker)
ringtail_unit(perf rt_perf)
ringtail_unit(ctl rt_ctl)

# Files of queues for the reader in tests/formats.
add_executable(make_queue_files tests/formats/make_files.cc)
target_link_libraries(make_queue_files PRIVATE rt_queue rt_simulator doctest::doctest)
ringtail_test_options(make_queue_files)

# Whole nodes under the simulator.
file(GLOB sim_sources CONFIGURE_DEPENDS tests/sim/*.cc tests/sim/checkers/*.cc)
if(sim_sources)
  add_executable(sim_tests ${sim_sources})
  target_link_libraries(sim_tests PRIVATE rt_broker rt_simulator doctest_main)
  ringtail_test_options(sim_tests)
  add_dependencies(sim_programs sim_tests)
endif()
file(GLOB product_sources CONFIGURE_DEPENDS tests/sim/product/*.cc)
add_executable(sim_product ${product_sources} tests/sim/broker_cluster.cc tests/sim/sim_broker.cc)
target_link_libraries(sim_product PRIVATE rt_broker rt_simulator doctest_main)
ringtail_test_options(sim_product)
add_dependencies(sim_programs sim_product)

# Fuzz targets: tests/fuzz/<name>_fuzz.cc. With RINGTAIL_FUZZ (clang) they are libFuzzer programs;
# otherwise they are linked with a driver that runs them over the files given, so that `make test`
# replays the corpora with any compiler.
file(GLOB fuzz_sources CONFIGURE_DEPENDS tests/fuzz/*_fuzz.cc)
foreach(source ${fuzz_sources})
  get_filename_component(name ${source} NAME_WE)
  if(RINGTAIL_FUZZ)
    add_executable(${name} ${source})
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_executable(${name} ${source} tests/fuzz/replay_main.cc)
  endif()
  target_link_libraries(${name} PRIVATE rt_message rt_simulator ZLIB::ZLIB)
  if(name MATCHES "^(advanced|auth|bridge|filter|http|mqtt|stomp|websocket)_")
    target_link_libraries(${name} PRIVATE rt_broker)
  endif()
  if(name STREQUAL "backup_file_fuzz")
    target_link_libraries(${name} PRIVATE rt_ctl rt_broker)
  endif()
  if(name STREQUAL "bridge_frames_fuzz")
    target_sources(${name} PRIVATE tests/sim/sim_broker.cc)
  endif()
  add_dependencies(fuzz_targets ${name})
endforeach()

# Benchmarks: tests/bench/<name>_bench.cc, built and run by `make bench` only.
file(GLOB bench_sources CONFIGURE_DEPENDS tests/bench/*_bench.cc)
foreach(source ${bench_sources})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE rt_broker rt_simulator)
  add_dependencies(bench_programs ${name})
endforeach()
