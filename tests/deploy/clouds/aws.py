"""moto's EC2, with a machine for each instance. The real awscli runs in this process, because each start of it takes a second."""

import base64
import contextlib
import io
import json
import logging
import os
import pathlib
import platform

from .cloud import Cloud
from .machine import Machine

OFFICIAL_IMAGE = 'ami-00000001'


def images():
    """Debian's image, and a newer one with its name from another account."""
    name = f'debian-{platform.freedesktop_os_release()["VERSION_ID"]}-{"arm64" if platform.machine() == "aarch64" else "amd64"}-1'
    return [
        {
            'ami_id': image,
            'owner_id': owner,
            'name': name,
            'description': name,
            'public': True,
            'root_device_name': '/dev/xvda',
        }
        for image, owner in ((OFFICIAL_IMAGE, '136693071363'), ('ami-00000002', '111111111111'))
    ]


class Aws(Cloud):
    SCRIPT, KEY = 'deploy-aws.sh', 'KEY_NAME'

    def __init__(self, d):
        super().__init__(d)
        self.lacking = {'us-east-1b'}  # these zones offer no type of machine
        keys = {
            'AWS_ACCESS_KEY_ID': 'dummy',
            'AWS_SECRET_ACCESS_KEY': 'deployers-secret',
            'AWS_EC2_METADATA_DISABLED': 'true',
        }
        self.env.update(keys, KEY_NAME='mine')
        os.environ.update(keys, MOTO_AMIS_PATH=f'{d}/images.json')
        pathlib.Path(d, 'images.json').write_text(json.dumps(images()))
        pathlib.Path(d, 'bin/aws').write_text(f"""#!/bin/sh
            said=$(printf '%s\\n' "$@" | curl -s --fail-with-body --data-binary @- {self.endpoint}) || {{ echo "$said" >&2; exit 255; }}
            printf '%s' "$said"\n""")
        os.chmod(f'{d}/bin/aws', 0o755)
        self.start_moto()

    def start_moto(self):
        # moto reads its variables when it is imported.
        import awscli.clidriver
        from moto.server import ThreadedMotoServer

        logging.getLogger('werkzeug').setLevel(logging.ERROR)
        self.moto = ThreadedMotoServer('127.0.0.1', 0, verbose=False)
        self.moto.start()
        self.url = 'http://%s:%d' % self.moto.get_host_and_port()
        self.new_cli = awscli.clidriver.create_clidriver
        self.session = self.new_cli().session
        self.ec2 = self.session.create_client('ec2', 'us-east-1', endpoint_url=self.url)
        from moto.ec2.models import ec2_backends

        ec2_backends['123456789012']['us-east-1'].reset()
        self.ec2.create_key_pair(KeyName='mine', KeyType='ed25519')

    def __exit__(self, *failure):
        self.moto.stop()
        super().__exit__(*failure)

    def add_foreign_volume(self, gb):
        self.ec2.create_volume(
            AvailabilityZone='us-east-1a',
            Size=gb,
            TagSpecifications=[{'ResourceType': 'volume', 'Tags': [{'Key': 'chronik-project', 'Value': 'other'}]}],
        )

    def volume_sizes(self):
        return sorted(volume['Size'] for volume in self.ec2.describe_volumes()['Volumes'] if volume.get('Tags'))

    def answer(self, _method, _path, body):
        argv = body.splitlines()
        verb, *flags = argv[argv.index('ec2') + 1 :]
        if verb == 'run-instances' and len(self.machines) >= self.machines_max:
            return 400, 'InstanceLimitExceeded'
        if verb == 'delete-security-group' and self.machines:  # moto would allow it
            return 400, 'DependencyViolation'
        cli, said = self.new_cli(), io.StringIO()
        cli.session.register_component('data_loader', self.session.get_component('data_loader'))
        with contextlib.redirect_stdout(said), contextlib.redirect_stderr(said):
            if cli.main(['--endpoint-url', self.url, *argv]):
                return 400, said.getvalue()
        answer = json.loads(said.getvalue() or '{}')
        if verb == 'run-instances':
            self.boot(answer['Instances'][0])
        elif verb == 'describe-instance-type-offerings':
            answer['InstanceTypeOfferings'] = [
                offer for offer in answer['InstanceTypeOfferings'] if offer['Location'] not in self.lacking
            ]
        elif verb == 'attach-volume':
            self.attach(answer['VolumeId'], self.machines[answer['InstanceId']])
        elif flags[:1] == ['instance-terminated']:
            for instance in flags[2:]:
                self.machines.pop(instance).close()
        if not verb.startswith(('describe', 'wait')):
            self.changes.append(body)
            self.apply_rules()
        for reservation in answer.get('Reservations', []):  # moto's addresses are random ones of the real AWS
            for instance in reservation['Instances']:
                machine = self.machines.get(instance['InstanceId'])
                instance.update(
                    PublicIpAddress=machine and machine.public, PrivateIpAddress=machine and machine.private
                )
        return 200, json.dumps(answer)

    def boot(self, instance):
        assert (
            instance['ImageId'] == OFFICIAL_IMAGE
            and instance['KeyName'] == 'mine'
            and instance['Placement']['AvailabilityZone'] not in self.lacking
        )
        data = self.ec2.describe_instance_attribute(InstanceId=instance['InstanceId'], Attribute='userData')
        self.user_data.add(base64.b64decode(data['UserData']['Value']).decode())
        machine = self.machines[instance['InstanceId']] = Machine(
            self.d, next(tag['Value'] for tag in instance['Tags'] if tag['Key'] == 'Name')
        )
        machine.zone, machine.group = (
            instance['Placement']['AvailabilityZone'],
            instance['SecurityGroups'][0]['GroupId'],
        )

    def attach(self, volume_id, machine):
        (volume,) = self.ec2.describe_volumes(VolumeIds=[volume_id])['Volumes']
        assert volume['Encrypted'] and volume['AvailabilityZone'] == machine.zone
        machine.attach('nvme-Amazon_Elastic_Block_Store_' + volume_id.replace('-', ''))

    def apply_rules(self):
        groups = {
            group['GroupId']: group['IpPermissions'] for group in self.ec2.describe_security_groups()['SecurityGroups']
        }
        for machine in self.machines.values():
            machine.admit(
                {
                    (port, source)
                    for rule in groups[machine.group]
                    for source in self.sources(rule)
                    for port in range(rule['FromPort'], rule['ToPort'] + 1)
                }
            )

    def sources(self, rule):
        groups = [pair['GroupId'] for pair in rule['UserIdGroupPairs']]
        return [r['CidrIp'] for r in rule['IpRanges']] + [
            f'{m.private}/32' for m in self.machines.values() if m.group in groups
        ]
