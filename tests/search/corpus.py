"""The documents that Elasticsearch and Chronik both get, and the types of their fields. `n` numbers the documents of a set.

`logs` has the lines of about 90 real services that Fail2Ban's contributors have collected to test its filters (GPL 2 or later).
They come from Debian's package, which is only unpacked. `typed` is generated."""

import datetime
import glob
import ipaddress
import json
import os
import random

from lib import bare

UNPACK = 'mkdir "$0" && cd "$0" && { apt-get download fail2ban || { apt-get update && apt-get download fail2ban; }; } && dpkg-deb -x fail2ban_*.deb .'
TYPES = {
    'logs': {
        'n': 'long',
        'message': 'text',
        'service': 'text',
        'at': 'date',
        'ip': 'ip',
        'ok': 'boolean',
        'bytes': 'long',
    },
    'typed': {
        'n': 'long',
        'at': 'date',
        'day': 'date',
        'ip': 'ip',
        'count': 'long',
        'sizes': 'long',
        'price': 'double',
        'ok': 'boolean',
        'level': 'text',
        'tags': 'text',
        'title': 'text',
        'user.name': 'text',
        'user.age': 'long',
        '@timestamp': 'date',
        'value': 'long',
        'key': 'text',
    },
}
WORDS = [
    'card',
    'declined',
    'Card',
    'accepted',
    'refund',
    'the',
    'of',
    'order',
    'payment',
    'retry',
    'timeout',
    'TIMEOUT',
    'disk',
    'full',
    'user_id',
    'x86',
    '404',
    'v2',
    '192.0.2.7',
    '192.0.2.77:8080',
    'card.example.com',
    'Example.com',
    'db1.example.com',
    'v2.1',
    "can't",
    '1,404.50',
    'disk:full',
    'café.fr',
    'файл.txt',
    'Größe',
    'grün',
    'Straße',
    'über',
    'café',
    'élève',
    'Ошибка',
    'ошибка',
    'файл',
    'диска',
    'σφάλμα',
    'Αρχείο',
    'geçersiz',
    'GEÇERSİZ',
    'ılık',
    '파일',
    '파일을',
    '오류',
    '错误',
    '文件',
    '磁盘已满',
    'エラー',
    'ファイル',
    'です',
    'خطأ',
    'ملف',
    'שגיאה',
    'त्रुटि',
    'फ़ाइल',
]
ZONES = [datetime.timezone(datetime.timedelta(minutes=m)) for m in (0, 0, 60, -300, 330)]


def is_address(text):
    try:
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def logs():
    """A comment before a line gives its time and its client."""
    folder = bare.installed('fail2ban', lambda to: ('sh', '-c', UNPACK, to))
    documents, said = [], {}
    for path in filter(
        os.path.isfile, sorted(glob.glob(f'{folder}/usr/lib/python3*/*-packages/fail2ban/tests/files/logs/*'))
    ):
        with open(path, errors='replace') as f:
            for line in map(str.strip, f):
                if line.startswith('# failJSON:'):
                    said = json.loads(line.partition(':')[2])
                elif line and line[0] != '#':
                    said = said if isinstance(said, dict) else {}
                    d = {
                        'n': len(documents),
                        'message': line,
                        'service': os.path.basename(path),
                        'bytes': len(line),
                        'ok': said.get('match'),
                        'at': said['time'] if len(said.get('time') or '') >= 19 else None,
                        'ip': said['host'] if is_address(said.get('host')) else None,
                    }
                    documents.append({name: value for name, value in d.items() if value is not None})
                    said = {}
    assert len(documents) > 1000, 'the package has no logs'
    return documents


def time_of(rng):
    """Around the start of summer time in Europe and the end of a quarter."""
    at = datetime.datetime(2024, 3, 25, tzinfo=ZONES[0]) + datetime.timedelta(
        minutes=30 * rng.randrange(14 * 48), milliseconds=rng.choice([0, 0, 250, 59999])
    )
    return (
        at.astimezone(rng.choice(ZONES))
        .isoformat(timespec='milliseconds' if at.microsecond else 'seconds')
        .replace('+00:00', 'Z')
    )


def address_of(rng):
    return rng.choice(
        [
            f'10.0.0.{rng.randrange(256)}',
            f'10.{rng.randrange(12)}.1.{rng.randrange(3)}',
            f'192.168.{rng.randrange(3)}.1',
            f'2001:db8::{rng.randrange(1, 300):x}',
            f'9.{rng.randrange(256)}.0.1',
        ]
    )


def typed(count=1500):
    """A field may be missing or null, except for n and those that are named as parts of a record."""
    rng, named, documents = random.Random(1), random.Random(2), []
    for n in range(count):
        d = {
            'at': time_of(rng),
            'day': f'202{rng.randrange(3, 5)}-{rng.randrange(1, 13):02}-{rng.randrange(1, 29):02}',
            'ip': address_of(rng),
            'count': rng.randrange(-20, 120),
            'sizes': [rng.randrange(40) for _ in range(rng.randrange(4))],
            'price': rng.randrange(-400, 8000) / 8,
            'ok': rng.random() < 0.7,
            'level': rng.choice(['info', 'info', 'INFO', 'warn', 'Error', 'error', 'not set']),
            'tags': rng.sample(['red', 'green', 'dark blue', 'Red', 'eu', 'us'], rng.randrange(4)),
            'title': ' '.join(rng.choices(WORDS, k=rng.randrange(1, 8))),
            'user': {
                'name': rng.choice(['Ann Lee', 'ann', 'Bob', 'Zoë', 'Çelik', '李雷']),
                'age': rng.randrange(18, 70),
            },
        }
        documents.append(
            {
                'n': n,
                **{name: value if rng.random() < 0.97 else None for name, value in d.items() if rng.random() < 0.93},
            }
        )
        documents[-1] |= {
            '@timestamp': time_of(named),
            'value': named.randrange(200),
            'key': named.choice(['10115', '01067', '9000', '1984', 'k1']),
        }
    return documents


def values(document, field):
    for name in field.removesuffix('.keyword').split('.'):
        document = (document or {}).get(name)
    return [] if document is None else document if isinstance(document, list) else [document]
