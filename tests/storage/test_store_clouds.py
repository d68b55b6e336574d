"""Google Cloud Storage and Azure against their emulators (stores.py): store check, the store as the broker uses it (prog_store), and a broker that
is configured by variables alone. test_store_faults.py has records go there and back. Ends with `N passed, M failed`."""

import base64
import os
import subprocess
import urllib.parse

from lib import BUILD, Daemon, run, stores, web


def fits(env, *url):
    r = run('store', 'check', *url, env=env, timeout=120)
    assert r.returncode == 0 and r.stdout.endswith(stores.FITS), (r.stdout, r.stderr)
    assert 'It does not replace one' in r.stdout and 'It refuses bytes' in r.stdout, r.stdout


def refused(env, url, said):
    r = run('store', 'check', url, env=env, timeout=120)
    assert r.returncode in (1, 2) and said in r.stderr and r.stderr.count('\n') == 1, (url, said, r.stdout, r.stderr)


def serves(directory, env, url, **variables):
    """The variables name the same place as the URL."""
    fits(env, url)
    fits({**env, **variables})
    r = subprocess.run(
        [f'{BUILD}/storage/prog_store', f'{url}/ü &'], env=env, capture_output=True, text=True, timeout=600, check=False
    )
    assert r.returncode == 0, r.stderr
    with Daemon(f'{directory}/data', '--object-store-backup-ms', '100', env={**env, **variables}) as broker:
        stores.until(lambda: web.metric(broker, 'chronik_backup_timestamp_seconds'), broker.logged)
        assert (
            web.metric(broker, f'chronik_storage_backend_bytes{{backend="{variables["OBJECT_STORE_BACKEND"]}"}}') == 0
        )
    r = run('backup', 'verify', url, env=env, timeout=120)
    assert r.returncode == 0, r.stderr


def test_gcs(directory):
    with stores.gcs(directory) as env:
        serves(
            directory,
            env,
            'gs://events/a/b',
            OBJECT_STORE_BACKEND='gcs',
            GCS_BUCKET='events',
            GCS_PREFIX='a/b',
            GCS_PROJECT_ID='any',
        )
        fits({**env, 'GCS_ENDPOINT': env['GCS_ENDPOINT'] + '/storage/v1/'}, 'gcs://events')
        refused(env, 'gs://other', 'there is no such bucket')
        refused(env, 'gs://', 'set GCS_BUCKET')


def sas(permissions):
    fields = {
        'sp': permissions,
        'ss': 'b',
        'srt': 'co',
        'st': '2020-01-01T00:00:00Z',
        'se': '2200-01-01T00:00:00Z',
        'sip': '',
        'spr': '',
        'sv': '2019-12-12',
    }
    fields['sig'] = stores.azure_signature('\n'.join((stores.AZURE_ACCOUNT, *fields.values(), '')))
    return {
        'AZURE_STORAGE_KEY': '',
        'AZURE_STORAGE_SAS_TOKEN': '?' + urllib.parse.urlencode({k: v for k, v in fields.items() if v}),
    }


def test_azure(directory):
    with stores.azure(directory) as env:
        serves(
            directory,
            env,
            'az://events/a/b',
            OBJECT_STORE_BACKEND='azure',
            AZURE_CONTAINER='events',
            AZURE_PREFIX='a/b',
        )
        fits(
            stores.environment(AZURE_USE_EMULATOR='true', AZURE_ENDPOINT=os.path.dirname(env['AZURE_ENDPOINT'])),
            'azure://events',
        )
        fits({**env, **sas('rwdl')}, 'az://events')
        refused(env, 'az://other', 'there is no such container')
        for more, said in (
            (sas('rl'), 'the permissions rwdl'),
            ({'AZURE_STORAGE_KEY': base64.b64encode(b'other').decode()}, 'check AZURE_STORAGE_KEY'),
            ({'AZURE_STORAGE_KEY': '!'}, 'in base64'),
            ({'AZURE_STORAGE_KEY': ''}, 'set AZURE_STORAGE_KEY'),
            ({'AZURE_STORAGE_ACCOUNT': ''}, 'set AZURE_STORAGE_ACCOUNT'),
        ):
            refused({**env, **more}, 'az://events', said)
