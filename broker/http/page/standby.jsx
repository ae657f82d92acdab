// The virtual hosts that are paired with another site. Only ringtailctl changes their roles.
import { usePoll } from './lib/api.js';
import { completeUpTo, standbyProblem } from './lib/standby.js';
import { Section, Status, Table } from './ui.jsx';
import { count } from './lib/words.js';

function Progress({ site }) {
  const { level, label, detail } = standbyProblem(site) ?? { level: 'ok', label: 'up to date' };
  return (
    <div>
      <Status level={level}>{label}</Status>
      {detail && <div>{detail}</div>}
    </div>
  );
}

const COLUMNS = [
  { title: 'Virtual host', cell: ({ vhost }) => vhost },
  { title: 'This site', cell: ({ state }) => state },
  { title: 'Other site', cell: ({ peer, uris }) => peer || uris.join(', ') },
  { title: 'Standby', cell: (site) => <Progress site={site} /> },
  { title: 'Complete up to', cell: completeUpTo },
  { title: 'Queues behind', number: true, cell: (site) => count(site.queues_behind) },
  { title: 'Not covered', cell: (site) => site.not_covered.join(' ') || '–' },
];

export function Standbys() {
  const { data } = usePoll('standby', 2);
  if (!data?.length) return null;
  return (
    <Section title="Standby sites">
      <Table label="Standby sites" columns={COLUMNS} rows={data} keyOf={({ vhost }) => vhost} />
    </Section>
  );
}
