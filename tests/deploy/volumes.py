"""Stands in for a storage driver. A volume is a folder. One whose size is in Mi is a file system of that size, so it can fill up."""

import os
import shutil

from api import path_of
from network import sh


class Volumes:
    def __init__(self, api, directory):
        self.api, self.directory, self.sizes = api, directory, {}
        api.call(
            'POST',
            '/apis/storage.k8s.io/v1/storageclasses',
            {
                'metadata': {'name': 'folders', 'annotations': {'storageclass.kubernetes.io/is-default-class': 'true'}},
                'provisioner': 'test/folders',
                'allowVolumeExpansion': True,
                'volumeBindingMode': 'WaitForFirstConsumer',
            },
        )

    def folder(self, claim):
        return f'{self.directory}/{claim["metadata"]["uid"]}'

    def sync(self):
        claims = {claim['metadata']['uid']: claim for claim in self.api.all('persistentvolumeclaims')}
        for uid, claim in claims.items():
            size = claim['spec']['resources']['requests']['storage']
            if uid not in self.sizes:
                self.create(uid, claim, size)
            elif size != self.sizes[uid]:
                self.grow(uid, claim, size)
            self.sizes[uid] = size
        for uid in self.sizes.keys() - claims.keys():
            self.api.write('DELETE', f'/api/v1/persistentvolumes/{uid}')
            self.delete(uid)

    def create(self, uid, claim, size):
        folder = self.folder(claim)
        os.makedirs(folder)
        if size.endswith('Mi'):
            sh(f'mount -t tmpfs -o size={size[:-1]} volume {folder}')
        os.chmod(folder, 0o755)
        os.mkdir(f'{folder}/lost+found', 0o700)
        self.api.write(
            'POST',
            '/api/v1/persistentvolumes',
            {
                'metadata': {'name': uid},
                'spec': {
                    'capacity': {'storage': size},
                    'accessModes': claim['spec']['accessModes'],
                    'hostPath': {'path': folder},
                    'storageClassName': claim['spec'].get('storageClassName'),
                    'claimRef': {k: claim['metadata'][k] for k in ('namespace', 'name', 'uid')},
                },
            },
        )

    def grow(self, uid, claim, size):
        if os.path.ismount(self.folder(claim)):
            sh(f'mount -o remount,size={size[:-1]} {self.folder(claim)}')
        self.api.write('PATCH', f'/api/v1/persistentvolumes/{uid}', {'spec': {'capacity': {'storage': size}}})
        self.api.write(
            'PATCH', path_of('persistentvolumeclaims', claim) + '/status', {'status': {'capacity': {'storage': size}}}
        )

    def delete(self, uid):
        folder = f'{self.directory}/{uid}'
        if os.path.ismount(folder):
            sh(f'umount --lazy {folder}')
        shutil.rmtree(folder)
        del self.sizes[uid]
