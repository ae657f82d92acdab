# The C++ test programs and benchmarks.

add_dependencies(test_programs unit_tests sim_programs fuzz_targets)

# ringtail_test_program(NAME GROUP PATTERN ...), with the arguments of ringtail_executable.
function(ringtail_test_program name group pattern)
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${pattern})
  ringtail_executable(${name} SOURCES ${sources} USES rt_simulator ZLIB::ZLIB ${ARGN})
  target_compile_options(${name}_code PRIVATE ${quick_options})
  # Where tests find the files they read.
  target_compile_definitions(${name}_code PRIVATE RINGTAIL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
  add_dependencies(${group} ${name})
endfunction()

add_library(doctest_main OBJECT tests/unit/main.cc)
target_link_libraries(doctest_main PUBLIC doctest::doctest rt_runtime)
target_compile_options(doctest_main PRIVATE ${cold_options})
target_compile_definitions(doctest_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)

# Whole nodes under the simulator.
set(sim_nodes tests/sim/broker_cluster.cc tests/sim/sim_broker.cc)
ringtail_test_program(sim_tests sim_programs "tests/sim/*.cc;tests/sim/checkers/*.cc"
                      rt_broker doctest_main FIRST ${node_layers} rt_simulator)
ringtail_test_program(sim_product sim_programs
                      "tests/sim/product/*.cc;tests/sim/product/standby/*.cc;${sim_nodes}"
                      rt_broker doctest_main FIRST ${node_layers} rt_simulator)

# Unit tests: one program per layer.
foreach(layer broker queue cluster runtime ctl amqp perf)
  ringtail_test_program(unit_${layer} unit_tests
                        "tests/unit/${layer}/*.cc;tests/unit/${layer}/standby/*.cc"
                        rt_${layer} doctest_main FIRST rt_runtime rt_simulator rt_${layer})
endforeach()

# Files of queues for the reader in tests/formats.
ringtail_test_program(make_queue_files test_programs tests/formats/make_files.cc
                      rt_queue doctest::doctest)

# Fuzz targets: tests/fuzz/<name>_fuzz.cc. With RINGTAIL_FUZZ (clang) each is a libFuzzer program.
# Otherwise one program holds them all, so that `make test` replays the corpora with any compiler.
file(GLOB fuzz_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} tests/fuzz/*_fuzz.cc)
if(RINGTAIL_FUZZ)
  add_library(fuzz_support STATIC tests/sim/sim_broker.cc)
  target_link_libraries(fuzz_support PUBLIC rt_ctl rt_broker rt_simulator)
  add_dependencies(fuzz_support generate_sources)
  foreach(source ${fuzz_sources})
    cmake_path(GET source STEM name)
    ringtail_test_program(${name} fuzz_targets ${source} fuzz_support)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  endforeach()
else()
  set(targets ${CMAKE_BINARY_DIR}/units/fuzz_targets.cc)
  add_custom_command(
    OUTPUT ${targets}
    COMMAND ${PYTHON} tools/gen_fuzz_unit.py ${targets} ${fuzz_sources} tests/sim/sim_broker.cc
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS tools/gen_fuzz_unit.py ${fuzz_sources})
  ringtail_test_program(fuzz_replay fuzz_targets tests/fuzz/replay_main.cc rt_ctl rt_broker)
  target_sources(fuzz_replay_code PRIVATE ${targets})
endif()

# Benchmarks: tests/bench/<name>_bench.cc, built and run by `make bench` only.
file(GLOB bench_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} tests/bench/*_bench.cc)
foreach(source ${bench_sources})
  cmake_path(GET source STEM name)
  ringtail_executable(${name} SOURCES ${source} USES rt_broker rt_simulator FIRST ${node_layers})
  set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
  add_dependencies(bench_programs ${name})
endforeach()
