#!/usr/bin/env bash
# Makes the relocatable tarball from the programs in BUILD, and prints its path:
#   tools/packaging/dist.sh BUILD
# Every shared library is bundled, except glibc's and libgcc_s, which glibc itself needs. Licences
# are taken from dpkg's packages.
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C
umask 022

build=$(realpath "$1")
version=$(sed -n 's/^project(ringtail VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
name=ringtail-$version-linux-$(uname -m)
root=$build/dist/$name
libraries=$root/lib/ringtail
licenses=$root/share/doc/ringtail/licenses
portable_glibc=2.34
glibc_files='^(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s))\.so'
# Compiled into the programs, so ldd does not list them.
compiled_in=(libraft-dev nlohmann-json3-dev libcxxopts-dev)
defaults=libringtail-openssl-defaults.so

fail() {
  echo "dist.sh: $1" >&2
  exit 1
}

# The package that owns a file. dpkg may know it under /lib or under /usr/lib.
package_of() {
  local path owner
  path=$(realpath "$1")
  owner=$(dpkg-query --search "$path" 2>/dev/null || dpkg-query --search "${path#/usr}") ||
    fail "$1 belongs to no Debian package, so its licence is unknown"
  echo "${owner%%: *}"
}

# add_license PACKAGE WHAT
add_license() {
  local package=${1%%:*}
  local copyright=/usr/share/doc/$package/copyright
  [[ -f $copyright ]] || fail "$copyright is missing: the licence of $2 cannot be included"
  install -D --mode=644 "$copyright" "$licenses/$package.txt"
  dpkg-query --show --showformat="$2 $package.txt \${source:Package} \${source:Version}\n" "$1" \
    >>"$licenses/INDEX"
}

[[ -f $build/share/page/index.html ]] ||
  fail "the management page is not built: it needs npm and its registry"

rm -rf "$build/dist"
tools/packaging/install.sh "$build" "$root" ""
rm -r "$root/lib/systemd"
sed 's|/usr/bin/|/opt/ringtail/bin/|; s|file:/usr/|file:/opt/ringtail/|' \
  tools/packaging/ringtail.service >"$root/etc/ringtail.service"
sed -i 's|/usr/share/doc/|/opt/ringtail/share/doc/|' "$root/etc/ringtail/ringtail.conf"
mkdir -p "$libraries" "$licenses"
cp -r docs/. "$root/share/doc/ringtail"
cp LICENSE "$root"
cp tools/packaging/debian/copyright "$licenses/ringtail.txt"
cp -rL /usr/share/common-licenses "$licenses"
echo "# component, licence file, Debian source package, its version" >"$licenses/INDEX"
echo "# The libraries in the management page: ringtail.txt" >>"$licenses/INDEX"

resolved=$(ldd "$root"/bin/*)
[[ $resolved != *'not found'* ]] || fail "libraries are missing: $(grep 'not found' <<<"$resolved")"
while read -r library path; do
  [[ ${library##*/} =~ $glibc_files ]] && continue
  install --mode=644 "$path" "$libraries/$library"
  package=$(package_of "$path")
  add_license "$package" "$library"
done < <(awk '$2 == "=>" { print $1, $3 }' <<<"$resolved" | sort -u)
package=$(package_of /usr/include/boost/version.hpp)
for package in "$package" "${compiled_in[@]}"; do
  add_license "$package" "${package%%:*}"
done

# Debian 12's libstdc++ needs glibc 2.36 for one function, so it is linked again without that need.
archive=$(cc -print-file-name=libstdc++.a)
versions=$(cc -print-file-name=libstdc++_pic.map)
if [[ -f $versions ]]; then
  cc -shared -shared-libgcc -fPIC -O2 -s -o "$libraries/libstdc++.so.6" \
    -Wl,-soname,libstdc++.so.6,--no-undefined,--version-script="$versions" \
    tools/packaging/arc4random.c -Wl,--whole-archive "$archive" -Wl,--no-whole-archive -lm
fi

install --strip --mode=644 "$build/$defaults" "$libraries"
for program in "$root"/bin/*; do
  strip --strip-debug "$program"
  patchelf --add-needed "$defaults" "$program"
  # RPATH, unlike RUNPATH, also applies to the libraries' own dependencies.
  patchelf --force-rpath --set-rpath "\$ORIGIN/../lib/ringtail" "$program"
done
if ldd -r "$root"/bin/* 2>&1 | grep -E 'undefined symbol|not found' >&2; then
  fail "the bundled libraries lack symbols that the programs need"
fi

glibc=$(readelf --version-info --wide "$root"/bin/* "$libraries"/* |
  sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p; s/.*Name: GLIBC_ABI_DT_RELR .*/2.36/p' |
  cat - <(echo "$portable_glibc") | sort --version-sort | tail -n 1)
cat >"$root/README" <<TEXT
Ringtail $version, a message broker. It needs Linux with glibc $glibc or later.

This directory can be anywhere. To start a node on 127.0.0.1:5672:

  bin/ringtail --data-dir DIRECTORY

To install it as a service, see "The tarball" in share/doc/ringtail/start/install.md.

The libraries in lib/ringtail, including OpenSSL, get no updates from your distribution.
share/doc/ringtail/licenses has their licences. Its INDEX names the Debian source package and
version of each; https://snapshot.debian.org has their source code.
TEXT

time=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y LICENSE)}
tar --create --gzip --file "$build/$name.tar.gz" --directory "$build/dist" --sort=name \
  --owner=0 --group=0 --numeric-owner --mode=go-w --mtime="@$time" "$name"
echo "The tarball needs glibc $glibc or later." >&2
if [[ $glibc != "$portable_glibc" ]]; then
  echo "Build it on Debian 12 for systems with glibc $portable_glibc." >&2
fi
echo "$build/$name.tar.gz"
