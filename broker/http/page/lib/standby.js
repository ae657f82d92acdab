// The state of virtual hosts that are paired with another site, from GET /api/standby.
import { dateTime, duration, many } from './words.js';

// As in the alert RingtailStandbyLagging.
const LAGGING_MS = 60000;

export const completeUpTo = ({ complete_up_to_ms: time, lag_ms: lag }) =>
  time === null ? '–' : `${dateTime(time)} (${duration(lag)} ago)`;

// {level, label, detail} for the most serious thing that is wrong, or undefined.
export function standbyProblem(site) {
  const { state, halt, error, lag_ms: lag, exempt, exempt_count: exemptCount } = site;
  if (state === 'superseded')
    return { level: 'bad', label: 'superseded', detail: 'The other site was promoted by force.' };
  if (halt) return { level: 'bad', label: 'halted', detail: halt };
  if (lag === null) return { level: 'warn', label: 'not complete yet', detail: error };
  if (lag > LAGGING_MS) return { level: 'bad', label: `${duration(lag)} behind`, detail: error };
  if (error) return { level: 'warn', label: 'not advancing', detail: error };
  if (exemptCount === 0) return undefined;
  const names = [...exempt, ...(exemptCount > exempt.length ? ['…'] : [])].join(', ');
  return { level: 'warn', label: many(exemptCount, 'exempt queue'), detail: names };
}

export const vhostsWithoutClients = (sites) =>
  sites.filter(({ state }) => state !== 'primary').map(({ vhost }) => vhost);

// The overview's entries.
export function standbyTroubles(sites) {
  const troubles = [];
  const link = (vhost, more) => ({ parts: ['vhosts'], text: vhost, more });
  const problems = sites.flatMap((site) => {
    const problem = standbyProblem(site);
    return problem ? [{ vhost: site.vhost, ...problem }] : [];
  });
  if (problems.length > 0) {
    troubles.push({
      level: problems.some(({ level }) => level === 'bad') ? 'bad' : 'warn',
      title: `${many(problems.length, 'standby is', 'standbys are')} not up to date`,
      advice: 'A forced promotion may lose messages. ringtailctl standby_status says what to do.',
      links: problems.map(({ vhost, label, detail }) =>
        link(vhost, `– ${label}${detail && `: ${detail}`}`),
      ),
    });
  }
  const idle = vhostsWithoutClients(sites);
  if (idle.length > 0) {
    troubles.push({
      level: 'plain',
      title: `${many(idle.length, 'virtual host serves', 'virtual hosts serve')} no clients here`,
      advice: 'Only the primary site accepts clients and changes.',
      links: idle.map((vhost) => link(vhost, '')),
    });
  }
  return troubles;
}
