#!/usr/bin/env python3
"""Lets a release's own chronikd write its files in tests/formats/releases. No suite runs this.

tests/releases/write_release.py RELEASE [single | cluster]"""

import copy
import io
import json
import lzma
import os
import pathlib
import socket
import sys
import tarfile
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
import stored_machine
import stored_placement
import stored_records
import stored_steps
import stored_views
from stored_client import ALICE
from stored_site import CLUSTERS, COMMITS, RELEASES, STORED, WRITTEN_MS, Site, unpack

from lib import ROOT, releases, until, web

QUIET_S = 3
LINE_MAX = 160


def settled(look):
    """No release tells when its views have done all their work. So this waits until two looks agree."""

    def unchanged():
        before = look()
        time.sleep(QUIET_S)
        return look() == before and [before]

    return until(unchanged, 'the nodes keep changing')[0]


def start(site, kind):
    (site.start_cluster if kind == 'cluster' else site.start)()


def admin(address, request):
    status, response = web.ask(address, request, ALICE)
    assert status in (200, 202), response
    return response


def compact(site):
    for address in site.http_addresses():
        admin(address, 'POST /admin/compaction')
        until(lambda a=address: admin(a, 'GET /admin/compaction')['running'] is False, 'compaction does not end')


def back_up(site):
    for address in site.http_addresses():
        since = admin(address, 'POST /admin/backup')['since']
        until(
            lambda a=address, since=since: (admin(a, 'GET /admin/backup')['made_ms'] or 0) >= since, 'no backup is made'
        )


def holders(folder, pattern, topic, turn):
    """The nodes, or the store, whose files of this pattern have the turn's first record."""
    value, files = stored_records.records(topic, turn)[0].value, pathlib.Path(folder).glob(pattern)
    return {path.relative_to(folder).parts[0] for path in files if path.is_file() and value in path.read_bytes()}


def fill(site):
    """Returns the nodes' state just before their kill."""
    nodes = len(site.http_addresses())
    stored_steps.each(site, 'create')
    stored_steps.each(site, 'add', 0)
    stored_records.fill_wal(site)
    if site.has('0.1.0'):
        compact(site)
    stored_steps.each(site, 'check_packed')
    until(lambda: len(holders(site.folder, '*data/packs/*', 'plain', 0)) == nodes, 'the first turn is not packed')

    stored_steps.each(site, 'add', 1)
    state = settled(lambda: stored_steps.observe(site))
    if site.cluster:
        back_up(site)
        assert stored_placement.metadata_leader(site) == site.notes['metadata leader']
    stored_steps.compare(site, state)
    site.kill()

    assert len(holders(site.folder, '*data/wal/*', 'plain', 1)) == nodes
    if site.cluster:
        assert holders(site.folder, 'store/segments/**/*', 'tiered', 0)
    return state


def pack(folder, path):
    def anonymous(member):
        member.uid, member.gid, member.uname, member.gname, member.mtime = 0, 0, '', '', 0
        return member

    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode='w') as archive:
        for top in sorted(p for p in pathlib.Path(folder).iterdir() if p.is_dir()):
            archive.add(top, top.name, filter=anonymous)

    for private in ROOT, f'{pathlib.Path.home()}/', f'{socket.gethostname()}/', f'{socket.gethostname()}:':
        assert private.encode() not in plain.getvalue(), f'the data contains {private}'
    path.write_bytes(lzma.compress(plain.getvalue(), preset=9))


def as_json(value, indent=''):
    """Each record gets a line."""
    flat, inner = json.dumps(value, ensure_ascii=False), indent + ' '
    if len(flat) <= LINE_MAX or not isinstance(value, dict | list):
        return flat
    if isinstance(value, dict):
        lines = (f'{inner}{json.dumps(k)}: {as_json(v, inner)}' for k, v in value.items())
        return '{\n' + ',\n'.join(lines) + f'\n{indent}}}'
    if not all(isinstance(v, dict | list) for v in value):
        return flat
    return '[\n' + ',\n'.join(inner + as_json(v, inner) for v in value) + f'\n{indent}]'


def write(release, kind):
    programs, notes = {'program': releases.built(COMMITS[release])}, {}
    if RELEASES.index(release) >= RELEASES.index(stored_machine.SINCE):
        programs['kv'] = releases.built(COMMITS[release], 'examples/kv')

    with tempfile.TemporaryDirectory(prefix='chronik-', dir='/tmp') as folder:
        with Site(folder, release, notes, clock_ms=WRITTEN_MS, **programs) as site:
            start(site, kind)
            state = fill(site)
        pack(folder, STORED / f'{release}-{kind}.tar.xz')

    expected = {'commit': COMMITS[release], 'notes': notes, 'state': state}
    with tempfile.TemporaryDirectory(prefix='chronik-', dir='/tmp') as folder:
        unpack(release, kind, folder)
        with Site(folder, release, copy.deepcopy(notes), **programs) as site:
            start(site, kind)
            stored_steps.compare(site, state)
            stored_steps.write_on(site)
            if site.has(stored_views.SINCE):
                rows = expected['new rows'] = settled(lambda: stored_views.rows_after(site, state['offsets']))
                assert [name for name in rows if not rows[name]] == ['view_paused'], rows

    (STORED / f'{release}-{kind}.json').write_text(as_json(expected) + '\n')


if __name__ == '__main__':
    if len(sys.argv) < 2 or sys.argv[1] not in COMMITS:
        sys.exit(__doc__)
    for chosen in sys.argv[2:] or ['single', 'cluster'][: 1 + (sys.argv[1] in CLUSTERS)]:
        write(sys.argv[1], chosen)
