"""Provokes each problem, sees it everywhere, applies its remedy, and sees it go. problem_cases.py has the table."""

import contextlib
import os
import shutil

import pytest
from problem_cases import CASES, KEY, World, ctl, entries, member, play, slowly, sql, write

from lib import PATIENCE_S, Cluster, consumer_groups, leaders, links, secured, security, until
from lib.browser import Browser, need_chromium
from lib.ctl import ctl as kafka_ctl


@pytest.mark.parametrize('name', [name for name, case in CASES.items() if not case.quick and name != 'an_open_port'])
def test_a_problem_comes_and_goes(d, name):
    play(d, name)


@pytest.mark.parametrize('between_nodes', ['PLAINTEXT', 'SSL'])
def test_a_second_cluster_is_found_behind_tls_and_sasl(d, between_nodes):
    options = [*security.certificate(d)[0], *secured.USERS, f'--ssl-truststore-location={d}/cert.pem']
    with contextlib.closing(Cluster(d, False, [*options, f'--security-inter-broker-protocol={between_nodes}'])) as c:
        c.start_all()
        c.kill(1)
        shutil.rmtree(c.path(1, 'data'))
        c.start(1, alone=True)
        c.said(2, '[foreign-cluster]')


def test_internal_topics_with_one_replica_are_counted_apart(d):
    def causes():
        return {p['cause'] for p in entries(member(c, 1), 'one-replica', '/admin/check') if p['node_id'] == 1}

    with World(d) as w:
        c = w.cluster('--default-replication-factor=1', '--offsets-topic-num-partitions=1')
        leaders.create(c, 'Orders', 1, 1)
        consumer_groups.Member(c.address_of(1), 'g', 'm', 'Orders').heartbeat()
        kafka_ctl(c.address, 'topic', 'alter', '__consumer_offsets', '-r', '1', '-y')
        until(lambda: len(leaders.partitions(c, 1, '__consumer_offsets')[0][1]) == 1)
        assert causes() == {'topics with only one replica: 1, such as Orders'}

        kafka_ctl(c.address, 'topic', 'alter', 'Orders', '-r', '3', '-y')
        until(lambda: causes() == {'internal topics with only one replica: 1, such as __consumer_offsets'})
        kafka_ctl(c.address, 'topic', 'alter', '__consumer_offsets', '-r', '3', '-y')
        until(lambda: not causes())


def test_a_blocked_store_holds_up_neither_sql_nor_a_stop(d):
    with World(d) as w:
        b = w.tiered_node()
        links.fill(b, 'local', 1)
        with w.fault('blocked', '/objects'):
            for _ in range(2):
                old = secured.ask(
                    b, 'POST /_sql', KEY, {'query': 'SELECT max(length(_value)) FROM t', 'timeout_secs': 1}
                )
                assert 'time' in str(old.body) and old.status > 400, old
            sql(b, 'SELECT count(*) FROM local')
            assert b.says('does not respond') and b.stop(timeout=PATIENCE_S) == 3

        b.start()
        sql(b, 'SELECT max(length(_value)) FROM t')


def test_a_slow_upload_is_no_stall(d):
    with World(d) as w:
        b = w.node(f'--object-store-url=file://{w.store}', '--object-store-upload-rate=100000')
        links.fill(b, 't', 1)
        until(lambda: write(b, 25, os.urandom(100_000)))
        since = secured.ask(b, 'POST /admin/backup', KEY).body['since']

        def is_backed_up():
            assert not entries(b, 'store-stalled')
            return secured.ask(b, 'GET /admin/backup', KEY).body['made_ms'] >= since

        slowly(is_backed_up, b)


def test_a_cause_stays_text_in_terminals_and_in_the_console(d):
    need_chromium()
    with World(d) as w, Browser() as browser:
        b = w.faulty_node('--audit-log', f'{d}/<img src=x>\x1b[2J')
        page = browser.page()
        with w.fault('failing', '<img'):
            links.fill(b, 'second', 0)
            assert b.says('[audit-failing]')
            for words in ['check'], ['cluster', 'status']:
                assert r'<img src=x>\x1b[2J' in ctl(b, *words).stdout

            page.open(f'http://{b.addresses["http"]}/#node')
            page.log_in('', links.KEY)
            page.until('/This node has.*audit-failing.*<img src=x>.*Free space/s.test(document.body.innerText)')
            assert not page.run('!!document.querySelector("img")')

        links.fill(b, 'third', 0)
        page.until('!document.body.innerText.includes("audit-failing")')
