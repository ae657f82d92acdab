// What the pages are put together from.
import { useEffect, useId, useRef, useState } from 'preact/hooks';

import { ask, otherPages } from './lib/api.js';
import { clock } from './lib/words.js';

const SHAPES = {
  ok: <path d="M3.5 8.5l3 3 6-7" />,
  warn: <path d="M8 2L15 14H1zM8 6.5v3.5M8 11.8v.4" />,
  bad: <path d="M4 4l8 8M12 4l-8 8" />,
  busy: <path d="M13 8a5 5 0 1 1-2-4M11 1v3H8" />,
  plain: <path d="M4 8h8" />,
};

export const Mark = ({ level }) => (
  <svg class={`mark ${level}`} viewBox="0 0 16 16" aria-hidden="true">
    {SHAPES[level]}
  </svg>
);

// A state: its shape says what its colour does.
export const Status = ({ level, children }) => (
  <span class={`status ${level}`}>
    <Mark level={level} />
    {children}
  </span>
);

export function Field({ label, hint, class: kind = '', children, ...input }) {
  const id = useId();
  return (
    <div class={`field ${kind}`}>
      <label for={id}>{label}</label>
      {children ? (
        children(id)
      ) : (
        <input id={id} aria-describedby={hint && `${id}-hint`} {...input} />
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

// A <select> has no `defaultValue`: the option itself must be marked. Only the first value counts,
// so that a poll does not replace the user's choice.
export function Select({ label, options, hint, defaultValue, ...select }) {
  const [initial] = useState(defaultValue);
  return (
    <Field label={label} hint={hint}>
      {(id) => (
        <select id={id} {...select}>
          {options.map((option) => {
            const [value, text] = Array.isArray(option) ? option : [option, option];
            return (
              <option key={value} value={value} defaultSelected={value === initial}>
                {text}
              </option>
            );
          })}
        </select>
      )}
    </Field>
  );
}

export const Area = ({ label, hint, ...area }) => (
  <Field label={label} hint={hint} class="wide">
    {(id) => <textarea id={id} rows="4" spellcheck={false} {...area} />}
  </Field>
);

export const Check = ({ label, ...input }) => (
  <label class="check">
    <input type="checkbox" {...input} />
    {label}
  </label>
);

export const SubmitButton = ({ danger, children, ...button }) => (
  <button type="submit" class={danger ? 'danger' : 'primary'} {...button}>
    {children}
  </button>
);

// A form within a page. `onSubmit` gets the form's data; its error is shown above the button.
export function InlineForm({ submit, onSubmit, children }) {
  const [failure, setFailure] = useState('');
  const submitted = async (event) => {
    event.preventDefault();
    setFailure('');
    try {
      await onSubmit(new FormData(event.target));
    } catch (error) {
      setFailure(error.message);
    }
  };
  return (
    <form class="fields" onSubmit={submitted}>
      {children}
      <p class="failure" role="alert">
        {failure}
      </p>
      <SubmitButton>{submit}</SubmitButton>
    </form>
  );
}

// --- what has happened ---

let show = () => {};
export const notify = (text, level = 'ok') => show({ text, level });

export function Notices() {
  const [notice, setNotice] = useState(null);
  useEffect(() => {
    show = setNotice;
    const forget = () => setNotice(null);
    addEventListener('hashchange', forget);
    return () => removeEventListener('hashchange', forget);
  }, []);
  return (
    <div class="notices" role="status">
      {notice && (
        <p class={notice.level}>
          <Mark level={notice.level} />
          {notice.text}
          <button type="button" aria-label="Dismiss" onClick={() => setNotice(null)}>
            ×
          </button>
        </p>
      )}
    </div>
  );
}

// What is to be known of a poll beside its data: what was last heard stays on the page.
export function PollState({ poll: { data, error, at } }) {
  if (!error) return data ? null : <p class="waiting">Loading…</p>;
  const others = error.status === 0 ? otherPages() : [];
  return (
    <div class="failure" role="alert">
      <p>
        <Mark level="bad" /> {error.message} {at && `Last updated at ${clock(at)}.`}
      </p>
      {others.length > 0 && (
        <p>
          Open this page on another node:{' '}
          {others.map(({ name, url }) => (
            <a key={name} href={url}>
              {name}
            </a>
          ))}
        </p>
      )}
    </div>
  );
}

// --- dialogs ---

function Dialog({ title, submit, danger, onSubmit, onClose, children }) {
  const dialog = useRef();
  const id = useId();
  const [failure, setFailure] = useState('');
  const [busy, setBusy] = useState(false);
  const initial = useRef();
  useEffect(() => {
    initial.current = new FormData(dialog.current.querySelector('form'));
    dialog.current.showModal();
  }, []);
  const send = async (event) => {
    event.preventDefault();
    setBusy(true);
    setFailure('');
    try {
      await onSubmit(new FormData(event.target), initial.current);
      dialog.current?.close();
    } catch (error) {
      setFailure(error.message);
    }
    setBusy(false);
  };
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose}>
      <form onSubmit={send}>
        <h2 id={id}>{title}</h2>
        {children}
        <p class="failure" role="alert">
          {failure}
        </p>
        <div class="buttons">
          <button type="button" onClick={() => dialog.current.close()}>
            Cancel
          </button>
          <SubmitButton danger={danger} disabled={busy}>
            {submit}
          </SubmitButton>
        </div>
      </form>
    </dialog>
  );
}

// A button that asks before it acts, or for what it needs. `onSubmit` gets the form's data, and
// the data that the form had when it opened. If it fails the dialog stays and says why.
export function DialogButton({
  label,
  title = label,
  submit = label,
  danger,
  disabled,
  why,
  quiet,
  onSubmit,
  children,
}) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        class={`${danger ? 'danger' : ''} ${quiet ? 'quiet' : ''}`}
        disabled={disabled}
        title={why}
        onClick={() => setOpen(true)}
      >
        {label}
      </button>
      {open && (
        <Dialog
          title={title}
          submit={submit}
          danger={danger}
          onSubmit={onSubmit}
          onClose={() => setOpen(false)}
        >
          {children}
        </Dialog>
      )}
    </>
  );
}

// Deletes the object at `path` after a confirmation. `children` describe the consequences.
export function DeleteButton({ path, title, notice, done, children }) {
  const remove = async () => {
    await ask('DELETE', path);
    notify(notice);
    done();
  };
  return (
    <DialogButton label="Delete" danger quiet title={title} onSubmit={remove}>
      {children && <p>{children}</p>}
    </DialogButton>
  );
}

// --- tables ---

// `columns`: {title, cell(row), number, sort}. On a narrow screen each row is a card whose title is
// the first column; the roles are said because another `display` takes them away.
export function Table({ label, columns, rows, keyOf, order, onOrder, empty }) {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <table role="table" aria-label={label}>
      <thead role="rowgroup">
        <tr role="row">
          {columns.map((column) => (
            <ColumnHead key={column.title} column={column} order={order} onOrder={onOrder} />
          ))}
        </tr>
      </thead>
      <tbody role="rowgroup">
        {rows.map((row) => (
          <tr role="row" key={keyOf(row)}>
            {columns.map(({ title, cell, number }) => (
              <td role="cell" key={title} class={number && 'number'} data-title={title}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function ColumnHead({ column: { title, number, sort }, order, onOrder }) {
  const sorted = sort && order?.sort === sort;
  const direction = sorted ? (order.reverse ? 'descending' : 'ascending') : undefined;
  return (
    <th role="columnheader" scope="col" class={number && 'number'} aria-sort={direction}>
      {sort && onOrder ? (
        // Of numbers one looks for the largest.
        <button
          type="button"
          onClick={() => onOrder(sort, sorted ? !order.reverse : Boolean(number))}
        >
          {title}
          <span aria-hidden="true">{sorted ? (order.reverse ? ' ↓' : ' ↑') : ''}</span>
        </button>
      ) : (
        title
      )}
    </th>
  );
}

// Pairs of [what, value]; those without a value are left out.
export const Facts = ({ of }) => (
  <dl class="facts">
    {of
      .filter(([, value]) => ![undefined, null, false, ''].includes(value))
      .map(([what, value]) => (
        <div key={what}>
          <dt>{what}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

export const Section = ({ title, actions, heading: Heading = 'h2', children, ...rest }) => {
  const id = useId();
  return (
    <section aria-labelledby={id} {...rest}>
      <div class="title">
        <Heading id={id}>{title}</Heading>
        {actions}
      </div>
      {children}
    </section>
  );
};

// Arguments and definitions: {"x-max-length": 10}
export const Arguments = ({ of }) => {
  const entries = Object.entries(of ?? {});
  if (entries.length === 0) return <span class="none">none</span>;
  return (
    <ul class="arguments">
      {entries.map(([name, value]) => (
        <li key={name}>
          <code>{name}</code> {typeof value === 'string' && value ? value : JSON.stringify(value)}
        </li>
      ))}
    </ul>
  );
};
