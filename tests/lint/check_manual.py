"""The manual's generated parts are current, all links in Markdown lead somewhere, and the pages become roff without a loss or a warning."""

import collections
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from lib import BUILD, ROOT, manual

PAGES = sorted(path.stem for path in Path(ROOT).glob('man/*.[1-8].md'))
LINK = r'\[([^]]*)\]\(([^)\s]*)\)'


def without_code(text):
    return re.sub(r'\\.|(`+)(?s:.*?)\1', ' ', re.sub(manual.FENCED, '', text))


def anchors(path):
    """As GitHub and GitLab make them."""
    titles = re.findall(r'(?m)^#+ (.*)', re.sub(manual.FENCED, '', path.read_text('utf-8')))
    counts = collections.Counter(re.sub(r'[^\w -]', '', title.lower()).replace(' ', '-') for title in titles)
    return {f'{name}-{n}' if n else name for name, count in counts.items() for n in range(count)}


def dead_links(path):
    for _, target in re.findall(LINK, without_code(path.read_text('utf-8'))):
        name, _, anchor = target.partition('#')
        goal = path.parent / name if name else path
        if '://' not in target and (not goal.exists() or anchor and anchor not in anchors(goal)):
            yield target


def roff(text):
    return subprocess.run(
        ['awk', '-v', 'version=1', '-f', f'{ROOT}/tools/manual/roff.awk'],
        input=text,
        capture_output=True,
        encoding='utf-8',
        env={**os.environ, 'LC_ALL': 'C'},
        check=False,
    )


def shown(text):
    """On a terminal of lintian's width."""
    made = roff(text)
    r = subprocess.run(
        ['man', '--warnings', '-l', '-'],
        input=made.stdout,
        capture_output=True,
        encoding='utf-8',
        env={'PATH': os.environ['PATH'], 'LC_ALL': 'C.UTF-8', 'MANWIDTH': '80', 'MANROFFSEQ': ''},
        check=False,
    )
    assert not (made.returncode or r.returncode or r.stderr), f'{text.splitlines()[0]}: {made.stderr}{r.stderr}'
    return r.stdout


def test_generated_parts_are_current(_):
    r = subprocess.run([f'{ROOT}/tools/manual/update', '--check', BUILD], capture_output=True, text=True, check=False)
    assert r.returncode == 0, r.stderr
    if r.stdout.strip():
        pytest.skip(r.stdout.strip())


def test_a_headers_page_has_its_functions_and_words(_):
    headers = {f'chronik_{path.name}.3': path.read_text('utf-8') for path in Path(ROOT).glob('include/chronik/*.h')}
    assert sorted(headers) == [page for page in PAGES if page.endswith('.h.3')]
    for page, header in headers.items():
        text = manual.text(page)
        linked = re.findall(r'(\w+)\(\)', ' '.join(re.findall(r'(?m)^### .*', text)))
        assert linked == re.findall(r'(?m)^CHRONIK_API [^(]*?(\w+)\(', header), page
        said = re.sub(
            r'(?ms)^#if[ d].*?^#endif|^#(?!define \w+[ (]).*?$|/\* (clang-format|NOLINT).*?\*/|CHRONIK_API', '', header
        )
        lost = set(re.findall(r'[a-z0-9]+', said.lower())) - set(re.findall(r'[a-z0-9]+', text.lower()))
        assert not lost, f'{page} lacks the words {lost}'
        assert f']({page}.md)' in manual.text('libchronik.3'), f'libchronik(3) does not list {page}'


def test_links_lead_somewhere(d):
    Path(d, 'a.md').write_text(
        "## It's `a.b`\n[1](#its-ab) [2](a.md#no) ![3](b.png) `[4](c)` [5](https://example.org)\n```\n# no\n```\n"
    )
    assert list(dead_links(Path(d, 'a.md'))) == ['a.md#no', 'b.png']
    tracked = subprocess.run(
        ['git', 'ls-files', '*.md'], cwd=ROOT, capture_output=True, text=True, check=False
    ).stdout.split()
    paths = {Path(ROOT, name) for name in tracked} | set(Path(ROOT).glob('man/*.md'))
    dead = [f'{path}: {target}' for path in sorted(paths) if path.exists() for target in dead_links(path)]
    assert not dead, '\n'.join(dead)


def test_names_of_pages_are_links(_):
    for page in PAGES:
        title, text = without_code(manual.text(page)).split('\n', 1)
        assert title == f'# {page[:-2]}({page[-1]})', page
        for name, section, target in re.findall(r'\b((?:lib)?chronik[\w.-]*)\((\d)\)(?:\]\(([^)#]*))?', text):
            assert target == f'{name}.{section}.md', f'{page}: write [{name}({section})]({name}.{section}.md)'


def test_the_indexes_list_every_page(_):
    for index in 'man/README.md', 'man/chronik.7.md':
        text = Path(ROOT, index).read_text('utf-8')
        missing = [
            page
            for page in PAGES
            if not page.endswith('.h.3') and not re.search(rf'[(/]{page}\.md\)', text) and page not in index
        ]
        assert not missing, f'{index} lacks {missing}'


def test_roff_keeps_every_letter(_):
    if not shutil.which('man'):
        pytest.skip('man is missing')
    for page in PAGES:
        text = manual.text(page)
        # A table that is shown as a list has no head.
        read = re.sub(r'(?m)\]\([^)]*\)|^<!--.*|^!\[.*|```\w+|^\|.*\n\|---.*', '', text)
        lost = collections.Counter(re.findall(r'\w', read.lower())) - collections.Counter(shown(text).lower())
        assert not lost, f'{page} loses {lost}'


def test_each_kind_of_block(d):
    if not shutil.which('man'):
        pytest.skip('man is missing')
    text = (
        '# a-b(7)\n\nA summary\n\n## First\n\n.A \\*b\\* [c(1)](c.1.md)\n[d]\\\n`` `e` ``\n\n- `--flag` *n*\\\n  Text.\n\n'
        "  ```sh\n  'a' \\\n  .b *\n  ```\n\n  1. Inner\n\n  More.\n- Item\n\n| a | b |\n|---|---|\n| `x\\|y` | µ |\n"
    )
    assert [line.rstrip() for line in shown(text).splitlines() if line.strip(' ─')][1:-1] == [
        'NAME',
        '       a-b - A summary',
        'FIRST',
        '       .A *b* c(1) [d]',
        '       `e`',
        '       --flag n',
        '              Text.',
        "                  'a' \\",
        '                  .b *',
        '              1.  Inner',
        '              More.',
        '       • Item',
        '       a     b',
        '       x|y   µ',
    ], shown(text)
    Path(d, 'page').write_text(roff(text).stdout, 'utf-8')
    assert subprocess.check_output(['lexgrog', 'page'], cwd=d, text=True) == 'page: "a-b - A summary"\n'


def test_mistakes_are_refused(_):
    for text, why in (
        ('a\n', 'a page begins'),
        ('# a(1)\n\n`b\n', '` is not closed'),
        ('# a(1)\n\n```\n', 'code is not closed'),
        ('# a(1)\n\n| a |\n|---|\n| b | c |\n', '5: this row has 2 cells'),
    ):
        r = roff(text)
        assert r.returncode == 1 and why in r.stderr, (text, r.stderr)
