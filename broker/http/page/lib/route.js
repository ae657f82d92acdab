// Where in the page one is: #/queues/%2F/orders?tab=...
import { useEffect, useState } from 'preact/hooks';

export function href(parts, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== '' && value !== undefined);
  const search = new URLSearchParams(given).toString();
  return `#/${parts.map(encodeURIComponent).join('/')}${search && `?${search}`}`;
}

function read() {
  const [path, search] = location.hash.replace(/^#\/?/, '').split('?');
  try {
    return {
      parts: path.split('/').map(decodeURIComponent),
      query: Object.fromEntries(new URLSearchParams(search)),
    };
  } catch {
    return { parts: [''], query: {} };
  }
}

export function useRoute() {
  const [route, setRoute] = useState(read);
  useEffect(() => {
    const changed = () => setRoute(read());
    addEventListener('hashchange', changed);
    return () => removeEventListener('hashchange', changed);
  }, []);
  return route;
}

export function go(parts, query) {
  location.hash = href(parts, query);
}

// The same place with another query, without a step for the browser's "back".
export function goInstead(parts, query) {
  location.replace(href(parts, query));
}
