#!/usr/bin/env bash
# The compiler launcher that CMake uses: tools/compile.sh COMPILER ARGUMENT...
# It uses ccache if installed, and adds -Werror if RINGTAIL_WERROR=1. Neither is a CMake setting,
# so `make run` and `make test` share their objects.
# A compilation that succeeds with warnings leaves OBJECT.warned. Before a build with -Werror,
#   tools/compile.sh --remove-warned BUILD
# removes those objects, so that only they are compiled again.
set -euo pipefail

if [[ $1 == --remove-warned ]]; then
  while IFS= read -r -d '' mark; do
    rm -f "${mark%.warned}" "$mark"
  done < <(find "$2/CMakeFiles" -name '*.warned' -print0)
  exit 0
fi

object='' previous=''
for argument in "$@"; do
  [[ $previous == -o ]] && object=$argument
  previous=$argument
done
if [[ ${RINGTAIL_WERROR:-} == 1 ]]; then set -- "$@" -Werror; fi
if command -v ccache >/dev/null; then set -- ccache "$@"; fi
export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}  # fewer page faults in the compiler

mark=${object:?the compiler has no -o argument}.warned
status=0
"$@" 2>"$mark" || status=$?
cat "$mark" >&2
if [[ $status != 0 || ! -s $mark ]]; then rm -f "$mark"; fi
exit "$status"
