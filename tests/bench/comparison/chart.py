"""Renders the message rates as an SVG chart of grouped horizontal bars.

The rates span orders of magnitude, so each group is scaled to its fastest broker. The background is
transparent, and the colours are mid-tones that are legible on both white and dark pages.
"""

from html import escape

from .results import Results
from .workloads import WORKLOADS, Workload

FIGURE = 'messages_per_s'
COLOURS = {'ringtail': '#e8710a', 'old': '#c9a063', 'rabbitmq3': '#8b949e', 'rabbitmq4': '#3b82d6'}
TEXT_COLOUR = '#747c87'
WIDTH, MARGIN, HEADER_HEIGHT = 760, 12, 60
BAR_LEFT, BAR_LENGTH, BAR_HEIGHT = 210, 460, 14
ROW_HEIGHT, GROUP_GAP = 19, 14


def label(x: float, y: float, text: str, attributes: str = '') -> str:
    return f'<text x="{x:.1f}" y="{y}" {attributes}>{escape(text)}</text>'


def group(results: Results, workload: Workload, top: int) -> list[str]:
    rates = {key: results.figure(key, workload.name, FIGURE) or 0 for key in results.columns()}
    scale = BAR_LENGTH / (max(rates.values()) or 1)
    parts = [label(MARGIN, top + 12, workload.title, 'font-size="14" font-weight="bold"')]
    for row, (key, rate) in enumerate(rates.items(), 1):
        y = top + row * ROW_HEIGHT
        length = max(rate * scale, 1) if rate else 0
        parts += [
            label(BAR_LEFT - 8, y + 12, results.title(key), 'text-anchor="end"'),
            f'<rect x="{BAR_LEFT}" y="{y}" width="{length:.1f}" height="{BAR_HEIGHT}" rx="2" '
            f'fill="{COLOURS[key]}"/>',
            label(BAR_LEFT + length + 6, y + 12, results.text(key, workload.name, FIGURE)),
        ]
    return parts


def render(results: Results) -> str:
    title = 'Messages per second, replicated on three nodes'
    parts = [f'<title>{title}</title>',
             label(MARGIN, 24, title, 'font-size="17" font-weight="bold"'),
             label(MARGIN, 43, 'Longer is better. Each workload is scaled to its fastest broker.')]
    top = HEADER_HEIGHT
    for workload in WORKLOADS:
        if FIGURE in results.figure_names(workload.name):
            parts += group(results, workload, top)
            top += (1 + len(results.columns())) * ROW_HEIGHT + GROUP_GAP
    parts.append(label(MARGIN, top + 8, results.hardware_text(), 'font-size="11"'))
    height = top + 8 + MARGIN
    return '\n'.join([
        f'<svg xmlns="http://www.w3.org/2000/svg" role="img" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}" font-family="Helvetica, Arial, sans-serif" '
        f'font-size="13" fill="{TEXT_COLOUR}">', *parts, '</svg>\n'])
