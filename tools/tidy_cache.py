"""Remembers the files that have passed clang-tidy, by a digest of everything that it read."""

import hashlib
import os
import re
import time
from pathlib import Path

INCLUDE = re.compile(rb'^#include "([^"]+)"', re.MULTILINE)
UNUSED_SECONDS = 30 * 24 * 3600


class TidyCache:
    """One empty file for each digest. All checkouts of a user share the directory, as with ccache.

    `settings` is what applies to every file: the tool's version, options and system headers.
    """

    def __init__(self, settings: bytes, include_path: list[Path]) -> None:
        home = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        self.directory = home / "ringtail/clang-tidy"
        self.settings = hashlib.sha256(settings).digest()
        self.include_path = include_path
        self.files: dict[str, tuple[bytes, list[str]]] = {}

    def has_passed(self, name: str) -> bool:
        try:
            os.utime(self._entry(name))
        except OSError:
            return False
        return True

    def record_pass(self, names: list[str]) -> None:
        try:
            self.directory.mkdir(parents=True, exist_ok=True)
            for name in names:
                self._entry(name).touch()
            for entry in self.directory.iterdir():
                if entry.stat().st_mtime < time.time() - UNUSED_SECONDS:
                    entry.unlink()
        except OSError as error:
            print(f"clang-tidy's result was not cached: {error}")

    def _entry(self, name: str) -> Path:
        digest = hashlib.sha256(self.settings + name.encode())
        pending, seen = [name], set()
        while pending:
            if (current := pending.pop()) not in seen:
                seen.add(current)
                content, includes = self._read(current)
                digest.update(content)
                pending += includes
        return self.directory / digest.hexdigest()

    def _read(self, name: str) -> tuple[bytes, list[str]]:
        """Each file is read once, so an edit during the run is not recorded as having passed."""
        if name not in self.files:
            paths = (folder / name for folder in self.include_path)
            text = next((path.read_bytes() for path in paths if path.is_file()), b"")
            self.files[name] = (hashlib.sha256(text).digest(),
                                [found.decode() for found in INCLUDE.findall(text)])
        return self.files[name]
