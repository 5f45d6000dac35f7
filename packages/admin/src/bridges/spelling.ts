// Checks that a name or place binds the keys that it appears to. The checks run before a proposal,
// and in `doctor` on stored bridges. Apply never runs them: it must accept old entries.

import type { ByteString } from '@lockstep/model';
import { commandLine } from '@lockstep/model/names';
import { keyBytes, keyText } from '@lockstep/replica';
import {
  type Binding,
  type BoundPlace,
  BRIDGE_LIMITS,
  type Misspelling,
} from '@lockstep/state-machine';
import {
  isPattern,
  nameWord,
  type PlaceKinds,
  placeText,
  protocolOf,
  quoted,
  starOf,
  stemOf,
} from './places.ts';

export interface SpellingFault {
  readonly cause: string;
  readonly fix: string;
  /** `--literal` accepts it. */
  readonly mayBeMeant: boolean;
}

export const combined = (faults: readonly SpellingFault[]): SpellingFault => ({
  cause: faults.map(({ cause }) => cause).join('; '),
  fix: faults.map(({ fix }) => fix).join(', and '),
  mayBeMeant: faults.every(({ mayBeMeant }) => mayBeMeant),
});

/** Globs and placeholders. Plain braces are a Redis hash tag. */
const WILDCARD = /\?|\[[^[\]]*\]|\{[^{}]*(,|\.\.)[^{}]*\}|\$\{/;
const INVISIBLE = /(?! )[\p{Cc}\p{Cf}\p{Z}\ufffd]/gu;
const SEPARATOR = /[^A-Za-z0-9\x80-\xff]$/;

/** The rules for every protocol. `written` and `instead` include the final `*` of a pattern. */
function misspelledText(written: ByteString): Misspelling | undefined {
  const text = keyText(written);
  const fault = (why: string, instead?: string): Misspelling => ({
    why,
    mayBeMeant: true,
    ...(instead && { instead: keyBytes(instead) }),
  });
  const visible = text.replace(INVISIBLE, (one) => (/\p{Zs}/u.test(one) ? ' ' : '')).trim();
  if (visible !== text) {
    return fault('it has an invisible or damaged character, or a space at one end', visible);
  }
  if (stemOf(text).includes('*') || WILDCARD.test(text)) {
    const why = 'only a final * is a wildcard, so bridge such locks one by one';
    return fault(why, /^([^*]+\*)[*/]+$/.exec(text)?.[1]);
  }
  if (text.normalize() === text) return undefined;
  return fault('its letters are not in the usual Unicode form, NFC', text.normalize());
}

function misspelledName(name: ByteString): Misspelling | undefined {
  const fault = misspelledText(name);
  if (fault !== undefined || !name.endsWith('/')) return fault;
  const why = `it is one lock with a final slash, and ${quoted(`${name}*`)} is all locks below it`;
  return { why, instead: name.replace(/\/+$/, ''), mayBeMeant: true };
}

function misspelledPlace(kinds: PlaceKinds, binding: Binding, place: BoundPlace): Misspelling[] {
  const { location } = place;
  const star = starOf(binding.name);
  const own = kinds.get(place.keyspace)!.misspelling?.(location + star);
  const found = [own, misspelledText(location + star)];
  // With `tasks/*` at one place and `/tasks*` at another, `/tasks/7` would belong to `tasks//7`.
  const [separator] = binding.places.flatMap((one) => SEPARATOR.exec(one.location) ?? []);
  if (star && separator && !SEPARATOR.test(location)) {
    const its = SEPARATOR.exec(stemOf(binding.name))?.[0] ?? separator;
    const why = 'other places have a separator before the *, so one name would be different locks';
    found.push({ why, instead: `${location}${its}*`, mayBeMeant: true });
  }
  return found.filter((one) => one !== undefined);
}

/** With `isLiteral`, returns only the faults that cannot be intended. */
export function spellingFaults(
  kinds: PlaceKinds,
  binding: Binding,
  isLiteral: boolean,
): SpellingFault[] {
  const { name, places } = binding;
  // `checkBinding` refuses these.
  const texts = [stemOf(name), ...places.map(({ location }) => location)];
  if (texts.some((text) => text === '' || text.length > BRIDGE_LIMITS.bytes)) return [];
  if (places.length > BRIDGE_LIMITS.places) return [];
  const ofName = isLiteral ? undefined : misspelledName(name);
  if (ofName !== undefined) {
    const fix = ofName.instead ? `write ${toType(ofName.instead)}` : 'correct the name';
    return [{ cause: `the name ${quoted(name)}: ${ofName.why}`, fix, mayBeMeant: true }];
  }
  return places.flatMap((place) => {
    const found = misspelledPlace(kinds, binding, place);
    const fault = found.find(({ mayBeMeant }) => !(mayBeMeant && isLiteral));
    if (fault === undefined) return [];
    const { why, instead = '', mayBeMeant = false } = fault;
    const kind = kinds.get(place.keyspace)!;
    const flag = `--${protocolOf(kind)}`;
    const fix =
      stemOf(instead) === ''
        ? `name another place with ${flag}, or pass --without ${protocolOf(kind)}`
        : `write ${flag} ${toType(instead + (kind.suffix ?? ''))}`;
    return { cause: `${placeText(kinds, name, place)}: ${why}`, fix, mayBeMeant };
  });
}

/** A name as it must be typed. Within a sentence, it has quotes even if the shell needs none. */
const toType = (bytes: ByteString): string =>
  commandLine`${nameWord(bytes)}`.replace(/^[^']+$/, "'$&'");

/** Finds nested places. Clients of the upper place would also wait for the lower place's keys. */
export class Nesting {
  readonly #kinds: PlaceKinds;
  /** The name of the bridge, by keyspace and location. */
  readonly #uppers = new Map<string, ByteString>();

  constructor(kinds: PlaceKinds) {
    this.#kinds = kinds;
  }

  /** Skips patterns: anything below a pattern's place overlaps it, which `checkBinding` refuses. */
  add({ name, places }: Binding): void {
    for (const { keyspace, location } of isPattern(name) ? [] : places) {
      if (this.#kinds.get(keyspace)!.form === 'queue') {
        this.#uppers.set(`${keyspace} ${location}`, name);
      }
    }
  }

  /** Reports the first place of the binding that lies below an added place. */
  faultOf({ name, places }: Binding): SpellingFault | undefined {
    for (const place of places) {
      for (const { index } of place.location.matchAll(/\//g)) {
        const location = place.location.slice(0, index);
        const upper = this.#uppers.get(`${place.keyspace} ${location}`);
        if (upper === undefined) continue;
        const cause =
          `${placeText(this.#kinds, name, place)} lies below ${quoted(location)} of the bridge ` +
          `${quoted(upper)}, whose clients would wait for both locks`;
        return { cause, fix: 'choose places that lie side by side', mayBeMeant: false };
      }
    }
    return undefined;
  }
}
