"""A description of the public interface, and the changes between two that would break a program.

NAME.abi has the functions and types, by abidw. NAME.constants has the numbers, which abidw cannot see in macros. Both come from the headers alone,
so opaque types stay opaque."""

import glob
import os
import re
import subprocess
import tempfile
from xml.etree import ElementTree

CHANGING = re.compile(r'CHRONIK_VERSION_\w+|CHRONIK_LANE_COUNT')


def output(*argv, text=None, cwd=None):
    return subprocess.run(argv, input=text, cwd=cwd, stdout=subprocess.PIPE, text=True, check=True).stdout


def describe(include, name):
    """Writes both files for the headers below `include`."""
    headers = ''.join(
        f'#include <chronik/{os.path.basename(h)}>\n' for h in sorted(glob.glob(f'{include}/chronik/*.h'))
    )
    cc = ('gcc', '-std=c11', f'-I{os.path.abspath(include)}', '-x', 'c', '-')
    code = output(*cc, '-E', '-P', text=headers)
    functions = sorted(re.findall(r'visibility\("default"\)\)\)[^(]*?(chronik_\w+)\(', code))
    types = sorted(re.findall(r'\b(struct|union|enum) (chronik_\w+) \{', code))
    macros = re.findall(r'^#define (CHRONIK_\w+) (?!__|\{)\S', output(*cc, '-E', '-dM', text=headers), re.MULTILINE)
    names = sorted(c for c in {*macros, *re.findall(r'\bCHRONIK_\w+', code)} if not CHANGING.fullmatch(c))
    variables = [
        *(f'__typeof__({f}) *function_{f};' for f in functions),
        *(f'{kind} {t} *type_{t};' for kind, t in types),
    ]
    prints = ''.join(f'printf("{c} %lld\\n", (long long)(({c}) | 0));\n' for c in names)
    with tempfile.TemporaryDirectory() as d, open(f'{name}.abi', 'w') as abi, open(f'{name}.constants', 'w') as numbers:
        output(*cc, '-g', '-shared', '-fPIC', '-o', 'headers.so', text=headers + '\n'.join(variables), cwd=d)
        abi.write(
            output(
                'abidw',
                '--no-architecture',
                '--no-corpus-path',
                '--no-comp-dir-path',
                '--no-show-locs',
                '--no-elf-needed',
                'headers.so',
                cwd=d,
            )
        )
        output(*cc, '-o', 'constants', text=f'#include <stdio.h>\n{headers}int main(void) {{ {prints} }}', cwd=d)
        numbers.write(output(f'{d}/constants'))


def functions(name):
    return set(re.findall(r"<elf-symbol name='function_(\w+)'", open(f'{name}.abi').read()))


def constants(name):
    return dict(line.split() for line in open(f'{name}.constants'))


def without_additions(old, new):
    """The new description, less new enumerators, and less the members behind the old end of a struct that begins with its size."""
    tree, known = ElementTree.parse(f'{new}.abi'), ElementTree.parse(f'{old}.abi')
    sizes = {
        s.get('name'): s.get('size-in-bits')
        for s in known.iter('class-decl')
        if s.find("data-member[1]/var-decl[@name='size']") is not None
    }
    for struct in tree.iter('class-decl'):
        size = sizes.get(struct.get('name'))
        for member in struct.findall('data-member') if size else ():
            if int(member.get('layout-offset-in-bits')) >= int(size):
                struct.remove(member)
                struct.set('size-in-bits', size)
    enumerators = {e.get('name') for e in known.iter('enumerator')}
    for enum in tree.iter('enum-decl'):
        enum[:] = [e for e in enum if e.tag != 'enumerator' or e.get('name') in enumerators]
    return tree


def breaks(old, new):
    """A report; empty if a program built for `old` works with `new`."""
    now = constants(new)
    report = ''.join(
        f'{c} was {value}, and is {now.get(c, "gone")}\n' for c, value in constants(old).items() if now.get(c) != value
    )
    with tempfile.NamedTemporaryFile(suffix='.abi') as cut:
        without_additions(old, new).write(cut.name)
        r = subprocess.run(
            ['abidiff', '--no-added-syms', '--harmless', f'{old}.abi', cut.name],
            capture_output=True,
            text=True,
            check=False,
        )
    return report + (f'abidiff exits with {r.returncode}\n{r.stdout}{r.stderr}' if r.returncode else '')
