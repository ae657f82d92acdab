#!/usr/bin/env bash
# `make dev`: builds what one test needs, and runs it.
#   tools/dev.sh BUILD JOBS [TEST [CASE]]
# TEST is a C++ test file, a test program or a Python suite. Without it, the node is built.
set -euo pipefail
build=$1 jobs=$2 test=${3:-} case=${4:-}

fail() {
  echo "make dev: $1" >&2
  exit 2
}

filters=()
[[ -z $case || -n $test ]] || fail "CASE=$case needs a TEST"
if [[ $test == *[/.]* ]]; then
  [[ -f $test ]] || fail "TEST=$test is not a file: give its path from the top of the repository"
  test=$(realpath --relative-to=. "$test")
fi
case $test in
  '') target=node_programs ;;
  tests/unit/*/*.cc) target=unit_$(basename "$(dirname "$test")") ;;
  tests/sim/product/*.cc) target=sim_product ;;
  tests/sim/*.cc) target=sim_tests ;;
  tests/*.py) target=programs ;;
  unit_* | sim_*) target=$test ;;
  *) fail "TEST=$test: name a test file below tests/, or a program such as unit_queue" ;;
esac
[[ $test != *.cc ]] || filters+=("--source-file=*$test")
[[ -z $case ]] || filters+=("--test-case=*${case//,/\\,}*")

# A file stays on the list after it is committed: returning it to its unit would compile that again.
touch -a "$build/edited.txt"
edited=$({
  cat "$build/edited.txt"
  git diff --name-only HEAD -- '*.cc'
  git ls-files --others --exclude-standard -- '*.cc'
} 2>/dev/null | sort -u) || true
[[ $edited == "$(<"$build/edited.txt")" ]] || echo "$edited" >"$build/edited.txt"

cmake --build "$build" -j "$jobs" --target "$target"
if [[ $test == *.py ]]; then
  name=${test#tests/}
  exec "${PYTHON:-python3}" tests/run_all.py --build "$build" -R "^${name%.py}(/|\$)" \
    ${case:+--case "$case"}
elif [[ -n $test ]]; then
  exec "$build/$target" "${filters[@]}"
fi
