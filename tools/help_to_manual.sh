#!/usr/bin/env bash
# A manual page that says what a program's --help does:
#   tools/help_to_manual.sh PROGRAM SUMMARY FOLDER
set -euo pipefail

name=$(basename "$1")
{
  printf '.TH %s 1 "" Ringtail\n.SH NAME\n%s \\- %s\n' "${name^^}" "$name" "$2"
  printf '.SH DESCRIPTION\n.nf\n'
  "$1" --help | sed -e 's/\\/\\e/g' -e 's/-/\\-/g' -e 's/ *$//' -e 's/^/\\\&/'
  printf '.fi\n.SH SEE ALSO\n.BR ringtail (8),\n.BR ringtailctl (1)\n'
} >"$3/$name.1"
