"""Draws the README's bar chart as SVG. It has its own background, so it reads in light and dark pages."""

from html import escape

WIDTH, BARS_LEFT, BAR_MAX, ROW = 640, 90, 460, 26


def rounded(n: float) -> str:
    """Keeps three digits."""
    return f'{float(f"{n:.3g}"):,.0f}' if n >= 100 else f'{n:.3g}'


def bars(title: str, groups: dict[str, dict[str, float]]) -> str:
    """All groups share one scale, which begins at zero."""
    most = max(value for group in groups.values() for value in group.values())
    y = 28
    shapes = [f'<text x="16" y="{y}" font-weight="bold">{escape(title)}</text>']
    for heading, group in groups.items():
        y += ROW + 6
        shapes.append(f'<text x="16" y="{y}" fill="#59636e">{escape(heading)}</text>')
        for name, value in group.items():
            y += ROW
            length = max(1, round(BAR_MAX * value / most))
            shapes += [
                f'<text x="16" y="{y}">{escape(name)}</text>',
                f'<rect x="{BARS_LEFT}" y="{y - 14}" width="{length}" height="18" fill="{"#0969da" if name == "Chronik" else "#9aa4af"}"/>',
                f'<text x="{BARS_LEFT + length + 8}" y="{y}">{rounded(value)}</text>',
            ]
    return '\n'.join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y + 20}" font-family="sans-serif" font-size="14" fill="#1f2328">',
            '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
            *shapes,
            '</svg>\n',
        ]
    )
