"""Compares answers of the management API with those of RabbitMQ in tests/conformance/recorded/.

Answers have the form {request: {path of a member: its type or its value}}.
"""
import json
import re

from support.paths import TESTS

RECORDED = TESTS / 'conformance' / 'recorded'


def kind(value):
    return {bool: 'true or false', int: 'a number', float: 'a number', str: 'text', list: 'a list',
            dict: 'an object', type(None): 'null'}[type(value)]


def load(name):
    with open(RECORDED / name, encoding='utf-8') as file:
        return json.load(file)


def save(name, content):
    with open(RECORDED / name, 'w', encoding='utf-8') as file:
        json.dump(content, file, indent=1, sort_keys=True, ensure_ascii=False)
        file.write('\n')


def differences(theirs, ours):
    """'REQUEST member: theirs, ours'. Where a whole object is missing that is said once."""
    found = []
    for request, wanted in theirs.items():
        got = ours[request]
        missing = set()
        for path, value in sorted(wanted.items()):
            if path in got and got[path] == value:
                continue
            above = re.sub(r'(\.[^.]*|\[\])$', '', path)
            if path not in got:
                missing.add(path)
                if above != path and above in missing:
                    continue
            found.append('%s %s: %s, %s' % (request, path, json.dumps(value),
                                            json.dumps(got[path]) if path in got else 'missing'))
    return found


def unexplained(found, reasons):
    """The differences that no pattern in `reasons` matches, and the patterns that match none."""
    known = [re.compile(pattern) for patterns in reasons.values() for pattern in patterns]
    return ([line for line in found if not any(pattern.match(line) for pattern in known)],
            [pattern.pattern for pattern in known if not any(map(pattern.match, found))])
