"""What clients and operators saw, and whether it explains everything that is gone.

An Account follows the messages of one flow through its queues. A confirmed message must be
received, or be covered by a Removal that a feature or an operator recorded when its reason held.
"""

import collections
import dataclasses
import math
import time


def note(text):
    """In UTC, like the nodes' logs."""
    now = time.time()
    print('# %s.%d %s\n' % (time.strftime('%H:%M:%S', time.gmtime(now)), now % 1 * 10, text),
          end='', flush=True)


@dataclasses.dataclass
class Removal:
    """Explains the absence of up to `count` messages that were sent in this period."""
    reason: str
    since: float = -math.inf
    until: float = math.inf
    count: float = math.inf


class Account:
    """Only its feature's thread sends and receives."""

    def __init__(self, ledger, name):
        self.ledger, self.name = ledger, name
        self.queues = []  # each is bound to amq.direct by its name
        self.sent = {}  # by body: when
        self.confirmed, self.received, self.withdrawn = set(), set(), set()
        self.removals = []
        self.end_reason = None  # why its queues may be gone
        self.may_repeat = False

    def violation(self, text):
        self.ledger.violation('%s: %s' % (self.name, text))

    def send(self):
        body = b'<%s %d>' % (self.name.encode(), len(self.sent))
        self.sent[body] = time.monotonic()
        return body

    def confirm(self, body):
        self.confirmed.add(body)

    def receive(self, body, redelivered=True):
        if body not in self.sent or body in self.withdrawn:
            self.violation('%r was delivered, but never published' % body)
        elif body in self.received and not redelivered and not self.may_repeat:
            self.violation('%r was delivered again without the redelivered flag' % body)
        self.received.add(body)

    def allow(self, reason, **limits):
        self.removals.append(Removal(reason, **limits))
        return self.removals[-1]

    def allow_until_healed(self, reason):
        """For a request without a reply, which a frozen node can still carry out."""
        self.ledger.open_removals.append(self.allow(reason))

    def end(self, reason, **limits):
        self.end_reason = reason
        self.allow(reason, **limits)

    def vanished(self, what):
        self.violation('%s vanished without a reason; %d confirmed messages were not consumed' % (
            what, len(self.confirmed - self.received)))
        self.end('lost with a queue')

    def balance(self):
        """The confirmed messages that nothing explains, and the number removed for each reason."""
        missing = sorted(self.confirmed - self.received, key=self.sent.get)
        removed = collections.Counter()
        for removal in sorted(self.removals, key=lambda one: one.until):
            covered = [body for body in missing
                       if removal.since <= self.sent[body] <= removal.until]
            covered = set(covered[:min(len(covered), removal.count)])
            missing = [body for body in missing if body not in covered]
            removed[removal.reason] += len(covered)
        return missing, removed

    def outstanding(self):
        return self.balance()[0]


class Ledger:
    def __init__(self):
        self.accounts, self.violations, self.open_removals = [], [], []
        # By node: when the last fault that affected it was over.
        self._healed_at = collections.defaultdict(lambda: -math.inf)

    def open(self, name):
        account = Account(self, name)
        self.accounts.append(account)
        return account

    def violation(self, text):
        self.violations.append(text)
        note('VIOLATION ' + text)

    def disturb(self, *nodes):
        """These nodes may be outside the majority until healed() is called."""
        self._healed_at.update(dict.fromkeys(nodes, math.inf))

    def disturbed(self, node, since):
        return self._healed_at[node] >= since

    def healed(self):
        now = time.monotonic()
        for node, when in list(self._healed_at.items()):
            self._healed_at[node] = min(when, now)
        while self.open_removals:
            self.open_removals.pop().until = now

    def disk_lost(self, queues):
        """The operator has discarded the only replica of these queues."""
        for account in list(self.accounts):
            if set(account.queues) & set(queues):
                account.allow_until_healed('its only disk was replaced')
                account.may_repeat = True

    def audit(self, queues, bound_queues):
        """Takes the names that the cluster lists after the clients have emptied their queues."""
        totals = collections.Counter()
        for account in self.accounts:
            for queue in account.queues:
                if not account.end_reason and queue not in queues:
                    account.vanished('queue ' + queue)
                if not account.end_reason and queue not in bound_queues:
                    account.vanished('the binding of ' + queue)
            missing, removed = account.balance()
            if missing:
                account.violation('%d of %d confirmed messages are lost, from %r to %r' % (
                    len(missing), len(account.confirmed), missing[0], missing[-1]))
            totals.update(confirmed=len(account.confirmed), lost=len(missing),
                          received=len(account.confirmed & account.received))
            totals.update(+removed)
        note('messages: ' + ', '.join('%s: %d' % entry for entry in totals.items()))
