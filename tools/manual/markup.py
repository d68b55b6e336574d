"""Makes Markdown of plain text, such as a comment or an option's help."""

import re

WIDTH = 150
PAGE = r'(?P<name>\b(?:lib)?chronik[\w.-]*)\((?P<section>[1357])\)'
# Code in backquotes, a URL, a route, a flag, a name with an underscore, and an option's name. The last four may have a value.
CODE = (
    r'`[^`]+`|\b[a-z][a-z0-9]*://[^\s"]*[\w/]|'
    r'(?<![\w/.*:-])(?:/[a-z][\w/.-]*|--[a-z][\w.-]*|\*?[\w/.-]*_[\w/.-]*|[a-z][a-z0-9]+(?:\.[a-z][a-z0-9]+)+[\w/.-]*)'
    r'(?:=[\w.-]+)*(?<![.-])(?:\.?\*)?'
)


def code(text: str) -> str:
    return f'`` {text} ``' if '`' in text else f'`{text}`'


def escaped(text: str) -> str:
    return re.sub(r'[\\`*~$_]|<(?=[A-Za-z/!?])|&(?=#?\w+;)|\](?=\()', r'\\\g<0>', text)


def prose(text: str) -> str:
    """Names of pages become links, and names from programs become code."""
    out, at = '', 0
    for m in re.finditer(f'{PAGE}|{CODE}', text):
        out += escaped(text[at : m.start()]) + (
            f'[{m[0]}]({m["name"]}.{m["section"]}.md)' if m['name'] else code(m[0].strip('`'))
        )
        at = m.end()
    return out + escaped(text[at:])


def wrapped(markdown: str, first: str = '', indent: str = '') -> str:
    """No line breaks inside code or a link, or before a word that would open a block."""
    lines: list[str] = []
    for word in re.findall(r'(?:\\.|``.*?``|`[^`]*`|\[[^]]*\]\(|\S)+', markdown):
        opens_block = re.match(r'([-+=#]+|\d+[.)])$|[>|]', word)
        if not lines:
            lines.append(first + (re.sub(r'\D', r'\\\g<0>', word, count=1) if opens_block else word))
        elif opens_block or len(lines[-1]) + len(word) < WIDTH:
            lines[-1] += ' ' + word
        else:
            lines.append(indent + word)
    return '\n'.join(lines)


def row(*cells: str) -> str:
    return '| ' + ' | '.join(cell.replace('|', '\\|') for cell in cells) + ' |'


def table_head(*titles: str) -> str:
    return row(*titles) + '\n' + '|---' * len(titles) + '|'
