"""The users of the access table: each tag with each set of permissions."""

import collections
import itertools
import re

ALL, NOTHING = '.*', '^$'
SCOPED = r'^(app\.|amq\.topic$|amq\.default$|amq\.gen|mqtt-|stomp-)'
KINDS = ('configure', 'write', 'read')
TAGS = ('untagged', 'management', 'policymaker', 'monitoring', 'administrator')
PASSWORD = 'word'

# `patterns` are for configure, write and read; `topics` for write and read on amq.topic.
Grant = collections.namedtuple('Grant', 'vhost patterns topics', defaults=[None])
GRANTS = {
    'outsider': Grant('other', (ALL,) * 3),
    **{''.join(kind[0] for kind, one in zip(KINDS, patterns) if one == ALL) or 'nothing':
       Grant('/', patterns) for patterns in itertools.product((NOTHING, ALL), repeat=3)},
    'scoped': Grant('/', (SCOPED,) * 3),
    'public': Grant('/', (ALL,) * 3, (r'^public\.', r'^public\.')),
    'personal': Grant('/', (ALL,) * 3, (ALL, r'^{username}\.')),
}


class User(collections.namedtuple('User', 'tag grant')):
    @property
    def name(self):
        return f'{self.tag}-{self.grant}'

    @property
    def login(self):
        return self.name, PASSWORD

    @property
    def administrator(self):
        return self.tag == 'administrator'

    @property
    def monitor(self):
        return self.tag in ('monitoring', 'administrator')

    @property
    def policymaker(self):
        return self.tag in ('policymaker', 'administrator')

    @property
    def manager(self):
        return self.tag in TAGS[1:]

    @property
    def member(self):
        return self != ANONYMOUS and GRANTS[self.grant].vhost == '/'

    def may(self, kind, name):
        return self.member and bool(re.search(GRANTS[self.grant].patterns[KINDS.index(kind)], name))


ANONYMOUS = User('anonymous', '')
IMPERSONATOR = User('impersonator', 'cwr')
# Has every right, and comes last in each list of users.
ROOT = User('administrator', 'cwr')


def users_of(tags, grants, *more):
    users = [*more, *itertools.starmap(User, itertools.product(tags, grants))]
    return [user for user in users if user != ROOT] + [ROOT]


def definitions():
    found = collections.defaultdict(list)
    for user in users_of(TAGS, GRANTS, IMPERSONATOR):
        grant = GRANTS[user.grant]
        where = {'user': user.name, 'vhost': grant.vhost}
        found['users'].append({'name': user.name, 'password': PASSWORD,
                               'tags': [user.tag] * (user.tag != 'untagged')})
        found['permissions'].append(where | dict(zip(KINDS, grant.patterns)))
        if grant.topics:
            found['topic_permissions'].append(
                where | {'exchange': 'amq.topic'} | dict(zip(KINDS[1:], grant.topics)))
    return found
