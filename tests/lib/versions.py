"""The oldest and the newest version of each language and framework that the fixtures for tests allow.

CNK_VERSIONS=oldest or newest makes the scripts of the fixtures use them. Otherwise they use this machine's, and their own pins."""

import os

from .bare import conda

VERSIONS = {
    'oldest': {
        'python': '3.10.0',
        'pytest': '6.2.5',
        'nodejs': '18.19.0',
        'vitest': '1.2.0',
        'vite': '5.0.0',
        'jest': '29.7.0',
        'openjdk': '11.0.30',
        'openjdk-for-spring': '17.0.18',
        'junit-platform': '1.1.0',
        'spring-boot': '3.2.0',
        'go-nocgo': '1.24.1',
        'rust': '1.87.0',
    },
    'newest': {
        'python': '3.14.8',  # confluent-kafka has no wheel for 3.15
        'pytest': '9.2.0',
        'nodejs': '26.10.0',
        'vitest': '5.1.2',
        'vite': '8.4.2',
        'jest': '30.5.2',
        'openjdk': '25.0.2',
        'openjdk-for-spring': '25.0.2',
        'junit-platform': '6.1.3',
        'spring-boot': '4.2.0',
        'go-nocgo': '1.26.3',
        'rust': '1.96.0',
    },
}
END = os.environ.get('CNK_VERSIONS')
CHOSEN = VERSIONS[END] if END else {}


def path_with(program, package, path=None):
    """Returns a PATH that finds the chosen version of a program of conda-forge."""
    path = path or os.environ['PATH']
    if not CHOSEN:
        return path
    return os.pathsep.join((os.path.dirname(conda(program, f'{package}={CHOSEN[package]}')), path))
