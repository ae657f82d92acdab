"""Finds the classes of C++ files, their methods and the source files that define those.

Like cpp_functions, it matches braces and is no parser. It does not expand macros and does not
look into function bodies.
"""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from cpp_functions import brace_kind, code_of
from lint_common import line_of

_PREFIX = re.compile(r"\b(?:public|protected|private)\s*:(?!:)|\[\[.*?\]\]|\balignas\s*\([^()]*\)")
_OPERATOR = re.compile(r"\boperator\b\s*(?:\(\s*\)|[^(]+)")
_ANGLES = re.compile(r"<[^<>]*>")
_NOT_A_NAME = re.compile(r"\b(?:decltype|requires|explicit|__attribute__)\s*\((?:[^()]|\(.*?\))*\)")
_NOT_A_METHOD = re.compile(r"\b(?:using|typedef|friend|static_assert)\b")
_FUNCTION = re.compile(r"[^(={]*?((?:\w+::)*~?\w+)\s*\((?!\s*(?:\w+::)*[*&])")
_WITHOUT_CODE = re.compile(r"=\s*(default|delete)\s*\Z")
_SCOPE = re.compile(r"\b(namespace|class|struct|union|enum)\b\s*([\w:]*\w)?")


@dataclass
class Class:
    name: str  # with its namespaces and enclosing classes
    path: str
    line: int
    methods: int = 0
    sources: set[str] = field(default_factory=set)  # the .cc files that define its methods


@dataclass
class _Statement:
    """A declaration or definition directly inside a namespace or class."""

    head: str  # the text before its body or semicolon
    scope: list[str]
    owner: Class | None
    has_body: bool


def _simplified(head: str) -> str:
    """Removes what could be mistaken for a parameter list or an initialiser."""
    head = _OPERATOR.sub("operator", _PREFIX.sub(" ", head))
    while (shorter := _ANGLES.sub("", head)) != head:
        head = shorter
    return _NOT_A_NAME.sub(" ", head)


def _function_name(head: str) -> str | None:
    head = _simplified(head)
    match = _FUNCTION.match(head)
    if match is None or _NOT_A_METHOD.search(match[0]) or re.fullmatch(r"[A-Z_]{4,}", match[1]):
        return None
    return match[1]


def _delimiters(code: str) -> Iterator[re.Match[str]]:
    """The braces and semicolons outside parentheses."""
    depth = 0
    for token in re.finditer(r"[(){};]", code):
        if token[0] in "()":
            depth += 1 if token[0] == "(" else -1
        elif depth == 0:
            yield token


def _scan(path: str, text: str) -> tuple[list[Class], list[_Statement]]:
    code = code_of(text)
    found: list[Class] = []
    statements: list[_Statement] = []
    scopes: list[tuple[list[str], Class | None]] = [([], None)]
    start = 0
    skipped = 0  # open braces of a function body or an initialiser
    kind = ""
    for token in _delimiters(code):
        if skipped:
            skipped += {"{": 1, "}": -1, ";": 0}[token[0]]
            if not skipped and kind == "function":
                start = token.end()
            continue
        head = code[start:token.start()]
        scope, owner = scopes[-1]
        if token[0] == ";":
            statements.append(_Statement(head, scope, owner, False))
        elif token[0] == "}":
            scopes = scopes[:-1] or scopes
        elif (kind := brace_kind(_PREFIX.sub(" ", head))) == "scope":
            match = _SCOPE.search(_simplified(head))
            inner = scope + match[2].split("::") if match and match[2] else scope
            opened = None
            if match and match[2] and match[1] not in ("namespace", "enum"):
                opened = Class("::".join(inner), path, line_of(code, token.start()))
                found.append(opened)
            scopes.append((inner, opened))
        else:
            if kind == "function":
                statements.append(_Statement(head, scope, owner, True))
            skipped = 1
            continue
        start = token.end()
    return found, statements


def _resolve(qualifier: list[str], scope: list[str], path: str,
             by_name: dict[str, list[Class]]) -> Class | None:
    """Of several classes with one name, as in anonymous namespaces, the nearest is meant."""
    for depth in range(len(scope), -1, -1):
        named = by_name.get("::".join(scope[:depth] + qualifier), [])
        visible = [one for one in named if one.path == path or one.path.endswith(".h")]
        if visible:
            return max(visible, key=lambda one: len(os.path.commonprefix([one.path, path])))
    return None


def classes(texts: dict[str, str]) -> list[Class]:
    """The classes that these files (path: text) define. Overloads count separately."""
    scanned = {path: _scan(path, text) for path, text in texts.items()}
    found = [one for defined, _ in scanned.values() for one in defined]
    by_name: dict[str, list[Class]] = {}
    for one in found:
        by_name.setdefault(one.name, []).append(one)
    for path, (_, statements) in scanned.items():
        for statement in statements:
            name = _function_name(statement.head)
            if name is None:
                continue
            without_code = _WITHOUT_CODE.search(statement.head) is not None
            owner = statement.owner
            if owner is not None:
                owner.methods += not without_code
            elif "::" in name:
                owner = _resolve(name.split("::")[:-1], statement.scope, path, by_name)
                if owner is not None and without_code:
                    owner.methods -= 1  # its declaration was counted
            if owner is not None and statement.has_body and path.endswith(".cc"):
                owner.sources.add(path)
    return found
