"""In a cluster: a topic whose replicas were all moved to one node by hand."""

from stored_records import FOREVER, records, send

from lib import NODES, until

SINCE = '0.1.0'
PARTITIONS = range(4)


def metadata_leader(site):
    topics = [{'TopicName': '__cluster_metadata', 'Partitions': [{'PartitionIndex': 0}]}]
    return site.client.anywhere('DescribeQuorum', 0, Topics=topics)['Topics'][0]['Partitions'][0]['LeaderId']


def replicas(site):
    return {
        topic: [sorted(p['ReplicaNodes']) for p in sorted(listed['Partitions'], key=lambda p: p['PartitionIndex'])]
        for topic, listed in site.client.topics().items()
    }


def create(site):
    """Also chooses the node that one case leaves out. In every other release, that is the metadata's leader."""
    if not site.cluster:
        return

    leader = site.notes['metadata leader'] = metadata_leader(site)
    home, follower = (node for node in NODES if node != leader)
    site.notes['absent'] = leader if site.release[-1] in '02468' else follower

    site.client.create('placed', len(PARTITIONS), FOREVER)
    moves = [{'Name': 'placed', 'Partitions': [{'PartitionIndex': p, 'Replicas': [home]} for p in PARTITIONS]}]
    site.client.anywhere('AlterPartitionReassignments', 0, TimeoutMs=30000, Topics=moves)
    until(lambda: replicas(site)['placed'] == [[home] for _ in PARTITIONS], 'the replicas do not move')


def add(site, turn):
    for partition in PARTITIONS if site.cluster else ():
        send(site, 'placed', records('placed', turn)[:1], partition)


def observe(site):
    return {'replicas': replicas(site)} if site.cluster else {}
