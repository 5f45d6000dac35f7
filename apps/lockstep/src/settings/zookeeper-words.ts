import { DEFAULT_WORDS, FOUR_LETTER_WORDS } from '@lockstep/adapter-zookeeper';
import { LockstepError } from '@lockstep/model';
import { parseList } from './option-value.ts';
import type { Settings } from './settings.ts';
import type { ZooCfg } from './zoo-cfg.ts';

/** Throws INVALID_OPTION for a word that does not exist. */
export function checkZookeeperWords(settings: Settings, origin = '--zookeeper-words'): void {
  const unknown = parseList(settings['zookeeper-words']).find(
    (word) => word !== '*' && !FOUR_LETTER_WORDS.includes(word),
  );
  if (unknown === undefined) return;
  const why = `accepts '*' or ${FOUR_LETTER_WORDS.join(', ')}`;
  throw new LockstepError('INVALID_OPTION', origin, `'${unknown}'`, why);
}

/** The flag adds to the whitelist of zoo.cfg, or to the default. Undefined if neither is set. */
export function zookeeperWordsOf(
  settings: Settings,
  zoo: ZooCfg | undefined,
): ReadonlySet<string> | undefined {
  const added = parseList(settings['zookeeper-words']);
  if (added.length === 0) return zoo?.server.words;
  if (added.includes('*')) return new Set(FOUR_LETTER_WORDS);
  return new Set([...(zoo?.server.words ?? DEFAULT_WORDS), ...added]);
}
