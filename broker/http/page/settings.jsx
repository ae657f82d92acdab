// Form fields for queue arguments and policy keys, from the node's table of settings.
import { useState } from 'preact/hooks';

import { parseExactly, usePoll } from './lib/api.js';
import { Field, Select } from './ui.jsx';

// An empty field means "not set", so the nameless exchange goes by its name in the API.
const DEFAULT_EXCHANGE = 'amq.default';

// By kind of setting: the properties of its input, and the conversions from and to its text.
const KINDS = {
  text: {},
  choice: {},
  integer: {
    input: { type: 'number' },
    parse: (text) => (/^-?\d+$/.test(text) ? parseExactly(String(BigInt(text))) : Number(text)),
  },
  number: { input: { type: 'number', step: 'any' }, parse: Number },
  boolean: {
    choices: [
      ['true', 'yes'],
      ['false', 'no'],
    ],
    parse: (text) => text === 'true',
  },
  exchange: {
    input: { hint: `${DEFAULT_EXCHANGE} is the default exchange.` },
    parse: (text) => (text === DEFAULT_EXCHANGE ? '' : text),
    show: (value) => (value === '' ? DEFAULT_EXCHANGE : `${value}`),
  },
  age: {
    input: { hint: 'A number and Y, M, D, h, m or s, such as 7D.', pattern: '[0-9]+[YMDhms]' },
  },
  list: { parse: (text) => text.split(',').map((item) => item.trim()) },
};

let settings = [];

export const hasSettings = () => settings.length > 0;

// Loads the table, and returns false until the first attempt has ended. A failed request is
// repeated: during an upgrade, a load balancer may have sent it to a node without this route.
export function useSettings() {
  const [loaded, setLoaded] = useState(hasSettings);
  const { data, error } = usePoll(loaded ? null : 'queue-settings', 2);
  if (data && !loaded) {
    settings = data;
    setLoaded(true);
  }
  return hasSettings() || Boolean(error);
}

export const badgeOf = (argument) => settings.find(({ key }) => `x-${key}` === argument)?.badge;

// `form` is "add" or "edit".
export const argumentFields = (form, queueType) =>
  settings
    .filter((setting) => setting[form].includes(queueType))
    .map((setting) => ({ ...setting, name: `x-${setting.key}` }));

export const policyFields = () =>
  settings.filter(({ policy }) => policy).map((setting) => ({ ...setting, name: setting.key }));

// The values of the fields that are not empty, by name and as the API takes them.
export const valuesIn = (form, fields) =>
  Object.fromEntries(
    fields
      .filter(({ name }) => form.get(name))
      .map(({ name, kind }) => [name, (KINDS[kind].parse ?? String)(form.get(name))]),
  );

function SettingField({ field, value }) {
  const { name, label, hint, unset, min, max } = field;
  const { input, show = String, choices = field.choices } = KINDS[field.kind];
  const common = { name, label, hint, defaultValue: value === undefined ? '' : show(value ?? '') };
  if (choices) return <Select {...common} options={[['', unset ?? 'Not set'], ...choices]} />;
  // The node checks ranges. The browser does so too for features, whose arguments the node accepts
  // unchecked until their feature flag is enabled.
  return <Field {...common} {...input} {...(field.section && { min, max })} placeholder={unset} />;
}

// `current` has the values by name. A section is folded unless one of its fields has a value.
export function SettingFields({ fields, current = {} }) {
  const within = (title) => fields.filter(({ section }) => section === title);
  const inputs = (title) =>
    within(title).map((field) => (
      <SettingField key={field.name} field={field} value={current[field.name]} />
    ));
  const isSet = (title) => within(title).some(({ name }) => name in current);
  const titles = new Set(fields.map(({ section }) => section).filter(Boolean));
  return (
    <>
      {inputs(undefined)}
      {[...titles].map((title) => (
        <details key={title} class="wide" open={isSet(title) || undefined}>
          <summary>{title}</summary>
          <fieldset>{inputs(title)}</fieldset>
        </details>
      ))}
    </>
  );
}
