"""The results of a comparison, in the form that --json writes.

{"hardware": {...}, "brokers": {KEY: {"version": "...", "workloads": {NAME: RESULT}}}}

A RESULT has a "status". If that is "ok", it has "seconds", "rounds" (the figures of each) and
"median"; otherwise it has a "reason".
"""

import json
from pathlib import Path
from typing import Any

# In the order of the table's columns.
TITLES = {
    'ringtail': 'Ringtail {}',
    'old': 'Ringtail {} (earlier)',
    'rabbitmq3': 'RabbitMQ {} mirrored',
    'rabbitmq4': 'RabbitMQ {} quorum',
}


class Results:
    def __init__(self, hardware: dict[str, Any]) -> None:
        self.hardware = hardware
        self.brokers: dict[str, dict[str, Any]] = {}

    @classmethod
    def load(cls, paths: list[Path]) -> 'Results':
        """Merges files. Where several have a workload of the same broker, the last one counts."""
        documents = [json.loads(path.read_text(encoding='utf-8')) for path in paths]
        merged = cls(documents[0]['hardware'])
        for path, document in zip(paths, documents):
            if document['hardware'] != merged.hardware:
                raise ValueError(f'{path} and {paths[0]} were measured on different hardware')
            for key, broker in document['brokers'].items():
                merged.add(key, broker)
        return merged

    def add(self, key: str, broker: dict[str, Any]) -> None:
        known = self.brokers.setdefault(key, {'version': '', 'workloads': {}})
        if known['version'] and broker['version'] not in ('', known['version']):
            raise ValueError(f'{key} has two versions: {known["version"]}, {broker["version"]}')
        known['version'] = known['version'] or broker['version']
        known['workloads'].update(broker['workloads'])

    def save(self, path: Path) -> None:
        document = {'hardware': self.hardware, 'brokers': self.brokers}
        path.write_text(json.dumps(document, indent=1) + '\n', encoding='utf-8')

    def columns(self) -> list[str]:
        return [key for key in TITLES if key in self.brokers]

    def title(self, key: str) -> str:
        return ' '.join(TITLES[key].format(self.brokers[key]['version']).split())

    def result(self, key: str, workload: str) -> dict[str, Any]:
        return self.brokers[key]['workloads'].get(workload, {'status': 'not run'})

    def figure(self, key: str, workload: str, name: str) -> float | None:
        return self.result(key, workload).get('median', {}).get(name)

    def text(self, key: str, workload: str, name: str) -> str:
        """The median, or why there is none."""
        value = self.figure(key, workload, name)
        return self.result(key, workload)['status'] if value is None else number_text(value)

    def figure_names(self, workload: str) -> list[str]:
        return list(dict.fromkeys(name for key in self.columns()
                                  for name in self.result(key, workload).get('median', {})))

    def was_run(self, workload: str) -> bool:
        return any(workload in broker['workloads'] for broker in self.brokers.values())

    def all_ok(self) -> bool:
        return all(result['status'] == 'ok' for broker in self.brokers.values()
                   for result in broker['workloads'].values())

    def hardware_text(self) -> str:
        return ('{cpu}, {cores} cores, {memory_gib} GiB, Linux {kernel}, {file_system}'
                .format(**self.hardware))


def number_text(value: float) -> str:
    if value >= 100:
        return f'{value:,.0f}'
    if value >= 10:
        return f'{value:.1f}'
    return f'{value:.2f}' if value >= 0.1 else f'{value:.2g}'
