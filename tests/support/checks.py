"""Assertions. A case fails by raising Wrong."""


class Wrong(Exception):
    """The cluster broke a promise."""


def expect(found, wanted, what):
    if found != wanted:
        raise Wrong('%s: %.300r, not %.300r' % (what, found, wanted))


def expect_part(part, whole, what):
    if part not in whole:
        raise Wrong('%s: %r is not in %.400r' % (what, part, whole))


def expect_in(part, text):
    if part not in text:
        raise Wrong(f'{part!r} is not in {text!r}')
