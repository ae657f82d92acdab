#!/usr/bin/env bash
# Starts three nodes on loopback, mirrors two queues, kills their master under load, and checks
# that no confirmed message is lost. Needs only bash, coreutils and Ringtail's programs.
#   failover.sh [DIRECTORY]     the directory of the programs; by default they are on PATH
set -euo pipefail
[[ $# == 0 ]] || PATH=$(realpath "$1"):$PATH

network=127.$((RANDOM % 200 + 20)).$((RANDOM % 250))
amqp_port=19672
backlog=5000
work=$(mktemp -d)
pids=()

clean_up() {
  local status=$? pid
  for pid in $(jobs -rp); do kill -KILL "$pid" || true; done
  wait 2>/dev/null
  if [[ $status != 0 ]]; then
    tail -n 20 "$work"/*.log >&2
    echo "failover: data and logs are kept in $work" >&2
  else
    rm -rf "$work"
  fi
}
trap clean_up EXIT

fail() {
  echo "failover: FAILED: $1" >&2
  exit 1
}

# ctl NODE ARGUMENT...
ctl() { ringtailctl --silent --data-dir "$work/node$1" --timeout 30 "${@:2}"; }

# queue_column NODE QUEUE COLUMN
queue_column() {
  local name value
  ctl "$1" list_queues name "$3" | while read -r name value; do
    if [[ $name == "$2" ]]; then echo "$value"; fi
  done
}

# column_matches NODE QUEUE COLUMN REGEX
column_matches() { [[ $(queue_column "$1" "$2" "$3") =~ $4 ]]; }

# await WHAT COMMAND...
await() {
  local deadline=$((SECONDS + 60))
  until "${@:2}" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || fail "timed out waiting for $1"
    read -r -t 0.1 _ <> <(:) || true
  done
}

(umask 077 && head -c 32 /dev/urandom | base64 >"$work/cookie")
for i in 1 2 3; do
  echo "cluster_formation.classic_config.nodes.$i = ringtail@$network.$i"
done >"$work/cluster.conf"
for i in 1 2 3; do
  ringtail --node-name "ringtail@$network.$i" --bind "$network.$i" --data-dir "$work/node$i" \
    --cookie-file "$work/cookie" --config "$work/cluster.conf" --shards 1 \
    --amqp-port "$amqp_port" --management-port 19673 --metrics-port 19674 --cluster-port 19675 \
    >"$work/node$i.log" 2>&1 &
  pids[i]=$!
done
for i in 1 2 3; do await "node $i" ctl "$i" check_ready; done
ctl 1 await_online_nodes 3
ctl 1 set_policy mirror '.*' '{"ha-mode":"all"}' --apply-to queues

# "backlog" keeps its messages through the failover; "live" has a publisher and a consumer.
perf=(ringtail-perf --durable --persistent --confirm 100 --size 256)
ringtail-perf queues --uri "$network.1:$amqp_port" --queue live --count 1 --durable \
  >"$work/declare.log" 2>&1
"${perf[@]}" --uri "$network.1:$amqp_port" --queue backlog --count "$backlog" --consumers 0 \
  --drain 0 --keep >"$work/backlog.log" 2>&1 || fail "the backlog was not confirmed"
for queue in live backlog; do
  await "two mirrors of $queue" column_matches 2 "$queue" synchronised_slave_nodes '@.*@'
  column_matches 2 "$queue" master "@$network.1\$" || fail "node 1 is not the master of $queue"
done

"${perf[@]}" --producer-uri "$network.2:$amqp_port" --consumer-uri "$network.3:$amqp_port" \
  --queue live --existing --rate 2000 --duration 8 --prefetch 100 --resubscribe \
  --allow duplicated,reordered --json >"$work/report.log" 2>"$work/progress.log" &
load=$!
await "the consumer" column_matches 2 live consumers '^1$'
await "two seconds of load" bash -c "((\$(wc -l <'$work/progress.log') >= 2))"
kill -0 "$load" || fail "the load ended before the master was killed"
kill -KILL "${pids[1]}"
wait "${pids[1]}" 2>/dev/null || true

for queue in live backlog; do
  await "a new master of $queue" column_matches 2 "$queue" master "@$network.[23]\$"
done
wait "$load" || fail "messages of the live queue were lost or not confirmed"
await "$backlog messages in the backlog" column_matches 2 backlog messages "^$backlog\$"
[[ $(<"$work/report.log") =~ \"confirmed\":([1-9][0-9]*).*\"lost\":0, ]] || fail "no valid report"
echo "failover: ok: $backlog queued and ${BASH_REMATCH[1]} live messages confirmed, none lost"
