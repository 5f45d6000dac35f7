import { ERRORS } from '@lockstep/model';
import { FEATURES } from '@lockstep/model/internal';
import { acceptedValues, type StateView } from '@lockstep/state-machine';
import { EXIT_CODES } from 'lockstep/dist/exit-code.js';
import { accepted } from 'lockstep/dist/settings/option-value.js';
import { HEADINGS, OPTIONS, type Option } from 'lockstep/dist/settings/options.js';
import { code, type Page, table } from './markdown.ts';

const withoutVerb = (range: string): string => range.replace(/^accepts /, '');

export function flagsPage(): Page {
  const groups: { title: string; rows: string[][] }[] = [];
  for (const { name, type, default: value, doc } of OPTIONS as readonly Option[]) {
    const title = HEADINGS[name];
    if (title !== undefined) groups.push({ title: title.replace(/:$/, ''), rows: [] });
    groups.at(-1)!.rows.push([code(`--${name}`), code(value), doc, withoutVerb(accepted(type))]);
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

export function featuresPage(): Page {
  const rows = Object.entries(FEATURES).map(([name, [level, change]]) => [
    `${level}`,
    code(name),
    change,
  ]);
  return {
    file: 'feature-levels.md',
    source: 'packages/model/src/features.ts',
    blocks: ['# What each feature level changed', table(['Level', 'Feature', 'Change'], rows)],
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
        'Clients of etcd, ZooKeeper and\n' +
        "Redis get their protocol's equivalent. `failed` means that " +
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
