// The ring of a queue's copies as a drawing. Each node keeps its place whoever leads, so that one
// sees what changes.
import { STATE_LABELS } from './lib/copies.js';
import { nodeName } from './lib/words.js';
import './styles/ring.css';

const WIDTH = 360;
const CENTRE = { x: WIDTH / 2, y: 0 };
const LABEL = 45; // its height, and a margin
const RADIUS = 21;
const MEMBER_STATES = ['in sync', 'lagging', 'joining', 'waiting'];

function placesOf(nodes) {
  const rx = nodes.length > 2 ? 118 : 95;
  const ry = nodes.length > 2 ? 76 : 0;
  // Two lie side by side.
  const first = nodes.length > 2 ? -90 : 180;
  return new Map(
    [...nodes].sort().map((node, i) => {
      const angle = ((first + (360 * i) / nodes.length) * Math.PI) / 180;
      const alone = nodes.length === 1;
      return [
        node,
        {
          x: CENTRE.x + (alone ? 0 : rx * Math.cos(angle)),
          y: CENTRE.y + (alone ? 0 : ry * Math.sin(angle)),
        },
      ];
    }),
  );
}

// From rim to rim, bent outwards: the ways there and back of two nodes lie apart.
function Link({ from, to }) {
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const length = Math.hypot(dx, dy);
  const middle = {
    x: (from.x + to.x) / 2 + (dy / length) * 22,
    y: (from.y + to.y) / 2 - (dx / length) * 22,
  };
  const rim = (centre, gap) => {
    const away = Math.hypot(middle.x - centre.x, middle.y - centre.y);
    const part = (RADIUS + gap) / away;
    return `${centre.x + (middle.x - centre.x) * part} ${centre.y + (middle.y - centre.y) * part}`;
  };
  return (
    <path
      class="link"
      d={`M${rim(from, 3)}Q${middle.x} ${middle.y} ${rim(to, 7)}`}
      marker-end="url(#arrow)"
    />
  );
}

const SIGNS = {
  'in sync': <path d="M-7 0l5 5 9-10" />,
  lagging: <path d="M0-7v7l5 4" />,
  waiting: <path d="M-4-6v12M4-6v12" />,
  down: <path d="M-6-6l12 12M6-6l-12 12" />,
  'node down': <path d="M-6-6l12 12M6-6l-12 12" />,
  'no copy': <path d="M-5 0h10" />,
};

function Copy({ copy: { node, role, state }, at, share }) {
  const around = 2 * Math.PI * RADIUS;
  const joining = state === 'joining';
  const word = role === 'master' && state === 'in sync' ? role : STATE_LABELS[state];
  const name = nodeName(node);
  // Out of the way of the links.
  const under = at.y < CENTRE.y - 1 ? -RADIUS - 23 : RADIUS + 17;
  return (
    <g
      class={`copy ${role} ${state.replaceAll(' ', '-')}`}
      transform={`translate(${at.x} ${at.y})`}
    >
      <title>{node}</title>
      <circle class="disc" r={RADIUS} />
      {joining && (
        <circle
          class="share"
          r={RADIUS}
          transform="rotate(-90)"
          stroke-dasharray={`${around * share} ${around}`}
        />
      )}
      {joining ? (
        <text class="percent" y="4">
          {Math.floor(100 * share)}%
        </text>
      ) : (
        <g class="sign">{SIGNS[state]}</g>
      )}
      <text class="name" y={under}>
        {name.length > 15 ? `${name.slice(0, 14)}…` : name}
      </text>
      <text class="word" y={under + 15}>
        {word}
      </text>
    </g>
  );
}

// `share`: how much those have that join, of 1.
export function Ring({ copies, share }) {
  const places = placesOf(copies.map(({ node }) => node));
  const members = copies.filter(({ state }) => MEMBER_STATES.includes(state));
  const heights = [...places.values()].map(({ y }) => y);
  const top = Math.min(...heights) - RADIUS - LABEL;
  const height = Math.max(...heights) + RADIUS + LABEL - top;
  const said = copies
    .map(({ node, role, state }) => `${node}: ${role}, ${STATE_LABELS[state]}`)
    .join('; ');
  return (
    <svg
      class="ring"
      viewBox={`0 ${top} ${WIDTH} ${height}`}
      role="img"
      aria-label={`Replicas. ${said}`}
    >
      <defs>
        <marker
          id="arrow"
          viewBox="0 0 8 8"
          refX="5"
          refY="4"
          markerWidth="7"
          markerHeight="7"
          orient="auto"
        >
          <path d="M0 0l8 4-8 4z" />
        </marker>
      </defs>
      {members.length > 1 &&
        members.map(({ node }, i) => {
          const next = members[(i + 1) % members.length].node;
          return <Link key={node} from={places.get(node)} to={places.get(next)} />;
        })}
      {copies.map((copy) => (
        <Copy key={copy.node} copy={copy} at={places.get(copy.node)} share={share} />
      ))}
    </svg>
  );
}
