"""Makes the page of a public header, which it reads as clang-format leaves it.

The first comment begins like "chronik/log.h: a summary." and is the description. A comment that begins with dashes opens a section. Any other
belongs to the declaration on its line, or else to those that follow it without a blank line. A heading names each function as `name()`, and
`make install` makes a link for each such name."""

import dataclasses
import re
import textwrap
from collections.abc import Iterator

from markup import code, prose, wrapped

CODE_WIDTH, CODE_INDENT = 68, 4
COMMENT = r'/\*((?:(?!\*/).)*)\*/'
UNREAD = r'^#ifndef.*\n.*\n|^#if(?s:.*?)#endif\n|^#(?!define CHRONIK_).*\n| */\* (?:clang-format|NOLINT).*\*/\n'


@dataclasses.dataclass
class Group:
    """Declarations that share a comment."""

    comment: str = ''
    declarations: list[str] = dataclasses.field(default_factory=list)


def explanation(comment: str) -> list[str]:
    """Behind the star, an indent of 1 to 3 begins an item of a list. A deeper one continues that item, or else is code.
    So is a table: indented lines of which the first has three or more columns."""
    text = re.sub(r'(?m)^ *\*(?: |$)', '', comment.strip(' ')) + '\n'
    text = re.sub(r'\.\n(?=[A-Z]\w*:)', '.\n\n', text)  # a label, as in "Threads: any."
    text = re.sub(r'(?m)^(?<=\n\n) {1,3}\w+(?:  +\w+){2,}\n(?: .*\n)+', lambda m: textwrap.indent(m[0], '   '), text)
    blocks = []
    for item, example, paragraph in re.findall(
        r'(?m)^( {1,3}\S.*\n(?: {3,}[^-\s].*\n)*)|^((?: {4}.*\n)+)|^((?:\S.*\n)+)', text
    ):
        if example:
            blocks.append(f'```\n{textwrap.dedent(example)}```')
        elif item:
            blocks.append(wrapped(prose(' '.join(item.split()).removeprefix('- ')), '- ', '  '))
        else:
            blocks.append(wrapped(prose(' '.join(paragraph.split()))))
    return blocks


def end_of_declaration(text: str) -> int:
    if macro := re.match(r'(?s)#(?:\\\n|(?!/\*)[^\n]|/\*(?=[^\n]*\\\n))*', text):
        return macro.end()
    depth = 0
    for m in re.finditer(rf'(?s){COMMENT}|[(){{}}]|[;,](?=\n)', text):
        depth += (m[0] in '({') - (m[0] in ')}')
        if not depth and m[0] not in ')}':
            return m.end() if m[0] in ';,' else m.start()
    return len(text)


def groups(text: str) -> Iterator[Group]:
    """Reads the top level of a header, or the members of a type."""
    group = Group()
    while text := text.lstrip(' '):
        if above := re.match(rf'(?s){COMMENT}\n|\n', text):
            yield group
            group, text = Group(above[1] or ''), text[above.end() :]
            continue
        end = end_of_declaration(text)
        declaration, text = text[:end].strip(), text[end:]
        if beside := re.match(f'(?s){COMMENT}', text):
            if group.declarations:
                yield group
                group = Group()
            aligned = re.sub(r'\n +(?![ *])', '\n', beside[1].strip())  # an indent without a star only aligns the lines
            yield Group(f'{group.comment}\n\n{aligned}', [declaration])
            group, text = Group(), text[beside.end() :]
        else:
            group.declarations.append(declaration)
        text = text.removeprefix('\n')
    yield group


def members(body: str) -> list[str]:
    items = []
    for group in groups(body):
        term = ' '.join(code(' '.join(member.split()).rstrip(',')) for member in group.declarations)
        text = '\n\n'.join(explanation(group.comment))
        if term and text:
            items.append(f'- {term}\\\n{textwrap.indent(text, "  ")}')
        elif term or text:
            items.append(f'- {term}' if term else text)
    return items


def name_of(declaration: str) -> str:
    bare = re.sub(rf'(?s){COMMENT}|\n#[^\n]*', '', declaration)
    if function := re.match(r'CHRONIK_API [^(]*?(\w+)\(', bare):
        return f'{function[1]}()'
    named = re.match(
        r'(?s)#define (\w+)|typedef [^({]*\(\*(\w+)|typedef [^({]*?(\w+)\(|typedef .*?(\w+);$|(?:struct|enum) (\w+)|enum {.*?(\w+)[ ,]',
        bare,
    )
    if not named:
        raise ValueError(f'this declaration has an unknown form: {declaration}')
    return named[named.lastindex or 0] + (', …' if named[6] and ',' in bare else '')


def narrowed(declaration: str) -> str:
    """A prototype breaks between its parameters."""
    if declaration.startswith('#') or '{' in declaration:
        return re.sub(r' +\\\n', ' \\\\\n', declaration)
    glued = re.sub(r'(?<!,) ', '\0', ' '.join(declaration.removeprefix('CHRONIK_API ').split()).replace('( ', '('))
    return textwrap.fill(glued, CODE_WIDTH, subsequent_indent=' ' * CODE_INDENT, break_long_words=False).replace(
        '\0', ' '
    )


def entry(group: Group) -> list[str]:
    """A type whose members have comments gets a list of them."""
    names, shown, listed = ', '.join(map(name_of, group.declarations)), [], []
    if '()' in names and not group.comment:
        raise ValueError(f'{names} needs a comment')
    for declaration in group.declarations:
        if parts := re.fullmatch(r'(?s)([^#{]*{)(.*/\*.*)(}.*)', declaration):
            declaration = f'{parts[1]} … {parts[3]}'
            listed += members(parts[2])
        shown.append(narrowed(declaration))
    return [f'### {names}', '\n'.join(['```c', *shown, '```']), *explanation(group.comment), *listed]


def page(header: str) -> str:
    top = re.match(r'(?s)/\* chronik/(\w+\.h): ([^\n]*)\.(\n.*?)\*/\n', header)
    if not top:
        raise ValueError('it must begin with the line "/* chronik/NAME.h: summary."')
    body: list[str] = []
    for group in groups(re.sub(UNREAD, '', header[top.end() :], flags=re.MULTILINE)):
        if section := re.match(r' -{4} (.*?)(?: -+)? *(?=\n|$)', group.comment):
            body += [f'## {section[1][0].upper()}{section[1][1:]}', *explanation(group.comment[section.end() :])]
            group.comment = ''
        body += entry(group) if group.declarations else explanation(group.comment)
    return (
        '\n\n'.join(
            [
                f'# chronik_{top[1]}(3)',
                f'<!-- `make update-manual` writes this page from include/chronik/{top[1]} -->',
                top[2][0].upper() + top[2][1:],
                '## Synopsis',
                f'```c\n#include <chronik/{top[1]}>\n```',
                '## Description',
                *explanation(top[3]),
                *([] if body[0].startswith('## ') else ['## Declarations']),
                *body,
                '## See also',
                prose('libchronik(3)'),
            ]
        )
        + '\n'
    )
