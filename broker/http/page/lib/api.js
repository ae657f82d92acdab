// The node's HTTP API as the page uses it: the login, requests, and polls.
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';

const KEY = 'ringtail-login';
let login = sessionStorage.getItem(KEY);
let tokens = null;
let loggedOut = () => {};

export class ApiError extends Error {
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

export const hasLogin = () => login !== null || tokens !== null;
// Requests carry a bearer token from now on: {token(), end()}.
export const setTokenSource = (source) => {
  tokens = source;
};
export const whenLoggedOut = (callback) => {
  loggedOut = callback;
};

export function logOut() {
  tokens?.end();
  tokens = login = null;
  sessionStorage.removeItem(KEY);
  loggedOut();
}

// The answer of whoami.
export async function logIn(user, password) {
  const octets = new TextEncoder().encode(`${user}:${password}`);
  tokens?.end();
  tokens = null;
  login = btoa(String.fromCharCode(...octets));
  const me = await ask('GET', 'whoami');
  sessionStorage.setItem(KEY, login);
  return me;
}

// api`queues/${vhost}/${name}`: names with every character escaped.
export function api(texts, ...names) {
  return texts.reduce((path, text, i) => path + encodeURIComponent(names[i - 1]) + text);
}

async function errorOf(response) {
  const text = await response.text();
  try {
    const { error, reason } = JSON.parse(text);
    return { error, reason: typeof reason === 'string' ? reason.trim() : JSON.stringify(reason) };
  } catch {
    return { error: '', reason: `The node returned HTTP ${response.status}.` };
  }
}

// The Response, if it is a good one. `body` goes as it is.
export async function send(method, path, body, signal, headers) {
  const authorization = tokens ? `Bearer ${await tokens.token()}` : `Basic ${login}`;
  let response;
  try {
    response = await fetch(`api/${path}`, {
      method,
      signal,
      body,
      headers: { ...headers, Authorization: authorization },
      // Otherwise a 401 makes the browser ask with a window of its own.
      credentials: 'omit',
      cache: 'no-store',
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new ApiError(0, 'The node is not responding.');
  }
  if (!response.ok) {
    const { error, reason } = await errorOf(response);
    if (response.status === 401 && error === 'not_authorized') logOut();
    throw new ApiError(response.status, reason);
  }
  return response;
}

// The same with JSON both ways.
export async function ask(method, path, body, signal, headers) {
  const text = await (await send(method, path, JSON.stringify(body), signal, headers)).text();
  return text === '' ? null : JSON.parse(text);
}

// JSON.parse that does not round 64-bit integers, in browsers that have JSON.rawJSON. Such an
// integer becomes an opaque value that only JSON.stringify can use.
export const parseExactly = (text) =>
  JSON.parse(text, (key, value, context) =>
    JSON.rawJSON && Number.isInteger(value) && !Number.isSafeInteger(value)
      ? JSON.rawJSON(context.source)
      : value,
  );

// The current state of an object that is about to be written back.
export const readExactly = async (path) => parseExactly(await (await send('GET', path)).text());

const shown = () =>
  new Promise((resolve) => {
    if (!document.hidden) resolve();
    else document.addEventListener('visibilitychange', resolve, { once: true });
  });

export const isAdministrator = ({ tags }) => tags.includes('administrator');
export const isMonitor = (me) => isAdministrator(me) || me.tags.includes('monitoring');
export const isPolicymaker = (me) => isAdministrator(me) || me.tags.includes('policymaker');

// Asks again and again while the page is seen: {data, error, at, reload()}. What is in `data` stays
// there while the node does not answer. Without a path nothing is asked.
export function usePoll(path, seconds = 5) {
  const [state, setState] = useState({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    if (!path) return undefined;
    const ended = new AbortController();
    let timer;
    let before = 0;
    const poll = async () => {
      await shown();
      const begin = performance.now();
      try {
        const data = await ask('GET', path, undefined, ended.signal);
        setState({ data, at: Date.now() });
      } catch (error) {
        if (ended.signal.aborted) return;
        setState((last) => ({ ...last, error }));
      }
      // What costs the node much is asked for seldom; a single late answer says nothing.
      const took = performance.now() - begin;
      const rest = Math.max(1000 * seconds, 10 * Math.min(took, before));
      before = took;
      if (!ended.signal.aborted) timer = setTimeout(poll, rest);
    };
    poll();
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [path, seconds, round]);
  const reload = useCallback(() => setRound((last) => last + 1), []);
  return { ...state, reload };
}

let known = [];

const nodesOfVhost = (vhost) =>
  Object.entries(vhost?.cluster_state ?? {}).map(([name, state]) => ({
    name,
    running: state === 'running',
  }));

// Rows of /api/nodes. Who may not see these gets `name` and `running`, as a virtual host has them:
// without them nobody can say how many copies a queue lacks.
export function useNodes(me, seconds) {
  const monitor = isMonitor(me);
  const path = monitor ? 'nodes' : 'vhosts?columns=cluster_state&disable_stats=true';
  const poll = usePoll(path, seconds);
  const data = useMemo(
    () => (monitor || !poll.data ? poll.data : nodesOfVhost(poll.data[0])),
    [poll.data],
  );
  if (data) known = data;
  return { ...poll, data };
}

// The same page on other nodes, for when this one does not answer: [{name, url}].
export function otherPages() {
  return known
    .filter(({ running, contexts }) => running && contexts?.length > 0)
    .map(({ name, contexts }) => {
      // A node may listen on several ports; usually all nodes have the same.
      const same = contexts.find(({ port }) => port === location.port);
      const { ip, port, path } = same ?? contexts[0];
      const host = !ip || ['0.0.0.0', '::'].includes(ip) ? name.split('@')[1] : ip;
      const authority = `${host.includes(':') ? `[${host}]` : host}:${port}`;
      return { name, url: `${location.protocol}//${authority}${path}${location.hash}` };
    })
    .filter(({ url }) => url !== location.href);
}
