#!/usr/bin/env bash
# Runs failover.sh with the tarball on glibc 2.34 and GCC 11's libgcc_s, as RHEL 9 has them.
#   old_glibc.sh TARBALL PREFIX
# micromamba installs both from conda-forge into PREFIX, unless they are there.
set -euo pipefail
tarball=$1 prefix=$(realpath --canonicalize-missing "$2")
system=$prefix/x86_64-conda-linux-gnu/sysroot/lib64
loader=$system/ld-linux-x86-64.so.2

fail() {
  echo "old_glibc: FAILED: $1" >&2
  exit 1
}

if [[ ! -e $loader ]]; then
  command -v micromamba >/dev/null || fail "installing glibc 2.34 needs micromamba on PATH"
  micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge \
    sysroot_linux-64=2.34 libgcc-ng=11
fi
[[ $("$loader" --version) == *'version 2.34'* ]] || fail "$loader is not glibc 2.34"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar --extract --file "$tarball" --directory "$work" --strip-components=1
for program in "$work"/bin/*; do
  patchelf --set-interpreter "$loader" "$program"
  patchelf --force-rpath --add-rpath "$system:$prefix/lib" "$program"
  loaded=$(LD_TRACE_LOADED_OBJECTS=1 "$program")
  if grep -vF -e "$work" -e "$prefix" -e linux-vdso <<<"$loaded"; then
    fail "${program##*/} loads a library of this system"
  fi
  LD_BIND_NOW=1 "$program" --help >/dev/null
done
"$(dirname "$0")/failover.sh" "$work/bin"
