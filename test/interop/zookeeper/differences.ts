import type { Operation } from './transcript.ts';

/** A difference that stays, with its reason. Texts are matched against requests and answers. */
interface KnownDifference {
  /** Versions of ZooKeeper that differ. */
  readonly versions: readonly string[];
  readonly request: RegExp;
  readonly theirs: RegExp;
  readonly ours: RegExp;
  readonly why: string;
}

export const KNOWN: readonly KnownDifference[] = [
  {
    versions: ['3.8', '3.9'],
    request: / Get(Data|Acl) \/zookeeper\/config$/,
    theirs: / d 0 c 0\)$/,
    ours: / d \d+ c 0\)$/,
    why: 'the ZooKeeper beside stands alone and has no members to list',
  },
  {
    versions: ['3.8'],
    request: / Exists /,
    theirs: / Exists 0 /,
    ours: / Exists -102$/,
    why: 'since 3.9.2 exists needs READ too: its stat told who may not read about the node',
  },
  {
    versions: ['3.8'],
    request: / (Check|Remove)Watches /,
    theirs: /Watches -5$/,
    ours: /Watches (0|-121)$/,
    why: 'persistent watches have types of their own since 3.9',
  },
  {
    versions: ['3.8'],
    request: / (Check|Remove)Watches .*\/(persistent|recursive)$/,
    theirs: /Watches 0$/,
    ours: /Watches -121$/,
    why: 'before 3.9 a persistent watch counted as one of data or children too',
  },
  {
    versions: ['3.8'],
    request: / Multi /,
    theirs: /\| 1 0 \/\S+s-0000000000 \|/,
    ours: /\| 15 0 \/\S+s-0000000000 \(/,
    why: 'since 3.9 create2 inside a multi returns the stat',
  },
];

export interface Comparison {
  readonly operations: number;
  /** What nobody has explained yet. */
  readonly differences: readonly string[];
  /** The requests at which each known difference was met. */
  readonly known: ReadonlyMap<string, readonly string[]>;
}

/** Two runs of one script, request by request. */
export function compareRuns(
  version: string,
  theirs: readonly Operation[],
  ours: readonly Operation[],
): Comparison {
  const differences: string[] = [];
  const known = new Map<string, string[]>();
  for (const [at, { request, answers }] of theirs.entries()) {
    const [wanted, found] = [answers.join('\n'), (ours[at]?.answers ?? []).join('\n')];
    if (wanted === found) continue;
    const reason = KNOWN.find(
      (one) =>
        one.versions.includes(version) &&
        one.request.test(request) &&
        one.theirs.test(wanted) &&
        one.ours.test(found),
    )?.why;
    if (reason === undefined)
      differences.push(`${request}\n  ${version}: ${wanted}\n  here: ${found}`);
    else known.set(reason, [...(known.get(reason) ?? []), request]);
  }
  return { operations: theirs.length, differences, known };
}

/** Every difference of the runs, one for each member; members that fared alike are told once. */
export function summaryOf(version: string, runs: readonly Comparison[]): string {
  const texts = runs.map(({ operations, differences, known }) => {
    const count = differences.length + [...known.values()].flat().length;
    return [
      `${operations} operations, ${count} differences, ${differences.length} of them unexplained`,
      ...[...known].flatMap(([why, requests]) => [
        `  ${requests.length} × ${why}`,
        ...requests.map((request) => `    ${request}`),
      ]),
      ...differences,
    ].join('\n');
  });
  const told = [...new Set(texts)].map((text) => {
    const members = texts.flatMap((own, at) => (own === text ? [at + 1] : []));
    return `ZooKeeper ${version} beside member ${members.join(', ')}: ${text}`;
  });
  return told.join('\n');
}
