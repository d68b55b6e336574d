"""examples/monitoring speaks of metrics that exist, with their labels, and its panels have room for each other. test_monitoring.py asks Prometheus."""

import glob
import json
import os
import re

from lib import ROOT, manual

FOLDER = f'{ROOT}/examples/monitoring'
OF_PROMETHEUS = {'job', 'instance', 'le'}


def dashboard():
    with open(f'{FOLDER}/dashboard.json') as f:
        return json.load(f)


def test_metrics_exist(_):
    metrics = {
        name: set(labels.split(',')) for name, labels, _ in manual.metrics()
    }  # lint/check_docs compares them with /metrics
    with open(f'{FOLDER}/alerts.yml') as f:
        asked = re.findall(r'^ +expr: (.*)$', f.read(), re.MULTILINE)
    asked += [t['expr'] for p in dashboard()['panels'] for t in p.get('targets', [])]
    assert len(asked) > 30 and len(metrics) > 70
    for expression in asked:
        used = [
            re.sub('_(bucket|sum|count)$', '', name)
            for name in re.findall(r'\b(?:chronik|process)_\w+|\bup\b', expression)
        ]
        labels = {label for group in re.findall(r'by \(([^)]*)\)', expression) for label in group.split(', ')} | set(
            re.findall(r'(\w+)=~?"', expression)
        )
        assert used and set(used) <= {*metrics, 'up'}, expression
        assert labels <= OF_PROMETHEUS.union(*(metrics.get(name, ()) for name in used)), expression


def test_panels_have_room(_):
    taken, panels = {}, dashboard()['panels']
    assert len({p['id'] for p in panels}) == len(panels)
    for p in panels:
        at = p['gridPos']
        assert at['x'] + at['w'] <= 24, p['title']
        for cell in ((x, y) for x in range(at['x'], at['x'] + at['w']) for y in range(at['y'], at['y'] + at['h'])):
            assert cell not in taken, f'{p["title"]} lies on {taken[cell]}'
            taken[cell] = p['title']


def test_the_readme_has_each_file(_):
    with open(f'{FOLDER}/README.md') as f:
        text = f.read()
    for path in glob.glob(f'{FOLDER}/*'):
        assert path.endswith('README.md') or f'`{os.path.basename(path)}`' in text, path
