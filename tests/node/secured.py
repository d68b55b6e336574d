"""What the tests and benchmarks of a secured chronikd share: a certificate, logins, ACLs, and requests over HTTP."""
import base64, collections, ctypes, http.client, json, os, ssl, struct, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '../crash'))
import raw

PATIENCE_S = 60 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
USERS = ['--sasl-users', 'alice:secret,bob:secret', '--connection-failed-authentication-delay-ms', '1']
RIGHTS = [*USERS, '--super-users', 'User:alice', '--authorizer-class-name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']
RESOURCES = {'topic': 2, 'group': 3, 'cluster': 4}
OPERATIONS = {'READ': 3, 'WRITE': 4, 'CREATE': 5, 'DELETE': 6, 'ALTER': 7, 'DESCRIBE': 8, 'DESCRIBE_CONFIGS': 10, 'ALTER_CONFIGS': 11}
Answer = collections.namedtuple('Answer', 'status body headers')


def certificate(directory):
    """chronikd's options, and a client's context."""
    key, cert = f'{directory}/key.pem', f'{directory}/cert.pem'
    subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '90', '-subj', '/CN=localhost',
                    '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert], check=True, capture_output=True)
    return ['--tls-cert', cert, '--tls-key', key], ssl.create_default_context(cafile=cert)


def connect(broker, user=None, tls=None):
    c = raw.Connection(broker.kafka, PATIENCE_S)
    if tls: c.socket = tls.wrap_socket(c.socket, server_hostname='127.0.0.1')
    if user: assert log_in(c, user) == 0
    return c


def log_in(c, user):
    """Kafka's error code."""
    token = f'\0{user}\0secret'.encode()
    assert c.request(17, 1, raw.string('PLAIN'))[:2] == b'\0\0'
    return struct.unpack_from('>h', c.request(36, 1, struct.pack('>i', len(token)) + token))[0]


def allow(c, user, operation, resource, *names, host='*'):
    rest = raw.string(f'User:{user}') + raw.string(host) + bytes([OPERATIONS[operation], 3])
    acls = [bytes([RESOURCES[resource]]) + raw.string(name) + rest for name in names or ['kafka-cluster']]
    assert c.request(30, 0, struct.pack('>i', len(acls)) + b''.join(acls))[8:10] == b'\0\0'


def basic(user, password='secret'):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()}


def ask(broker, request, headers=None, body=None, tls=None, source=None):
    """request: 'GET /path'. JSON is encoded and decoded."""
    how = {'timeout': PATIENCE_S, 'source_address': source and (source, 0)}
    c = http.client.HTTPSConnection(broker.addresses['http'], context=tls, **how) if tls else http.client.HTTPConnection(broker.addresses['http'], **how)
    try:
        c.request(*request.split(), json.dumps(body) if isinstance(body, dict) else body, headers or {})
        r = c.getresponse()
        data = r.read()
        return Answer(r.status, json.loads(data) if r.headers['Content-Type'] == 'application/json' else data, r.headers)
    finally:
        c.close()


def metric(broker, name, headers=None):
    lines = ask(broker, 'GET /metrics', headers).body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


def cpu_s(broker):
    """Of all its threads."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(broker.process.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def until(condition):
    end = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < end, 'it has not happened'
        time.sleep(0.01)
    return value
