"""Stands in for a network plugin and kube-proxy, inside the test's network namespace. No route leads out of it."""

import itertools
import subprocess

GATEWAY, SERVICES = '192.0.2.1', '198.51.100.0/24'
MACHINES = {f'machine-{n}': f'192.0.2.{2 + n}' for n in range(5)}
HOST_NUMBERS = itertools.cycle(range(10, 255))


def sh(script, *before):
    subprocess.run([*before, 'sh', '-ec', script], check=True)


def resolv_conf(namespace):
    return (
        f'nameserver {GATEWAY}\nsearch {namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n'
    )


def create(directory):
    """The bridge. From here on the test resolves names as a pod does."""
    with open(f'{directory}/resolv.conf', 'w') as f:
        f.write(resolv_conf('default'))
    sh(f"""ip link set lo up
        ip link add pods address 02:00:00:00:00:01 up type bridge
        for ip in {GATEWAY} {' '.join(MACHINES.values())}; do ip address add $ip/24 dev pods; done
        ip route add {SERVICES} dev pods
        echo 1 >/proc/sys/net/ipv4/ip_forward
        mount --bind {directory}/resolv.conf /etc/resolv.conf""")


def destroy():
    sh('umount /etc/resolv.conf; ip link delete pods')


class Sandbox:
    """A pod's network namespace and host name. Each has a new IP address."""

    def __init__(self, hostname):
        number = next(HOST_NUMBERS)
        self.ip, self.link = f'192.0.2.{number}', f'pod{number}'
        self.holder = subprocess.Popen(
            ['unshare', '--net', '--uts', 'sh', '-ec', f'hostname {hostname}; echo; exec sleep infinity'],
            stdout=subprocess.PIPE,
        )
        with self.holder.stdout:
            assert self.holder.stdout.readline()
        self.enter = ['nsenter', '--target', str(self.holder.pid), '--net', '--uts']
        sh(f"""ip link add {self.link} up master pods type veth peer name eth0 netns {self.holder.pid}
            ip link set {self.link} type bridge_slave hairpin on""")
        sh(
            f'ip link set lo up; ip link set eth0 up; ip address add {self.ip}/24 dev eth0; ip route add {SERVICES} via {GATEWAY}',
            *self.enter,
        )

    def close(self):
        sh(f'ip link delete {self.link}')
        self.holder.kill()
        self.holder.wait()


class Proxy:
    """Takes connections to cluster IPs and node ports to the ready endpoints, in turn."""

    def __init__(self, api):
        self.api, self.rules = api, None

    def routes(self):
        for piece in self.api.all('endpointslices'):
            service = self.api.get(
                'services', piece['metadata']['namespace'], piece['metadata']['labels']['kubernetes.io/service-name']
            )
            ready = [e['addresses'][0] for e in piece['endpoints'] or [] if e['conditions']['ready']]
            if not ready or not service or service['spec']['clusterIP'] == 'None':
                continue
            for port, target in itertools.product(service['spec']['ports'], piece['ports']):
                if port.get('name', '') == target['name']:
                    choices = ', '.join(f'{i}: {ip}' for i, ip in enumerate(ready))
                    to = f'dnat to numgen inc mod {len(ready)} map {{ {choices} }} : {target["port"]}'
                    yield f'ip daddr {service["spec"]["clusterIP"]} tcp dport {port["port"]} {to}'
                    if 'nodePort' in port:
                        yield f'ip daddr {{ {", ".join(MACHINES.values())} }} tcp dport {port["nodePort"]} {to}'

    def sync(self):
        rules = '\n'.join(sorted(self.routes()))
        if rules != self.rules:
            self.rules = rules
            subprocess.run(
                ['nft', '-f', '-'],
                check=True,
                text=True,
                input=f"""table ip services
                delete table ip services
                table ip services {{
                    chain routes {{
                        {rules}
                    }}
                    chain from_pods {{ type nat hook prerouting priority -100; jump routes; }}
                    chain from_test {{ type nat hook output priority -100; jump routes; }}
                    chain back {{ type nat hook postrouting priority 100; ct status dnat masquerade; }}
                }}\n""",
            )
