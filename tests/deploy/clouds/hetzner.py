"""A mock of the part of Hetzner's API that the real hcloud asks for."""

import itertools
import json
import urllib.parse

from .cloud import Cloud
from .machine import Machine

DONE = {'id': 1, 'status': 'success', 'progress': 100}


class Refused(Exception):
    pass


class Hetzner(Cloud):
    SCRIPT, KEY = 'deploy-hetzner.sh', 'SSH_KEY_NAME'

    def __init__(self, d):
        super().__init__(d)
        self.env.update(HCLOUD_ENDPOINT=self.endpoint, HCLOUD_TOKEN='x' * 64, SSH_KEY_NAME='mine', IMAGE='debian-12')
        self.ids = itertools.count(100)
        self.all = {kind: {} for kind in ('servers', 'volumes', 'firewalls', 'placement_groups')}
        for kind, name in {
            'ssh_keys': 'mine',
            'images': 'debian-12',
            'server_types': 'cx23',
            'locations': 'nbg1',
        }.items():
            self.all[kind] = {1: {'id': 1, 'name': name}}
        self.all['actions'] = {1: DONE}

    def add_foreign_volume(self, gb):
        self.create(
            'volumes', {'name': 'other', 'size': gb, 'location': 'nbg1', 'labels': {'chronik-project': 'other'}}
        )

    def volume_sizes(self):
        return sorted(volume['size'] for volume in self.all['volumes'].values())

    def answer(self, method, path, body):
        url = urllib.parse.urlparse(path)
        kind, *rest = url.path.strip('/').split('/')
        item = self.all[kind][int(rest[0])] if rest else None
        if method == 'GET':
            return 200, json.dumps(
                {kind[:-1]: item} if item else {kind: self.find(kind, **dict(urllib.parse.parse_qsl(url.query)))}
            )
        self.changes.append(path + body)
        try:
            if method == 'DELETE':
                self.delete(kind, item)
            elif item:
                getattr(self, rest[2])(item, json.loads(body))
            else:
                item = self.create(kind, json.loads(body))
        except Refused as e:
            return 403, json.dumps({'error': {'code': str(e), 'message': str(e)}})
        for number, machine in self.machines.items():
            (firewall,) = self.all['servers'][number]['firewalls']
            rules = self.all['firewalls'][firewall['firewall']].get('rules', [])
            machine.admit({(int(rule['port']), source) for rule in rules for source in rule['source_ips']})
        return 201, json.dumps({kind[:-1]: item, 'action': DONE, 'actions': [], 'next_actions': []})

    def find(self, kind, name=None, label_selector=None, **_):
        return [
            item
            for item in self.all[kind].values()
            if name in (None, item.get('name'))
            and label_selector in (None, *map('='.join, item.get('labels', {}).items()))
        ]

    def create(self, kind, item):
        if self.find(kind, item['name']):
            raise Refused('uniqueness_error')
        item['id'] = next(self.ids)
        if kind == 'volumes':
            item.update(location={'name': item['location']}, server=None)
        if kind == 'servers':
            if len(self.machines) >= self.machines_max:
                raise Refused('LimitExceeded')
            assert item['ssh_keys'] == [1]
            self.user_data.add(item['user_data'])
            machine = self.machines[item['id']] = Machine(self.d, item['name'])
            item.update(
                status='running',
                public_net={'ipv4': {'ip': machine.public}, 'ipv6': {'ip': '2001:db8::/64'}},
                image=self.all['images'][1],
                server_type=self.all['server_types'][1],
                placement_group=self.all['placement_groups'][item['placement_group']],
            )
        self.all[kind][item['id']] = item
        return item

    def delete(self, kind, item):
        if item.get('server') or (kind in ('firewalls', 'placement_groups') and self.machines):
            raise Refused('resource_in_use')
        del self.all[kind][item['id']]
        if kind == 'servers':
            self.machines.pop(item['id']).close()
            for volume in self.all['volumes'].values():
                if volume['server'] == item['id']:
                    volume['server'] = None

    def set_rules(self, firewall, request):
        firewall['rules'] = request['rules']

    def attach(self, volume, request):
        if volume['server']:
            raise Refused('volume_already_attached')
        volume['server'] = request['server']
        self.machines[request['server']].attach(f'scsi-0HC_Volume_{volume["id"]}')
