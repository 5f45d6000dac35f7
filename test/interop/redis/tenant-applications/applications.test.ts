// @module-tag search
// @module-tag manual

// Real applications for several tenants at once, connected by the examples in the docs.

import { execSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MAIN, Member, type MemberPorts } from '../../../support/cluster.ts';
import { JVM_FLAGS } from '../../../support/java.ts';
import { readManual } from '../../../support/manual.ts';
import { freePortRange } from '../../../support/ports.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { until } from '../../../support/until.ts';
import { Command } from '../../consul/command.ts';
import { clientEnvironment, testsWithFile } from '../../consul/servers.ts';
import { PYTHON, REDISSON } from '../lock-client.ts';

const [CELERY, SHEDLOCK] = [join(TOOLS, 'celery'), join(TOOLS, 'java-locks')];
const TENANTS = [
  { name: 'pay', flags: '--redis-database 3', prefix: '' },
  { name: 'ads', flags: '--redis-database 4', prefix: '' },
  { name: 'shop', flags: '', prefix: 'shop:' },
];

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const java = (jars: string) => ['java', ...JVM_FLAGS, '-ea', '-cp', `${jars}/*`];

const FAILURE = /NOPERM|Error|Exception/;

async function prints(program: Command, text: string): Promise<void> {
  await until(
    () => program.stdout.includes(text) || FAILURE.test(program.output),
    120_000,
    () => program.output,
  );
  expect(program.output).not.toMatch(FAILURE);
}

describe.runIf(isLong && [CELERY, SHEDLOCK].every(testsWithFile))(
  'tenants on a cluster from init',
  () => {
    const members: Member[] = [];
    const secrets = new Map<string, string>();
    let root: string;
    let port: string;

    const folderOf = (tenant: string) => join(root, 'lockstep-cluster/clients', tenant);

    /** The block of code after these words. */
    function example(words: string): string {
      const page = readManual('docs/operations/tenants.md');
      const [, code] = new RegExp(`${words}:\\n\\n\`{3}\\w+\\n(.*?)\`{3}`, 's').exec(page)!;
      return code!.replace('10.0.0.1', '127.0.0.1').replace('6380', port);
    }

    function withExample(file: string, words: string): string {
      const source = readFileSync(pathOf(file), 'utf8').replace(/(#|\/\/) EXAMPLE/, example(words));
      writeFileSync(join(root, file), source);
      return join(root, file);
    }

    beforeAll(async () => {
      root = mkdtempSync(join(tmpdir(), 'lockstep-applications-'));
      const shell = (line: string, cwd = root) =>
        execSync(line, {
          cwd,
          env: clientEnvironment(),
          encoding: 'utf8',
          stdio: 'pipe',
          timeout: 90_000,
        });
      const lockstep = `'${process.execPath}' '${MAIN}'`;
      const base = await freePortRange(18);
      const printed = shell(
        `${lockstep} init n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1 --base-port ${base}`,
      );
      for (const [, file, name] of printed.matchAll(
        /serve --config (\S+\/(n\d)\/lockstep.yaml)/g,
      )) {
        members.push(new Member(name!, {} as MemberPorts, ['--config', join(root, file!)]));
      }
      for (const member of members) member.start();
      await until(() => members.every(({ output }) => output.includes('is ready')), 90_000);
      port = /is ready: .*redis[^,]*:(\d+)/i.exec(members[0]!.output)![1]!;
      for (const { name, flags } of TENANTS) {
        const added = shell(`lockstep-cluster/admin/run ${lockstep} tenant add ${name} ${flags}`);
        secrets.set(name, /lst_\w+/.exec(added)![0]);
        shell(`${lockstep} init client ${name}`);
        shell(example('key stores'), folderOf(name));
      }
    });

    afterAll(async () => {
      await Promise.all(members.map((member) => member.stop()));
      rmSync(root, { recursive: true, force: true });
    });

    it.each<[string, () => string[]]>([
      ['BullMQ', () => [process.execPath, pathOf('bullmq.mjs')]],
      ['Celery and RedBeat', () => [PYTHON, withExample('tasks.py', 'RedBeat')]],
      ['Redisson', () => [...java(REDISSON), withExample('WithRedisson.java', 'Redisson')]],
      [
        'ShedLock',
        () => [...java(SHEDLOCK), withExample('WithShedLock.java', 'Spring Data Redis')],
      ],
    ])(
      'run %s with the same names',
      async (_, prepare) => {
        const line = prepare();
        const common = { ...clientEnvironment(), PYTHONPATH: CELERY, EXAMPLE: example('BullMQ') };
        const programs: Command[] = [];
        for (const { name, prefix } of TENANTS) {
          const env = {
            ...common,
            TENANT: name,
            PREFIX: prefix,
            LOCKSTEP_SECRET: secrets.get(name),
          };
          programs.push(new Command(line, { cwd: folderOf(name), env }));
          await prints(programs.at(-1)!, 'holding');
        }
        for (const program of programs) program.process.stdin!.write('\n');
        for (const [at, { name }] of TENANTS.entries()) await prints(programs[at]!, `saw ${name}.`);
      },
      300_000,
    );
  },
);
