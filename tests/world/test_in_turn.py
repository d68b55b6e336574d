"""The gate's part of `in_turn`: one script, a planted bug, and the calls at which it has found bugs."""

import re
import subprocess

from sequence import HERE


def in_turn(*words, code=0):
    done = subprocess.run([f'{HERE}/in_turn', *words], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


def test_a_produce_survives_each_failure():
    assert re.findall(r' 0 ([\w-]+),', in_turn('produce')) == ['finds']


def test_a_bug_that_needs_a_failed_call_is_found():
    output = in_turn('produce', '--fault=space', '--bug=unwritten-synced', code=1)
    assert set(re.findall(r'FAIL (\w+)', output)) == {'space'} and 'pwritev' in output


def test_admin_routes_outlast_a_refused_watch():
    in_turn('queues', '--within=cnk_api_events_queue')


def test_a_file_that_was_sealed_without_memory_is_converted():
    in_turn('tiering', '--within=cnk_tier_enqueue')


def test_one_failed_call_of_a_start_is_no_damage():
    in_turn('start', '--fault=disk')


def test_the_advice_of_an_erasure_helps_after_an_io_error():
    in_turn('erase', '--fault=disk', '--depth=0', '--within=cnk_pack_writer_sync')


def test_the_advice_of_an_erasure_helps_after_a_failed_allocation():
    in_turn('erase', '--fault=memory', '--within=cnk_tier_pack_add')


def test_a_purge_frees_its_space_after_a_failed_allocation():
    in_turn('purge', '--fault=memory')


def test_the_list_of_connections_survives_each_failed_allocation():
    in_turn('connections', '--fault=memory')


def test_a_node_hears_that_its_answer_is_lost():
    in_turn('cluster', '--fault=memory', '--within=cnk_cluster_answer')
