"""Logins and keys as people have them for Kafka: stores that keytool has made, JAAS files, and SCRAM for a user of the options."""

import contextlib
import hashlib
import os
import shutil
import ssl
import subprocess
import tempfile
from pathlib import Path

import pytest

from lib import Daemon, clean_env, raw, run, security
from lib.ctl import CTL, ctl
from lib.messages import call
from lib.secured import ask, basic, connect, metric, until

if not shutil.which('openssl') or not shutil.which('keytool'):
    pytest.skip('openssl or keytool is missing', allow_module_level=True)
keys = tempfile.TemporaryDirectory(prefix='chronik-keys-')
K = Path(keys.name)
STORE, KEY = 'store-password-of-more-than-32-letters', 'hunter2'
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
UNACCEPTABLE_CREDENTIAL = 93
QUICK = ['--connection-failed-authentication-delay-ms', '1', '--tls-reload-ms', '50']


def openssl(line):
    subprocess.run(['openssl', *line.split()], cwd=K, check=True, capture_output=True)


def keytool(line):
    r = subprocess.run(
        ['keytool', '-J-XX:TieredStopAtLevel=1', '-J-XX:+UseSerialGC', '-noprompt', *line.split()],
        cwd=K,
        capture_output=True,
        text=True,
        check=False,
    )
    assert r.returncode == 0, r.stdout + r.stderr


def make_stores():
    """root signs team and other; team signs broker and member."""
    for name, issuer in ('root', None), ('team', 'root'), ('other', 'root'), ('broker', 'team'), ('member', 'team'):
        kind = 'rsa:2048' if name == 'broker' else 'ec -pkeyopt ec_paramgen_curve:P-256'
        openssl(
            f'req -x509 -newkey {kind} -nodes -days 90 -subj /CN={name} -keyout {name}.key -out {name}.crt '
            f'-addext basicConstraints=critical,CA:{str(name in ("root", "team")).upper()} -addext subjectAltName=IP:127.0.0.1 '
            + (f'-CA {issuer}.crt -CAkey {issuer}.key' if issuer else '')
        )
        chain = [f'{name}.key', f'{name}.crt'] + ['team.crt'] * (issuer == 'team') + ['root.crt'] * bool(issuer)
        (K / f'{name}.pem').write_text(''.join((K / part).read_text() for part in chain))
        openssl(f'pkcs12 -export -in {name}.pem -name {name} -passout pass:{STORE} -out {name}.p12')
    copy = f'-importkeystore -srcstorepass {STORE} -deststorepass {STORE}'
    keytool(
        f'{copy} -srckeystore broker.p12 -srcalias broker -destkeystore keys.jks -deststoretype JKS -destkeypass {KEY}'
    )
    keytool(f'{copy} -srckeystore member.p12 -destkeystore member.jks -deststoretype JKS')
    keytool(f'-importcert -alias authority -file root.crt -keystore trust.jks -storetype JKS -storepass {STORE}')
    keytool(
        f'-genkeypair -keyalg DSA -keysize 1024 -alias dsa -dname CN=dsa -keystore dsa.jks -storetype JKS -storepass {STORE} -keypass {KEY}'
    )
    shutil.copy(K / 'keys.jks', K / 'many.jks')
    keytool(f'{copy} -srckeystore other.p12 -destkeystore many.jks')
    keytool(f'{copy} -srckeystore dsa.jks -srcalias dsa -srckeypass {KEY} -destkeystore many.jks')
    keytool(f'{copy} -srckeystore member.p12 -destkeystore new.p12 -deststoretype PKCS12')
    keytool(f'{copy} -srckeystore broker.p12 -destkeystore old.p12 -deststoretype PKCS12 -J-Dkeystore.pkcs12.legacy')
    keytool(
        f'-importcert -alias authority -file team.crt -keystore trust.p12 -storetype PKCS12 -storepass {STORE} -J-Dkeystore.pkcs12.legacy'
    )
    openssl(f'pkcs12 -export -in other.pem -keypbe camellia-128-cbc -passout pass:{STORE} -out rare.p12')
    openssl(f'pkcs12 -export -in member.pem -certpbe camellia-128-cbc -passout pass:{STORE} -out rare-chain.p12')
    openssl(f'pkcs12 -export -nokeys -in root.crt -passout pass:{STORE} -out unmarked.p12')
    (K / 'alone.pem').write_text((K / 'member.key').read_text() + (K / 'member.crt').read_text())
    shutil.copy(K / 'new.p12', K / 'imported.p12')
    keytool(f'-importcert -alias authority -file team.crt -keystore imported.p12 -storepass {STORE}')


def served(address, shows=None):
    """The name in the broker's certificate, whose chain must lead to the root. None: the client is refused."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(K / 'root.crt')
    if shows:
        tls.load_cert_chain(K / f'{shows}.pem')
    with contextlib.suppress(OSError, EOFError), contextlib.closing(security.connect(address, tls=tls)) as c:
        c.request(raw.API_VERSIONS, 0, b'')
        return c.socket.getpeercert()['subject'][0][0][1]
    return None


def plain(address, user, password):
    with contextlib.closing(raw.Connection(address)) as c:
        return all(c.request(*request)[:2] == b'\0\0' for request in security.login_requests(user, password))


def scram(address, bits, user, password):
    login = [f'-Xsasl.mechanism=SCRAM-SHA-{bits}', f'-Xsasl.username={user}', f'-Xsasl.password={password}']
    r = subprocess.run(
        [CTL, 'topic', 'list', '-b', address, *login],
        capture_output=True,
        text=True,
        timeout=60,
        env=clean_env(),
        check=False,
    )
    assert r.returncode == 0 or 'password' in r.stderr, r.stderr
    return r.returncode == 0


def stores(keystore, truststore=None, password=STORE, key=KEY):
    trust = (
        [
            '--ssl-client-auth=required',
            f'--ssl-truststore-location={K / truststore}',
            f'--ssl-truststore-password={STORE}',
        ]
        if truststore
        else []
    )
    return [
        f'--ssl-keystore-location={K / keystore}',
        f'--ssl-keystore-password={password}',
        f'--ssl-key-password={key}',
        *trust,
        *QUICK,
    ]


def image(**variables):
    return {
        **{k: v for k, v in clean_env().items() if not k.startswith('KAFKA_')},
        'CHRONIK_KAFKA_ENVIRONMENT': 'true',
        **variables,
    }


def refusal(d, *options, env=None):
    r = run('start', '-d', f'{d}/data', '--bind', '127.0.0.1', '--http-port', '0', *options, env=env, timeout=60)
    assert r.returncode > 0 and KEY not in r.stderr and STORE not in r.stderr, r.stderr
    return r.stderr


def test_a_keystore_is_read_by_its_content_and_renewed(d):
    for provider in 'openssl', 'mbedtls':
        shutil.copy(K / 'keys.jks', f'{d}/store')
        with Daemon(f'{d}/data', *stores(f'{d}/store'), f'--tls-provider={provider}', '--ssl-keystore-type=JKS') as b:
            assert served(b.kafka) == 'broker'
            for store, name in (
                ('new.p12', 'member'),
                ('old.p12', 'broker'),
                ('rare.p12', 'other'),
                ('member.jks', 'member'),
                ('other.pem', 'other'),
            ):
                os.replace(shutil.copy(K / store, f'{d}/next'), f'{d}/store')
                until(lambda: served(b.kafka) == name)
            Path(d, 'store').write_bytes((K / 'keys.jks').read_bytes()[:-1])
            until(lambda: b.says('damaged JKS'))
            assert served(b.kafka) == 'other'


def test_of_several_keys_a_usable_one_is_served(d):
    """Without its own password, the broker's key does not open. The DSA key never counts."""
    for key, names in (KEY, {'broker', 'other'}), ('', {'other'}):
        with Daemon(d, *stores('many.jks', key=key)) as b:
            assert served(b.kafka) in names


def admitted(b):
    return {name for name in ('member', 'other', 'broker', None) if served(b.kafka, name)}


@pytest.mark.parametrize('provider', ['openssl', 'mbedtls'])
def test_whom_a_truststore_admits(d, provider):
    """A key's own certificate is trusted. Its chain counts only on request, and never in JKS."""
    everybody, lax = {'member', 'other', 'broker'}, ['--ssl-truststore-strict=false']
    for store, options, expected in (
        ('trust.jks', [], everybody),
        ('unmarked.p12', [], everybody),
        ('trust.p12', [], {'member', 'broker'}),
        ('member.jks', [], {'member'}),
        ('new.p12', [], {'member'}),
        ('member.p12', [], {'member'}),
        ('alone.pem', [], {'member'}),
        ('imported.p12', [], {'member', 'broker'}),
        ('member.jks', lax, {'member'}),
        ('member.p12', lax, everybody),
        ('member.pem', lax, everybody),
        ('rare-chain.p12', lax, everybody),
    ):
        with Daemon(d, *stores('keys.jks', store), f'--tls-provider={provider}', *options) as b:
            assert admitted(b) == expected, (store, options)


def test_a_chain_without_marks_is_refused_as_truststore(d):
    """PEM has no marks, and OpenSSL drops those of a file that only it can read."""
    as_text = [*stores('keys.jks'), f'--ssl-truststore-certificates={(K / "member.pem").read_text()}']
    for options in stores('keys.jks', 'member.pem'), stores('keys.jks', 'rare-chain.p12'), as_text:
        assert 'into a file without a key' in refusal(d, '--kafka-port=0', *options)

    shutil.copy(K / 'team.crt', f'{d}/trusted')
    with Daemon(f'{d}/data', *stores('keys.jks', f'{d}/trusted')) as b:
        os.replace(shutil.copy(K / 'member.pem', f'{d}/next'), f'{d}/trusted')
        until(lambda: b.says('into a file without a key'))
        assert admitted(b) == {'member', 'broker'}


def test_the_commands_trust_no_chain_of_a_key(d):
    with Daemon(f'{d}/data', *stores('keys.jks')) as b:
        node = ['-d', f'{d}/data', '--bind=127.0.0.1', f'--http-port={b.addresses["http"].split(":")[1]}']
        for store, code, words in (
            ('broker.p12', 0, ''),
            ('imported.p12', 0, ''),
            ('member.p12', 1, 'certificate'),
            ('member.jks', 1, 'certificate'),
            ('member.pem', 2, 'without a key'),
        ):
            trust = [f'ssl.truststore.location={K / store}', f'ssl.truststore.password={STORE}']
            ctl(b.kafka, 'topic', 'list', *(f'-X{line}' for line in trust), code=code, words=[words])

            flags = [f'--ssl-truststore-location={K / store}', f'--ssl-truststore-password={STORE}']
            r = run('cluster', 'status', *node, *flags)
            assert bool(r.returncode) == bool(code) and words in r.stderr, (store, r.stderr)

        assert run('cluster', 'status', *node, *flags, '--ssl-truststore-strict=no').returncode == 0


def test_a_store_that_cannot_be_opened_stops_the_start(d):
    whole = (K / 'trust.jks').read_bytes()
    Path(d, 'changed.jks').write_bytes(whole.replace(b'authority', b'Authority'))
    for options, words in (
        (stores('keys.jks', password='wrong'), 'ssl.keystore.password'),
        (stores('old.p12', password='wrong'), 'ssl.keystore.password'),
        (stores('keys.jks', key='wrong'), 'ssl.key.password'),
        (stores('keys.jks', key=''), 'ssl.key.password'),
        (stores('keys.jks', f'{d}/changed.jks'), 'ssl.truststore.password'),
        (stores('dsa.jks'), 'DSA'),
        (stores('trust.jks'), 'no private key'),
    ):
        assert words in refusal(d, '--kafka-port=0', *options), options


def test_the_commands_read_the_stores(d):
    with Daemon(f'{d}/data', *stores('keys.jks', 'trust.jks')) as b:
        for keystore, truststore, password, code in (
            ('keys.jks', 'trust.jks', '', 0),
            ('old.p12', 'trust.p12', STORE, 0),
            ('rare.p12', 'unmarked.p12', STORE, 0),
            ('new.p12', 'trust.jks', 'wrong', 2),
        ):
            Path(d, 'client').write_text(
                f'security.protocol=SSL\nssl.keystore.type=JKS\nssl.keystore.location={K / keystore}\nssl.keystore.password={STORE}\n'
                f'ssl.key.password={KEY}\nssl.truststore.type=JKS\nssl.truststore.location={K / truststore}\n'
                f'ssl.truststore.password={password}\n'
            )
            ctl(
                b.kafka,
                'topic',
                'list',
                '--command-config',
                f'{d}/client',
                code=code,
                words=['ssl.truststore.password'] if code else [],
            )
        key = Path(d, 'data', 'admin.key').read_text().strip()
    with Daemon(f'{d}/data', *stores('keys.jks')) as b:
        for password, code in (STORE, 0), ('wrong', 1):
            r = run(
                'cluster',
                'status',
                '--bind=127.0.0.1',
                f'--http-port={b.addresses["http"].split(":")[1]}',
                f'--admin-api-key={key}',
                f'--ssl-truststore-location={K}/trust.jks',
                f'--ssl-truststore-password={password}',
            )
            assert bool(r.returncode) == bool(code) == ('ssl.truststore.password' in r.stderr), r.stderr


def test_bitnamis_directory(d):
    Path(d, 'password').write_text(STORE + '\n')
    for form, files in (
        ('JKS', {'keystore.jks': 'member.jks', 'truststore.jks': 'trust.jks'}),
        ('PEM', {'keystore.pem': 'other.crt', 'keystore.key': 'other.key', 'truststore.pem': 'root.crt'}),
    ):
        os.makedirs(f'{d}/certs', exist_ok=True)
        for name, source in files.items():
            shutil.copy(K / source, f'{d}/certs/kafka.{name}')
        env = image(
            KAFKA_MOUNTED_CONF_DIR=d,
            KAFKA_CFG_LISTENERS='SSL://:0',
            KAFKA_TLS_TYPE=form,
            KAFKA_CERTIFICATE_PASSWORD_FILE=f'{d}/password',
        )
        with Daemon(f'{d}/data', '--kafka-protocol=SSL', env=env) as b:
            assert (served(b.kafka, 'member'), served(b.kafka)) == ('member' if form == 'JKS' else 'other', None)


def upsert(c, user, password):
    salt = os.urandom(20)
    change = {
        'Name': user.encode(),
        'Mechanism': 1,
        'Iterations': 4096,
        'Salt': salt,
        'SaltedPassword': hashlib.pbkdf2_hmac('sha256', password.encode(), salt, 4096),
    }
    return call(c, 'AlterUserScramCredentials', 0, Deletions=[], Upsertions=[change])['Results'][0]['ErrorCode']


def test_a_jaas_file_admits_its_users_alone(d):
    text = f'// users\r\nKafkaServer {{\r\n  {PLAIN}\r\n  username="admin" password="own"\r\n  user_alice="secret";\r\n}};\r\n'
    env = image(
        KAFKA_LISTENERS='SASL_PLAINTEXT://:0', KAFKA_OPTS=f'-Xss1m -Djava.security.auth.login.config={d}/jaas.conf'
    )
    assert 'jaas.conf' in refusal(d, env=env)
    Path(d, 'jaas.conf').write_text(text, encoding='utf-16')
    with Daemon(f'{d}/data', '--kafka-protocol=SASL_PLAINTEXT', *QUICK, env=env) as b:
        assert upsert(connect(b, 'alice'), 'bob', 'stored') == 0 and scram(b.kafka, 256, 'bob', 'stored')
        assert not any(plain(b.kafka, *login) for login in (('alice', 'other'), ('admin', 'own'), ('bob', 'stored')))
        assert not scram(b.kafka, 256, 'alice', 'secret') and ask(b, 'GET /metrics').status == 401
    Path(d, 'jaas.conf').write_text(
        'KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required; };'
    )
    with Daemon(f'{d}/data', '--kafka-protocol=SASL_PLAINTEXT', *QUICK, env=env) as b:
        assert scram(b.kafka, 256, 'bob', 'stored') and not plain(b.kafka, 'bob', 'stored')


def test_scram_for_a_user_of_the_options(d):
    with Daemon(d, '--sasl-users=alice:secret', *QUICK) as b:
        assert upsert(connect(b, 'alice'), 'bob', 'leaked') == 0
    with Daemon(d, '--sasl-users=alice:secret,bob:secret', *QUICK) as b:
        assert not scram(b.kafka, 256, 'bob', 'leaked') and metric(b, 'chronik_passwords_hidden', basic('alice')) == 1
        assert upsert(connect(b, 'alice'), 'bob', 'second') == UNACCEPTABLE_CREDENTIAL
        assert upsert(connect(b, 'alice'), 'bob', 'secret') == 0
        assert metric(b, 'chronik_passwords_hidden', basic('alice')) == 0
        assert scram(b.kafka, 256, 'bob', 'secret') and not scram(b.kafka, 256, 'bob', 'second')
    with Daemon(d, '--sasl-users=alice:secret', *QUICK) as b:
        assert not any(plain(b.kafka, 'bob', password) for password in ('leaked', 'second', 'secret'))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    make_stores()
