// @module-tag search

// Unchanged Consul clients, each connected to a follower while the leader is killed.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass } from '../../support/until.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const GO = join(TOOLS, 'consul-api');
const PYTHON = join(TOOLS, 'py-consul', 'bin', 'python');
const TOFU = join(TOOLS, 'opentofu', 'bin', 'tofu');
const program = (name: string): string =>
  fileURLToPath(new URL(`./clients/${name}`, import.meta.url));

const LIBRARIES = [
  { library: "Go's Lock and Semaphore", command: [GO], rounds: 40 },
  { library: 'py-consul', command: [PYTHON, program('py_consul_program.py')], rounds: 100 },
  { library: 'npm consul', command: [process.execPath, program('npm-consul.mjs')], rounds: 100 },
];

/** The apply holds the state lock until the file `go` exists. The state needs several chunks. */
const CONFIGURATION = `
terraform {
  backend "consul" { path = "state/shop" }
}
variable "round" {}
resource "terraform_data" "large" { input = format("%0400000d", 7) }
resource "terraform_data" "slow" {
  triggers_replace = var.round
  provisioner "local-exec" {
    command = "echo wait''ing; until [ -e go ] || [ ! -e main.tf ]; do sleep 0.1; done"
  }
}
output "size" { value = length(terraform_data.large.output) }
`;

describe.runIf(isLong)('a Consul client whose leader is killed', () => {
  let ours: ConsulCluster;
  beforeAll(async () => {
    ours = await ConsulCluster.start(3);
  });
  afterAll(() => ours?.stop());

  async function consulCommand(): Promise<(...args: string[]) => Command> {
    const env = clientEnvironment(await ours.followerAddress());
    return (...args) => new Command([CONSUL, ...args], { env });
  }

  for (const { library, command, rounds } of LIBRARIES) {
    it.runIf(testsWithFile(command[0]!))(library, async () => {
      const leader = await ours.cluster.leader();
      const words = [...command, await ours.followerAddress(), String(rounds)];
      const client = new Command(words, { env: clientEnvironment() });
      // At once, so that requests are in flight.
      client.process.stdout!.once('data', () => leader.signal('SIGKILL'));
      const output = await client.succeeds().finally(async () => {
        await leader.stop();
        leader.start();
        await ours.cluster.allHealthy();
      });
      expect(output).toBe('half\nok\n');
    });
  }

  it.runIf(testsWithFile(CONSUL))('consul kv', async () => {
    const consul = await consulCommand();
    const kv = (...args: string[]) => consul('kv', ...args).succeeds();
    await kv('put', '-flags=18446744073709551615', 'app/db/host', 'one');
    await kv('put', 'app/name', 'café');
    const exported = await kv('export', 'app/');
    const detailed = await kv('get', '-detailed', 'app/db/host');
    expect(detailed).toMatch(/^Flags +18446744073709551615$/m);
    const index = `-modify-index=${/^ModifyIndex +(\d+)$/m.exec(detailed)![1]}`;

    await ours.killLeader();
    await kv('put', '-cas', index, 'app/db/host', 'two');
    await expect(kv('put', '-cas', index, 'app/db/host', 'three')).rejects.toThrow('CAS failed');
    expect(await kv('get', '-recurse', 'app/')).toBe('app/db/host:two\napp/name:café\n');
    expect(await kv('get', '-keys', 'app/')).toBe('app/db/\napp/name\n');
    await kv('delete', '-recurse', 'app/');
    await expect(kv('get', 'app/name')).rejects.toThrow('No key exists');
    await kv('import', exported);
    expect(await kv('export', 'app/')).toBe(exported);
  });

  it.runIf(testsWithFile(CONSUL))('consul watch', async () => {
    const consul = await consulCommand();
    await consul('kv', 'put', 'watched/a', 'before').succeeds();
    const watches = [
      consul('watch', '-type=key', '-key=watched/a', 'cat'),
      consul('watch', '-type=keyprefix', '-prefix=watched/', 'cat'),
    ];
    for (const watch of watches) await watch.prints(btoa('before'));
    await ours.killLeader();
    await consul('kv', 'put', 'watched/a', 'after').succeeds();
    for (const watch of watches) await watch.prints(btoa('after'));
    await consul('kv', 'delete', 'watched/a').succeeds();
    for (const watch of watches) {
      await watch.prints('null\n');
      expect(watch.stdout.trim().split('\n')).toHaveLength(3);
    }
  });

  it.runIf(testsWithFile(CONSUL)).each([1, 2])('consul lock -n %i', async (slots) => {
    const consul = await consulCommand();
    const lock = (...flags: string[]) =>
      consul('lock', `-n=${slots}`, '-pass-stdin', ...flags, `job${slots}`, 'echo held; read line');
    const holders = Array.from({ length: slots }, () => lock());
    for (const holder of holders) await holder.prints('held');
    const waiter = lock('-verbose');
    await waiter.prints('Attempting lock acquisition');

    await ours.killLeader();
    await expect(lock('-timeout=1s').succeeds()).rejects.toThrow(/timeout during lock/);
    expect(waiter.output).not.toMatch(/^held$/m);
    for (const holder of holders) {
      holder.process.stdin!.end('\n');
      await holder.succeeds();
      expect(holder.output).toBe('held\n');
    }
    await waiter.prints('held\n');
    waiter.process.stdin!.end('\n');
    expect(await waiter.succeeds()).toContain('Cleanup succeeded');
  });

  it.runIf(testsWithFile(TOFU))("OpenTofu's state backend", async () => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockstep-tofu-'));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
    writeFileSync(join(cwd, 'main.tf'), CONFIGURATION);
    const own = { HOME: cwd, TF_CLI_ARGS: '-no-color', TF_INPUT: '0' };
    const env = { ...clientEnvironment(await ours.followerAddress()), ...own };
    const tofu = (...args: string[]) => new Command([TOFU, ...args], { cwd, env });
    const apply = (round: number) => tofu('apply', '-auto-approve', `-var=round=${round}`);
    await tofu('init').succeeds();

    const first = apply(1);
    await first.prints('waiting');
    await ours.killLeader();
    await expect(apply(2).succeeds()).rejects.toThrow('Error acquiring the state lock');
    writeFileSync(join(cwd, 'go'), '');
    await first.succeeds();
    expect(await tofu('output', '-raw', 'size').succeeds()).toBe('400000');
    const keys = await fetch(`http://${ours.address}/v1/kv/state/shop/?keys`);
    expect(await keys.text()).toMatch(/tfstate\.\w+\/1"/);

    rmSync(join(cwd, 'go'));
    const killed = apply(3);
    await killed.prints('waiting');
    killed.process.kill('SIGKILL');
    const refused = apply(4);
    await refused.ended;
    await tofu('force-unlock', '-force', /ID: +(\S+)/.exec(refused.output)![1]!).succeeds();
    writeFileSync(join(cwd, 'go'), '');
    // The backend asks for a lock-delay of 5 s, and does not wait it out itself.
    await pass(6000);
    await apply(5).succeeds();
    await tofu('workspace', 'new', 'staging').succeeds();
    expect(await tofu('workspace', 'list').succeeds()).toMatch(/ default\n\* staging\n/);
  });
});
