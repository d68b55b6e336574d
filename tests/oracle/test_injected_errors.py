"""Kafka's classes, of 4.4 and of 3.9, decode the injected error response of every API and version, and find the error in it."""

import json
import subprocess

from lib import ROOT, messages, raw
from lib.bare import installed, jars
from lib.faults import controlled

ERROR, CODE = 'NOT_ENOUGH_REPLICAS', 19
POM = f'{ROOT}/tests/oracle/pom.xml'
GIVEN = {'Acks': -1, 'ReplicaId': -1, 'SessionId': 0, 'SessionEpoch': -1, 'IsolationLevel': 0, 'ResourceType': 2}


def sample(field, version, topic_ids, index=0):
    """Each array has two elements, with the names t0 and t1 or the numbers 0 and 1."""
    if field.name in GIVEN:
        return GIVEN[field.name]
    if field.array:
        return [sample(field.item(), version, topic_ids, i) for i in range(2)]
    if field.members:
        return {f.name: sample(f, version, topic_ids, index) for f in field.fields(version)}
    values = {'string': f't{index}', 'uuid': topic_ids[index], 'bytes': b'x', 'records': raw.batch([b'x'])}
    return values.get(field.type, index)


def exchanges(broker):
    """(API, version) → its line for InjectedErrors.java, and the decoded response."""
    broker.create('t0', 2), broker.create('t1', 2)
    c, found = broker.connect(), {}
    topics = messages.call(c, 'Metadata', 12, Topics=[{'Name': 't0'}, {'Name': 't1'}])['Topics']
    topic_ids = [t['TopicId'] for t in sorted(topics, key=lambda t: t['Name'])]
    names = {key: name.removesuffix('Request') for name, (key, _, _) in messages.schemas().items() if 'Request' in name}

    for offered in messages.call(c, 'ApiVersions', 0)['ApiKeys']:
        api, versions = names[offered['ApiKey']], range(offered['MinVersion'], offered['MaxVersion'] + 1)
        broker.control('fault', api=api, error=ERROR, count=len(versions))

        for version in versions:
            key, flexible, write, read = messages.codec(api, version)
            body = b'\0' * flexible + write(sample(messages.schemas()[api + 'Request'][2], version, topic_ids))
            response = c.request(key, version, body)
            line = f'{key} {version} {raw.frame(key, version, body)[4:].hex()} 00000001{response.hex()}'
            found[api, version] = line, read(response, int(flexible and api != 'ApiVersions'))[0]
    return found


def decoded_by(class_path, lines):
    command = 'java', '-cp', class_path, f'{ROOT}/tests/oracle/InjectedErrors.java'
    return map(json.loads, subprocess.check_output(command, input='\n'.join(lines), text=True).splitlines())


def check_names(value, place):
    """The elements of a list answer those of the request, so each has its own name or index."""
    for name, elements in value.items():
        if not isinstance(elements, list) or not elements or not isinstance(elements[0], dict):
            continue
        identities = [tuple(str(v) for v in e.values() if not isinstance(v, list)) for e in elements]
        is_anonymous = set(elements[0]) <= {'ErrorCode', 'ErrorMessage', 'MatchingAcls', 'Entity'}
        assert is_anonymous or 'LogDir' in elements[0] or len(set(identities)) == 2, (place, name, elements)
        for element in elements:
            check_names(element, place)


def test_kafkas_classes_find_the_injected_error(d):
    with controlled(d) as broker:
        found = exchanges(broker)
        assert all(rule['fired'] == rule['count'] for rule in broker.control('faults')['faults'])

    older = installed(
        'jars-oracle-3.9.1',
        lambda to: (
            *('mvn', '-B', '-q', '-f', POM, '-Dkafka.version=3.9.1'),
            *('dependency:copy-dependencies', f'-DoutputDirectory={to}'),
        ),
    )
    lines = [line for line, _ in found.values()]
    results = zip(found, decoded_by(jars(POM), lines), decoded_by(f'{older}/*', lines), strict=True)

    wrong = []
    for place, *by_release in results:
        check_names(found[place][1], place)
        known = [result for result in by_release if result != 'unknown']
        if not known or any(result != [CODE] for result in known):
            wrong.append((place, by_release))
    assert wrong == [] and len(found) > 250
