"""Refuses the project's private vocabulary in the string literals of the product's C++ code.

tools/lint_style.py runs this check. Comments and identifiers are not checked.
"""

import re
from collections.abc import Iterator

from lint_common import Report, line_of, strip_comments

PRODUCT = ("broker/", "cluster/", "gm/", "queue/", "tools/")
TEST_SUPPORT = "broker/runtime/sim/"

_DETERMINER = (r"(?:an?|the|its|their|this|that|these|those|no|any|each|every|all|one|another|other"
               r"|\w+'s|\{\}|former|whole|stale|(?:un)?synchroni[sz]ed|in-sync)")
# Only texts about replication use "copy" for a replica. Others mean a file or a message.
_REPLICATION = re.compile(
    r"\b(?:mirror\w*|master|leader|(?:un)?synchroni[sz]\w+|sync_queue|in.sync|queue's"
    r"|of (?:a|the|this) queue|a queue or)\b", re.IGNORECASE)

# Pattern, what to write instead, and what else the literal must contain.
BANNED = [(re.compile(pattern, re.IGNORECASE), instead, context) for pattern, instead, context in [
    (r"\boctets?\b(?!-stream)", "byte", None),
    (r"(?<!dead[ -])(?<!capital )(?<!case )\bletters?\b(?!(?:,| and| or) digits?)",
     "inter-node message", None),
    (rf"(?<!\w){_DETERMINER} copy\b|\bcopies(?= (?:of|wait|are|were|have)\b)"
     rf"|(?<!\w){_DETERMINER} copies\b", "replica", _REPLICATION),
    # "is none of a, b and c" and "0 is none" are ordinary English.
    (r"\b(?:that|which|whose \w+|of an? \w+) (?:is|are) none\b(?! of)", "invalid", None),
    (r"\b(?:go|goes|going|went|gone) on\b", "resume or continue", None),
    (r"\b(?:is|are) (?:not )?spoken\b", "supported", None),
    (r"\bby chance\b", "at random", None),
    (r"\bmend(?:s|ed|ing)?\b", "fix", None),
]]

_LITERAL = re.compile(
    r"""^[ \t]*\#[ \t]*include[^\n]*
      | \b(?:u8|[uUL])?R"(?P<delimiter>[^()\\\s]{0,16})\((?P<raw>.*?)\)(?P=delimiter)"
      | "(?P<plain>(?:\\.|[^"\\\n])*)"
      | \b\d(?:[\w.]|'(?=\w))*
      | '(?:\\.|[^'\\\n])+'
    """, re.VERBOSE | re.DOTALL | re.MULTILINE)
# Paths, keys, metric names and flags are names, not prose.
_NAME = re.compile(r"\S*[/_.=-]\w\S*\Z")


def literals(text: str) -> Iterator[tuple[str, list[int]]]:
    """Each string, with adjacent literals joined, and the offset in `text` of each character."""
    code = strip_comments(text)
    value = ""
    offsets: list[int] = []
    end = 0
    for match in _LITERAL.finditer(code):
        group = "plain" if match["raw"] is None else "raw"
        if match[group] is None:
            continue
        if code[end:match.start()].strip():
            yield value, offsets
            value, offsets = "", []
        value += match[group] if group == "raw" else re.sub(r"\\.", "  ", match[group])
        offsets.extend(range(*match.span(group)))
        end = match.end()
    yield value, offsets


def check_messages(path: str, text: str, report: Report) -> None:
    if not path.startswith(PRODUCT) or path.startswith(TEST_SUPPORT):
        return
    for value, offsets in literals(text):
        if _NAME.match(value):
            continue
        for pattern, instead, context in BANNED:
            if context is not None and not context.search(value):
                continue
            for match in pattern.finditer(value):
                report.add(path, line_of(text, offsets[match.start()]),
                           f'banned in messages: "{match[0]}" (write: {instead})')
