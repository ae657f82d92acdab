"""Reads the examples of a page of the manual.

Every fenced block is an example, except that a `text` block is the output of the one before it. A
word after the language names the host that runs it (by default host1), or is `each-host` or
`untested`.
"""

import re
from typing import NamedTuple

from support.paths import TESTS

DOCS = TESTS.parent / 'docs'
GUIDES = sorted(f'{part}/{path.stem}' for part in ('start', 'concepts', 'develop', 'operate')
                for path in (DOCS / part).glob('*.md'))
MEMBERS = ['host1', 'host2', 'host3']


class Example(NamedTuple):
    language: str
    hosts: list[str]
    code: str
    output: str | None = None


def examples_of(page, heading=None):
    text = (DOCS / f'{page}.md').read_text(encoding='utf-8')
    if heading:
        text = text.split(f'\n## {heading}\n')[1].partition('\n## ')[0]
    examples = []
    for language, word, code in re.findall(r'^```(\w*) ?(\S*)\n(.*?)^```$', text, re.M | re.S):
        if language == 'text':
            examples[-1] = examples[-1]._replace(output=code)
        elif word != 'untested':
            hosts = MEMBERS if word == 'each-host' else [word or 'host1']
            examples.append(Example(language, hosts, code))
    assert examples, f'{page} has no example'
    return examples
