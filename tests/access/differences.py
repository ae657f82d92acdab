"""Where Ringtail refuses or hides what RabbitMQ 4.2.5 allows or shows. It may never allow more.

An entry has the reason, a pattern for "section: row" or "section: row shows marker", and the users.
"""


def anybody(_user):
    return True


def not_administrator(user):
    return not user.administrator


STRICTER = [
    ('An alternate exchange needs the same permissions on every protocol',
     'amqp10: PUT /exchanges/app.new with an alternate',
     lambda user: not (user.may('read', 'app.new') and user.may('write', 'private.x'))),
    ('The aliveness test really declares, publishes and gets',
     'http_resources: GET aliveness-test/%2F',
     lambda user: not all(user.may(kind, 'aliveness-test')
                          for kind in ('configure', 'write', 'read'))),
    ('This needs a login and a management tag', 'http: GET auth', lambda user: not user.manager),
    ("The cluster's features and global parameters are for administrators",
     'http: (GET (feature-flags|deprecated-features.*)|(PUT|DELETE) global-parameters/spare)',
     not_administrator),
    ('Users may not change the limits that apply to them',
     'http: PUT parameters/vhost-limits/%2F/limits', not_administrator),
    ('Operator policies are not parameters',
     'http: (PUT parameters/operator_policy/.*|GET parameters shows .*-operator)', anybody),
    ('Monitors change nothing',
     'http: DELETE (auth/attempts|shovels/vhost|federation-links/vhost)/.*',
     lambda user: user.tag == 'monitoring'),
    ('Outsiders get a refusal instead of an empty list',
     'http: GET consumers/%2F', lambda user: not user.member and not user.monitor),
    ("A queue's replicas are shown only to those who may see the queue",
     'http: GET queues/quorum/%2F/replicated/status',
     lambda user: not user.member and not user.administrator),
    ('An upstream without a host needs access to its virtual host',
     'http: PUT parameters/federation-upstream/%2F/spare', lambda user: not user.member),
    ('It also needs access to the virtual host in its URI',
     'http: PUT parameters/federation-upstream/%2F/spare from another vhost', anybody),
    ("Only administrators see another user's password in a URI",
     'http: GET parameters.* shows resident-password', not_administrator),
    ('An exchange does not record who declared it',
     'http_resources: GET exchanges/.* shows "resident"', anybody),
    ('Nor do the lists of exchanges name that user',
     'http: GET exchanges.* shows "resident"', anybody),
    ("The name of a federation link's connection does not have the policy",
     'http: GET (vhosts/%2F/)?connections shows .*-policy', anybody),
    ("A shovel's status has no password",
     'http: GET shovels/vhost/%2F/home-shovel shows resident-password', anybody),
]
