// What people type into forms, as the API wants it.
import { ApiError, ask, parseExactly } from './api.js';

export const TYPES_HINT = 'One per line, e.g. x-max-length: 1000';

function valueOf(text) {
  try {
    return parseExactly(text);
  } catch {
    return text;
  }
}

// "x-max-length: 1000" a line; a value that is JSON is taken as that.
export function argumentsOf(text) {
  const found = {};
  for (const line of text
    .split('\n')
    .map((one) => one.trim())
    .filter(Boolean)) {
    const colon = line.indexOf(':');
    if (colon < 1) throw new ApiError(400, `"${line}" must have the form name: value.`);
    found[line.slice(0, colon).trim()] = valueOf(line.slice(colon + 1).trim());
  }
  return found;
}

// A string gets quotes if it would otherwise be read back as something else, as "123" would.
function textOf(value) {
  const plain = typeof value === 'string' && /^\S(.*\S)?$/.test(value) && valueOf(value) === value;
  return plain ? value : JSON.stringify(value);
}

// The inverse of argumentsOf.
export const linesOf = (object) =>
  Object.entries(object)
    .map(([name, value]) => `${name}: ${textOf(value)}`)
    .join('\n');

// `current` with the user's edits applied: the keys that differ between `before` and `after`, which
// are both read from the form. Other keys keep their values, even if the form cannot show them or
// they were changed elsewhere while it was open.
export function withEdits(current, before, after) {
  const result = { ...current };
  for (const key of Object.keys({ ...before, ...after })) {
    if (!(key in after)) delete result[key];
    else if (JSON.stringify(before[key]) !== JSON.stringify(after[key])) result[key] = after[key];
  }
  return result;
}

// PUT replaces an existing object, which an "Add" form must not do. `identity`: the fields that
// identify the object in the list at `path`.
export async function refuseExisting(path, identity, message) {
  const keys = Object.keys(identity);
  const rows = await ask('GET', `${path}?columns=${keys.join(',')}`);
  if (rows.some((row) => keys.every((key) => row[key] === identity[key]))) {
    throw new ApiError(409, message);
  }
}
