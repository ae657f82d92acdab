#!/usr/bin/env bash
# Sets up a host of hosts.py in its new namespaces, and keeps them alive: boot.sh NAME ADDRESS
set -euo pipefail
name=$1 address=$2
cd "$HOSTS/$name"

python3 -c 'import socket, sys; socket.sethostname(sys.argv[1])' "$name"
ip link set lo up
ip link add eth0 type veth peer name "$name" netns 1
ip address add "$address/24" dev eth0
ip link set eth0 up
nsenter --target 1 --net ip link set "$name" master bridge up

mkdir -p etc/ringtail/conf.d etc/ssl var/lib/ringtail var/log/ringtail
for file in alternatives ld.so.cache ssl/openssl.cnf; do
  if [[ -e /etc/$file ]]; then cp -dR "/etc/$file" "etc/$file"; fi
done
cp "$HOSTS/hosts" etc/
echo 'hosts: files' >etc/nsswitch.conf
# A user namespace has only one user, so ringtail is another name for root.
printf '%s:x:0:0::/:/bin/sh\n' root ringtail >etc/passwd
printf '%s:x:0:\n' root ringtail >etc/group
cp "$SOURCE/tools/packaging/ringtail.conf" etc/ringtail/
echo 'shards = 1' >etc/ringtail/conf.d/shards.conf
for directory in etc var/lib var/log; do
  mount --no-mtab --bind "$directory" "/$directory"
done

cd home
echo
exec cat
