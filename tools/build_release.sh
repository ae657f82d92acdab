#!/usr/bin/env bash
# Builds the programs of an earlier commit of this repository into DIRECTORY/build.
#   tools/build_release.sh COMMIT DIRECTORY
# A commit that uses cpp-httplib needs Debian 12's version of it and of libraft (0.15). Both are
# unpacked into DIRECTORY/libraries, not installed: libraft 0.15 would replace the current one.
set -euo pipefail
commit=${1:?usage: tools/build_release.sh COMMIT DIRECTORY}
directory=$(realpath --canonicalize-missing "${2:?usage: tools/build_release.sh COMMIT DIRECTORY}")
libraries=$directory/libraries
stamp=$directory/built-$commit
[[ -f $stamp && -x $directory/build/ringtail ]] && exit 0

# Prints PACKAGE=VERSION for the newest version that apt offers and that begins with a prefix.
version_of() {
  local version
  version=$(apt-cache madison "$1" |
    awk -v prefix="$2" '!found && /Packages$/ && index($3, prefix) == 1 { print $3; found = 1 }')
  if [[ -z $version ]]; then
    echo "apt offers no $1 $2: run 'apt-get update' as root" >&2
    return 1
  fi
  echo "$1=$version"
}

unpack_libraries() {
  local entry package packages=()
  for entry in libraft-dev:0.15 libraft2:0.15 libcpp-httplib-dev:0.11 libcpp-httplib0.11:0.11 \
    liblz4-1:1 libbrotli1:1 libbrotli-dev:1; do
    package=$(version_of "${entry%:*}" "${entry#*:}")
    packages+=("$package")
  done
  rm -rf "$libraries"
  mkdir -p "$libraries"
  (cd "$libraries" && apt-get -q download "${packages[@]}")
  for package in "$libraries"/*.deb; do dpkg-deb --extract "$package" "$libraries"; done
  # Its own file names /usr, and requires development packages that only a static link needs.
  sed -e "s|^prefix=.*|prefix=$libraries/usr|" -e '/^Requires.private:/d' \
    "$library_path/pkgconfig/cpp-httplib.pc" >"$libraries/cpp-httplib.pc"
}

flags=()
build_file=$(git show "$commit:CMakeLists.txt")
if [[ $build_file == *cpp-httplib* ]]; then
  if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
    echo "$commit can be built on Debian 12 only: it needs libraft 0.15 and cpp-httplib 0.11." >&2
    echo "Run the upgrade test there." >&2
    exit 1
  fi
  library_path=$libraries/usr/lib/$(c++ -print-multiarch)
  [[ -f $libraries/cpp-httplib.pc ]] || unpack_libraries
  export PKG_CONFIG_PATH=$libraries
  flags=("-DRAFT_LIBRARY=$library_path/libraft.so"
    "-DCMAKE_CXX_FLAGS=-isystem $libraries/usr/include"
    "-DCMAKE_EXE_LINKER_FLAGS=-Wl,--disable-new-dtags,-rpath,$library_path")
fi

if [[ ! -f $directory/Makefile ]]; then
  mkdir -p "$directory"
  git archive "$commit" | tar -x -C "$directory"
fi
# --fresh: a cache from before may name the system's libraft.
cmake --fresh -S "$directory" -B "$directory/build" -DCMAKE_BUILD_TYPE=Release "${flags[@]}"
make -C "$directory" programs BUILD=build
touch "$stamp"
