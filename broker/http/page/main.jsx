import { render } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import { isAdministrator, isMonitor, logOut, usePoll, whenLoggedOut } from './lib/api.js';
import { Channel, Channels } from './channels.jsx';
import { Connection, Connections } from './connections.jsx';
import { ConsumerList } from './consumer_list.jsx';
import { Definitions } from './definitions.jsx';
import { DeletedQueues } from './deleted_queues.jsx';
import { Exchange, Exchanges } from './exchanges.jsx';
import { Limits } from './limits.jsx';
import { Links, maySeeLinks } from './links.jsx';
import { Log } from './log.jsx';
import { LogIn, startLogin } from './login.jsx';
import { Node } from './node.jsx';
import { Nodes } from './nodes.jsx';
import { Overview } from './overview.jsx';
import { Policies } from './policies.jsx';
import { Queue } from './queue.jsx';
import { Queues } from './queues.jsx';
import { href, useRoute } from './lib/route.js';
import { useSettings } from './settings.jsx';
import { Notices } from './ui.jsx';
import { Usage } from './usage.jsx';
import { Users } from './users.jsx';
import { Vhosts } from './vhosts.jsx';
import './styles/style.css';

const PAGES = [
  { path: '', title: 'Overview', list: Overview },
  { path: 'queues', title: 'Queues', list: Queues, one: Queue, names: 2 },
  { path: 'usage', title: 'Usage', list: Usage },
  { path: 'deleted-queues', title: 'Deleted queues', list: DeletedQueues },
  { path: 'exchanges', title: 'Exchanges', list: Exchanges, one: Exchange, names: 2 },
  { path: 'connections', title: 'Connections', list: Connections, one: Connection, names: 1 },
  { path: 'channels', title: 'Channels', list: Channels, one: Channel, names: 1 },
  { path: 'consumers', title: 'Consumers', list: ConsumerList },
  { path: 'nodes', title: 'Nodes', list: Nodes, one: Node, names: 1, may: isMonitor },
  { path: 'policies', title: 'Policies', list: Policies },
  { path: 'links', title: 'Shovels and federation', list: Links, may: maySeeLinks },
  { path: 'users', title: 'Users', list: Users, may: isAdministrator },
  { path: 'vhosts', title: 'Virtual hosts', list: Vhosts },
  { path: 'limits', title: 'Limits', list: Limits },
  { path: 'definitions', title: 'Definitions', list: Definitions, may: isAdministrator },
  { path: 'log', title: 'Log', list: Log, may: isAdministrator },
];

const THEMES = { system: 'light dark', light: 'light', dark: 'dark' };

function ThemeSwitch() {
  const [theme, setTheme] = useState(localStorage.getItem('ringtail-theme') ?? 'system');
  useEffect(() => {
    document.documentElement.style.colorScheme = THEMES[theme];
    localStorage.setItem('ringtail-theme', theme);
    dispatchEvent(new Event('themechange'));
  }, [theme]);
  return (
    <label class="theme">
      <span>Theme</span>
      <select value={theme} onChange={(event) => setTheme(event.target.value)}>
        <option value="system">System</option>
        <option value="light">Light</option>
        <option value="dark">Dark</option>
      </select>
    </label>
  );
}

// Behind a load balancer the serving node can change, so it is polled.
function Identity() {
  const { data: cluster } = usePoll('cluster-name', 60);
  const { data: session } = usePoll('whoami', 10);
  return (
    <dl class="cluster">
      <dt>Cluster name</dt>
      <dd>{cluster?.name ?? '–'}</dd>
      <dt>Connected to node</dt>
      <dd>{session?.node ?? '–'}</dd>
    </dl>
  );
}

function Side({ me, current }) {
  const [open, setOpen] = useState(false);
  const pages = PAGES.filter(({ may }) => !may || may(me));
  return (
    <header class={open ? 'side open' : 'side'}>
      <div class="brand">
        <a href="#/">
          <img src={document.querySelector('link[rel=icon]').href} alt="" />
          Ringtail
        </a>
        <button
          type="button"
          class="menu"
          aria-expanded={open}
          aria-controls="menu"
          onClick={() => setOpen(!open)}
        >
          Menu
        </button>
      </div>
      <div id="menu">
        <Identity />
        <nav aria-label="Pages">
          {pages.map(({ path, title }) => (
            <a
              key={path}
              href={href([path])}
              aria-current={path === current ? 'page' : undefined}
              onClick={() => setOpen(false)}
            >
              {title}
            </a>
          ))}
        </nav>
        <div class="me">
          <ThemeSwitch />
          <span class="user">
            <small>User</small> {me.name}
          </span>
          <button type="button" onClick={logOut}>
            Log out
          </button>
        </div>
      </div>
    </header>
  );
}

function Page({ me }) {
  const {
    parts: [path, ...names],
    query,
  } = useRoute();
  const page = PAGES.find((one) => one.path === path) ?? PAGES[0];
  const one = page.one && names.length === page.names;
  const Content = one ? page.one : page.list;
  const ready = useSettings();
  const main = useRef();
  useEffect(() => {
    main.current.focus({ preventScroll: true });
    document.title = `${one ? names.at(-1) : page.title} · Ringtail`;
    scrollTo(0, 0);
  }, [page, ...names]);
  return (
    <div class="frame">
      <Side me={me} current={page.path} />
      <main ref={main} tabIndex="-1">
        <Notices />
        {ready && <Content key={[path, ...names].join('\n')} me={me} names={names} query={query} />}
      </main>
    </div>
  );
}

function App({ start }) {
  const [me, setMe] = useState(start.me);
  useEffect(() => whenLoggedOut(() => setMe(null)), []);
  return me ? <Page me={me} /> : <LogIn start={start} onDone={setMe} />;
}

startLogin().then((start) => render(<App start={start} />, document.body));
