#!/usr/bin/env bash
# Installs RabbitMQ 4.2.5 and its Erlang from conda-forge into PREFIX, unless PREFIX has a RabbitMQ.
#   tools/install_rabbitmq4.sh PREFIX
set -euo pipefail
version=4.2.5
prefix=$(realpath --canonicalize-missing "${1:?usage: tools/install_rabbitmq4.sh PREFIX}")
[[ -x $prefix/bin/rabbitmq-server || -x $prefix/sbin/rabbitmq-server ]] && exit 0

# micromamba would replace an environment that is there.
if [[ -e $prefix ]]; then
  echo "$prefix exists, but has no bin/rabbitmq-server. Name another prefix, or remove it." >&2
  exit 1
fi
if ! command -v micromamba >/dev/null; then
  cat >&2 <<END
Installing RabbitMQ $version needs micromamba, which is not on PATH. Do one of these:
  - Install micromamba, as "Micromamba Installation" in the Mamba documentation describes.
  - With conda or mamba: conda create -p $prefix -c conda-forge rabbitmq-server=$version
  - Name an existing installation: make soak RABBITMQ4=PREFIX
END
  exit 1
fi
echo "installing RabbitMQ $version into $prefix"
micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge \
  "rabbitmq-server=$version"
