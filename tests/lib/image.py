"""The image's root folder, made by the Dockerfile's steps in folders, without an engine."""

import atexit
import os
import re
import shutil
import tempfile

from .bare import need, run
from .programs import BUILD, ROOT
from .runner import skip


def stages():
    """The Dockerfile's stages by name, each a list of (instruction, arguments). A stage includes the one that it is built on."""
    with open(f'{ROOT}/tools/package/Dockerfile') as f:
        text = re.sub(r'\\\n *', '', f.read())
    found = {}
    for word, rest in re.findall(r'(?m)^([A-Z]+) +(.*)', text):
        if word == 'FROM':
            base, _, name = rest.split()[-3:]
            steps = found[name] = list(found.get(base, []))
        elif found:
            steps.append((word, rest))
    return found


def chroot(root, user):
    """The words that run a command in the root folder. As with an engine, a user without a group gets those of the image's files."""
    if ':' in user:
        return 'chroot', f'--userspec={user}', '--groups=', root
    with open(f'{root}/etc/passwd') as users, open(f'{root}/etc/group') as groups:
        name, group = re.search(rf'(?m)^(\w+):x:{user}:(\d+):', users.read()).groups()
        others = re.findall(rf'(?m):(\d+):{name}$', groups.read())
    return 'chroot', f'--userspec={user}:{group}', f'--groups={",".join(others)}', root


def copy(source, to):
    os.makedirs(to, exist_ok=True)
    run('cp', '-a', source + ('/.' if os.path.isdir(source) else ''), to)


def copy_objects(to):
    """Fills a build directory, so that make finds little to compile."""
    os.makedirs(f'{to}/release')
    run('cp', '-a', f'{ROOT}/build/config.mk', f'{ROOT}/build/headers', to)
    run(
        'cp',
        '-a',
        *(f'{BUILD}/{name}' for name in ('bin', 'flags', 'gen', 'host', 'libchronik.a', 'obj')),
        f'{to}/release',
    )


def first_stage(folder, store, make):
    """This machine has the packages that the stage installs."""
    src = f'{folder}/src'
    copy_objects(f'{src}/build')
    for word, rest in stages()['build']:
        if word == 'COPY':
            *names, to = rest.split()
            for name in names:
                copy(f'{ROOT}/{name}', f'{src}/{to}')
        elif word == 'RUN' and 'apt-get' not in rest and (make or 'package/compile' not in rest):
            command = re.sub(r'(?<![\w/])/(image|empty)\b', rf'{folder}/\1', rest)
            run('sh', '-ec', command, cwd=src, env={**os.environ, 'STORE': 'yes' if store else 'no'})
    shutil.rmtree(src)


def root(store=True, target='chronik', make=False):
    """A new root folder with the chronikd under test; it is deleted at exit. store: with buckets. make: the step that compiles runs too."""
    need(busybox='busybox-static', bash_static='bash-static', update_ca_certificates='ca-certificates')
    if not os.path.exists('/usr/share/doc/busybox-static'):
        skip('busybox is not of the package busybox-static, which the image needs')
    folder = tempfile.mkdtemp(prefix='chronik-image-', dir='/var/tmp')
    atexit.register(shutil.rmtree, folder)
    first_stage(folder, store, make)
    for word, rest in stages()[target]:
        if word == 'COPY':
            source, to = rest.split()[-2:]
            for owner in re.findall(r'--chown=(\S+)', rest):
                run('chown', '-hR', owner, folder + source)
            copy(folder + source, f'{folder}/root{to}')
    return f'{folder}/root'
