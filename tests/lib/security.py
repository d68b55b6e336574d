"""A certificate, logins and ACLs for a secured broker."""

import hashlib
import ssl
import struct
import subprocess

from . import raw
from .messages import call
from .waiting import PATIENCE_S

AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
PASSWORD = 'secret'
SASL_HANDSHAKE, CREATE_ACLS, SASL_AUTHENTICATE = 17, 30, 36
RESOURCES = {'topic': 2, 'group': 3, 'cluster': 4, 'transactional-id': 5}
OPERATIONS = {
    'ALL': 2,
    'READ': 3,
    'WRITE': 4,
    'CREATE': 5,
    'DELETE': 6,
    'ALTER': 7,
    'DESCRIBE': 8,
    'DESCRIBE_CONFIGS': 10,
    'ALTER_CONFIGS': 11,
}


def certificate(directory):
    """chronikd's options, and a client's context."""
    key, cert = f'{directory}/key.pem', f'{directory}/cert.pem'
    subprocess.run(
        [
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'ec',
            '-pkeyopt',
            'ec_paramgen_curve:P-256',
            '-nodes',
            '-days',
            '90',
            '-subj',
            '/CN=localhost',
            '-addext',
            'subjectAltName=IP:127.0.0.1',
            '-keyout',
            key,
            '-out',
            cert,
        ],
        check=True,
        capture_output=True,
    )
    return ['--tls-cert', cert, '--tls-key', key], ssl.create_default_context(cafile=cert)


def login_requests(user, password=PASSWORD):
    """Key, version and body of each request of a login with PLAIN. Each answer begins with its error code."""
    token = f'\0{user}\0{password}'.encode()
    return (SASL_HANDSHAKE, 1, raw.string('PLAIN')), (SASL_AUTHENTICATE, 1, struct.pack('>i', len(token)) + token)


def log_in(c, user):
    """Kafka's error code."""
    handshake, authenticate = login_requests(user)
    assert c.request(*handshake)[:2] == b'\0\0'
    return struct.unpack_from('>h', c.request(*authenticate))[0]


def connect(address, user=None, tls=None):
    def greet(c):
        if tls:
            c.socket = tls.wrap_socket(c.socket, server_hostname='127.0.0.1')
        if user:
            assert log_in(c, user) == 0

    return raw.Connection(address, PATIENCE_S, greet=greet)


def set_password(c, user, password, bits=256, mark=b''):
    """Sets it for one SCRAM mechanism, and returns Kafka's error code. `mark` follows the salt."""
    salt = b'salt' * 4
    upsertion = {
        'Name': user.encode(),
        'Mechanism': bits // 256,
        'Iterations': 4096,
        'Salt': salt + mark,
        'SaltedPassword': hashlib.pbkdf2_hmac(f'sha{bits}', password.encode(), salt, 4096),
    }
    return call(c, 'AlterUserScramCredentials', 0, Deletions=[], Upsertions=[upsertion])['Results'][0]['ErrorCode']


def allow(c, user, operation, resource, *names, host='*'):
    rest = raw.string(f'User:{user}') + raw.string(host) + bytes([OPERATIONS[operation], 3])
    acls = [bytes([RESOURCES[resource]]) + raw.string(name) + rest for name in names or ['kafka-cluster']]
    assert c.request(CREATE_ACLS, 0, struct.pack('>i', len(acls)) + b''.join(acls))[8:10] == b'\0\0'
