#!/usr/bin/env bash
# Makes the Debian packages out of what BUILD has: tools/packaging/deb.sh BUILD
#   BUILD/ringtail_VERSION_ARCH.deb                the broker and its tools
#   BUILD/ringtail-rabbitmq-names_VERSION_all.deb  the names rabbitmqctl, rabbitmq-diagnostics ...
set -euo pipefail
cd "$(dirname "$0")/../.."

build=$(realpath "$1")
version=$(sed -n 's/^project(ringtail VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)-1
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y LICENSE)}
export SOURCE_DATE_EPOCH
export RINGTAIL_SOURCE=$PWD RINGTAIL_BUILD=$build

work=$build/deb
rm -rf "$work"
mkdir -p "$work/ringtail"
cp -r tools/packaging/debian "$work/ringtail/debian"
cp tools/packaging/ringtail.service "$work/ringtail/debian/"
# shellcheck disable=SC1091
release=$(. /etc/os-release && echo "${VERSION_CODENAME:-unstable}")
cat >"$work/ringtail/debian/changelog" <<TEXT
ringtail ($version) $release; urgency=medium

  * What has changed: /usr/share/doc/ringtail/changelog.gz

 -- Ringtail maintainers <maintainers@ringtail.example>  $(date -Ru -d "@$SOURCE_DATE_EPOCH")
TEXT
log=$work/log
if ! (cd "$work/ringtail" && dpkg-buildpackage --build=binary --no-sign) >"$log" 2>&1; then
  tail -n 40 "$log" >&2
  exit 1
fi
rm -f "$build"/ringtail*.deb
mv "$work"/ringtail*.deb "$build/"
ls "$build"/ringtail*.deb
