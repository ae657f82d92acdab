#!/bin/bash
# The image's entry point. It does what the name it is called by says:
#   docker-entrypoint.sh, ringtail-entrypoint   runs the command given, or the node with the flags
#   rabbitmq-server                             runs the node
#   ringtailctl, rabbitmqctl, rabbitmq-*        runs that tool on this container's node
# The node reads /etc/rabbitmq itself. This script chooses its data directory, name, cookie and
# user, and translates the environment variables of RabbitMQ's image (docs/start/containers.md).
set -euo pipefail
shopt -s nullglob

own_volume=/var/lib/ringtail
rabbit_volume=/var/lib/rabbitmq
rabbit_config=/etc/rabbitmq
rabbit_logs=/var/log/rabbitmq
mnesia=${RABBITMQ_MNESIA_BASE:-$rabbit_volume/mnesia}
node_uid=999
exit_config=78

say() { echo "ringtail: $*" >&2; }

refuse() {
  say "$@"
  exit "$exit_config"
}

# --- the data directory ---

holds_node() { [[ -f $1/node || -f $1/node.copy ]]; }

# Sets `rabbit_data`: the data directory on a volume that is mounted where RabbitMQ's image keeps
# its data. Empty if there is no such volume. The image declares none there, so it is the user's.
find_rabbit_volume() {
  local directory
  rabbit_data=
  if [[ -n ${RABBITMQ_MNESIA_DIR:-} ]]; then
    rabbit_data=$RABBITMQ_MNESIA_DIR/ringtail
    return
  fi
  if [[ -n ${RABBITMQ_MNESIA_BASE:-} ]] || mountpoint -q "$mnesia" ||
    mountpoint -q "$rabbit_volume"; then
    rabbit_data=$mnesia/ringtail
  fi
  for directory in "$mnesia"/*@*/; do
    if mountpoint -q "$directory" && ! holds_node "$mnesia/ringtail"; then
      rabbit_data=${directory}ringtail
    fi
  done
}

# Sets `data`. The image's own volume always exists, so it counts first only if it holds a node.
choose_data_directory() {
  find_rabbit_volume
  data=${rabbit_data:-$own_volume}
  if holds_node "$own_volume"; then data=$own_volume; fi
}

on_rabbit_volume() { [[ $data == "$rabbit_data" ]]; }

refuse_foreign_data() {
  local directory marker
  if [[ -n $rabbit_data && -z $data_flag ]] && holds_node "$own_volume" &&
    holds_node "$rabbit_data"; then
    refuse "$own_volume and $rabbit_data both hold a node's data: mount only one of them"
  fi
  if holds_node "$data"; then return; fi
  local suspects=("$data"/ "$data"/mnesia/*/)
  if on_rabbit_volume; then suspects+=("${data%/*}"/ "${data%/*}"/*/); fi
  for directory in "${suspects[@]}"; do
    for marker in schema.DAT msg_stores quorum coordination cluster_nodes.config; do
      [[ -e $directory$marker ]] || continue
      refuse "${directory%/} holds RabbitMQ's data, which Ringtail cannot read. Nothing was" \
        "changed. Give this container an empty volume, run RabbitMQ on the old one, and move" \
        "the definitions and messages with 'ringtailctl migrate': see docs/start/migration.md"
    done
  done
}

# --- the user ---

# Like RabbitMQ's image, this one starts as root, so that it can use a volume that root owns.
continue_as_node_user() {
  local shared=("$rabbit_logs")
  local become=(setpriv --reuid "$node_uid" --regid "$node_uid" --keep-groups)
  "${become[@]}" true 2>/dev/null ||
    refuse "cannot change from root to user $node_uid: start the container as $node_uid:$node_uid"
  if [[ -z $checking ]]; then
    if on_rabbit_volume; then shared+=("$rabbit_volume" "$mnesia" "${data%/*}"); fi
    if uses_erlang_cookie; then shared+=("$rabbit_volume/.erlang.cookie"); fi
    # Some file systems refuse this and are writable anyway. What is not is reported later.
    chown --no-dereference "$node_uid" "${shared[@]}" 2>/dev/null || true
    { "${become[@]}" mkdir -p "$data" || mkdir -p "$data"; } 2>/dev/null || true
    find "$data" -xdev ! -user "$node_uid" -execdir chown --no-dereference "$node_uid" {} + \
      2>/dev/null || true
  fi
  exec "${become[@]}" "$0" "$@"
}

# --- the environment ---

handled=(RABBITMQ_MNESIA_BASE RABBITMQ_MNESIA_DIR)

# Each of these may instead be in the file that NAME_FILE names.
read_secret_files() {
  local name file
  for name in RABBITMQ_{DEFAULT_{USER,PASS,VHOST},NODENAME,ERLANG_COOKIE} \
    RINGTAIL_PREVIOUS_COOKIE; do
    handled+=("$name")
    file=${name}_FILE
    [[ -n ${!file:-} ]] || continue
    [[ -f ${!file} && -r ${!file} ]] || refuse "$file: cannot read ${!file}"
    export "$name=$(<"${!file}")"
    unset "$file"
  done
}

# translate DEFAULTS|OVERRIDES VARIABLE KEY [VALUE]: if the variable is set, gives the node a
# configuration line that its files override, or one that overrides them. The node expands the
# variable, so its value needs no quoting.
translate() {
  local lines=RINGTAIL_CONFIG_$1
  [[ -n ${!2:-} ]] || return 0
  # Kubernetes sets RABBITMQ_NODE_PORT=tcp://... for a Service called rabbitmq-node.
  if [[ $2 == *_PORT && ${!2} == tcp://* ]]; then return; fi
  handled+=("$2")
  export "$lines=$3 = ${4:-\$($2)}"$'\n'"${!lines:-}"
}

translate_variables() {
  translate OVERRIDES RABBITMQ_DEFAULT_USER default_user
  translate OVERRIDES RABBITMQ_DEFAULT_PASS default_pass
  translate OVERRIDES RABBITMQ_DEFAULT_VHOST default_vhost
  if [[ ${RABBITMQ_DEFAULT_USER:-} == guest ]]; then
    translate DEFAULTS RABBITMQ_DEFAULT_USER loopback_users.guest false
  elif [[ -z ${RABBITMQ_DEFAULT_USER:-} ]] && ! configured 'loopback_users|default_user'; then
    say "the user guest can log in only from inside this container;" \
      "RABBITMQ_DEFAULT_USER=guest lets it log in from anywhere"
  fi
  if [[ ${RABBITMQ_NODE_IP_ADDRESS:-auto} == auto ]]; then
    handled+=(RABBITMQ_NODE_IP_ADDRESS)
    translate DEFAULTS RABBITMQ_NODE_PORT listeners.tcp.default
  else
    export RABBITMQ_NODE_PORT=${RABBITMQ_NODE_PORT:-5672}
    # shellcheck disable=SC2016  # the node expands them
    translate DEFAULTS RABBITMQ_NODE_IP_ADDRESS listeners.tcp.default \
      '$(RABBITMQ_NODE_IP_ADDRESS):$(RABBITMQ_NODE_PORT)'
  fi
  translate DEFAULTS RABBITMQ_DIST_PORT cluster_port
  translate OVERRIDES RABBITMQ_PRODUCT_NAME product.name
  translate OVERRIDES RABBITMQ_PRODUCT_VERSION product.version
  translate_log_variables
  # For configuration files that refer to them.
  export RABBITMQ_DEFAULT_USER=${RABBITMQ_DEFAULT_USER:-guest}
  export RABBITMQ_DEFAULT_PASS=${RABBITMQ_DEFAULT_PASS:-guest}
  export RABBITMQ_DEFAULT_VHOST=${RABBITMQ_DEFAULT_VHOST:-/}
}

translate_log_variables() {
  translate OVERRIDES RABBITMQ_LOG_BASE log.dir
  if [[ ${RABBITMQ_LOGS:-} == -* ]]; then
    translate OVERRIDES RABBITMQ_LOGS log.file false
  else
    translate OVERRIDES RABBITMQ_LOGS log.file
  fi
  if [[ ${RABBITMQ_LOG:-} =~ ^(debug|info|warning|error|none)$ ]]; then
    translate OVERRIDES RABBITMQ_LOG log.default.level
  fi
  # The node cannot create its own default directory here.
  if [[ ! -d /var/log/ringtail ]] && configured '^\s*log\.file\s*=\s*(true|[^/ ]+\.log)'; then
    export RINGTAIL_CONFIG_DEFAULTS="log.dir = $rabbit_logs"$'\n'${RINGTAIL_CONFIG_DEFAULTS:-}
  fi
}

# configured PATTERN: whether a line of a configuration file matches, comments aside.
configured() {
  local file=${RABBITMQ_CONFIG_FILE:-}
  # shellcheck disable=SC2206  # it may be a wildcard
  local places=(/etc/ringtail "$rabbit_config" "$file" "$file.conf" ${RABBITMQ_CONFIG_FILES:-})
  grep -qE -- "$1" < <(grep -Rhsv --include='*.conf' --include='*.config' '^\s*[#%]' "${places[@]}")
}

# A member keeps the name that its cluster's node list gives it.
choose_node_name() {
  local host=${HOSTNAME%%.*} name
  handled+=(RABBITMQ_USE_LONGNAME)
  if [[ ${RABBITMQ_USE_LONGNAME:-} == true ]]; then
    host=$(hostname --fqdn 2>/dev/null) || host=$HOSTNAME
  fi
  if [[ -z ${RABBITMQ_NODENAME:-} ]]; then
    RABBITMQ_NODENAME=ringtail@$HOSTNAME
    if on_rabbit_volume; then RABBITMQ_NODENAME=rabbit; fi
    for name in "rabbit@$host" "rabbit@$HOSTNAME" "ringtail@$HOSTNAME"; do
      if configured "${name//./\\.}([^[:alnum:]._-]|\$)"; then RABBITMQ_NODENAME=$name; fi
    done
  fi
  [[ $RABBITMQ_NODENAME == *@* ]] || RABBITMQ_NODENAME+=@$host
  export RABBITMQ_NODENAME
}

choose_plugins_file() {
  [[ -z ${RABBITMQ_ENABLED_PLUGINS_FILE:-} ]] || return 0
  export RABBITMQ_ENABLED_PLUGINS_FILE=$rabbit_config/enabled_plugins
  if [[ -e $own_volume/enabled_plugins ]] ||
    { [[ ! -e $RABBITMQ_ENABLED_PLUGINS_FILE ]] && holds_node "$own_volume"; }; then
    RABBITMQ_ENABLED_PLUGINS_FILE=$own_volume/enabled_plugins
  fi
}

# --- the cookie ---

# The cookie on a volume of RabbitMQ's that the node does not use is none of its business.
uses_erlang_cookie() { on_rabbit_volume || [[ -z $rabbit_data ]]; }

# Sets `cookie` from the environment; empty if it has none.
find_cookie_variable() {
  local name pattern="^(.*)-setcookie +[\"']?([^ \"']+)[\"']?(.*)\$"
  cookie=${RABBITMQ_ERLANG_COOKIE:-}
  for name in RABBITMQ_SERVER_{ADDITIONAL_ERL,ERL,START}_ARGS; do
    [[ ${!name:-} =~ $pattern ]] || continue
    cookie=${cookie:-${BASH_REMATCH[2]}}
    handled+=("$name")
    if [[ ${BASH_REMATCH[1]}${BASH_REMATCH[3]} == *[^\ ]* ]]; then
      say "warning: of $name, only -setcookie has an effect"
    fi
  done
}

write_secret() {
  rm -f "$1"
  (umask 077 && printf '%s\n' "$2" >"$1")
}

# The node gets a copy, because Kubernetes makes mounted files readable by the pod's group.
install_cookie() {
  local file=$rabbit_volume/.erlang.cookie
  if [[ -z $cookie && -e $file ]] && uses_erlang_cookie; then
    [[ -f $file && -r $file ]] || refuse "user $EUID cannot read the cookie file $file"
    cookie=$(<"$file")
    [[ $cookie == *[^[:space:]]* ]] || refuse "the cookie file $file is empty"
  elif [[ -z $cookie && ! -e $data/cookie && -w $rabbit_volume ]] && on_rabbit_volume; then
    cookie=$(od -An -tx1 -N32 /dev/urandom | tr -d ' \n')
    write_secret "$file" "$cookie"
  fi
  if [[ -n $cookie ]]; then write_secret "$data/cookie" "$cookie"; fi
}

# The copy must not outlive the variable, or the node would accept the old cookie for ever.
install_previous_cookie() {
  if [[ -n ${RINGTAIL_PREVIOUS_COOKIE:-} ]]; then
    write_secret "$data/previous_cookie" "$RINGTAIL_PREVIOUS_COOKIE"
  elif [[ -e $data/previous_cookie ]]; then
    say "removing $data/previous_cookie, because RINGTAIL_PREVIOUS_COOKIE is not set"
    rm -f "$data/previous_cookie"
  fi
}

# --- the commands ---

# Sets `flags` for the node, and what this script needs to know of them.
read_flags() {
  flags=() checking='' detached='' data_flag=''
  local previous='' flag
  for flag in "$@"; do
    case $flag in
      -detached) detached=1 && continue ;;
      --check-config) checking=1 ;;
      --help | -h | --version | -v | --list-config-keys) exec ringtail "$flag" ;;
      --data-dir=*) data_flag=${flag#*=} ;;
    esac
    if [[ $previous == --data-dir ]]; then data_flag=$flag; fi
    flags+=("$flag")
    previous=$flag
  done
}

prepare_data_directory() {
  mkdir -p "$data" 2>/dev/null || true
  [[ -d $data && -w $data ]] ||
    refuse "user $EUID cannot write to $data: give it the volume, or start the container as root"
  install_cookie
  install_previous_cookie
  # Where scripts expect it: rabbitmqctl wait $mnesia/rabbit@HOST.pid
  if [[ -z ${RABBITMQ_PID_FILE:-} && -w $mnesia ]] && uses_erlang_cookie; then
    export RABBITMQ_PID_FILE=$mnesia/${RABBITMQ_NODENAME/#ringtail@/rabbit@}.pid
  fi
}

run_node() {
  read_flags "$@"
  choose_data_directory
  data=${data_flag:-$data}
  refuse_foreign_data
  read_secret_files
  if [[ $EUID == 0 && -f $0 ]]; then continue_as_node_user "$@"; fi
  translate_variables
  choose_node_name
  choose_plugins_file
  find_cookie_variable
  export RINGTAIL_HANDLED_VARIABLES="${handled[*]} ${RINGTAIL_HANDLED_VARIABLES:-}"
  export RINGTAIL_OPTIONAL_CONFIG_DIR=$rabbit_config # no warning if it is absent
  local node=(ringtail --config /etc/ringtail/ringtail.conf --config-dir "$rabbit_config"
    --data-dir "$data" --node-name "$RABBITMQ_NODENAME" "${flags[@]}")
  if [[ -n $checking ]]; then exec "${node[@]}"; fi
  prepare_data_directory
  say "the data directory is $data"
  if [[ -n $rabbit_data ]] && ! on_rabbit_volume; then
    say "warning: nothing is stored on the volume at ${rabbit_data%/*}"
  fi
  if [[ -n $detached ]]; then node=(setsid --fork "${node[@]}"); fi
  # RabbitMQ logs to standard output, and scripts search `docker logs` for its ready line.
  exec "${node[@]}" 2>&1
}

run_tool() {
  choose_data_directory
  choose_plugins_file
  if on_rabbit_volume; then export RINGTAILCTL_DATA_DIR=${RINGTAILCTL_DATA_DIR:-$data}; fi
  exec -a "$1" /usr/bin/ringtailctl "${@:2}"
}

case ${0##*/} in
  rabbitmq-server) run_node "$@" ;;
  ringtailctl | rabbitmq*) run_tool "${0##*/}" "$@" ;;
  *)
    if [[ $# == 0 || $1 == -* ]]; then run_node "$@"; fi
    exec "$@"
    ;;
esac
