"""Kafka's protocol. Requests go to the leader or coordinator, and connections stay open across steps."""

import time
import uuid

from brokers import TRANSACTION_MS
from reference import KEYS
from verdicts import Refused, Unknown

from lib import messages, raw, security
from lib.queues import ACCEPT
from lib.waiting import NotYet, check_settled

from . import batches

TRANSACTIONAL_ID = 'x/../y a+b'
GROUP, TRANSACTION = 0, 1
TOPIC = security.RESOURCES['topic']
GROUP_CONFIG = 32
OWN_SOURCES = 1, 8  # of a topic's and a group's options
DENY, ALLOW = 2, 3
TRANSACTIONAL_ID_NOT_FOUND = 105
RETRIABLE = {5, 6, 14, 15, 16, 19, 41, 51, 56, 74, 75, 78, 88}
TIMED_OUT = {7, 20}
TIMEOUT_MS = 30000
IDLE_S = 540  # as in Java's client: the broker closes a connection after ten minutes


class Closed(Unknown):
    """The broker has closed the connection, at some time since its last request."""

    def __init__(self, since, *details):
        super().__init__(*details)
        self.since = since


def errors(response):
    """The error codes at all levels."""
    for name, value in response.items():
        if name.endswith('ErrorCode') and value:
            yield value
        elif isinstance(value, list):
            yield from (code for item in value if isinstance(item, dict) for code in errors(item))


def one(topic, partition, **fields):
    return [{'Name': topic, 'Partitions': [{'PartitionIndex': partition, **fields}]}]


def pairs(config):
    return [{'Name': name, 'Value': value} for name, value in config.items()]


class Kafka:
    transactional_id = TRANSACTIONAL_ID
    client_id = 'raw'

    def __init__(self, brokers, node, user):
        self.brokers, self.node, self.user = brokers, node, user if brokers.users else None
        self.connections, self.used = {}, {}  # by process

    def connect(self, node):
        return security.connect(self.brokers.address_of(node), self.user)

    def call(self, api, version, node=None, **request):
        node = node or self.node
        process = self.brokers.processes.get(node)
        check_settled(process, f'{api} is for node {node}, which is down')

        now = time.monotonic()
        if process in self.connections and now - self.used[process] > IDLE_S:
            self.connections.pop(process).close()
        since = self.used[process] if process in self.connections else now
        self.used[process] = now

        try:
            if process not in self.connections:
                self.connections[process] = self.connect(node)
            self.connections[process].client_id = raw.LISTS_ALL if api == 'Metadata' else self.client_id
            response = messages.call(self.connections[process], api, version, **request)
        except OSError as e:
            self.connections.pop(process, None)
            raise (Closed(since, api, e) if isinstance(e, ConnectionError) else Unknown(api, e)) from None

        for code in errors(response):
            if code in RETRIABLE:
                raise NotYet(api, response)
            raise (Unknown if code in TIMED_OUT else Refused)(code, api, response)
        return response

    def topics(self, *names):
        """name → (id, the leader of each partition)"""
        asked = [{'Name': name} for name in names] or None
        topics = self.call('Metadata', 12, Topics=asked, AllowAutoTopicCreation=False)['Topics']
        return {t['Name'].decode(): (t['TopicId'], [p['LeaderId'] for p in t['Partitions']]) for t in topics}

    def epochs(self):
        topics = self.call('Metadata', 12, Topics=None)['Topics']
        return {(t['TopicId'], p['PartitionIndex']): p['LeaderEpoch'] for t in topics for p in t['Partitions']}

    def leaders(self, topic):
        return self.topics(topic)[topic][1]

    def coordinator(self, key, kind=GROUP):
        return self.call('FindCoordinator', 2, Key=key, KeyType=kind)['NodeId']

    # Topics

    def create(self, topic, partitions, config, dry_run=False):
        new = {'Name': topic, 'NumPartitions': partitions, 'ReplicationFactor': -1, 'Configs': pairs(config)}
        self.call('CreateTopics', 4, Topics=[new], timeoutMs=TIMEOUT_MS, validateOnly=dry_run)

    def grow(self, topic, partitions, dry_run=False):
        topics = [{'Name': topic, 'Count': partitions, 'Assignments': None}]
        self.call('CreatePartitions', 3, Topics=topics, TimeoutMs=TIMEOUT_MS, ValidateOnly=dry_run)

    def configure(self, topic, config, kind=TOPIC):
        """None deletes an option."""
        changes = [pair | {'ConfigOperation': int(pair['Value'] is None)} for pair in pairs(config)]
        resource = {'ResourceType': kind, 'ResourceName': topic, 'Configs': changes}
        self.call('IncrementalAlterConfigs', 1, Resources=[resource])

    def configs(self, topics, names):
        """Those of the named options that each topic has set itself."""
        resources = [{'ResourceType': TOPIC, 'ResourceName': topic, 'ConfigurationKeys': names} for topic in topics]
        return {
            r['ResourceName'].decode(): {
                c['Name'].decode(): c['Value'].decode() for c in r['Configs'] if c['ConfigSource'] == 1
            }
            for r in self.call('DescribeConfigs', 1, Resources=resources)['Results']
        }

    def options(self, resources, kind=TOPIC):
        """resource → option → (its value in force, whether it is set for this resource)"""
        asked = [{'ResourceType': kind, 'ResourceName': name, 'ConfigurationKeys': None} for name in resources]
        return {
            r['ResourceName'].decode(): {
                c['Name'].decode(): ((c['Value'] or b'').decode(), c['ConfigSource'] in OWN_SOURCES)
                for c in r['Configs']
            }
            for r in self.call('DescribeConfigs', 1, Resources=asked)['Results']
        }

    def trim(self, topic, partition, offset):
        leader = self.leaders(topic)[partition]
        self.call('DeleteRecords', 2, leader, Topics=one(topic, partition, Offset=offset), TimeoutMs=TIMEOUT_MS)

    def delete(self, topic):
        self.call('DeleteTopics', 5, TopicNames=[topic], TimeoutMs=TIMEOUT_MS)

    # Records

    def new_producer(self, transactional_id=None):
        node = transactional_id and self.coordinator(transactional_id, TRANSACTION)
        timeout_ms = self.brokers.options.get('transaction.max.timeout.ms', TRANSACTION_MS)
        r = self.call('InitProducerId', 4, node, TransactionalId=transactional_id, TransactionTimeoutMs=timeout_ms)
        return r['ProducerId'], r['ProducerEpoch']

    def produce(self, topic, key, values, once=(-1, -1, -1), partition=None, timestamp=None, transactional_id=None):
        leaders = self.leaders(topic)
        partition = KEYS[key] % len(leaders) if partition is None else partition
        batch = batches.encode(key, values, once, batches.TRANSACTIONAL if transactional_id else 0, timestamp)
        return self.send(topic, partition, leaders[partition % len(leaders)], batch, transactional_id)

    def schedule(self, target, key, value, due_ms, headers, once, transactional_id=None):
        batch = batches.encode(key, [value], once, batches.TRANSACTIONAL if transactional_id else 0, due_ms, headers)
        return self.send(topic := f'{target}.scheduled', 0, self.leaders(topic)[0], batch, transactional_id)

    def send(self, topic, partition, leader, batch, transactional_id):
        data = [{'Name': topic, 'PartitionData': [{'Index': partition, 'Records': batch}]}]
        request = {'TransactionalId': transactional_id, 'Acks': -1, 'TimeoutMs': TIMEOUT_MS, 'TopicData': data}
        response = self.call('Produce', 11, leader, **request)
        return response['Responses'][0]['PartitionResponses'][0]['BaseOffset']

    def log(self, topic, partition, leader, decode=batches.decode):
        """A partition's start, end and committed rows."""
        listed = self.call('ListOffsets', 1, leader, ReplicaId=-1, Topics=one(topic, partition, Timestamp=-2))
        start = listed['Topics'][0]['Partitions'][0]['Offset']

        rows, position = [], start
        while True:
            asked = [{'Partition': partition, 'FetchOffset': position, 'PartitionMaxBytes': 1 << 20}]
            response = self.call('Fetch', 11, leader, IsolationLevel=1, Topics=[{'Topic': topic, 'Partitions': asked}])
            fetched = response['Responses'][0]['Partitions'][0]
            batches.check_shape(fetched, position)

            more, reached = decode(fetched, position)
            rows += more
            if reached >= fetched['LastStableOffset']:
                return start, fetched['HighWatermark'], rows

            if reached <= position:
                raise NotYet(f'a fetch at {position} is empty: {fetched}')
            position = reached

    def last_tiered(self, topic, partition):
        """The last offset in the object store's segments, or -1."""
        asked = one(topic, partition, CurrentLeaderEpoch=-1, Timestamp=-5)
        listed = self.call('ListOffsets', 9, self.leaders(topic)[partition], ReplicaId=-1, Topics=asked)
        return listed['Topics'][0]['Partitions'][0]['Offset']

    def read(self, topic, decode=batches.decode):
        return [row for p, leader in enumerate(self.leaders(topic)) for row in self.log(topic, p, leader, decode)[2]]

    def copies(self, topic):
        return self.read(topic, batches.decode_copies)

    def producers(self, topic, partition):
        asked = [{'Name': topic, 'PartitionIndexes': [partition]}]
        response = self.call('DescribeProducers', 0, self.leaders(topic)[partition], Topics=asked)
        return {p['ProducerId']: p for p in response['Topics'][0]['Partitions'][0]['ActiveProducers']}

    # Groups

    def has_group(self, group):
        """A node lists only the groups that it coordinates."""
        listed = self.call('ListGroups', 4, self.coordinator(group))['Groups']
        return any(g['GroupId'].decode() == group for g in listed)

    def commit(self, group, topic, partition, offset):
        topics = one(topic, partition, CommittedOffset=offset)
        self.call('OffsetCommit', 7, self.coordinator(group), GroupId=group, Topics=topics)

    def commits(self, group):
        topics = self.call('OffsetFetch', 5, self.coordinator(group), GroupId=group, Topics=None)['Topics']
        return {
            (t['Name'].decode(), p['PartitionIndex']): p['CommittedOffset'] for t in topics for p in t['Partitions']
        }

    def delete_group(self, group):
        self.call('DeleteGroups', 2, self.coordinator(group), GroupsNames=[group])

    def join_and_leave(self, queue, topic):
        member, node = {'GroupId': queue, 'MemberId': 'visitor'}, self.coordinator(queue)
        self.call('ShareGroupHeartbeat', 1, node, MemberEpoch=0, SubscribedTopicNames=[topic], **member)
        self.call('ShareGroupHeartbeat', 1, node, MemberEpoch=-1, **member)

    def work(self, queue, topic, partition):
        """Accepts one job, in a share session of its own."""
        topic_id, leaders = self.topics(topic)[topic]
        asked = {'PartitionIndex': partition}
        session = {
            'GroupId': queue,
            'MemberId': str(uuid.uuid4()),
            'Topics': [{'TopicId': topic_id, 'Partitions': [asked]}],
        }

        limits = {'MaxWaitMs': 1000, 'MaxRecords': 1, 'BatchSize': 1, 'ShareAcquireMode': 1}
        topics = self.call('ShareFetch', 2, leaders[partition], **session, **limits)['Responses']
        fetched = [p for t in topics for p in t['Partitions'] if p['AcquiredRecords']]
        check_settled(fetched, 'no job comes')

        offset = fetched[0]['AcquiredRecords'][0]['FirstOffset']
        asked['AcknowledgementBatches'] = [{'FirstOffset': offset, 'LastOffset': offset, 'AcknowledgeTypes': [ACCEPT]}]
        self.call('ShareAcknowledge', 2, leaders[partition], ShareSessionEpoch=-1, **session)

        rows = batches.decode(fetched[0] | {'AbortedTransactions': []}, offset)[0]
        check_settled(rows and rows[0][1] == offset, 'compaction has removed the locked offset')
        return rows[0]

    # Transactions

    def transact(self, api, version, producer, node=None, prefix='', **request):
        request |= {'TransactionalId': self.transactional_id, 'ProducerId': producer[0], 'ProducerEpoch': producer[1]}
        node = node or self.coordinator(self.transactional_id, TRANSACTION)
        self.call(api, version, node, **{prefix + name: value for name, value in request.items()})

    def transaction_state(self):
        node = self.coordinator(TRANSACTIONAL_ID, TRANSACTION)
        try:
            response = self.call('DescribeTransactions', 0, node, TransactionalIds=[TRANSACTIONAL_ID])
        except Refused as refusal:
            if refusal.args[0] != TRANSACTIONAL_ID_NOT_FOUND:
                raise
            return 'Empty'
        return response['TransactionStates'][0]['TransactionState'].decode()

    # ACLs

    def set_acl(self, user, permission, operation, topic, exists):
        acl = {'Operation': security.OPERATIONS[operation], 'PermissionType': permission}
        names = {'ResourceType': TOPIC, 'ResourceName': topic, 'Principal': f'User:{user}', 'Host': '*'}
        if exists:
            self.call('CreateAcls', 1, Creations=[acl | names])
        else:
            self.call('DeleteAcls', 1, Filters=[acl | {f'{name}Filter': value for name, value in names.items()}])

    def acls(self, user, permission):
        wanted = {'ResourceNameFilter': None, 'PrincipalFilter': user and f'User:{user}', 'HostFilter': None}
        found = self.call('DescribeAcls', 1, ResourceTypeFilter=TOPIC, Operation=1, PermissionType=permission, **wanted)
        names = {code: name for name, code in security.OPERATIONS.items()}
        return {(names[a['Operation']], r['ResourceName'].decode()) for r in found['Resources'] for a in r['Acls']}

    def set_denial(self, operation, topic, denied):
        self.set_acl('bob', DENY, operation, topic, denied)

    def denials(self):
        return self.acls(None, DENY)

    def set_grant(self, topic, granted):
        self.set_acl('carol', ALLOW, 'READ', topic, granted)

    def grants(self):
        return {topic for _, topic in self.acls('carol', ALLOW)}
