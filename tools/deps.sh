#!/usr/bin/env bash
# Installs the packages of Debian 12 or 13 that are missing or too old; at once and without a
# network when none is.
#   tools/deps.sh [--check] build|dev|page|test|soak|package|fuzz|model
# build: what compiles and runs the node; page: what builds the page for browsers; test: both and
# what `make test` needs; soak: that of test, libfaketime, mmdebstrap and RabbitMQ (not started);
# package: what `make deb` and `make dist` need; fuzz: that of build and clang; model: what
# `make model` needs; dev: that of build, ccache and mold.
# Without dpkg, or with CMAKE_PREFIX_PATH, the check of the build's needs is left to CMake.
# --check installs nothing and fails when something is missing.
set -euo pipefail

# package, package:command where any program of that name will do, or 'package>=version'
build_packages=(
  g++:g++ cmake:cmake make:make ninja-build:ninja pkgconf:pkg-config python3:/usr/bin/python3
  libuv1-dev libfmt-dev libspdlog-dev libboost-dev zlib1g-dev doctest-dev libcxxopts-dev
  nlohmann-json3-dev libmimalloc-dev libpcre2-dev libdeflate-dev libssl-dev
  libldap-dev libwslay-dev liblz4-dev libsnappy-dev libzstd-dev
  libprotobuf-dev protobuf-compiler:protoc 'libraft-dev>=0.22.1' prometheus-cpp-dev
)
page_packages=(nodejs:node npm:npm)
test_packages=(
  python3-pika python3-amqp python3-kombu python3-celery amqp-tools clang-format:clang-format
  python3-yaml chromium-headless-shell:chromium-headless-shell
  ccache:ccache clang-tidy:clang-tidy python3-flake8 python3-mypy
  shellcheck:shellcheck eslint haproxy iproute2 openssl:openssl jq:jq
  mount:mount curl:curl git:git python3-pytest slapd python3-jwt python3-cryptography
  python3-paho-mqtt python3-stomp python3-qpid-proton python3-websocket amqp-specs
)
# libcpp-jwt-dev is for building 0.2.0.
soak_packages=(e2fsprogs libfaketime mmdebstrap rabbitmq-server libcpp-jwt-dev)
package_packages=(build-essential debhelper dpkg-dev patchelf:patchelf)
fuzz_packages=(clang:clang++ libclang-rt-dev)
dev_packages=(ccache:ccache mold:mold)
model_packages=(spin gcc:gcc python3:/usr/bin/python3)

# shellcheck disable=SC1091
release=$(. /etc/os-release 2>/dev/null && echo "${VERSION_CODENAME:-}") || release=
if [[ $release == bookworm ]]; then
  package_packages+=(libstdc++-12-pic)
  fuzz_packages=(clang-16 libclang-rt-16-dev)
fi

usage() {
  echo "usage: tools/deps.sh [--check] build|dev|page|test|soak|package|fuzz|model" >&2
  exit 2
}

installed() {
  local package=${1%%[:>]*} command=
  [[ $1 == *:* ]] && command=${1#*:}
  if [[ -n $command ]]; then
    command -v "$command" >/dev/null
  else
    local status
    status=$(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null)
    [[ $status == installed ]] || return 1
    [[ $1 != *'>='* ]] || dpkg --compare-versions \
      "$(dpkg-query --show --showformat='${Version}' "$package")" ge "${1#*>=}"
  fi
}

# Runs a command as root.
as_root() {
  if [[ $(id -u) == 0 ]]; then
    "$@"
  elif (: </dev/tty) 2>/dev/null; then
    sudo "$@"  # asks for the password on the terminal, wherever standard input comes from
  else
    sudo --non-interactive "$@"  # nobody is there to type a password
  fi
}

apt_get() {
  as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300 "$@"
}

# Whether the version that apt would install by default satisfies 'package>=version'.
candidate_suffices() {
  local candidate
  candidate=$(LC_ALL=C apt-cache policy "${1%>=*}" | sed -n 's/^ *Candidate: \([0-9]\)/\1/p')
  [[ -n $candidate ]] && dpkg --compare-versions "$candidate" ge "${1#*>=}"
}

# The address of the configured Debian mirror that has this suite; empty if there is none.
mirror_of() {
  # shellcheck disable=SC2016  # apt expands the field
  apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Component: main' \
    "Codename: $1" | sed -n 1p
}

add_backports_source() {
  [[ -n $(mirror_of bookworm-backports) ]] && return 0
  local mirror file=/etc/apt/sources.list.d/bookworm-backports.sources
  local keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  if [[ -e $file ]]; then
    echo "$file exists, but apt has no package list for bookworm-backports" >&2
    return 1
  fi
  mirror=$(mirror_of bookworm)
  if [[ -z $mirror ]]; then
    echo "apt's sources name no Debian mirror: add bookworm-backports to them" >&2
    return 1
  fi
  echo "adding bookworm-backports from $mirror to apt's sources: $file"
  printf '%s\n' 'Types: deb' "URIs: $mirror" 'Suites: bookworm-backports' 'Components: main' \
    "Signed-By: $keyring" | as_root install --mode=644 /dev/stdin "$file" && apt_get update
}

# The tests start their own nodes. Debian's packages would start a node and Erlang's port mapper,
# now and at every boot, on the ports that Ringtail uses.
install_without_rabbitmq_service() {
  local policy=/usr/sbin/policy-rc.d had_erlang=
  if installed erlang-base; then had_erlang=1; fi
  if [[ ! -e $policy ]]; then
    # shellcheck disable=SC2064  # the variable is local
    trap "as_root rm -f $policy" EXIT
    # shellcheck disable=SC2016  # the policy expands its arguments
    printf '%s\n' '#!/bin/sh' 'case "$*" in *rabbitmq-server* | *epmd*) exit 101 ;; esac' |
      as_root install --mode=755 /dev/stdin "$policy" || return 1
  fi
  # --no-remove: rabbitmq-server conflicts with the package that gives Ringtail RabbitMQ's names.
  apt_get install --yes --no-install-recommends --no-remove "$@" || return 1
  as_root update-rc.d rabbitmq-server disable || return 1
  if [[ -d /run/systemd/system ]]; then
    # The system's own policy may have let them start.
    as_root systemctl disable --now rabbitmq-server.service || return 1
    [[ -n $had_erlang ]] || as_root systemctl disable --now epmd.socket epmd.service
  fi
}

check_only=
if [[ ${1:-} == --check ]]; then
  check_only=1
  shift
fi
case ${1:-} in
  build) wanted=("${build_packages[@]}") ;;
  dev) wanted=("${build_packages[@]}" "${dev_packages[@]}") ;;
  page) wanted=("${page_packages[@]}") ;;
  test | soak)
    wanted=("${build_packages[@]}" "${page_packages[@]}" "${package_packages[@]}"
      "${test_packages[@]}")
    if [[ $1 == soak ]]; then wanted+=("${soak_packages[@]}"); fi
    ;;
  package) wanted=("${build_packages[@]}" "${page_packages[@]}" "${package_packages[@]}") ;;
  fuzz) wanted=("${build_packages[@]}" "${fuzz_packages[@]}") ;;
  model) wanted=("${model_packages[@]}") ;;
  *) usage ;;
esac

if ! command -v dpkg-query >/dev/null || [[ -n ${CMAKE_PREFIX_PATH:-} ]]; then
  [[ $1 == build || $1 == dev ]] && exit 0
fi

missing=() packages=() by_hand=()
for entry in "${wanted[@]}"; do
  installed "$entry" && continue
  missing+=("${entry%%:*}")
  packages+=("${entry%%[:>]*}")
  by_hand+=("${packages[-1]}")
  if [[ $entry == *'>='* && $release == bookworm ]] && ! candidate_suffices "$entry"; then
    by_hand[-1]+=/bookworm-backports
  fi
done
[[ ${#missing[@]} == 0 ]] && exit 0

command_line="apt-get install ${by_hand[*]}"
if [[ $command_line == */bookworm-backports* ]]; then
  command_line+=" (with bookworm-backports in apt's sources)"
fi
if ! command -v apt-get >/dev/null; then
  echo "missing: ${missing[*]} (Debian names); this system has no apt-get to install them" >&2
  exit 1
fi
if [[ -n $check_only ]]; then
  echo "missing: ${missing[*]}" >&2
  echo "'make deps' installs them, or as root: $command_line" >&2
  exit 1
fi
if [[ $(id -u) != 0 ]] && ! command -v sudo >/dev/null; then
  echo "missing: ${missing[*]}; neither root nor sudo. Run as root: $command_line" >&2
  exit 1
fi

give_up() {
  echo "could not install: ${missing[*]}. Run as root: $command_line" >&2
  exit 1
}

echo "installing: ${missing[*]}"
as_root true || give_up
# One unreachable source, perhaps of other software, need not stop the installation.
apt_get update || echo "apt-get update failed; continuing with the package lists that exist" >&2
for i in "${!missing[@]}"; do
  entry=${missing[i]}
  if [[ $entry != *'>='* ]] || candidate_suffices "$entry"; then continue; fi
  if [[ $release != bookworm ]]; then
    echo "apt offers no ${packages[i]} ${entry#*>=} or later on this system" >&2
    exit 1
  fi
  echo "Debian 12's ${packages[i]} is older than ${entry#*>=}: taking it from bookworm-backports"
  add_backports_source || give_up
  packages[i]+=/bookworm-backports
done
if [[ " ${packages[*]} " == *' slapd '* ]]; then
  # The tests start their own server; this keeps the package from starting one.
  echo 'slapd slapd/no_configuration boolean true' | as_root debconf-set-selections || give_up
fi
if [[ " ${packages[*]} " == *' rabbitmq-server '* ]]; then
  install_without_rabbitmq_service "${packages[@]}" || give_up
else
  apt_get install --yes --no-install-recommends "${packages[@]}" || give_up
fi
