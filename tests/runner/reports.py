"""Collects the sanitizer reports of every process that a test starts. Exit codes are not enough:
tests kill most of their nodes."""

import os
import re
import tempfile
from pathlib import Path

# Combined with ASan, g++'s UBSan ignores log_path and writes to standard error. Its summary line,
# with the kind of fault and its place, goes through ASan's runtime, which does use log_path.
OPTIONS = {"ASAN_OPTIONS": "detect_stack_use_after_return=1",
           "UBSAN_OPTIONS": "print_stacktrace=1 print_summary=1 report_error_type=1",
           "TSAN_OPTIONS": "second_deadlock_stack=1"}
FINDING = re.compile(r"(?:ERROR|WARNING|FATAL|SUMMARY): \w+Sanitizer|runtime error: ")


class Reports:
    def __init__(self, environment):
        """Adds the options to the environment. Those that it already has take precedence."""
        self._directory = tempfile.TemporaryDirectory(prefix="ringtail-reports-")
        os.chmod(self._directory.name, 0o1777)  # some tests run programs as another user
        for name, options in OPTIONS.items():
            environment[name] = (f"{options} log_path={self._directory.name}/report "
                                 + environment.get(name, ""))

    def take(self):
        """The reports written since the last call, one text for each process."""
        texts = []
        for path in sorted(Path(self._directory.name).iterdir()):
            texts.append(path.read_text(encoding="utf-8", errors="replace"))
            path.unlink()
        return [text for text in texts if FINDING.search(text)]
