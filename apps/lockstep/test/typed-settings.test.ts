// @module-tag system

import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { optionSeeds } from '../src/settings/option-seeds.ts';
import { parseDuration } from '../src/settings/option-value.ts';
import { variableOf } from '../src/settings/options.ts';
import { readServeSettings } from '../src/settings/sources.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-test-');

function file(name: string, content: string | Buffer) {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}
const yaml = (content: string | Buffer) =>
  readServeSettings({ config: file('a.yaml', content) }, {});
const zooCfg = (content: string | Buffer) =>
  readServeSettings({ 'zoo-cfg': file('zoo.cfg', content) }, {});

function refusalOf(read: () => unknown) {
  try {
    read();
  } catch (error) {
    return (error as Error).message;
  }
  return 'accepted';
}

describe('a file that a failed template has left', () => {
  it.each(['', '\n \n', '\ufeff', '# settings\n', '---\n', '{}', 'null', 'name:\ndata-dir:\n'])(
    'is refused if it is %j',
    (text) => expect(refusalOf(() => yaml(text))).toContain('it has no settings'),
  );

  it.each(['data-dir:', "data-dir: ''", 'initial-cluster:', 'initial-cluster: ""'])(
    'is refused if it has %s',
    (line) => expect(refusalOf(() => yaml(`name: n1\n${line}\n`))).toMatch(/a\.yaml:2: /),
  );

  it.each(['', '# settings\n'])('is refused if it is the zoo.cfg %j', (text) => {
    expect(refusalOf(() => zooCfg(text))).toContain('it has no settings');
  });

  it('is refused if it is an environment file with a blank LOCKSTEP_INITIAL_CLUSTER', () => {
    const config = file('a.yaml', 'initial-cluster: n1=a:2380,n2=b:2380,n3=c:2380\n');
    for (const flags of [{}, { config }]) {
      const read = () => readServeSettings(flags, { LOCKSTEP_INITIAL_CLUSTER: '' });
      expect(refusalOf(read)).toContain('LOCKSTEP_INITIAL_CLUSTER');
    }
  });

  it("may have a blank key that a flag sets, or that etcd's sample leaves blank", () => {
    const config = file('a.yaml', 'name: n1\ndata-dir:\n');
    expect(readServeSettings({ config, 'data-dir': '/d' }, {}).settings['data-dir']).toBe('/d');
    expect(refusalOf(() => readServeSettings({ 'config-file': config }, {}))).toBe('accepted');
  });
});

describe('a value', () => {
  it.each([
    ['quota-backend-bytes', '2GB', '2000000000'],
    ['quota-backend-bytes', '2GiB', '2147483648'],
    ['quota-backend-bytes', '1.5 Gi', '1610612736'],
    ['quota-backend-bytes', '8e+09', '8000000000'],
    ['max-txn-ops', '1_000', '1000'],
    ['auth-token-ttl', '5m', '300'],
    ['log-level', 'INFO', 'info'],
    ['log-level', 'Warning', 'warn'],
    ['open-admin', 'yes', 'true'],
    ['open-admin', 'Off', 'false'],
    ['listen-redis', 'None', 'none'],
    ['initial-cluster', 'n1=a:1, n2=b:2,', 'n1=a:1,n2=b:2'],
    ['name', '007', '007'],
    ['data-dir', '~/lockstep-test-absent', join(homedir(), 'lockstep-test-absent')],
    ['watch-progress-notify-interval', '600000000000', '600000ms'],
    ['watch-progress-notify-interval', '5000', '5000'],
  ])('%s: %s means %s as a flag, a variable and in the file', (name, typed, meant) => {
    const sources = [
      readServeSettings({ [name]: typed }, {}),
      readServeSettings({}, { [variableOf(name)]: typed }),
      yaml(`${name}: ${typed}\n`),
    ];
    for (const { settings } of sources) expect(settings).toMatchObject({ [name]: meant });
  });

  it('that is a duration may have spaces and long units', () => {
    const typed = ['1 s', '2 Minutes', '1h 30m', '500000us', '1 day', '1 fortnight'];
    expect(typed.map(parseDuration)).toEqual([
      1000,
      120_000,
      5_400_000,
      500,
      86_400_000,
      undefined,
    ]);
  });

  it('may follow a no-break space', () => {
    expect(yaml('name:\u00a0a\nlog-level: info').settings.name).toBe('a');
  });

  it('for retention is hours also with a fraction', () => {
    const seeds = optionSeeds(yaml('auto-compaction-retention: 1.5').settings);
    expect(seeds.get('etcd-auto-compaction-period')).toBe(5_400_000);
  });

  it.each([
    ['name: a\ndata_dir: data', /a\.yaml:2: data_dir: .*did you mean data-dir\?$/],
    ['listenClientUrls: a:1', /a\.yaml:1: .*did you mean listen-client-urls\?$/],
    ['\n\nmax-txn-ops: 1,000', /a\.yaml:3: max-txn-ops: '1,000' is not accepted/],
    ['open-admin: maybe', /a\.yaml:1: open-admin: 'maybe' is not accepted/],
    ['name: a\nname: b', /line 2 \(name\) .*give each key once/],
  ])('that is wrong is refused with file, line and key: %j', (text, message) => {
    expect(refusalOf(() => yaml(text))).toMatch(message);
  });

  it('with ~ keeps a data directory that exists under that name', () => {
    const before = process.cwd();
    mkdirSync(join(directory, '~', 'kept'), { recursive: true });
    process.chdir(directory);
    const { settings, warnings } = yaml('data-dir: ~/kept');
    process.chdir(before);
    expect([settings['data-dir'], warnings.length]).toEqual(['~/kept', 1]);
  });
});

describe.each<[string, (text: string) => string | Buffer]>([
  ['CR line ends', (text) => text.replaceAll('\n', '\r')],
  ['CRLF and a byte order mark', (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ['UTF-16LE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
])('a file with %s', (_, saved) => {
  it('is read like a clean one', () => {
    const password = file('password', saved('sésame\n'));
    const own = yaml(saved(`# a\nname: a\nredis-password-file: ${password}\n`)).settings;
    expect([own.name, own['redis-password']]).toEqual(['a', 'sésame']);
    const zoo = zooCfg(saved('dataDir=données\n# a\nclientPort=1\n')).settings;
    expect([zoo['data-dir'], zoo['listen-zookeeper']]).toEqual(['données/lockstep', '0.0.0.0:1']);
  });
});

describe('a file that is not in UTF-8, and has no byte order mark', () => {
  const latin1 = (text: string) => Buffer.from(text, 'latin1');

  it('is read if only its comments are outside ASCII', () => {
    expect(yaml(latin1('# für\nname: a # für\n')).settings.name).toBe('a');
    expect(zooCfg(latin1('# für\ndataDir=d\nclientPort=1\n')).settings['data-dir']).toBe(
      'd/lockstep',
    );
  });

  it.each<[string, () => unknown, RegExp]>([
    ['YAML', () => yaml(latin1('name: a\nredis-password: sésame')), /:2: redis-password/],
    ['zoo.cfg', () => zooCfg(latin1('clientPort=1\ndataDir=sésame')), /zoo\.cfg:2/],
    ['a secret', () => yaml(`redis-password-file: ${file('word', latin1('sésame'))}`), /word'/],
    ['UTF-16', () => yaml(Buffer.from('name: a', 'utf16le')), /--config/],
  ])('is refused with the place and the cure, and without the value: %s', (_, read, place) => {
    expect(read).toThrow(place);
    expect(read).toThrow('save the file as UTF-8');
    expect(read).not.toThrow('same');
  });
});

it('reads a line of zoo.cfg that a web page has indented', () => {
  expect(zooCfg('clientPort=1\n\u00a0 dataDir=d\n').settings['data-dir']).toBe('d/lockstep');
});

it('names the line of a \\u in zoo.cfg that Java refuses', () => {
  const text = '# C:\\users\na=C:\\\\users\ndataDir=C:\\users\\zk\n';
  expect(() => zooCfg(text)).toThrow(/zoo\.cfg:3.*write a backslash as/);
});

describe('a password', () => {
  it.each(['007123', '1e3', '0x1F', '1.10', 'True', 'a#b', '12345678901234567890'])(
    '%s is read as typed',
    (typed) => {
      expect(yaml(`redis-password: ${typed}`).settings['redis-password']).toBe(typed);
    },
  );

  it.each([
    ...[
      '#Secret',
      '!Secret',
      '!a Secret',
      '&Secret',
      '&a Secret',
      '*Secret',
      '[Secret]',
      '{Secret}',
    ],
    ...['@Secret', '>Secret', '"Secret', '"\\Secret"', 'a: Secret', '', 'null'],
  ])('%j is refused without being printed, with the advice to quote it', (typed) => {
    const message = refusalOf(() => yaml(`name: a\nredis-password: ${typed}`));
    expect(message).toMatch(/2.*redis-password.*quote/);
    expect(message).not.toMatch(/ecret/);
  });

  it.each([
    ['$SECRET', '$SECRET', /LOCKSTEP_REDIS_PASSWORD.*--redis-password-file/],
    [`\${SECRET}`, `\${SECRET}`, /LOCKSTEP_REDIS_PASSWORD.*--redis-password-file/],
    ['a #SECRET', 'a', /comment/],
    ["''", '', /need no password/],
  ])('%s is taken as %j with a warning that does not show it', (typed, password, warning) => {
    const { settings, warnings } = yaml(`redis-password: ${typed}`);
    expect([settings['redis-password'], warnings]).toEqual([
      password,
      [expect.stringMatching(warning)],
    ]);
    expect(warnings[0]).not.toContain('SECRET');
  });

  it('comes from the first source that names one or a file', () => {
    const path = file('password', 'from file\n');
    const read = (flags = {}, environment = {}) =>
      readServeSettings(flags, environment).settings['redis-password'];
    expect(read({ 'redis-password-file': path }, { LOCKSTEP_REDIS_PASSWORD: 'b' })).toBe(
      'from file',
    );
    expect(read({ 'redis-password': 'a' }, { LOCKSTEP_REDIS_PASSWORD_FILE: path })).toBe('a');
    expect(() => read({ 'redis-password': 'a', 'redis-password-file': path })).toThrow('only one');
    expect(() => read({ 'redis-password-file': file('empty', '\n') })).toThrow('has 0 lines');
    expect(() => read({ 'redis-password-file': file('three', 'a\nb\nc') })).toThrow('has 3 lines');
  });
});

describe('zoo.cfg', () => {
  it('with a mistyped key suggests the right one and names the address in use', () => {
    expect(zooCfg('clientPort=2181\nClientPortAddress=127.0.0.1').warnings).toEqual([
      expect.stringMatching(/zoo\.cfg:2: .*did you mean clientPortAddress\?.*0\.0\.0\.0:2181/),
    ]);
  });

  it('takes a comment after a value as Java does, and says so', () => {
    expect(refusalOf(() => zooCfg('\nclientPort=2181 # clients'))).toMatch(
      /zoo\.cfg:2: clientPort: .*line of its own/,
    );
    const { settings, warnings } = zooCfg('dataDir=data # ssd');
    expect(settings['data-dir']).toBe('data # ssd/lockstep');
    expect(warnings).toEqual([expect.stringMatching(/zoo\.cfg:1: dataDir: the comment is part/)]);
  });

  it("has Java's escapes and continued lines", () => {
    const text = 'clientPortAddress \\:\\:1\nclientPort:21\\\n   81\ndataDir=caf\\u00e9';
    expect(zooCfg(text).settings).toMatchObject({
      'listen-zookeeper': '[::1]:2181',
      'data-dir': 'café/lockstep',
    });
  });
});
