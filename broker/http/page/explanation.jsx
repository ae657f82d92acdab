// Why a queue is not draining or not accepting messages, in the node's own sentences.
import { usePoll } from './lib/api.js';
import { href } from './lib/route.js';
import { Mark } from './ui.jsx';
import './styles/explanation.css';

const Finding = ({ problem, text, advice, connection }) => (
  <li class={problem ? 'finding warn' : 'finding'}>
    {problem && <Mark level="warn" />}
    <div>
      <p>{problem ? <strong>{text}</strong> : text}</p>
      {(advice || connection) && (
        <p class="advice">
          {advice} {connection && <a href={href(['connections', connection])}>Show connection</a>}
        </p>
      )}
    </div>
  </li>
);

// `path`: the queue in the API.
export function Explanation({ path }) {
  const { data, error } = usePoll(`${path}/explanation`, 2);
  // An old explanation would mislead, and the page already reports a node that does not respond.
  if (!data || error) return null;
  return (
    <ul class="explanation" aria-label="Queue status">
      {data.findings.map((finding, i) => (
        <Finding key={i} {...finding} />
      ))}
    </ul>
  );
}
