"""The data directories in tests/formats, which tests/unit/dump_directory has written as text."""

import os

from .members import KEY
from .programs import ROOT

FORMATS = f'{ROOT}/tests/formats'
RECORDS = 40
SMALL = ['--wal-rotation-size', '150000', '--offsets-topic-num-partitions', '1', '--features-wait-ms', '0', *KEY]


def unpack(text, folder):
    """text: a file's name in tests/formats, or its absolute path."""
    with open(os.path.join(FORMATS, text)) as f:
        for line in f:
            words = line.split()
            if words[0] == 'dir':
                os.makedirs(f'{folder}/{words[1]}')
            elif words[0] == 'file':
                path = f'{folder}/{words[1]}'
                with open(path, 'wb') as new:
                    new.truncate(int(words[2]))
            else:
                with open(path, 'r+b') as part:
                    part.seek(int(words[0]))
                    part.write(bytes.fromhex(words[1]))
