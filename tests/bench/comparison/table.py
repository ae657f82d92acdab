"""Renders results as a Markdown table."""

from .results import Results, number_text
from .workloads import Workload

UNITS = {
    'messages_per_s': 'messages/s',
    'per_s': 'per second',
    'p50_ms': 'confirm p50, ms',
    'p99_ms': 'confirm p99, ms',
    'max_ms': 'slowest confirm, ms',
    'gap_ms': 'longest confirm gap, ms',
    'delivery_gap_ms': 'longest delivery gap, ms',
    'window_per_s': 'messages/s with 1,000 unconfirmed',
    'cancels': 'consumers cancelled',
    'master_moves': 'changes of master',
    'peak_rss_mib': 'peak RSS of the largest node, MiB',
    'written_per_byte': 'bytes written per body byte per node',
    'ms': 'ms',
    'copies_per_s': 'copies/s',
    'disk_limit_per_s': 'plain synced writes/s of that size',
    'cpu_us': 'CPU of all nodes for each, µs',
    'disk_mib': 'growth of the largest node without its journal, MiB',
    'whole_disk_mib': 'the same with the journal, MiB',
}


def ratio_text(results: Results, workload: str, name: str) -> str:
    ours, theirs = (results.figure(key, workload, name) for key in ('ringtail', 'rabbitmq4'))
    return number_text(ours / theirs) if ours is not None and theirs else ''


def render(results: Results, workloads: list[Workload]) -> str:
    columns = results.columns()
    has_ratio = 'ringtail' in columns and 'rabbitmq4' in columns
    titles = [results.title(key) for key in columns]
    if has_ratio:
        titles.append('Ringtail / RabbitMQ 4')
    rows = [['Workload', 'Figure', *titles], ['---', '---', *['---:'] * len(titles)]]
    for workload in workloads:
        if not results.was_run(workload.name):
            continue
        # A workload that failed on every broker has no figures, but still gets a row.
        for index, name in enumerate(results.figure_names(workload.name) or ['']):
            row = [workload.title if index == 0 else '', UNITS.get(name, name)]
            row += [results.text(key, workload.name, name) for key in columns]
            if has_ratio:
                row.append(ratio_text(results, workload.name, name))
            rows.append(row)
    lines = ['| ' + ' | '.join(row) + ' |' for row in rows]
    return '\n'.join([*lines, '', 'Medians. For rates higher is better, for all other figures '
                      f'lower. Hardware: {results.hardware_text()}.'])
