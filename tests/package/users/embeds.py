"""embeds.py FOLDER MODULE…: imports the modules in this order, and uses each library that libchronik.so has within it.

With S3_ENDPOINT it also uses that store, and serves TLS with the cert.pem and key.pem in the working directory.
It prints the version of glibc and the library's path."""

import importlib
import os
import re
import socket
import ssl
import sys

folder, *first = sys.argv[1:]
modules = {name: importlib.import_module(name) for name in first}
import chronik
import chronik_log
import chronik_sql
import chronik_store
import chronik_wal

VALUE = b'a record that can be compressed ' * 1000
os.mkdir(folder)
with chronik.Node(f'{folder}/node') as node:
    for codec in 'gzip', 'snappy', 'lz4', 'zstd':
        node.create_topic(codec, 1, compression_type=codec)
        assert node.produce(codec, VALUE) == 0
        assert [record.value for record in node.consumer(codec).records(chronik.UNTIL_END)] == [VALUE]
    assert list(chronik_sql.sql(node, 'SELECT count(*), pow(2, 10), log2(8), exp(0) FROM zstd').rows[0]) == [
        1,
        1024,
        3,
        1,
    ]
if zstandard := modules.get('zstandard'):
    assert zstandard.decompress(zstandard.compress(VALUE)) == VALUE

if 'S3_ENDPOINT' in os.environ:
    with (
        chronik.Node(
            f'{folder}/tls', kafka_enable=True, kafka_port=0, bind='127.0.0.1', tls_cert='cert.pem', tls_key='key.pem'
        ) as node,
        socket.create_connection(('127.0.0.1', int(node.address().rpartition(':')[2])), 60) as plain,
    ):
        ssl.create_default_context(cafile='cert.pem').wrap_socket(plain, server_hostname='127.0.0.1').close()
    options = {name.lower(): value for name, value in os.environ.items() if name.startswith('S3_')}
    store = chronik_store.Store(f's3://events/{folder}', s3_ca_file='cert.pem', s3_metadata_disabled=True, **options)
    with store, chronik_wal.Wal(f'{folder}/wal') as wal, chronik_log.Log(wal, 7, store) as log:
        offset = log.append(VALUE)
        wal.sync()
        log.archive()
        assert [record.value for record in log.read(offset)] == [VALUE]

with open('/proc/self/maps') as maps:
    print(os.confstr('CS_GNU_LIBC_VERSION'), *set(re.findall(r'/\S*libchronik\S*', maps.read())))
