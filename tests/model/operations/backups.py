"""A single node goes back to a backup, or to a snapshot of its directory: chronik-recovery(7)."""

import copy

from refusals import unless
from steps import operation
from verdicts import given, require

from lib import Failed


def save(s, name, folder):
    s.brokers.files.remove(s.brokers.path(1, name))
    s.brokers.files.copy(folder, s.brokers.path(1, name))
    s.saved[name] = copy.deepcopy(s.model)


def put_back(s, name, folder):
    s.brokers.files.remove(folder)
    s.brokers.files.rename(s.brokers.path(1, name), folder)
    s.model, s.saved = s.saved[name], {}

    counts = {t.id: len(t.partitions) for t in s.model.all_topics()}
    for kind, place in list(s.meanings):
        is_lost = kind == 'an offset' and place[0] in counts and place[1] >= counts[place[0]]
        if is_lost and s.tolerates('added_again_after_a_restore'):
            del s.meanings[kind, place]

    for topic_id, cursor, positions, _ in s.cursors.values():
        if topic_id in counts and len(positions) > counts[topic_id]:
            s.outdated_cursors.add(cursor)

    # Producers and workers restart. Readers keep their cursors.
    s.last_write, s.receipts = None, []
    for record in (r for t in s.model.all_topics() for r in t.records if r.job != 'finished'):
        record.job = 'waiting'


def recovered(s):
    s.start_nodes()
    if s.model.transaction:
        s.model.end_transaction(commit=False)


def back_up_now(s):
    s.attempt(s.admin(s.brokers.tool).back_up)


@operation('backups', weight=1)
def back_up(s):
    """The node also makes backups by itself. So this one is kept in a duplicate of the bucket."""
    given(s.brokers.store)
    back_up_now(s)

    s.brokers.pause(1)
    save(s, 'backup', s.brokers.store)
    s.brokers.resume(1)


@operation('backups', by=('start', 'chronik-backup'))
def recover(s, by):
    given('backup' in s.saved)
    data, url = s.brokers.path(1, 'data'), s.brokers.options['object.store.url']
    s.brokers.stop('kill')
    s.brokers.files.remove(data)
    put_back(s, 'backup', s.brokers.store)
    s.model.trusts_wrong_clock = s.is_clock_ahead  # a store's backup lacks the file `clock`: chronikd(1)

    if by == 'start':
        s.brokers.changed = s.brokers.changed | {'recover.from': url}
    else:
        code, messages = s.brokers.restore_backup(url)
        require(code == 0, 11, 'a backup cannot be restored', messages)
    recovered(s)


@operation('backups', weight=1, blames=8, how=('kill', 'stop'))
def snapshot(s, how):
    given(s.brokers.store and 'snapshot' not in s.saved)
    s.brokers.stop(how)
    save(s, 'snapshot', s.brokers.path(1, 'data'))
    s.start_nodes()


@operation('backups', weight=1)
def roll_back(s):
    def values(model):
        return {r.value for t in model.all_topics() for r in t.records}

    given('snapshot' in s.saved and values(s.model) - values(s.saved['snapshot']))
    back_up_now(s)
    s.brokers.stop('kill')
    put_back(s, 'snapshot', s.brokers.path(1, 'data'))

    logged = len(s.brokers.log(1))
    try:
        s.brokers.start_all()
    except Failed:
        if 'older than its backup' not in s.brokers.log(1)[logged:]:
            raise
        del s.brokers.processes[1]
    require(not s.brokers.processes, 5, 'a node starts on an older directory')

    s.brokers.files.touch(s.brokers.path(1, 'data') + '/accept-loss')
    recovered(s)


@operation('copies', blames=8, via=('library',))
def go_on_in_a_copy(s):
    """The copy of chronik_node_backup has all that was acknowledged, so the example goes on there after a gap."""
    path, data = s.brokers.path(1, 'copy'), s.brokers.path(1, 'data')
    if not s.attempt(lambda: s.api.backup(path), unless(unsupported=s.brokers.store or not s.brokers.single)):
        require(not s.brokers.files.exists(path), 2, 'a refused backup leaves a directory')
        return

    s.brokers.stop('kill')
    s.brokers.files.remove(data)
    s.brokers.files.rename(path, data)
    s.last_write = None
    recovered(s)
