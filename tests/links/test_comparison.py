"""The comparison of both sides, and what a copy keeps: options, schemas and ACLs."""

import contextlib
import re
import threading

import pytest

from lib import Cluster, Daemon, client_python, links, orders, raw, releases, security, until, views
from lib.ctl import ctl
from lib.cutter import Cutter
from lib.messages import call
from lib.web import ask

client_python.need()
from migrating import KEY, POLICY_VIOLATION, SMALL, Side, finish_four_jobs, group_is, promote, shell

ADMIN = {'X-API-Key': links.KEY}
ACLS = ['--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS']
OPEN = [*ACLS, '--allow-everyone-if-no-acl-found=true']
VALIDATION = 'confluent.value.schema.validation'
INVALID_RECORD = 87
DESCRIBE_ACLS = 29


@pytest.fixture
def source(d):
    with links.other_side(f'{d}/old', *SMALL, *KEY) as broker:
        yield broker


@contextlib.contextmanager
def follower(d, source, *more, follow='*', **options):
    with Daemon(f'{d}/new', *SMALL, *more, *links.flags('old', source.kafka, follow=follow, **options)) as broker:
        yield broker, links.Link(broker, 'old')


def run(broker, command):
    return shell(broker, f'chronik-ctl {command} 2>&1')


def differences(link):
    return {one['name']: one for one in link.status().get('differences', [])}


def difference(link, name):
    return until(lambda: differences(link).get(name), lambda: f'no difference {name}: {link.status()}')


def option(broker, topic, name):
    with Side(broker.kafka).wire() as c:
        asked = {'ResourceType': 2, 'ResourceName': topic, 'ConfigurationKeys': [name]}
        found = call(c, 'DescribeConfigs', 1, Resources=[asked])['Results'][0]['Configs']
        return found[0]['Value'].decode() if found else None


def registry(broker, request, body=None):
    status, answer = ask(broker, request, ADMIN, body)
    assert status == 200, answer
    return answer


def register(broker, subject, field, kind='int', **more):
    schema = f'{{"type":"record","name":"{field}","fields":[{{"name":"{field}","type":"{kind}"}}]}}'
    return registry(broker, f'POST /registry/subjects/{subject}/versions', {'schema': schema, **more})['id']


def test_retention_must_not_take_unread_records(d):
    with links.other_side(f'{d}/old', *SMALL, *KEY) as source:
        old = Side(source.kafka)
        old.create('t')
        for _ in range(10):
            assert old.produce('t', b'x' * 1000)[0] == 0
        old.commit('billing', 't', 1)

    # In its grace period, the source keeps more than its limit, as Kafka does.
    with (
        links.other_side(f'{d}/old', *SMALL, *KEY, '--log-retention-bytes=3000') as source,
        follower(d, source, sync='groups,retention') as (b, link),
    ):
        assert difference(link, 'unread:billing')['blocks']
        assert not difference(link, 'retention:t')['blocks']
        assert 'difference unread:billing (blocks a promotion)' in run(b, 'link status')
        until(lambda: 'old (differences)' in str(ask(b, 'GET /admin/check', ADMIN)))

        assert 'would miss 6 offsets' in promote(link, 't', "accept='unread:billing'", 'error')
        assert Side(b.kafka).produce('t', b'early')[0] == POLICY_VIOLATION

        link.set(400, accept='billing')
        link.set(accept='unread:bill*,retention:t')
        until(lambda: 'old (differences)' not in str(ask(b, 'GET /admin/check', ADMIN)))
        assert 'retention deletes 7 offsets' in promote(link, 't', 'Topic t is promoted')
        assert len(Side(b.kafka).values('t')) == 10


def test_guards_are_copied_or_block(d, source):
    register(source, 't-value', 'cents')
    links.fill(source, 't', 1)
    run(source, f'config set t {VALIDATION}=true undo.ms=7200000 search.order=score flush.ms=5 -y')
    run(source, f'topic create wide -p 1 -c min.insync.replicas=5 -c {VALIDATION}=true')

    with follower(d, source, sync='retention') as (b, link):
        link.caught_up('t', {0: 1})
        assert (option(b, 't', 'undo.ms'), option(b, 't', 'search.order')) == ('7200000', 'score')
        run(source, 'config unset t search.order -y')
        until(lambda: option(b, 't', 'search.order') == 'newest')

        promote(link, '*', "accept='min.insync.replicas:wide'", 'error')
        report = promote(link, 't', 'Topic t is promoted')
        assert 'flush.ms=5 at the source' in report and 'wide' not in report
        assert Side(b.kafka).produce('t', b'junk')[0] == INVALID_RECORD


def test_a_change_that_the_link_undoes_gets_a_warning(d, source):
    run(source, 'topic create t -p 1 -c search.order=score')
    with follower(d, source, topic_flush_ms=5) as (b, link):
        link.reaches('following', 't')
        said = run(b, 'config set t segment.ms=2h search.order=newest flush.ms=6 retention.ms=30d undo.ms=1h -y')
        assert re.findall(r'link set old topic\.([\w.]+)=', said) == ['segment.ms', 'search.order', 'flush.ms']
        assert 'topic.segment.ms=VALUE' in run(b, 'config unset t segment.ms -y')
        assert 'can undo' in run(b, 'topic alter t -c max.message.bytes=5000')

        promote(link, 't', 'is promoted', force=True)
        assert 'can undo' not in run(b, 'config set t segment.ms=2h -y')


def test_an_archive_stops_compacting_with_its_source(d, source):
    run(source, 'topic create t -p 1 -c cleanup.policy=compact')
    with follower(d, source) as (b, link):
        link.reaches('following', 't')
        assert difference(link, 'retention.ms:t')['accepted']

        run(source, 'config set t cleanup.policy=delete -y')
        until(lambda: option(b, 't', 'cleanup.policy') == 'delete')
        assert option(b, 't', 'retention.ms') == '-1'


def test_an_archive_keeps_deleted_schemas(d, source):
    def rows():
        return ask(b, 'POST /_sql', ADMIN, {'query': 'SELECT price.cents AS cents FROM t'})[1].get('rows')

    register(source, 'money', 'cents')
    used = register(
        source, 't-value', 'price', 'cents', references=[{'name': 'cents', 'subject': 'money', 'version': 1}]
    )
    Side(source.kafka).create('t')
    assert Side(source.kafka).produce('t', orders.framed(used, raw.varint(5)))[0] == 0

    with follower(d, source) as (b, link):
        until(lambda: rows() == [{'cents': 5}], rows)
        for subject in ('t-value', 'money'):
            registry(source, f'DELETE /registry/subjects/{subject}')
            registry(source, f'DELETE /registry/subjects/{subject}?permanent=true')
        last = register(source, 'money', 'other')
        until(lambda: ask(b, f'GET /registry/schemas/ids/{last}', ADMIN)[0] == 200)
        assert rows() == [{'cents': 5}] and registry(b, 'GET /registry/subjects') == ['money']

        promote(link, '*', 'promoted by force', force=True)
        shell(b, 'chronikd compact now --bind-addr 127.0.0.1')
        b.stop()
        b.start()
        until(lambda: rows() == [{'cents': 5}], rows)

        registry(b, 'DELETE /registry/subjects/_archived.t-value?permanent=true')
        assert ask(b, f'GET /registry/schemas/ids/{used}', ADMIN)[0] == 404


def test_a_topic_that_is_promoted_by_force_keeps_its_subject(d, source):
    register(source, 'first-value', 'cents')
    links.fill(source, 'first', 1)
    with follower(d, source, follow='first') as (b, link):
        link.reaches('following', 'first')
        link.caught_up('_schemas', {0: 1})
        promote(link, 'first,!_schemas', 'is promoted', force=True)

        registry(source, 'DELETE /registry/subjects/first-value')
        register(source, 'later', 'euros')
        until(lambda: 'later' in registry(b, 'GET /registry/subjects'))
        assert 'first-value' in registry(b, 'GET /registry/subjects')


def test_a_new_topic_under_a_promoted_name(d, source):
    for topic in ('t', 'u'):
        links.fill(source, topic, 1)

    with follower(d, source) as (b, link):
        link.caught_up('t', {0: 1})
        promote(link, 't', 'never seen cannot be named', force=True)
        run(source, 'topic delete t -y')
        links.fill(source, 't', 2)
        link.notes('t', 'gets no copy')
        promote(link, '*', "accept='topic:t'", 'error')

        assert 'the link old copies t again' in run(b, 'topic delete t --purge -y')
        assert 'the link old copies a purged topic again' in run(b, 'erase 2>&1 || true')


def test_a_queues_options_and_finished_jobs(d, source):
    finish_four_jobs(Side(source.kafka)).configure(share_isolation_level='read_committed')
    with follower(d, source) as (b, link):
        link.caught_up('jobs', {0: 6})
        assert 'share.' not in promote(link, '*', 'Topic jobs is promoted')

        copied = run(b, 'config get --group jobs')
        assert 'read_committed' in copied and 'earliest' in copied


def deny(broker, api):
    acl = {'ResourceType': 2, 'ResourceName': 't', 'Principal': 'User:eve', 'Host': '*'}
    right = {'Operation': 3, 'PermissionType': 2}
    with Side(broker.kafka).wire() as c:
        if api == 'CreateAcls':
            return call(c, api, 1, Creations=[{**acl, **right, 'ResourcePatternType': 3}])
        wanted = {**{f'{name}Filter': value for name, value in acl.items()}, **right, 'PatternTypeFilter': 3}
        return call(c, api, 1, **({'Filters': [wanted]} if api == 'DeleteAcls' else wanted))


def has_kept_the_denial(b):
    others = getattr(b.setup, 'OTHERS', ())  # any node may run the link
    return 'a denial on t stays here' in b.logged() + ''.join(b.setup.cluster.log(n) for n in others)


def test_acls(d):
    with links.other_side(f'{d}/old', *SMALL, *KEY, *OPEN) as source:
        for topic in ('t', 'u'):
            links.fill(source, topic, 1)
        deny(source, 'CreateAcls')

        with follower(d, source) as (b, link):
            assert difference(link, 'closed:t')['blocks']
            promote(link, '*', 'accept=open:t', 'error')

            link.set(accept='open:*')
            assert difference(link, 'acls:unenforced')['blocks']
            promote(link, '*', 'authorizer.class.name', 'error')

        with follower(d, source, *OPEN) as (b, link):
            assert difference(link, 'access:t')['blocks'] and 'access:u' not in differences(link)
            link.set(sync='acls', promoting=None)
            until(lambda: all(one['accepted'] for one in differences(link).values()))

            run(source, 'topic delete t -y')
            link.reaches('gone', 't')
            deny(source, 'DeleteAcls')
            until(lambda: has_kept_the_denial(b))
            assert deny(b, 'DescribeAcls')['Resources']


def test_a_denial_stays_if_its_topic_is_deleted_during_a_round(d):
    """The round has listed the topic, and then finds its denial deleted."""
    is_armed, is_asked, is_deleted = (threading.Event() for _ in range(3))

    class Delaying(Cutter):
        def translate(self, frame):
            if frame[5] == DESCRIBE_ACLS and is_armed.is_set():
                is_asked.set()
                is_deleted.wait()
            return super().translate(frame)

    with links.other_side(f'{d}/old', *SMALL, *KEY, *OPEN) as source, Delaying(source.kafka) as proxy:
        for topic in ('t', 'u'):
            links.fill(source, topic, 1)
        deny(source, 'CreateAcls')

        with Daemon(f'{d}/new', *SMALL, *OPEN, *links.flags('old', proxy.address, follow='*', sync='acls')) as b:
            link = links.Link(b, 'old')
            link.caught_up('t', {0: 1})
            until(lambda: link.status().get('compared_ms_ago') is not None)  # a comparison reads ACLs too

            is_armed.set()
            until(is_asked.is_set)
            run(source, 'topic delete t -y')
            deny(source, 'DeleteAcls')
            is_deleted.set()

            until(lambda: has_kept_the_denial(b) or not deny(b, 'DescribeAcls')['Resources'])
            assert deny(b, 'DescribeAcls')['Resources']


def test_a_failover_without_the_sources_address_names_a_view(d, source):
    links.fill(source, 't', 1)
    views.create(source, 'v', 'SELECT _offset AS n FROM t', who=ADMIN)
    with follower(d, source) as (b, link):
        assert 'FROM t' in difference(link, 'view:v')['reason']

    with Daemon(f'{d}/new', *SMALL, *KEY) as b:
        link = links.Link(b, 'old')
        promote(link, '*', 'with --force', 'error')
        report = promote(link, '*', 'Topic t is promoted by force', force=True)
        assert 'v is a materialized view' in report and 'has not compared' in report
        assert Side(b.kafka).produce('t', b'x')[0] == 0


def test_a_promoted_topic_warns_of_foreign_schemas(d, source):
    Side(source.kafka).create('t')
    Side(source.kafka).produce('t', orders.framed(register(source, 't-value', 'celsius'), raw.varint(21)))
    with follower(d, source, follow='t,!_schemas') as (b, link):
        register(b, 'own-value', 'cents')
        link.caught_up('t', {0: 1})
        difference(link, 'schemas:ids')
        promote(link, 't', 'Difference schemas:ids', force=True)
        assert 'another schema' in str(ask(b, 'POST /_sql', ADMIN, {'query': 'SELECT cents FROM t'}))


def test_a_client_does_not_take_a_followed_name(d, source):
    with follower(d, source) as (b, link), Side(b.kafka).wire() as c:
        link.set(follow='t')
        topics = [{'Name': 't'}, {'Name': 'own'}]
        until(
            lambda: call(c, 'Metadata', 4, Topics=topics, AllowAutoTopicCreation=True) and option(b, 'own', 'undo.ms')
        )

        links.fill(source, 't', 2)
        link.caught_up('t', {0: 2})


def test_one_cause_has_one_line_and_an_outage_has_no_lag(d, source):
    for topic in 'abc':
        run(source, f'topic create {topic} -p 1 -c flush.ms={6 if topic == "c" else 5}')

    with follower(d, source, sync='groups') as (b, link):
        difference(link, 'flush.ms:c')
        until(lambda: 'following, lag 0' in run(b, 'link status'))
        said = run(b, 'link status')
        assert said.count('difference flush.ms') == 2 and '(Likewise flush.ms:b.)' in said

        source.stop()
        link.wait(lambda s: len(s['notes']) == 2 and {r['state'] for r in s['partitions']} == {'waiting'}, 'no outage')
        until(lambda: run(b, 'link status').count(source.kafka) == 1, lambda: run(b, 'link status'))
        said = run(b, 'link status')
        assert 'waiting, lag unknown' in said and said.count('unknown') == 4 and link.status()['lag'] == 0


def test_a_reset_to_a_time(d, source):
    with Daemon(f'{d}/edge', *links.flags('hq', source.kafka, forward='t')) as b:
        link, edge = links.Link(b, 'hq'), Side(b.kafka)
        run(b, 'topic create t -p 2 -c message.timestamp.type=LogAppendTime')
        links.fill(b, 't', 2, partitions=2)
        between_ms = views.now_ms() + 50
        until(lambda: views.now_ms() > between_ms + 50)
        assert edge.produce('t', b'late') == (0, 2)
        link.caught_up('t', {0: 3, 1: 2})

        assert 'from 3 to 2' in link.command('reset', 't', timestamp=between_ms)['partitions'][0]['outcome']
        link.caught_up('t', {0: 3, 1: 2})
        assert sorted(Side(source.kafka).values('t')) == ['0', '0', '1', '1', 'late', 'late']

        said = run(b, 'link reset hq t --to 10m -y')
        assert 'from 3 to 0' in said and 'from 2 to 0' in said
        link.command('reset', 't', 400, timestamp=0, offset=0)


def test_the_last_release_goes_on_with_the_link(d, source):
    register(source, 't-value', 'cents')
    run(source, 'topic create t -p 1 -c search.order=score')
    with follower(d, source) as (b, link):
        link.reaches('following', 't')
        link.set(accept='view:*')
        with Side(b.kafka).wire() as c:
            assert links.alter(c, {'link.old.accept': 'view:*'}) != 0

    links.fill(source, 't', 2)
    start = [
        releases.built(releases.LAST),
        'start',
        '--data-dir',
        f'{d}/new',
        '--bind',
        '127.0.0.1',
        '--http-port',
        '0',
    ]
    with Daemon(f'{d}/new', *links.flags('old', source.kafka, follow='*'), command=start) as b:
        link = links.Link(b, 'old')
        link.set(paused='false')
        link.caught_up('t', {0: 2})
        assert not link.status()['warnings']


def test_commits_that_the_source_has_deleted(d, source):
    old = Side(source.kafka)
    old.create('t', 2)
    for partition in 0, 1:
        old.produce('t', b'a', b'b', partition=partition)
    for group in 'again', 'ended':
        old.commit(group, 't', 1)
    run(source, 'group reset again --topic t --to end --yes')

    with follower(d, source, sync='groups') as (b, link):
        for group in 'again', 'ended':
            group_is(link, group, 'ready')
            run(source, f'group delete {group} --yes')
        Side(b.kafka).commit('own', 't', 1)
        old.commit('again', 't', 1)

        promote(link, 't', 'commits:again', 'error')
        assert {name: x['blocks'] for name, x in differences(link).items() if name.startswith('commits:')} == {
            'commits:again': True,
            'commits:ended': False,
        }
        assert 'has deleted that commit' in group_is(link, 'again', 'waiting')

        run(b, 'group delete again --yes')
        promote(link, 't', 'commits:ended')
        assert Side(b.kafka).committed('again', 't')[0] == 1


def test_too_few_replicas_on_either_side(d):
    with contextlib.closing(Cluster(d, relayed=False)) as old:
        old.start_all()
        ctl(old.address_of(1), 'topic', 'create', 't', '-c', 'min.insync.replicas=3')
        with Daemon(
            f'{d}/new', *SMALL, *links.flags('old', old.address_of(1), follow='t', accept='min.insync.replicas:t')
        ) as b:
            link = links.Link(b, 'old')
            link.reaches('following', 't')
            old.kill(3)
            assert difference(link, 'replicas:t')['blocks']

            run(b, 'topic alter t -c min.insync.replicas=4')
            promote(link, 't', 'writes:t', 'error')
