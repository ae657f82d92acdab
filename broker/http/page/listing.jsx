// A long list: the node filters, sorts and cuts it into pages.
import { useEffect, useRef } from 'preact/hooks';

import { api, usePoll } from './lib/api.js';
import { goInstead } from './lib/route.js';
import { PollState, Select, Table } from './ui.jsx';
import { count } from './lib/words.js';

const PAGE = 50;

function requestOf(path, { vhost, name, regex, sort, reverse, page = 1 }, fields) {
  const search = new URLSearchParams({ page, page_size: PAGE });
  if (name) search.set('name', name);
  if (regex) search.set('use_regex', 'true');
  if (sort) search.set('sort', sort);
  if (reverse) search.set('sort_reverse', 'true');
  if (fields) search.set('columns', fields);
  return `${path}${vhost ? api`/${vhost}` : ''}?${search}`;
}

// Nothing, if the user has only one virtual host.
export function VhostFilter({ value = '', change }) {
  const { data: vhosts } = usePoll('vhosts?columns=name&disable_stats=true', 60);
  if (!vhosts || vhosts.length < 2) return null;
  return (
    <Select
      label="Virtual host"
      value={value}
      options={[['', 'All'], ...vhosts.map(({ name }) => name)]}
      onChange={(event) => change({ vhost: event.target.value })}
    />
  );
}

function Filter({ query, change, byVhost, columns, label }) {
  const timer = useRef();
  // A request for each letter would be many.
  const type = (name) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => change({ name }), 250);
  };
  useEffect(() => () => clearTimeout(timer.current), []);
  const sorts = columns
    .filter(({ sort }) => sort)
    .map(({ sort, title }) => [sort, title]);
  return (
    <div class="filter" role="search">
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        defaultValue={query.name}
        onInput={(event) => type(event.target.value)}
      />
      <label class="check">
        <input
          type="checkbox"
          checked={Boolean(query.regex)}
          onChange={(event) => change({ regex: event.target.checked ? '1' : '' })}
        />
        Regex
      </label>
      {byVhost && <VhostFilter value={query.vhost} change={change} />}
      <div class="narrow">
        <Select
          label="Sort by"
          value={query.sort ?? ''}
          options={[['', 'Default'], ...sorts]}
          onChange={(event) =>
            change({
              sort: event.target.value,
              reverse: columns.find(({ sort }) => sort === event.target.value)?.number ? '1' : '',
            })
          }
        />
      </div>
    </div>
  );
}

function Pager({ data, change }) {
  const { page, page_count: pages, filtered_count: found, total_count: total } = data;
  return (
    <div class="pager">
      <span>
        {found === total ? `${count(total)} total` : `${count(found)} of ${count(total)}`}
      </span>
      {pages > 1 && (
        <nav aria-label="Pagination">
          <button type="button" disabled={page <= 1} onClick={() => change({ page: page - 1 })}>
            Previous
          </button>
          <span>
            Page {count(page)} of {count(pages)}
          </span>
          <button type="button" disabled={page >= pages} onClick={() => change({ page: page + 1 })}>
            Next
          </button>
        </nav>
      )}
    </div>
  );
}

// `place`: the page's own path; `path`: the API's; `fields`: what of each row is wanted.
export function Listing({
  place,
  path = place,
  query,
  fields,
  columns,
  keyOf,
  title,
  actions,
  byVhost,
  filterLabel = 'Filter by name',
  empty,
  reloadRef,
}) {
  const poll = usePoll(requestOf(path, query, fields));
  const change = (changed) => goInstead([place], { ...query, page: '', ...changed });
  if (reloadRef) reloadRef.current = poll.reload;
  // The list has become shorter than that.
  useEffect(() => {
    if (poll.error?.status === 400 && query.page > 1) change({});
  }, [poll.error]);
  return (
    <>
      <div class="title">
        <h1>{title}</h1>
        {actions}
      </div>
      <Filter
        query={query}
        change={change}
        byVhost={byVhost}
        columns={columns}
        label={filterLabel}
      />
      <PollState poll={poll} />
      {poll.data && (
        <>
          <div class="listing">
            <Table
              label={title}
              columns={columns}
              rows={poll.data.items}
              keyOf={keyOf}
              order={{ sort: query.sort, reverse: Boolean(query.reverse) }}
              onOrder={(sort, reverse) => change({ sort, reverse: reverse ? '1' : '' })}
              empty={query.name ? 'No names match the filter.' : empty}
            />
          </div>
          <Pager data={poll.data} change={change} />
        </>
      )}
    </>
  );
}
