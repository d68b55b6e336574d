"""The image in place of Kafka's: the services of products.py through `down` and `up`, and the commands that compose files run in the container.
All containers share one network, which has loopback alone."""

import contextlib
import functools
import os
import pathlib
import re

import pytest
from contained import STEPS, Container, image_root
from products import LOGS, SERVICES, kraft

from lib import until
from lib.bare import run

HEALTHY = STEPS['HEALTHCHECK'].split('"')[1]
AT_HOST = kraft(1, 'kafka:9093', 'PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093', 'PLAINTEXT://kafka:9092')


# ---- the products ----


def records(c, service, topic, count, how='--from-beginning'):
    if not count:
        return []
    return c.output_of(f"""/kafka/bin/kafka-console-consumer.sh --bootstrap-server {service.address} --command-config /tmp/client --topic {topic} \
        {how} --max-messages {count}""").split()


def check_serves(c, service):
    """Returns the topics."""
    for check in filter(None, (service.health, HEALTHY, 'wget -qO- http://127.0.0.1:6092/ready')):
        c.output_of(check)
    return set(
        c.output_of(f'kafka-topics --bootstrap-server {service.address} --command-config /tmp/client --list').split()
    )


def run_service(service, d):
    def up():
        return Container(
            d, volumes, *service.command, files={**service.files, '/tmp/client': service.client}, **service.variables
        )

    def run_job():
        if service.job:
            Container(d, {}, *service.job['command'], files=service.job['files']).ended(0)
        for topic, values in service.topics.items():
            assert topic in check_serves(c, service) and records(c, service, topic, len(values)) == values

    volumes = {path: f'{d}/volume{number}' for number, path in enumerate(service.volumes)}
    with up() as c:
        check_serves(c, service)
        run_job()
        c.output_of(
            f'kafka-topics.sh --bootstrap-server {service.address} --command-config /tmp/client --create --topic kept'
        )
        c.output_of(
            f'kafka-console-producer --bootstrap-server {service.address} --command-config /tmp/client --topic kept',
            'one\ntwo\n',
        )
        c.stop()
        c.start()
        with c:
            assert records(c, service, 'kept', 2, '--partition 0 --offset earliest') == ['one', 'two']
            c.stop()
    with up() as c:  # without a volume, Kafka would begin anew too
        assert ('kept' in check_serves(c, service)) == bool(volumes), c.log()
        assert not volumes or records(c, service, 'kept', 2) == ['one', 'two']
        run_job()


for name, service in SERVICES.items():
    globals()[f'test_{name}'] = functools.partial(run_service, service)


# ---- commands ----


def test_health_checks_tell_an_open_port_from_a_closed_one(d):
    with Container(d, {}, **AT_HOST) as c:
        for check in (
            'nc -z kafka {}',
            'nc -zv -w 2 kafka {}',
            'nc -w2 kafka {} -z',
            'timeout 9 nc -z kafka {}',
            'ash -c "nc -z kafka {}"',
            'nc -w 1 kafka {} </dev/null',
            'echo >/dev/tcp/kafka/{}',
            '/usr/bin/env bash -c "a=(kafka {}); : </dev/tcp/\\${{a[0]}}/\\${{a[1]}}"',
            'cub zk-ready kafka:{} 1',
            'ub kafka-ready 1 3 --bootstrap-servers=kafka:{}',
        ):
            until(lambda check=check: c.output_of(check.format(9092)) is not None, check)
            assert c.execute(check.format(9).replace('1 3', '1 1')).returncode == 1, check
        assert (
            'succeeded' in c.execute('nc -vz kafka 9092').stderr
            and 'Connection refused' in c.execute('nc -vz kafka 9').stderr
        )
        until(
            lambda: 'found only 1' in c.execute('cub kafka-ready -b kafka:9092 2 2').stderr,
            'cub does not count the brokers',
        )
        until(lambda: c.output_of('cat /proc/[0-9]*/stat').count(') Z ') == 0, 'orphans stay zombies')


def test_http_is_at_the_listeners_host_and_on_loopback(d):
    for variables, hosts in ({}, {'127.0.0.1', '127.0.0.2'}), ({'CHRONIK_BIND_ADDR': '127.0.0.2'}, {'127.0.0.2'}):
        with Container(d, {}, **AT_HOST, **variables) as c:
            assert set(re.findall(r'(\S+):6092 ', c.output_of('netstat -ltn'))) == hosts
            assert re.search(r'(?m)^ready kafka=127.0.0.2:9092 http=127.0.0.2:6092$', c.log()), c.log()


def test_each_tool_is_at_each_path(d):
    script = """for name in $(chronik-ctl kafka-tools); do
        for tool in $name $name.sh /bin/$name /usr/bin/$name {/opt/kafka,/opt/bitnami/kafka,/kafka}/bin/$name.sh; do $tool --version || exit; done
    done | grep -c ."""
    assert Container(d, {}, script, entrypoint=('/bin/sh', '-ec')).ended(0) == '49\n'
    assert re.fullmatch(r'\w[-\w]{21}\n', Container(d, {}, 'kafka-storage', 'random-uuid').ended(0))
    assert 'CHRONIK_SASL_USERS' in Container(d, {}, 'kafka-storage.sh', 'format', '--add-scram', 'x').ended(1)


def test_chronikds_commands_stay_its_own(d):
    commands = re.findall(r'\w+', Container(d, {}, 'no-such-command').ended(2).split('the commands are')[1])
    assert 'fsck' in commands
    assert [name for name in commands if os.path.lexists(f'{Container.image}/usr/bin/{name}')] == ['test']
    assert '127.0.0.1:' in Container(d, {}, 'test', '--', 'sh', '-c', 'echo $KAFKA_BOOTSTRAP_SERVERS').ended(0)
    Container(d, {}, 'test', '-d', '/usr').ended(0)
    Container(d, {}, 'test', '-f', '/usr').ended(1)

    assert Container(d, {}, '--version').ended(0) == Container(d, {}, 'chronik', 'version').ended(0)
    with Container(d, {LOGS: f'{d}/kafka'}, '--num-partitions', '3', CHRONIK_SASL_USERS='ann:secret') as c:
        c.output_of('chronik-ctl sql "select 1"')  # with the key in Kafka's volume


def test_start_scripts(d):
    edits = """cd /etc/confluent/docker; sed -i /ZOOKEEPER/d configure; echo "kafka-storage format -t $(kafka-storage random-uuid)" >>ensure
        echo export CHRONIK_HTTP_PORT=7000 >>bash-config; ./configure && ./ensure && exec ./run"""
    bitnami = '/opt/bitnami/scripts/kafka'
    for entrypoint, command in (
        (None, ['/etc/kafka/docker/run']),
        (['/etc/confluent/docker/run'], []),
        (['sh', '-ec'], [edits]),
        ([f'{bitnami}/entrypoint.sh'], [f'{bitnami}/run.sh']),
        (['/entrypoint.sh', '/run.sh'], []),
        (None, ['kafka-server-start', '/etc/kafka/kafka.properties']),
    ):
        with Container(d, {}, *command, entrypoint=entrypoint, **AT_HOST) as c:
            until(lambda c=c: 'Kafka Server started' in c.log(), c.log)
            c.output_of(HEALTHY)
            c.stop()


def test_a_server_properties_counts(d):
    def shown(c):
        text = c.output_of('chronikd config')
        return [re.search(rf'(?m)^{name}\t(.*)\t', text)[1] for name in ('num.partitions', 'kafka.port', 'data.dir')]

    text = f'# a comment \\\nnum.partitions = 3\r\nlisteners: PLAINTEXT://\\\n    kafka:9095\n! another\nlog.dirs={LOGS}/mine'
    place = f'{LOGS}/mine/__cluster_metadata-9092/chronik'
    for number, (path, command, partitions) in enumerate(
        (
            ('/mnt/shared/config/server.properties', (), '2'),
            ('/bitnami/kafka/config/server.properties', (), '3'),
            ('/etc/kafka/kafka.properties', ('/etc/confluent/docker/launch',), '3'),
            ('/mine', ('/opt/kafka/bin/kafka-server-start.sh', '/mine', '--override', 'num.partitions=4'), '4'),
        )
    ):
        for _ in 'new', 'again':
            with Container(d, {LOGS: f'{d}/{number}'}, *command, files={path: text}, KAFKA_CFG_NUM_PARTITIONS='2') as c:
                assert shown(c) == [partitions, '9095', place], c.log()
                c.output_of(HEALTHY)
    assert '/missing does not exist' in Container(d, {}, 'kafka-server-start', '/missing').ended(1)

    volumes, files = {LOGS: f'{d}/earlier'}, {'/mnt/shared/config/server.properties': 'num.partitions=3'}
    for given in {}, dict.fromkeys(files, 'num.partitions=many'):
        with Container(d, volumes, files=given):
            pass
    with Container(d, volumes, files=files) as c:
        assert shown(c)[0] == '1', c.log()
        c.output_of(('touch', re.search(r'create the file (\S+)', c.log())[1]))
    with Container(d, volumes, files=files) as c:
        assert shown(c)[0] == '3', c.log()


PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
LOGINS = """listeners=SASL_PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=PLAIN
process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\ncontroller.listener.names=CONTROLLER\n"""
SECURED = f"""{LOGINS}listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN} user_bob="b";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nnum.partitions=3\n"""
JAAS = f'KafkaServer {{ {PLAIN} user_bob="b"; }};'
BITNAMI = '/bitnami/kafka/config'


def creates(c, user, password):
    """Returns what kafka-topics prints."""
    client = f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} username="{user}" password="{password}";'
    c.output_of('cat >/data/client', client)
    done = c.execute(
        f'kafka-topics --bootstrap-server localhost:9092 --command-config /data/client --create --topic {user}'
    )
    return done.stdout + done.stderr


def test_a_secured_file_holds_or_stops_the_start(d):
    wider = {'KAFKA_CFG_ALLOW_EVERYONE_IF_NO_ACL_FOUND': 'true', 'KAFKA_SUPER_USERS': 'User:bob'}
    ran = {LOGS: f'{d}/ran'}
    with Container(d, ran):
        pass
    for volumes, path, command, variables in (
        ({}, '/etc/kafka/docker/server.properties', (), {}),
        ({}, f'{BITNAMI}/server.properties', (), wider),
        ({}, f'{BITNAMI}/kraft/server.properties', ('--num-partitions', '2'), {}),
        ({}, '/mine', ('kafka-server-start.sh', '/mine'), wider),
        (ran, '/mnt/shared/config/server.properties', (), {}),
        (ran, f'{BITNAMI}/server.properties', (), wider),
    ):
        with Container(d, volumes, *command, files={path: SECURED}, **variables) as c:
            assert 'uthorization failed' in (said := creates(c, 'bob', 'b')), (path, said, c.log())
            assert all(name in c.log() for name in variables), c.log()
            assert ('KAFKA_NUM_PARTITIONS' in c.output_of('cat /proc/1/environ')) == (not volumes)
    run('install', '-d', '-m', '700', '-o', '1001', f'{d}/closed')
    for volumes in {}, ran:
        assert 'enter its folders' in Container(d, {**volumes, BITNAMI: f'{d}/closed'}).ended(1)


def test_commands_find_a_node_that_a_file_has_placed(d):
    volumes, files = (
        {LOGS: f'{d}/kafka'},
        {'/opt/kafka/config/kraft/server.properties': f'log.dirs={LOGS}/mine\nhttp.port=7000'},
    )
    assert f'{LOGS}/mine/' in Container(d, volumes, 'config', files=files).ended(0) and not os.listdir(volumes[LOGS])
    with Container(d, volumes, '/__cacert_entrypoint.sh', 'start', files=files, CHRONIK_SASL_USERS='ann:secret') as c:
        assert c.data_dir().startswith(f'{LOGS}/mine/') and ':7000' in c.log(), c.log()
        c.output_of('chronikd sql "select 1"')
        assert (
            c.output_of(('pgrep', '-f', 'kafka.Kafka')) == '1\n' and c.execute(('pgrep', 'zookeeper')).returncode == 1
        )
        assert c.output_of('id -u appuser') == '1000\n'


def test_an_address_without_a_host_and_an_issuer_without_keys(d):
    with Container(d, {}, CHRONIK_ADVERTISED_ADDR='localhost') as c:
        c.output_of('echo one | kafka-console-producer --broker-list :9092 --topic t')
        assert c.output_of('kafka-topics --bootstrap-server :9,:9092 --list') == 't\n'
        assert (
            c.output_of(
                'kafka-console-consumer --bootstrap-server :9092 --topic t --partition 0 --offset 0 --max-messages 1'
            )
            == 'one\n'
        )
    said = Container(
        d,
        {},
        KAFKA_LISTENERS='SASL_PLAINTEXT://:9092',
        KAFKA_SASL_OAUTHBEARER_EXPECTED_ISSUER='kafka',
        KAFKA_SASL_OAUTHBEARER_EXPECTED_AUDIENCE='users',
    ).ended(2)
    assert 'ISSUER is set, but no keys for tokens are' in said, said


def test_bitnamis_users_and_files_for_clients(d):
    variables = {
        'KAFKA_CFG_LISTENERS': 'SASL_PLAINTEXT://:9092',
        'KAFKA_CFG_ADVERTISED_LISTENERS': 'SASL_PLAINTEXT://localhost:9092',
        'KAFKA_CLIENT_USERS': 'ann,cy',
        'KAFKA_CLIENT_PASSWORDS': 'a,c',
    }
    ran, new, config = {LOGS: f'{d}/ran'}, {LOGS: f'{d}/new'}, '/opt/bitnami/kafka/config'
    with Container(d, ran, **variables) as c:
        c.output_of(
            f'kafka-console-producer.sh --bootstrap-server localhost:9092 --topic t --producer.config {config}/producer.properties',
            'one\n',
        )
        assert (
            c.output_of(f"""kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic t --consumer.config {config}/consumer.properties \
            --from-beginning --max-messages 1""").split()[-1]
            == 'one'
        )
    for volumes, admitted, refused in (ran, 'ann', 'bob'), (new, 'bob', 'ann'), (new, 'bob', 'ann'):
        with Container(d, volumes, files={f'{BITNAMI}/kafka_jaas.conf': JAAS}, **variables) as c:
            assert re.search('Created|already exists', said := creates(c, admitted, admitted[0])), (said, c.log())
            assert 'uthentication' in (said := creates(c, refused, refused[0])), (said, c.log())


def test_apaches_mounted_files_appear_in_its_folder(d):
    files = {'/mnt/shared/config/server.properties': LOGINS, '/mnt/shared/config/jaas.conf': JAAS}
    with Container(d, {}, files=files, KAFKA_OPTS='-Djava.security.auth.login.config=/opt/kafka/config/jaas.conf') as c:
        assert 'Created' in creates(c, 'bob', 'b'), c.log()


def test_a_file_with_bare_crs_and_escaped_colons(d):
    text = '# a comment\n' + SECURED.replace('://', '\\://')
    with Container(
        d, {}, files={'/mnt/shared/config/server.properties': text.replace('\n', '\r')}, KAFKA_SUPER_USERS='User:bob'
    ) as c:
        assert 'Created' in creates(c, 'bob', 'b') and 'Created' not in creates(c, 'bob', 'wrong'), c.log()


def test_the_tools_ignore_a_listeners_name_before_an_address(d):
    with Container(d, {}, **AT_HOST) as c:
        c.output_of('kafka-console-producer --bootstrap-server INTERNAL://kafka:9092 --topic t', 'one\n')
        assert (
            c.output_of(
                'kafka-console-consumer --bootstrap-server SSL://kafka:9092 --topic t --from-beginning --max-messages 1'
            )
            == 'one\n'
        )


def test_a_volume_that_bitnamis_image_has_made(d):
    run('install', '-d', '-m', '775', f'{d}/bitnami', f'{d}/bitnami/data')
    pathlib.Path(d, 'bitnami/data/meta.properties').touch()
    run('chown', '1001:0', f'{d}/bitnami/data/meta.properties')
    with Container(d, {'/bitnami/kafka': f'{d}/bitnami'}) as c:
        assert c.data_dir().startswith('/bitnami/kafka/data/') and set(c.output_of('id -G').split()) == {'0', '1000'}


@contextlib.contextmanager
def installed():
    image_root()
    yield os.environ


pytestmark = pytest.mark.isolated(flags=['--net'], outside=installed)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    Container.image, Container.defaults = image_root(), {'CHRONIK_SHARDS': '1'}
    run('busybox', 'ip', 'link', 'set', 'lo', 'up')
