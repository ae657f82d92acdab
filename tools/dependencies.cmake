# Finds the compiler's and the libraries' versions, and reports all that is missing or too old in
# one message. The minimum versions are those of Debian 12, except libraft's.
# tools/deps.sh installs the packages. CMAKE_PREFIX_PATH names other places to search.

set(missing)
function(ringtail_require found what package)
  if(NOT ${found})
    set(missing "${missing}  ${what} (Debian package: ${package})\n" PARENT_SCOPE)
  endif()
endfunction()

macro(ringtail_cmake_package name version package)
  find_package(${name} ${version} QUIET ${ARGN})
  ringtail_require(${name}_FOUND "${name} ${version} or later" ${package})
endmacro()

# For packages whose version files refuse a later major or minor version.
macro(ringtail_config_package name version package)
  find_package(${name} QUIET CONFIG)
  set(suitable FALSE)
  if(${name}_FOUND AND ${name}_VERSION VERSION_GREATER_EQUAL ${version})
    set(suitable TRUE)
  endif()
  ringtail_require(suitable "${name} ${version} or later" ${package})
endmacro()

macro(ringtail_pkg_config prefix name version package)
  unset(${prefix}_FOUND CACHE)  # the package may have changed since the last run
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${prefix} QUIET IMPORTED_TARGET ${name}>=${version})
  endif()
  ringtail_require(${prefix}_FOUND "${name} ${version} or later" ${package})
endmacro()

set(suitable TRUE)
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 12) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16))
  set(suitable FALSE)
endif()
ringtail_require(suitable "g++ 12 or clang 16, or later" g++)

find_package(Threads REQUIRED)
# The tests need the modules that Debian installs for its own interpreter.
find_program(PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(PYTHON python3)
ringtail_require(PYTHON "Python 3" python3)
find_package(PkgConfig QUIET)
ringtail_require(PKG_CONFIG_FOUND pkg-config pkgconf)
ringtail_pkg_config(UV libuv 1.44 libuv1-dev)
ringtail_pkg_config(DEFLATE libdeflate 1.14 libdeflate-dev)
ringtail_pkg_config(PCRE2 libpcre2-8 10.42 libpcre2-dev)
ringtail_pkg_config(PROMETHEUS prometheus-cpp-core 1.0 prometheus-cpp-dev)
ringtail_pkg_config(LDAP ldap 2.5 libldap-dev)
ringtail_pkg_config(LZ4 liblz4 1.9 liblz4-dev)
ringtail_config_package(Snappy 1.1 libsnappy-dev)
ringtail_pkg_config(ZSTD libzstd 1.5 libzstd-dev)
find_library(WSLAY_LIBRARY wslay NO_CACHE)
find_path(WSLAY_HEADERS wslay/wslay.h NO_CACHE)
ringtail_require(WSLAY_LIBRARY "wslay's library" libwslay-dev)
ringtail_require(WSLAY_HEADERS "wslay's headers" libwslay-dev)
ringtail_cmake_package(OpenSSL 3.0 libssl-dev)
ringtail_cmake_package(ZLIB 1.2 zlib1g-dev)
# Protobuf 22 and later need Abseil, which only their own CMake package declares.
find_package(Protobuf QUIET CONFIG)
if(NOT Protobuf_FOUND OR Protobuf_VERSION VERSION_LESS 3.21)
  ringtail_cmake_package(Protobuf 3.21 libprotobuf-dev MODULE)
  ringtail_require(Protobuf_PROTOC_EXECUTABLE protoc protobuf-compiler)
endif()
ringtail_config_package(Boost 1.74 libboost-dev)
ringtail_config_package(cxxopts 3.1 libcxxopts-dev)
ringtail_config_package(doctest 2.4 doctest-dev)
ringtail_config_package(nlohmann_json 3.11 nlohmann-json3-dev)
ringtail_config_package(fmt 9.1 libfmt-dev)
if(fmt_FOUND)  # spdlog's own configuration fails without it
  ringtail_config_package(spdlog 1.10 libspdlog-dev)
else()
  ringtail_require(fmt_FOUND "spdlog 1.10 or later, which needs fmt" libspdlog-dev)
endif()

# Sanitizers bring an allocator of their own (docs/decisions/0005-mimalloc.md).
if(NOT RINGTAIL_SANITIZE AND NOT RINGTAIL_FUZZ)
  set(use_mimalloc TRUE)
  ringtail_config_package(mimalloc 2.0 libmimalloc-dev)
endif()

# Linked statically, so that the Debian 12 package does not depend on backports.
set(raft_package "libraft-dev, on Debian 12 from bookworm-backports")
unset(RAFT_FOUND CACHE)
if(PKG_CONFIG_FOUND)
  pkg_check_modules(RAFT QUIET raft=0.22.1)  # tools/raft_check says why no other will do
endif()
ringtail_require(RAFT_FOUND "libraft 0.22.1 exactly" ${raft_package})
if(RAFT_FOUND)
  find_library(RAFT_ARCHIVE libraft.a HINTS ${RAFT_LIBRARY_DIRS} NO_CACHE)
  ringtail_require(RAFT_ARCHIVE "the static library libraft.a" ${raft_package})
endif()

if(missing)
  message(FATAL_ERROR "Ringtail cannot be built. Missing or too old:\n${missing}"
                      "On Debian 12 and 13, 'tools/deps.sh build' installs them. For other "
                      "systems, see docs/start/building.md.")
endif()

# A prefix may bring the newer libstdc++ that its libraries need, as conda-forge's does.
string(REPLACE ":" ";" prefixes "$ENV{CMAKE_PREFIX_PATH}")
find_library(PREFIX_LIBSTDCXX stdc++ PATHS ${CMAKE_PREFIX_PATH} ${prefixes} PATH_SUFFIXES lib
             NO_DEFAULT_PATH)
if(PREFIX_LIBSTDCXX)
  link_libraries(${PREFIX_LIBSTDCXX})
endif()

add_library(raft::raft STATIC IMPORTED)
set_target_properties(raft::raft PROPERTIES IMPORTED_LOCATION ${RAFT_ARCHIVE}
                                            INTERFACE_INCLUDE_DIRECTORIES "${RAFT_INCLUDE_DIRS}")
add_library(wslay::wslay UNKNOWN IMPORTED)
set_target_properties(wslay::wslay PROPERTIES IMPORTED_LOCATION ${WSLAY_LIBRARY}
                                              INTERFACE_INCLUDE_DIRECTORIES ${WSLAY_HEADERS})
