"""Reads the pages in man/, so that tests can type what they print. A page is named like chronik-sql.7."""

import re
import textwrap
from pathlib import Path

from .programs import ROOT

FENCED = r'(?ms)^ *```\w*\n(.*?)^ *```$'


def text(page, heading=None):
    """A page, or its first section whose heading matches a pattern, with the subsections."""
    whole = Path(ROOT, f'man/{page}.md').read_text('utf-8')
    if heading is None:
        return whole
    start = re.search(rf'(?m)^(##+) {heading}\n', whole)
    assert start, f'{page} has no section {heading}'
    return re.split(rf'(?m)^#{{2,{len(start[1])}}} ', whole[start.end() :])[0]


def examples(page, heading=None):
    """The blocks of code, each with its last line break."""
    return [textwrap.dedent(block) for block in re.findall(FENCED, text(page, heading))]


def terms(page, heading):
    """The terms that a section defines, without their markup."""
    return [re.sub(r'\\(.)|`(.*?)`|\*', r'\1\2', term) for term in re.findall(r'(?m)^- (.*)\\$', text(page, heading))]


def metrics():
    """The name, labels and kind of each metric."""
    return re.findall(r'(?m)^\| `(\w+)(?:\{([\w,]+)\})?` \((\w+)\) \|', text('chronik_metrics.7'))
