import { digestIdentity } from '../../../packages/adapter-zookeeper/src/local/authentication.ts';
import { OpCode, Xid } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { type Body, body, OPEN } from '../../../packages/adapter-zookeeper/test/frames.ts';
import type { Recorder } from './transcript.ts';

/**
 * Every operation on every kind of path, permission and watch: the order in which a server checks
 * shows where two errors meet.
 */
export async function runMatrix(recorder: Recorder, root: string): Promise<void> {
  await recorder.connect('m');
  await recorder.connect('n');
  await recorder.ask('m', OpCode.Create, body.create(root));
  await oddPaths(recorder, `${root}/paths`);
  await permissions(recorder, `${root}/acl`);
  await watchKinds(recorder, `${root}/watches`);
  await quotas(recorder, `${root}/quota`);
}

/** Requests that name a path and change as little as they can. */
function requestsOn(path: string): [type: number, write: Body][] {
  return [
    [OpCode.Exists, body.read(path)],
    [OpCode.GetData, body.read(path)],
    [OpCode.GetAcl, body.path(path)],
    [OpCode.GetChildren2, body.read(path)],
    [OpCode.GetAllChildrenNumber, body.path(path)],
    [OpCode.GetEphemerals, body.path(path)],
    [OpCode.Create, body.create(path)],
    [OpCode.Create2, body.create(path, 'x', 0, [])],
    [OpCode.Create, body.create(path, 'x', 2, null)],
    [OpCode.CreateContainer, body.create(path, null, 4)],
    [OpCode.CreateTtl, body.createTtl(path, 0)],
    [OpCode.SetData, body.setData(path, 'x', 99)],
    [OpCode.SetAcl, body.setAcl(path, OPEN, 99)],
    [OpCode.SetAcl, body.setAcl(path, [])],
    [OpCode.Multi, body.multi([OpCode.Check, body.version(path, 99)])],
    [OpCode.MultiRead, body.multi([OpCode.GetData, body.read(path)])],
    [OpCode.Delete, body.version(path, 99)],
    [OpCode.Delete, body.version(path)],
  ];
}

async function oddPaths(recorder: Recorder, at: string): Promise<void> {
  await recorder.ask('m', OpCode.Create, body.create(at));
  await recorder.ask('m', OpCode.Create, body.create(`${at}/e`, 'x', 1));
  const names = [
    '/x',
    '/',
    '//x',
    '/.',
    '/..',
    '/.x',
    '/a b',
    '/\u0001',
    '/\u007f',
    '/no/x',
    '/e/x',
  ];
  for (const name of names) {
    for (const request of requestsOn(at + name)) await recorder.ask('m', ...request);
  }
  for (const request of requestsOn('nowhere')) await recorder.ask('m', ...request);
}

async function permissions(recorder: Recorder, at: string): Promise<void> {
  const id = digestIdentity(Buffer.from('eve:pw'));
  await recorder.ask('n', OpCode.Auth, body.auth('digest', 'eve:pw'), Xid.Auth);
  await recorder.ask('m', OpCode.Create, body.create(at));
  for (const perms of [0, 1, 2, 4, 8, 16, 31]) {
    const path = `${at}/p${perms}`;
    const only = [{ perms, scheme: 'digest', id }];
    await recorder.ask('m', OpCode.Create, body.create(path, 'x', 0, only));
    for (const client of ['m', 'n']) {
      for (const request of requestsOn(path).slice(0, 6)) await recorder.ask(client, ...request);
      await recorder.ask(client, OpCode.SetData, body.setData(path, 'y', 99));
      await recorder.ask(client, OpCode.SetAcl, body.setAcl(path, only, 99));
      const check = body.multi([OpCode.Check, body.version(path, 99)]);
      await recorder.ask(client, OpCode.Multi, check);
      await recorder.ask(client, OpCode.Create, body.create(`${path}/${client}`));
      await recorder.ask(client, OpCode.Delete, body.version(`${path}/${client}`));
    }
  }
}

/** One path for each kind of watch, so that versions which mix them up agree too. */
async function watchKinds(recorder: Recorder, at: string): Promise<void> {
  const watching: Readonly<Record<string, (path: string) => [number, Body]>> = {
    data: (path) => [OpCode.GetData, body.read(path, true)],
    exist: (path) => [OpCode.Exists, body.read(path, true)],
    child: (path) => [OpCode.GetChildren, body.read(path, true)],
    child2: (path) => [OpCode.GetChildren2, body.read(path, true)],
    persistent: (path) => [OpCode.AddWatch, (frames) => frames.string(path).int(0)],
    recursive: (path) => [OpCode.AddWatch, (frames) => frames.string(path).int(1)],
  };
  await recorder.ask('m', OpCode.Create, body.create(at));
  for (const [kind, watch] of Object.entries(watching)) {
    const path = `${at}/${kind}`;
    const changes: [number, Body][] = [
      [OpCode.SetAcl, body.setAcl(path, OPEN)],
      [OpCode.Create, body.create(`${path}/c`)],
      [OpCode.SetData, body.setData(`${path}/c`, 'x')],
      [OpCode.Delete, body.version(`${path}/c`)],
      [OpCode.SetData, body.setData(path, 'x')],
      [OpCode.Delete, body.version(path)],
      [OpCode.Create, body.create(path)],
    ];
    await recorder.ask('m', OpCode.Create, body.create(path));
    for (const change of changes) {
      await recorder.ask('n', ...watch(path));
      await recorder.ask('m', ...change);
    }
    for (const type of [1, 2, 4, 5, 3, 3]) {
      await recorder.ask('n', OpCode.CheckWatches, body.version(path, type));
      await recorder.ask('n', OpCode.RemoveWatches, body.version(path, type));
    }
  }
}

/** Hard limits, which both servers are told to enforce. */
async function quotas(recorder: Recorder, at: string): Promise<void> {
  const place = `/zookeeper/quota${at}`;
  for (let end = place.indexOf('/', 17); end !== -1; end = place.indexOf('/', end + 1)) {
    await recorder.ask('m', OpCode.Create, body.create(place.slice(0, end)));
  }
  const limits = 'count=2,bytes=-1=;byteHardLimit=20;countHardLimit=4';
  const requests: [number, Body][] = [
    [OpCode.Create, body.create(at, '12345')],
    [OpCode.Create, body.create(`${at}/a`, '123')],
    [OpCode.Create, body.create(place)],
    [OpCode.Create, body.create(`${place}/zookeeper_limits`, limits)],
    [OpCode.Create, body.create(`${place}/zookeeper_stats`, '')],
    [OpCode.Create, body.create(`${at}/b`, '1', 1)],
    [OpCode.Create, body.create(`${at}/b/x`, '1')],
    [OpCode.Create, body.create(`${at}/c`, '1')],
    [OpCode.Create, body.create(`${at}/d`, '1')],
    [OpCode.Create, body.create(`${at}/c`, '1')],
    [OpCode.SetData, body.setData(`${at}/a`, 'x'.repeat(13))],
    [OpCode.SetData, body.setData(`${at}/a`, 'x'.repeat(14), 99)],
    [OpCode.SetData, body.setData(`${at}/a`, null)],
    [OpCode.Delete, body.version(`${at}/c`)],
    [OpCode.SetData, body.setData(`${place}/zookeeper_limits`, 'count=1,bytes=1')],
    [OpCode.Create, body.create(`${at}/d`, 'x'.repeat(99))],
    [OpCode.Delete, body.version(`${place}/zookeeper_limits`)],
    [OpCode.Create, body.create(`${at}/e`, 'x')],
  ];
  for (const request of requests) {
    await recorder.ask('m', ...request);
    await recorder.ask('m', OpCode.GetData, body.read(`${place}/zookeeper_stats`));
  }
}
