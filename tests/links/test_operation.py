"""Links as an operator meets them: the node's options, secrets, permissions, the log, metrics, and a cluster whose nodes fail."""

import contextlib
import json
import os
import pathlib
import re
import subprocess

from lib import PATIENCE_S, Daemon, clean_env, links, raw, run, secured, security, until
from lib.cluster import Cluster
from lib.ctl import CTL, ctl
from lib.embedded import Embedded
from lib.manual import examples
from lib.members import http_port
from lib.programs import CHRONIKD
from lib.web import metric

KEY = {'X-API-Key': links.KEY}
CLUSTER_AUTHORIZATION_FAILED = 31
PASSWORD = 'a-password-that-is-found-nowhere'


def written(path, text):
    pathlib.Path(path).write_text(text)
    return path


def test_each_source_of_options(d):
    with links.other_side(f'{d}/source') as source:
        for name, text in (
            (
                'chronik.toml',
                f'[link.old]\nbootstrap_servers = "{source.kafka}"\nfollow = "file"\nstart = "1d"\nsync = "acls"\n',
            ),
            (
                'server.properties',
                f'link.old.bootstrap.servers={source.kafka}\nlink.old.follow=file\nlink.old.start=1d\n',
            ),
        ):
            with Daemon(
                f'{d}/{name}.data',
                '--admin-api-key',
                links.KEY,
                '--config',
                written(f'{d}/{name}', text),
                '--link-old-paused',
                '--link-old-sync',
                'none',
                env=clean_env(CHRONIK_LINK_OLD_START='2d', CHRONIK_LINK_OLD_SYNC='groups'),
            ) as b:
                assert links.Link(b, 'old').status()['options'] == {
                    'follow': 'file',
                    'start': '2d',
                    'sync': 'none',
                    'paused': 'true',
                }
        manual = re.sub('"kafka-1.*"', f'"{source.kafka}"', examples('chronik-links.7', 'Connecting')[0])
        with Daemon(f'{d}/manual', '--config', written(f'{d}/manual.toml', manual)) as b:
            assert b.says('link old: has no topics')


def test_wrong_options_refuse_the_start(d):
    with links.other_side(f'{d}/source') as source:
        address = f'--link-old-bootstrap-servers={source.kafka}'
        for words, *options in (
            ('give link.old.bootstrap.servers', '--link-old-follow=t'),
            ('did you mean bootstrap.servers', address.replace('servers', 'server')),
            ('small letters and digits', address.replace('old', 'my-old')),
            ('link.NAME.OPTION', address.replace('old-', '')),
            ('both follow and forward', address, '--link-old-follow=t', '--link-old-forward=u'),
            ('given already', address, f'--link-old-sasl-password={PASSWORD}', '--link-old-sasl-password=x'),
            ('sasl.pasword', address, f'--link-old-sasl-pasword={PASSWORD}'),
            ("no option 'colour'", address, '--link-old-topic-colour=red'),
            (f'{d}/missing', f'--link-old-config={d}/missing'),
            ('at most 16 links', *(address.replace('old', f'n{i}') for i in range(17))),
        ):
            r = subprocess.run(
                [
                    CHRONIKD,
                    'start',
                    '--data-dir',
                    f'{d}/data',
                    '--bind',
                    '127.0.0.1',
                    '--kafka-port=0',
                    '--http-port=0',
                    *options,
                ],
                capture_output=True,
                text=True,
                timeout=60,
                env=clean_env(),
                check=False,
            )
            assert r.returncode > 0 and words in r.stderr and PASSWORD not in r.stderr, (options, r)


def test_a_password_stays_in_the_node(d):
    os.mkdir(f'{d}/store')
    login = written(
        f'{d}/client.properties',
        'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=u\nsasl.password=wrong\n',
    )
    with links.other_side(f'{d}/source', '--sasl-users', f'u:{PASSWORD}') as source:
        ctl(source.kafka, 'topic', 'create', 't', '--command-config', login, '-X', f'sasl.password={PASSWORD}')
        options = links.flags('old', source.kafka, config=login, sasl_password=PASSWORD, follow='t')
        with Daemon(f'{d}/copy', *options, '--object-store-url', f'{d}/store', '--log-level', 'debug') as b:
            links.Link(b, 'old').reaches('following', 't')
            until(lambda: 'the source needs a login' in str(links.Link(b, 'old').status()['differences']))
            ctl(b.kafka, 'backup', 'now', '--admin-api-key', links.KEY)
            shown = [secured.ask(b, f'GET {path}', KEY).body for path in ('/admin/links', '/admin/options', '/metrics')]
            shown += [subprocess.check_output([CHRONIKD, 'config', *options], env=clean_env()), b.stop(), b.logged()]
            assert PASSWORD not in str(shown)
        assert subprocess.run(['grep', '-rqF', PASSWORD, f'{d}/copy', f'{d}/store'], check=False).returncode == 1


def test_each_change_needs_alter(d):
    with (
        links.other_side(f'{d}/target') as target,
        Daemon(f'{d}/edge', *links.flags('hq', target.kafka), *secured.RIGHTS, '--audit-log', f'{d}/audit') as b,
    ):
        alice, bob, hq = (
            secured.connect(b, 'alice'),
            secured.connect(b, 'bob'),
            links.Link(b, 'hq', secured.basic('bob')),
        )
        links.Link(b, 'hq').set(paused='true')
        hq.ask('GET', status=403)
        for right in 'DESCRIBE', 'ALTER_CONFIGS':
            security.allow(alice, 'bob', right, 'cluster')
        hq.set(forward='*', status=403)
        hq.remove(status=403)
        for verb in 'skip', 'reset', 'promote':
            hq.command(verb, '*', status=403)
        for api in 'AlterConfigs', 'IncrementalAlterConfigs':
            assert links.alter(bob, {'link.hq.forward': '*'}, api=api) == CLUSTER_AUTHORIZATION_FAILED
        assert links.alter(bob, {'link.hq.paused': None}) == CLUSTER_AUTHORIZATION_FAILED
        assert links.alter(bob, {}, api='AlterConfigs') == 0
        assert secured.ask(b, 'POST /admin/options?link.hq.forward=*', secured.basic('bob')).status == 400
        assert hq.status()['options'] == {'paused': 'true'}
        security.allow(alice, 'bob', 'ALTER', 'cluster')
        hq.set(forward='t')
        assert (
            links.alter(bob, {'link.hq.paused': None}) == 0
            and hq.status()['options'] == {'forward': 't'}
            and b.stop() == 0
        )
    lines = [json.loads(line) for line in pathlib.Path(f'{d}/audit').read_text().splitlines()]
    assert [e['principal'] for e in lines if (e['event'], e.get('name')) == ('changed', '/admin/links/hq')] == [
        'Key:admin',
        'User:bob',
    ], lines


def test_the_log_and_the_metrics(d):
    with links.other_side(f'{d}/target') as target:
        with Daemon(f'{d}/edge', *links.flags('hq', target.kafka, forward='t'), '--shards', '3') as b:

            def figures(state):
                return (
                    metric(b, f'chronik_link_partitions{{link="hq",state="{state}"}}'),
                    metric(b, 'chronik_link_backlog_bytes{link="hq"}') > 0,
                    *(metric(b, f'chronik_link_{name}{{link="hq"}}') for name in ('lag_records', 'records_total')),
                )

            target.stop()
            links.fill(b, 't', 5, partitions=4)
            until(lambda: figures('waiting') == (4, True, 20, 0), lambda: figures('waiting'))
            assert b.says('link hq: partition 3 of topic t is waiting: ')
            target.start()
            until(lambda: figures('forwarding') == (4, False, 0, 20), lambda: figures('forwarding'))
            assert (
                b.says('partition 3 of topic t is forwarding again')
                and b.logged().count('partition 3 of topic t is waiting') == 1
            )
            assert raw.Connection(b.kafka).create_topic('many', 100) == 0
            links.Link(b, 'hq').set(forward='t,many')
            links.Link(b, 'hq').caught_up('many', {99: 0})
        with Daemon(f'{d}/edge', '--shards', '1') as b:
            until(lambda: metric(b, 'chronik_link_partitions{link="",state="unconfigured"}') == 104)
            assert b.says('more has happened than the log shows') and b.logged().count('is unconfigured: ') == 30


def test_in_a_program(d):
    with (
        links.other_side(f'{d}/target') as target,
        Embedded(f'{d}/edge', '--link-hq-bootstrap-servers', target.kafka) as node,
    ):
        assert node.ask('PATCH', '/admin/links/hq', KEY, {'options': {'forward': 't'}}) == (200, {})
        links.fill(node, 't', 2)
        until(lambda: node.ask('GET', '/admin/links', KEY, None)[1]['links'][0]['partitions'][0]['position'] == 2)


def test_a_relative_path_outlives_a_chdir(d):
    with links.other_side(f'{d}/target', *security.certificate(d)[0]) as target, contextlib.ExitStack() as stack:
        with contextlib.chdir(d):
            node = stack.enter_context(
                Embedded(
                    f'{d}/edge', '--link-hq-bootstrap-servers', target.kafka, '--link-hq-ssl-ca-location', 'cert.pem'
                )
            )
        assert node.ask('PATCH', '/admin/links/hq', KEY, {'options': {'forward': 't'}}) == (200, {})
        links.fill(node, 't', 2)
        until(lambda: node.ask('GET', '/admin/links', KEY, None)[1]['links'][0]['partitions'][0]['position'] == 2)


def test_a_cluster_reports_from_any_node(d):
    with (
        links.other_side(f'{d}/source') as source,
        contextlib.closing(
            Cluster(d, relayed=False, options=[*links.flags('old', source.kafka), '--shards', '2'])
        ) as cluster,
    ):

        def at(node):
            return links.Link(re.search(r'http=(\S+)', pathlib.Path(cluster.path(node, 'ready')).read_text())[1], 'old')

        cluster.start_all()
        links.fill(source, 't', 2, partitions=12)
        until(lambda: at(2).set(follow='t*') == {})
        for node in 1, 2, 3:
            at(node).caught_up('t', dict.fromkeys(range(12), 2))
            at(node).wait(
                lambda s: {r['node'] for r in s['partitions']} == {1, 2, 3} and not s['warnings'], 'a node is missing'
            )
        leader = until(
            lambda: max(0, json.loads(ctl(cluster.address_of(1), 'cluster', 'status', '--json'))['leader_id'])
        )
        other = at(leader % 3 + 1)
        cluster.pause(leader)
        answer = other.ask('GET')
        rows = answer['links'][0]['partitions']
        assert (
            leader in answer['silent_nodes']
            and len(rows) == 12
            and all(r['state'] == 'unknown' for r in rows if r['node'] == leader)
        ), answer
        links.fill(source, 't2', 1)
        other.caught_up('t2', {0: 1})  # The new leader of the metadata has taken the duties.
        cluster.kill(leader)
        for options, words in (
            (links.flags('old', source.kafka, start='1d'), 'different options'),
            ([], f'node {leader} lacks the option'),
        ):
            cluster.options = options
            cluster.start(leader)
            other.wait(lambda s, words=words: words in str(s['warnings']), 'no warning')
            cluster.kill(leader)


def test_promote_without_a_majority_says_so(d):
    with (
        links.other_side(f'{d}/source') as source,
        contextlib.closing(Cluster(d, relayed=False, options=links.flags('old', source.kafka))) as cluster,
    ):
        cluster.start_all()
        leader = until(
            lambda: max(0, json.loads(ctl(cluster.address_of(1), 'cluster', 'status', '--json'))['leader_id'])
        )
        survivor = leader % 3 + 1
        for node in survivor % 3 + 1, leader:
            cluster.kill(node)
        port = re.search(r'http=\S+:(\d+)', pathlib.Path(cluster.path(survivor, 'ready')).read_text())[1]
        command = [
            CTL,
            'link',
            'promote',
            'old',
            't',
            '--force',
            '--yes',
            '-b',
            cluster.address_of(survivor),
            '--http-port',
            port,
        ]
        with subprocess.Popen(
            [*command, '--admin-api-key', links.KEY], stderr=subprocess.PIPE, text=True, env=clean_env()
        ) as promotion:
            said = promotion.stderr.readline()
            promotion.kill()
        assert 'waiting: ' in said and 'needs most nodes' in said, said


def test_a_reset_without_a_majority_fails(d):
    with (
        links.other_side(f'{d}/target') as target,
        contextlib.closing(
            Cluster(d, relayed=False, options=links.flags('hq', target.kafka, forward='t', paused='true'))
        ) as cluster,
    ):
        cluster.start_all()
        at = {node: links.Link(f'127.0.0.1:{http_port(cluster, node)}', 'hq') for node in (1, 2, 3)}
        assert raw.Connection(cluster.address_of(1)).create_topic('t', replication=3) == 0
        for link in at.values():
            until(lambda link=link: link.command('reset', 't', to='latest')['partitions'][0]['changed'])
        leader = at[1].reaches('paused', 't')['node']
        cluster.kill(*at.keys() - {leader})
        assert not at[leader].command('reset', 't', 503, to='latest')['partitions'][0]['changed']


def test_restored_nodes_explain_their_links(d):
    os.mkdir(f'{d}/store')
    with links.other_side(f'{d}/target') as target:
        options = ['--object-store-url', f'{d}/store', *links.flags('hq', target.kafka, forward='t', paused='true')]
        with Daemon(f'{d}/edge', *options) as b:
            links.fill(b, 't', 2)
            assert b.stop() == 0
        run('backup', 'restore', f'{d}/store', '--at', '0s', '--data-dir', f'{d}/past', timeout=PATIENCE_S)
        with Daemon(f'{d}/past', *options) as b:
            links.Link(b, 'hq').assert_blocked('runs no links')
        with Daemon(f'{d}/new', *options, '--recover-from', f'{d}/store') as b:
            assert b.says('the target may get records twice')
