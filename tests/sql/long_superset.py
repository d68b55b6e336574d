"""Apache Superset takes the PostgreSQL port as a database: it lists the topics, runs SQL Lab, and draws a chart over time."""

import os
import secrets
import sqlite3
import sys

import pytest
from port import COLUMNS, PORT, fill_shop

from lib import Daemon, bare
from lib.asking import need_sql
from lib.secured import USERS, connect


def superset(d):
    """Returns a function that calls its REST API as an administrator. Its own tables are in a file."""
    with open(f'{d}/superset_config.py', 'w') as f:
        f.write(
            f'SECRET_KEY = {secrets.token_hex(32)!r}\nSQLALCHEMY_DATABASE_URI = "sqlite:///{d}/superset.db"\n'
            'WTF_CSRF_ENABLED = TALISMAN_ENABLED = RATELIMIT_ENABLED = False\nLOG_LEVEL = "ERROR"\n'
        )
    os.environ.update(SUPERSET_HOME=d, SUPERSET_CONFIG_PATH=f'{d}/superset_config.py')
    sys.path.insert(
        0, bare.pypi('apache-superset==6.1.0', 'flask-caching==2.3.1', 'psycopg2-binary==2.9.13')
    )  # it fails with a newer Flask-Caching
    sys.path.insert(0, bare.pypi('cachetools==6.2.1'))  # it needs this, and does not say so
    import sqlalchemy
    from superset import appbuilder, create_app, db, security_manager

    @sqlalchemy.event.listens_for(sqlalchemy.engine.Engine, 'connect')
    def spare_the_disk(connection, _):
        if isinstance(connection, sqlite3.Connection):
            connection.executescript('PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY')

    app = create_app()
    with app.app_context():
        appbuilder.sm.user_model.metadata.create_all(db.engine)
        appbuilder.add_permissions(update_perms=True)
        security_manager.sync_role_definitions()
        security_manager.add_user('admin', 'a', 'b', 'admin@localhost', security_manager.find_role('Admin'), 'secret')
    client = app.test_client()
    client.post('/login/', data={'username': 'admin', 'password': 'secret'})

    def api(path, **body):
        answer = client.open(f'/api/v1/{path}', method='POST' if body else 'GET', json=body or None)
        assert answer.status_code in (200, 201), (path, answer.status_code, answer.text[:1000])
        return answer.json

    return api


def test_superset(d):
    api = superset(d)
    with Daemon(f'{d}/data', *PORT, *USERS) as b:
        fill_shop(connect(b, 'alice'))
        url = f'postgresql://bob:secret@{b.addresses["sql"]}/chronik'
        api('database/test_connection/', sqlalchemy_uri=url)
        database = api('database/', database_name='chronik', sqlalchemy_uri=url)['id']
        assert 'public' in api(f'database/{database}/schemas/')['result']
        assert [t['value'] for t in api(f'database/{database}/tables/?q=(schema_name:public)')['result']] == [
            'orders',
            'page-views',
        ]
        about = api(f'database/{database}/table_metadata/?name=orders&schema=public')
        assert [c['name'] for c in about['columns']] == list(COLUMNS)
        lab = api('sqllab/execute/', database_id=database, schema='public', sql=about['selectStar'])
        assert [row['total'] for row in lab['data']] in ([19.5, 7, 0.1], ['19.5', '7', '0.1']), lab['data']
        dataset = api('dataset/', database=database, schema='public', table_name='orders')['id']
        query = {
            'columns': [
                {
                    'columnType': 'BASE_AXIS',
                    'sqlExpression': 'at',
                    'label': 'at',
                    'timeGrain': 'P1D',
                    'expressionType': 'SQL',
                }
            ],
            'metrics': [
                'count',
                {'expressionType': 'SIMPLE', 'aggregate': 'SUM', 'column': {'column_name': 'total'}, 'label': 'sum'},
            ],
            'filters': [{'col': 'at', 'op': 'TEMPORAL_RANGE', 'val': '2026-01-02 : 2026-02-01'}],
            'orderby': [['sum', False]],
        }
        (chart,) = api('chart/data', datasource={'id': dataset, 'type': 'table'}, queries=[query])['result']
        assert [(row['at'], row['count'], float(row['sum'])) for row in chart['data']] == [
            (1767312000000, 1, 7),
            (1767398400000, 1, 0.1),
        ], chart


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
