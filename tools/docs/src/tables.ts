import { ERRORS } from '@lockstep/model';
import { acceptedValues, type StateView } from '@lockstep/state-machine';
import { EXIT_CODES } from 'lockstep/dist/exit-code.js';
import { accepted } from 'lockstep/dist/settings/option-value.js';
import { HEADINGS, OPTIONS, type Option } from 'lockstep/dist/settings/options.js';
import { code, type Page, table } from './markdown.ts';

const withoutVerb = (range: string): string => range.replace(/^accepts /, '');

/** Phrases that many flags share, each with the sentence that replaces it above the tables. */
const SHARED_FORMS = [
  [' with port 0 to 65535', 'A port is 0 to 65535.'],
  [', as 100ms or 1s', 'Write a duration as `100ms` or `1s`.'],
  [', also as 4MB or 4MiB', 'Write a size in bytes, or as `4MB` or `4MiB`.'],
  ['; the flag alone means true', 'A boolean flag without a value means true.'],
] as const;

export function flagsPage(): Page {
  const groups: { title: string; rows: string[][] }[] = [];
  for (const { name, type, default: value, doc } of OPTIONS as readonly Option[]) {
    const title = HEADINGS[name];
    if (title !== undefined) groups.push({ title: title.replace(/:$/, ''), rows: [] });
    const range = SHARED_FORMS.reduce((text, [form]) => text.replace(form, ''), accepted(type));
    groups.at(-1)!.rows.push([code(`--${name}`), code(value), doc, withoutVerb(range)]);
  }
  const head = ['Flag', 'Default', 'Description', 'Accepts'];
  return {
    file: 'flags.md',
    source: 'apps/lockstep/src/settings/options.ts',
    blocks: [
      '# Flags of `lockstep serve`',
      'Each flag is also a variable (`--listen-etcd` is ' +
        '`LOCKSTEP_LISTEN_ETCD`) and a key of the\n' +
        '`--config` file. See [Configuration](../operations/configuration.md).',
      SHARED_FORMS.map(([, sentence]) => sentence).join('\n'),
      ...groups.flatMap(({ title, rows }) => [`## ${title}`, table(head, rows)]),
    ],
  };
}

export function clusterOptionsPage(state: StateView): Page {
  const options = state.options().map(({ option }) => option);
  const rows = options
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((option) => [
      code(option.name),
      code(option.default),
      option.doc,
      withoutVerb(acceptedValues(option)),
      String(option.since ?? 1),
    ]);
  return {
    file: 'cluster-options.md',
    source: 'the ClusterOption values in packages/',
    blocks: [
      '# Cluster options',
      'Set an option for all members with `lockstep option NAME VALUE`. The last column is the\n' +
        '[feature level](../operations/upgrade.md#feature-levels) that it needs.',
      table(['Option', 'Default', 'Description', 'Accepts', 'Level'], rows),
    ],
  };
}

export function errorsPage(): Page {
  const rows = Object.entries(ERRORS).map(([name, { outcome, message, hint }]) => [
    code(name),
    outcome,
    ...[message, hint].map((text) => text.replaceAll('{}', '…')),
  ]);
  return {
    file: 'errors.md',
    source: 'packages/model/src/errors.ts',
    blocks: [
      '# Errors',
      'These errors appear in logs, command output and the admin API. ' +
        'Clients get\n' +
        "[their protocol's equivalent](../guides/errors-and-retries.md). `failed` means that " +
        'the request had no effect, and\n' +
        '`unknown` that it may still be applied.',
      table(['Code', 'Outcome', 'Message', 'What to do'], rows),
    ],
  };
}

export function exitCodesPage(): Page {
  const rows = Object.values(EXIT_CODES).map((row) => [String(row.code), row.command, row.meaning]);
  return {
    file: 'exit-codes.md',
    source: 'apps/lockstep/src/exit-code.ts',
    blocks: [
      '# Exit codes',
      table(['Code', 'Command', 'Meaning'], rows),
      'Otherwise `lockstep lock` exits with the code of its command, ' +
        'or with 128 plus the number of\n' +
        'the signal that ended it.',
    ],
  };
}
