// The items of one field of a cron line, such as `1-5`, `*/10` or `mon`.

export interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The names of the values from `min` on. */
  readonly names?: readonly string[];
}

export const SECOND: Field = { name: 'second', min: 0, max: 59 };
export const MINUTE: Field = { name: 'minute', min: 0, max: 59 };
export const HOUR: Field = { name: 'hour', min: 0, max: 23 };
export const DAY: Field = { name: 'day', min: 1, max: 31 };
export const MONTH: Field = {
  name: 'month',
  min: 1,
  max: 12,
  names: 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' '),
};
/** 7 is Sunday too. */
export const WEEKDAY: Field = {
  name: 'weekday',
  min: 0,
  max: 7,
  names: 'sun mon tue wed thu fri sat'.split(' '),
};

const ITEM = /^(?:\*|(\d+|[a-z]+)(?:-(\d+|[a-z]+))?)(?:\/(\d+))?$/;

export const quoted = (text: string): string =>
  JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text);

/** `why` continues a sentence that begins with the line. */
export function refuse(why: string): never {
  throw new RangeError(why);
}

export function numberIn({ name, min, max, names }: Field, word: string): number {
  const at = names?.indexOf(word) ?? -1;
  const value = at >= 0 ? min + at : /^\d+$/.test(word) ? Number(word) : Number.NaN;
  if (value >= min && value <= max) return value;
  const named = names ? `, or ${names[0]} to ${names.at(-1)}` : '';
  return refuse(`is out of range: the ${name} must be ${min} to ${max}${named}, not ${word}`);
}

function refuseItem({ name }: Field, item: string): never {
  if (item.includes('~')) refuse(`has a random ${name}. Choose one, so that all members agree`);
  if (item === '?') refuse(`has ? as the ${name}. Write *; if there are 6 fields, seconds lead`);
  return refuse(`has ${quoted(item)} as the ${name}. Write it like *, 5, 1-5, */2 or 1,3`);
}

/** As in cronie. `5/10` is from Spring and Quartz, and means 5, 15, 25 and so on. */
export function valuesOfItem(field: Field, item: string): number[] {
  const [, first, last, stepText] = ITEM.exec(item) ?? refuseItem(field, item);
  const { name, min } = field;
  const top = field === WEEKDAY ? 6 : field.max;
  const from = first === undefined ? min : numberIn(field, first);
  const isOpen = first === undefined || stepText !== undefined;
  let to = last !== undefined ? numberIn(field, last) : isOpen ? Math.max(from, top) : from;
  // `sat-sun` ends at 7, but `0-sun` is only Sunday.
  if (field === WEEKDAY && to === 0 && from > 0) to = 7;
  if (from > to) {
    const [end, start] = [field.names?.at(-1) ?? top, field.names?.[0] ?? min];
    refuse(`has a range that runs backwards. Write two, as in ${first}-${end},${start}-${last}`);
  }
  const [step, size] = [Number(stepText ?? 1), top - min + 1];
  if (step < 1 || step > size) {
    refuse(
      `is out of range: a step of the ${name} must be 1 to ${size}, not ${step}. ` +
        `Cron reads a larger one as ${from} alone. For a longer interval, use every`,
    );
  }
  const values = [];
  for (let value = from; value <= to; value += step) values.push(value);
  return values;
}

/** In rising order. */
export function valuesOf(field: Field, text: string): number[] {
  const values = new Set<number>();
  for (const item of new Set(text.split(','))) {
    for (const value of valuesOfItem(field, item)) values.add(value);
  }
  return [...values].sort((a, b) => a - b);
}
