"""The gate's fixed examples, and the world's own promises. No hash is stored: each change of the library shifts them."""

import fnmatch
import pathlib
import re
import subprocess

import pytest
from environment import LIBRARY
from sequence import HERE, Sequence, scene

SEEDS = {'node': 2, 'derived': 1, 'store': 1, 'follow': 2, 'forward': 1, 'cluster': 1}


def hunt(seed, *words, code=0):
    argv = [f'{HERE}/hunt', f'--from={seed}', '--seeds=1', *words]
    done = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


def test_each_import_is_wrapped_or_listed():
    listed = re.sub('#.*', '', pathlib.Path(HERE, 'imports.txt').read_text()).split()
    imports = subprocess.check_output(['nm', '-uj', pathlib.Path(LIBRARY).with_name('wrapped.o')], text=True).split()

    assert '__wrap_clock_gettime' in imports
    assert [name for name in imports if not any(fnmatch.fnmatch(name, p) for p in ['__wrap_*', *listed])] == []


@pytest.mark.parametrize('name', SEEDS)
def test_example(name):
    assert int(re.search(r'(\d+) operations', hunt(SEEDS[name], '--shrink=0', name))[1]) > 80


def test_another_process_repeats_the_hashes():
    first, second = (re.findall(r'(?:sent|written) (\w+)', hunt(3, '--steps=40', 'cluster', 'forward')) for _ in 'ab')
    assert first == second and len(set(first)) == 4


@scene()
def test_a_write_that_is_left_out_takes_no_number(s):
    """Otherwise a replay without it sends other values."""
    s.create()
    s.model.trusts_wrong_clock, before = True, next(s.numbers)

    s.play_step(0, 'produce_once', {'via': 'kafka', 'kill_ms': 4})
    assert (s.steps[-1][0], next(s.numbers)) == ('create', before + 1)


def test_a_planted_bug_is_shrunk_to_a_test_that_shows_it():
    output = hunt(1, '--bug=ack-before-sync', '--feature=restarts', 'node', code=1)
    test = re.search(r'def test_find.*\n( .*\n)+', output)[0] + 'test_find()'
    assert 1 <= test.count(' s.') <= 5

    with pytest.raises(AssertionError, match='invariant'):
        exec(test, {'Sequence': Sequence})  # noqa: S102
    exec(test.replace("'ack-before-sync'", 'None'), {'Sequence': Sequence})  # noqa: S102


@pytest.mark.parametrize('bug', [None, 'expires-deleted', 'expires-hidden'])
def test_a_deleted_topic_ages_only_after_its_restore(bug):
    s = Sequence(seeds=1, aging=True, bug=bug)
    s.create()
    s.produce()
    s.commit()
    s.idle_until_due()
    s.delete()
    s.idle(seconds=8 * 3600)
    s.restore()
    s.idle()

    found = s.violation()
    assert 'differ' in found if bug else not found, found


@pytest.mark.parametrize('restarts', [False, True])
def test_a_transaction_commits_in_a_topic_that_was_restored_before_it_came(restarts):
    with Sequence(seeds=1) as s:
        s.create()
        s.delete()
        s.create()
        s.create(topic='t3')
        s.produce_in_transaction(topic='t3')
        if restarts:
            s.restart()

        s.restore(replace=True)
        s.produce_in_transaction()
        s.end_transaction()


def test_a_loaded_transaction_cannot_commit_in_part_after_it_has_grown():
    with Sequence(seeds=1) as s:
        for topic in 't1', 't2':
            s.create(topic=topic)
        s.delete()
        s.create()
        s.produce_in_transaction()
        s.restore(replace=True)
        s.restart()

        s.produce_in_transaction(topic='t2')
        s.end_transaction()


def test_storms():
    with Sequence(seeds=1, nodes=3) as s:
        s.storm(first='isolate', second='restart', lasts=True, seed=1)
        s.storm(first='slow', second='move', third='kill', hosted=True, seed=2)
        s.storm(first='reset', second='lose_disk', third='pause', seed=3)


def test_disk_faults():
    with Sequence(seeds=1, ledger=1, store=True) as s:
        s.power_fails(after=13)
        s.power_fails(of='store', calls='sync', after=2)
        s.calls_fail(calls='sync', after=3)
        s.lose_machine(fresh=True, cut_after=10)
        s.spoil_file(how='truncate', cut_after=7)
