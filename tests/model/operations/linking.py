"""What following and forwarding share: the connection, the status, and the faults of each side: chronik-links(7)."""

import time

from steps import operation
from verdicts import PATIENCE_S, Violation, given, require

from lib import security
from lib.cutter import Cutter

from .backups import put_back, save

NAME = 'l'
STATUS_AGE_S = PATIENCE_S / 5  # over a minute on the brokers' clocks
GOING_BACK = 'recover', 'roll_back', 'start_on_copy'


class Link:
    """other: the session of the second broker. owner: the session whose broker runs the link."""

    forwards = False

    def __init__(self, s, other, owner, proxy):
        self.other, self.owner, self.proxy = other, owner, proxy
        self.options, self.began = {}, len(s.steps)

    def ask(self, method, path='', **more):
        def call():
            return self.owner.admin('http').ask(f'{method} /admin/links/{NAME}{path}', **more)

        return self.owner.wait(call, 'a link takes no request')

    def status(self):
        return self.ask('GET')['links'][0]

    def set(self, options):
        self.ask('PATCH', body={'options': options})
        self.options |= options

    @property
    def paused(self):
        return self.options.get('paused') == 'true'

    @property
    def works(self):
        return self.proxy.up and not self.paused

    def has_seen(self, s, *names):
        """Whether one of these operations has run since the link began."""
        return any(name in names for name, _ in s.steps[self.began :])


def connect(s, remote):
    """A proxy before the remote session's broker, and the options of a link through it."""
    proxy = s.resources.enter_context(Cutter(remote.brokers.address))
    options = {'bootstrap.servers': proxy.address, 'security.protocol': 'PLAINTEXT'}
    if remote.brokers.users:
        login = {'sasl.mechanism': 'PLAIN', 'sasl.username': 'admin', 'sasl.password': security.PASSWORD}
        options |= login | {'security.protocol': 'SASL_PLAINTEXT'}
    return proxy, {f'link.{NAME}.{name}': value for name, value in options.items()}


def restart_with(s, link_options):
    if s.brokers.processes:
        s.brokers.stop('stop')
    s.brokers.options = {k: v for k, v in s.brokers.options.items() if not k.startswith('link.')} | link_options
    s.start_nodes()


def settle(s, complaints, link=None):
    """A status is some seconds old. Waits until complaints() yields no (bug, symptom, detail)."""
    end = time.monotonic() + STATUS_AGE_S
    while True:
        is_last = time.monotonic() > end
        found = s.wait(lambda: list(complaints()), 'a side cannot be read')
        if not found:
            return
        if is_last:
            bug, symptom, detail = found[0]
            raise Violation(12, f'{symptom} [{bug}]', f'{detail}\n{(link or s.link).status()}')
        time.sleep(0.25)


def demand(holds, invariant, bug, symptom, detail=''):
    require(holds, invariant, f'{symptom} [{bug}]', detail)


def unlisted_problems(link, status):
    stopped = any(row['stopped'] for row in status['partitions'])
    if stopped or status['notes']:
        nodes = [link.owner.client('http', node) for node in link.owner.brokers.processes]
        codes = {problem['code'] for node in nodes for problem in node.ask('GET /admin/status')['problems']}
        if not codes & ({'link-stopped'} if stopped else {'link-stopped', 'link-waiting'}):
            yield 'problem', 'the list of problems lacks a link', codes


@operation('links', weight=3, how=('cut', 'cut', 'pause'))
def interrupt(s, how):
    given(s.link and s.link.works)
    if how == 'cut':
        s.link.proxy.down()
    else:
        s.link.set({'paused': 'true'})


@operation('links', weight=7)
def reconnect(s):
    given(s.link and not s.link.works)
    s.link.proxy.up = True
    if s.link.paused:
        s.link.set({'paused': 'false'})


@operation('links', weight=1, blames=8)
def copy_directory(s):
    given(s.brokers.single and not s.brokers.store and 'copy' not in s.saved)
    s.brokers.stop('stop')  # a copy of a killed node would get a gap

    # The stop has deleted this mark. The lossy disk forgets that, as in a power cut, but a copy would not see it.
    s.brokers.files.remove(s.brokers.path(1, 'data') + '/running')
    save(s, 'copy', s.brokers.path(1, 'data'))
    s.start_nodes()


@operation('links', weight=1)
def start_on_copy(s):
    """Without an object store the node cannot notice that. It uses offsets and schema ids again."""
    given('copy' in s.saved)
    s.brokers.stop('kill')
    put_back(s, 'copy', s.brokers.path(1, 'data'))
    s.meanings, s.cursors, s.stale_receipts = {}, {}, []
    s.start_nodes()


@operation('links', weight=7, does=('restart', 'compact', 'back_up', 'recover', 'copy_directory', 'start_on_copy'))
def other_side(s, does):
    given(s.link)
    s.link.other.step(does, {})
    if does in GOING_BACK:
        s.link.other_went_back()
