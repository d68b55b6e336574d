"""A backup that has reported success can be restored, unless it was damaged afterwards: chronik-recovery(7)."""

import random
import time

import files
from ledger import PARTITIONS, numbers_in, problems
from mishaps import DAMAGES, damage
from operations.schedule import take_losses
from outages import AFTER, make_room, resume, starts
from reference import UNIQUE
from steps import operation
from verdicts import given, require, same

BACKUP_S_MAX = 3600  # the upload may be throttled


def url_of(s):
    given(s.ledger and s.brokers.store and not s.model.all_topics())
    return s.brokers.options['object.store.url']


def ask_all(s, method):
    return [s.client('http', node).ask(f'{method} /admin/backup') for node in s.brokers.processes]


def backed_up_ms(s):
    return min(state['made_ms'] for state in ask_all(s, 'GET'))


def make_backup(s):
    since, pause = min(response['since'] for response in ask_all(s, 'POST')), 0.05
    while backed_up_ms(s) < since:
        require(pause < BACKUP_S_MAX, 11, 'no backup succeeds', ask_all(s, 'GET'))
        time.sleep(pause := 2 * pause)
    s.client.cache_clear()


def rehearse(s):
    """Restores the newest backup beside the nodes. Returns the messages of a failure, or the missing records."""
    b, scratch = s.brokers, s.brokers.path(1, 'rehearsal')
    safe = backed_up_ms(s) / 1000
    code, said = b.run(1, 'restore', url_of(s), str(int(time.time() * 1000)), '--data-dir', scratch)
    if code == 0:
        code, said = b.run(1, 'fsck', '--data-dir', scratch)

    found = {*numbers_in(scratch), *numbers_in(f'{b.store}/segments')}
    files.remove(scratch)
    return said if code else [e for e in s.ledger.entries() if e.written < safe and e.number not in found]


def verify(s):
    """Returns the messages of a failure."""
    code, said = s.brokers.run(1, 'verify', url_of(s))
    return code and said


@operation('drills', weight=3, fresh=(True, False))
def drill(s, fresh):
    given(url_of(s) and (fresh or backed_up_ms(s) > 0))
    if fresh:
        make_backup(s)

    failure = verify(s) or rehearse(s)
    require(not failure, 21, 'a successful backup cannot be restored', failure)


@operation('drills', kind=('parts/packs', 'parts/wal', 'lists'), how=DAMAGES)
def spoil_backup(s, kind, how):
    """A verification finds all damage that matters. The next backup that succeeds is whole again."""
    given(url_of(s) and backed_up_ms(s) > 0)
    keys = [key for key in files.walk(s.brokers.store) if f'/{kind}/' in key and files.size(key) > 0]
    given(keys)

    key = random.choice(keys)
    intact = files.read(key)
    damage(s, 1, key, how)
    if not verify(s) and rehearse(s):
        require((kind, how) == ('lists', 'lose'), 21, 'a verification misses damage', key)
        s.tolerates('newest_backup_is_lost')  # the backup before it is the newest then

    make_backup(s)
    failure = rehearse(s)
    require(not failure, 21, 'a successful backup cannot be restored', failure)

    if verify(s) and s.tolerates('kept_backup_is_damaged'):  # the node may no longer have its files
        files.make_directory(key.rpartition('/')[0])
        files.write(key, intact)


@operation('drills', weight=1, how=DAMAGES)
def spoil_segment(s, how):
    """Readers get the right records, or an error and a problem. Then the bucket's versions bring the object back."""
    keys = url_of(s) and files.walk(f'{s.brokers.store}/segments')
    given(keys)

    key = random.choice(keys)
    intact = files.read(key)
    damage(s, 1, key, how)
    if refusal := s.ledger.refusal():
        require(problems(s), 22, 'a node refuses reads, and lists no problem', refusal)
        s.tolerates('segment_is_unreadable')
    else:
        s.ledger.audit()

    files.write(key, intact)
    s.ledger.audit()


def counters(s):
    c = s.ledger.client()
    return s.wait(lambda: (c.new_producer()[0], max(c.epochs().values())), 'a producer cannot start')


def restore_schedule(s, safe_ms, report):
    """The scheduler reports what may be lost, and that is only newer than the backup."""
    agenda, topics = s.model.agenda, s.admin('kafka').topics()
    if agenda and not {agenda.topic, agenda.target} <= topics.keys():
        require(agenda.created_ms >= safe_ms, 21, 'a restore lacks a topic of its backup', topics)
        s.model.agenda = None
    elif agenda:
        saved = [e for e in agenda.entries if e.is_sure and e.acknowledged_ms < safe_ms]
        hole = take_losses(s, agenda, report)
        lost = [e for e in saved if hole is not None and e.offset >= hole]
        same(lost, [], 21, 'a restore lacks scheduled records of its backup')

        for e in agenda.entries:  # "Open transactions are aborted", also with their records from before the hole
            if e.is_sure and e.is_transactional and e not in saved and s.tolerates('newer_than_the_backup'):
                e.is_sure = False

    kept = {row[1] for row in s.wait(lambda: s.admin('kafka').read(UNIQUE), 'no read')} if UNIQUE in topics else ()
    for name, (offset, _) in list(s.model.unique.items()):
        if offset not in kept and s.tolerates('newer_than_the_backup'):
            del s.model.unique[name]


@operation('drills', weight=3, fresh=(False, True), cut_after=(None,) * 8 + AFTER, returns=(False, False, True))
def lose_machine(s, fresh, cut_after, returns):
    """cut_after: the power fails at that call of a first restore. returns: the lost directory is started once more."""
    b, url, data = s.brokers, url_of(s), s.brokers.path(1, 'data')
    given(b.single)
    if fresh:
        make_backup(s)
    safe = backed_up_ms(s) / 1000
    given(safe > 0)

    before = counters(s)
    b.cut_power(1)
    make_room(s)
    files.rename(data, lost := b.path(1, f'lost{next(s.numbers)}'))
    if cut_after is not None:
        b.interrupt(1, cut_after, 'restore', url, '--data-dir', data)
    if not files.exists(f'{data}/identity'):
        code, said = b.restore_backup(url)
        require(code == 0, 21, 'a successful backup cannot be restored', said)

    if returns:
        options, b.changed = b.changed, {'data.dir': lost}
        require(not starts(s, 1), 5, 'a node starts although a restore has replaced it')
        b.changed = options
    files.remove(lost)

    logged = len(b.log(1))
    s.start_nodes()
    restore_schedule(s, safe * 1000, lambda: b.log(1)[logged:])
    now = counters(s)
    require(all(map(int.__gt__, now, before)), 5, 'a producer id or an epoch is used again', (before, now))

    gone = s.ledger.missing()
    same([place for place in gone if gone[place].written < safe], [], 21, 'a restore lacks records of its backup')
    if gone:
        s.tolerates('newer_than_the_backup')
    s.ledger.write_off(gone)
    resume(s)
    s.ledger.trim(range(PARTITIONS))
