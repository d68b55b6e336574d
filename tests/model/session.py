"""Runs one operation at a time on the brokers and on the model, and compares them after each."""

import collections
import contextlib
import copy
import functools
import itertools
import json
import math
import os
import threading
import time

import operations  # noqa: F401 (fills the tables)
from brokers import Brokers
from interfaces import INTERFACES
from interfaces.kafka import GROUP_CONFIG
from reference import Model
from refusals import Doubtful, Invalid, fits
from steps import CHECKS, OPERATIONS, script
from tolerances import KNOWN, TOLERANCES, excused_by
from verdicts import Inapplicable, Refused, Unknown, Violation, eventually, given, require, same

from lib import Failed, security
from lib.waiting import NotYet, check_settled


class Session:
    """Each operation is a method. excused: known bugs of tolerances.py. The other keywords are those of Brokers."""

    backend = Brokers

    def __init__(self, folder, excused=(), **setup):
        self.brokers, self.model = self.backend(folder, **setup), Model()
        self.setup, self.excused, self.steps = setup, excused, []
        self.refused, self.tolerated = 0, collections.Counter()  # calls; uses of each entry of tolerances.py
        self.features = set()  # of the steps so far
        self.folder, self.link, self.former = folder, None, None  # former: the source before the last promotion
        self.resources = contextlib.ExitStack()
        self.client = functools.cache(lambda via, node, user='admin': INTERFACES[via](self.brokers, node, user))

        # What clients and operators hold. A recovery does not take it back.
        self.numbers, self.meanings, self.cursors, self.receipts, self.saved = itertools.count(1), {}, {}, [], {}
        self.last_write, self.stale_receipts = None, []
        self.inherited_cursors = {}  # from a link's source → the offsets that they have read only there
        self.outdated_cursors = set()  # they name a partition that a restore has lost
        self.is_clock_ahead = False  # operations/restarts.py's
        self.handles, self.copied = {}, []  # operations/sharing.py's
        self.epochs = {}  # operations/takes.py's
        self.keyed_writes = []  # operations/takeover.py's
        self.first_joined = {}  # operations/late_readers.py's
        self.ordered = None  # operations/order.py's

    def begin(self):
        self.brokers.start_all()
        self.brokers.last_fault = -math.inf  # the first start is none
        for resource in ('topic', 'group') * self.brokers.acls:
            security.allow(security.connect(self.brokers.address_of(1), 'admin'), 'bob', 'ALL', resource, '*')

        if self.brokers.users == 'added':
            self.model.restricts, bob = True, {'user': 'bob', 'password': security.PASSWORD}
            self.wait(lambda: self.admin('http').ask('POST /admin/users', body=bob), 'bob cannot be added')
            self.wait(lambda: self.agreed('http', lambda api: api.ask('GET /admin/users')), 'a node lacks bob')

    def __enter__(self):
        try:
            self.begin()
        except BaseException as e:
            self.__exit__(e)
            raise
        return self

    def __exit__(self, failure, *_):
        self.resources.close()
        self.brokers.close()
        self.client.cache_clear()
        if failure and self.link:
            print(f'the other side:\n{self.link.other.brokers.log(1)[-3000:]}')
        if failure:
            print(
                *(f'node {n}:\n{self.brokers.log(n)[-2000:]}' for n in self.brokers.founders), self.script(), sep='\n'
            )

    def __getattr__(self, name):
        if name not in OPERATIONS:
            raise AttributeError(name)
        return lambda **arguments: self.step(name, arguments)

    def script(self):
        return script(self.setup | excused_by(self.tolerated), self.steps)

    def play(self, steps):
        """Leaves out the steps that do not apply."""
        for step in steps:
            try:
                self.step(*step)
            except Inapplicable:
                self.steps.pop()

    def step(self, name, arguments):
        self.steps.append((name, arguments))
        operation = OPERATIONS[name]
        self.blames, self.alternative = operation.blames, None

        try:
            operation.function(self, **self.choose_client(**operation.defaults() | arguments))
            self.features.add(operation.feature)
            self.compare()
        except Failed as e:
            raise Violation(11, 'a node ends or hangs', e) from None
        except (Refused, Unknown) as e:
            raise Violation(11, f'a request fails during {name}', e) from e

    def choose_client(self, via='http', node=1, user='admin', kill_ms=None, **others):
        running = self.brokers.processes
        has_library = self.brokers.program == 'library' or self.brokers.shared
        given(via != 'library' or (has_library and 1 in running and user == 'admin'))
        given(user == 'admin' or self.brokers.users)
        given(not kill_ms or via in ('kafka', 'http') or (via == 'library' and self.brokers.shared))

        self.via, self.user, self.kill_ms = via, user, kill_ms
        self.api = self.client(via, node if node in running else min(running), user)
        return others

    def compare(self):
        """After an unknown outcome, the state before the call is right too."""
        failures = []
        for model in filter(None, [self.model, self.alternative]):
            self.model = model
            try:
                for check in CHECKS:
                    self.wait(lambda: check(self), f'{check.__name__} does not settle')
                return
            except Violation as v:
                failures.append(v)

        first, *others = failures
        invariant = self.blames if self.blames and first.invariant in (1, 6) else first.invariant
        raise Violation(
            invariant, first.symptom, "\nand without the call's effect: ".join(map(str, [first.detail, *others]))
        )

    # For operations and checks

    def attempt(self, call, valid=True, needs=(), repeatable=False):
        """Returns whether the model must take the call's effect. Its result, if there is one, is in self.result.

        valid: a result of refusals.unless, or a Doubtful. With None, the caller judges the outcome.
        needs: permissions, as (operation, topic). repeatable: after an unknown outcome, the call is sent again."""
        assert valid is not False, 'a refusal needs its reason'
        name, self.result = self.steps[-1][0], None
        allowed = all(self.model.may(self.user, *need) for need in needs)

        began = time.monotonic()
        try:
            self.result = self.send(call, f'{name} never succeeds', repeatable)
        except Refused as e:
            require(not (valid and allowed), 11, f'a valid {name} is refused', e)
            require(self.via == 'ctl' or fits(e.args[0], valid, allowed), 3, f'{name} is refused for a false reason', e)
            if allowed and isinstance(valid, Doubtful):
                self.tolerates(str(valid))
            self.blames, self.refused = 2, self.refused + 1
            return False
        except Unknown as e:
            if self.kill_ms:
                self.tolerates('unknown_after_a_fault')
            else:  # for a repeatable call, `wait` has already found no fault
                require(not repeatable and self.is_explained(e, began), 11, f'{name} fails without a fault', e)
            self.wait(self.flush_metadata, 'the metadata takes no change')
            self.alternative = copy.deepcopy(self.model)
            return allowed and not isinstance(valid, Invalid)

        require(allowed, 10, f'a denied user can {name}', needs)
        require(not isinstance(valid, Invalid), 2, f'an invalid {name} succeeds', self.result)
        return True

    def flush_metadata(self):
        """A change with an unknown outcome may appear late, but not after a later change."""
        self.admin('kafka').configure(
            '_none', {'consumer.session.timeout.ms': str(45000 + next(self.numbers))}, GROUP_CONFIG
        )

    def send(self, call, symptom, repeatable):
        if self.kill_ms:
            try:
                return self.kill_during(call)
            except (Unknown, NotYet) as e:
                if not repeatable:
                    raise Unknown(e) from None
        return self.wait(call, symptom) if repeatable else eventually(call, symptom)

    def kill_during(self, call):
        def kill():
            self.brokers.stop('kill')
            if self.via == 'library':  # its call may wait for the next server
                self.brokers.start_all()

        if self.via == 'library':
            self.brokers.client('caller')
        killer = threading.Timer(self.kill_ms / 1000, kill)
        killer.start()
        try:
            return call()
        finally:
            killer.join()
            self.start_nodes()

    def wait(self, call, symptom):
        """For a call that may be repeated, also after an unknown outcome that a fault explains."""

        def once():
            self.brokers.look()
            began = time.monotonic()
            try:
                return call()
            except Unknown as e:
                check_settled(not self.is_explained(e, began), e)
                raise

        return eventually(once, symptom)

    def is_explained(self, unknown, since):
        """Only a cluster may lose a response, also the one at a link's other side."""
        sides = [self, self.link.other] if self.link else [self]
        causes = [side.brokers.explains(unknown, since) for side in sides if not side.brokers.single]
        return any(self.tolerates(cause) for cause in causes if cause)

    def start_nodes(self):
        self.brokers.start_all()
        self.model.doubt_locks()

    def open_other(self, options=(), **setup):
        """An empty broker beside this one. Its session serves for calls: it has no checks, and its model stays empty."""
        folder = f'{self.folder}/{next(self.numbers)}'
        os.mkdir(folder)

        like_this = {'users': self.brokers.users, 'store': bool(self.brokers.store), 'fast': self.brokers.fast}
        other = type(self)(folder, **like_this | setup)
        other.brokers.options |= dict(options)
        other.compare, other.numbers, other.tolerated = lambda: None, self.numbers, self.tolerated
        return self.resources.enter_context(other)

    def move_to(self, other, model):
        """The applications start again at the other broker. The two sessions exchange their processes."""
        self.brokers, other.brokers = other.brokers, self.brokers
        for session in self, other:
            session.client.cache_clear()
            session.saved, session.receipts, session.last_write = {}, [], None
        self.model = model

    def admin(self, via):
        return self.client(via, max(self.brokers.processes))

    def agreed(self, via, ask):
        """The response of all running nodes. They learn of a change one after the other."""
        first, *others = [ask(self.client(via, node)) for node in self.brokers.processes]
        check_settled(all(other == first for other in others), f'the nodes differ: {first}, {others}')
        return first

    def live(self, name):
        given(name in self.model.topics)
        return self.model.topics[name]

    def new_values(self, count):
        """0 gives a tombstone."""
        return [json.dumps({'id': f'record{next(self.numbers)}x'}) for _ in range(count)] or [None]

    def means(self, kind, identity, meaning):
        same(meaning, self.meanings.setdefault((kind, identity), meaning), 5, f'{kind} is used again')

    def tolerates(self, name):
        """Counts a use of an entry of tolerances.py. Returns false for a known bug that this session does not excuse."""
        assert name in TOLERANCES, name
        accepts = name in self.excused or name not in KNOWN
        self.tolerated[name] += accepts
        return accepts
