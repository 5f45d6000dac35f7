// @module-tag change

import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { utf8Bytes } from '@lockstep/model';
import { changeMembership } from '@lockstep/replica';
import { encodeSetMemoryLimit, encodeSetOption } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { type TestMember, World } from '../../replica/test/test-world.ts';
import type { BackupView } from '../src/api.ts';
import { ClusterMonitor, type ClusterMonitorOptions, Instruments } from '../src/index.ts';

const DAY = 86_400_000;

/** Three members on virtual time. Those in `silent` send no reports, like release 0.2.0. */
function watched(more: Partial<ClusterMonitorOptions> = {}, silent: number[] = []) {
  const world = new World({ wal: true });
  const parts = new Map(
    world.members.map((member) => {
      const instruments = new Instruments();
      const options = { replica: member.replica, clock: world.time, instruments, ...more };
      const monitor = new ClusterMonitor(options);
      if (silent.includes(member.id)) monitor.close();
      return [member, { instruments, monitor }];
    }),
  );
  const leader = world.elect();
  world.time.advance(20_000);
  const [a, b] = world.followers() as [TestMember, TestMember];
  const monitor = (member: TestMember) => parts.get(member)!.monitor;
  return {
    world,
    leader,
    a,
    b,
    monitor,
    instruments: (member: TestMember) => parts.get(member)!.instruments,
    alarms: (member: TestMember) =>
      monitor(member)
        .view()
        .alarms.map(({ id, member }) => `${id} ${member ?? ''}`.trim()),
    lines: (member: TestMember) =>
      monitor(member)
        .eventsAfter(0)
        .map(({ level, text }) => `${level} ${text}`)
        .join('\n'),
    kill(member: TestMember) {
      world.kill(member);
      monitor(member).close();
    },
  };
}

describe('the cluster monitor', () => {
  it('shows a healthy cluster on every member, and logs the leader and no warning', () => {
    const { world, leader, monitor, lines } = watched();
    for (const member of world.members) {
      const view = monitor(member).view();
      expect(view).toMatchObject({ self: `n${member.id}`, leader: `n${leader.id}`, alarms: [] });
      expect(view.members.map(({ reachable, lag }) => [reachable, lag])).toEqual(
        Array(3).fill([true, 0]),
      );
      expect(lines(member)).toContain(`info n${leader.id} is the leader in term 1.`);
      expect(lines(member)).not.toMatch(/^(warn|error)/m);
    }
  });

  it("logs a bounded number of each tenant's acts, which push out no event", () => {
    const logged: string[] = [];
    const { world, a, monitor, lines } = watched({
      onEvent: ({ kind, text }) => kind === 'audit' && logged.push(text),
    });
    const pause = (tenant?: string) =>
      monitor(a).audit({ action: 'pause job', subject: 'x', caller: tenant ?? 'root', tenant });
    const line = (caller: string) => `Audit: pause job "x" by ${caller}; no reason given`;
    pause();
    for (let count = 0; count < 300; count++) pause('pay');
    pause('shop');
    world.time.advance(60_000);
    pause('pay');
    expect(logged).toEqual([
      ...[line('root'), ...Array(100).fill(line('pay')), line('shop')],
      'Audit: tenant pay made 300 changes in the last minute; only the first 100 are logged',
      line('pay'),
    ]);
    expect(lines(a).match(/Audit.*/g)).toEqual([line('root')]);
  });

  it('raises and clears an alarm about the backup in the view that shows its cause', () => {
    const { a, monitor, alarms } = watched();
    const backup = { behindMs: 0, without: [] } as unknown as BackupView;
    monitor(a).backup = () => ({ ...backup, failure: 'the target is full' });
    expect(alarms(a)).toEqual([`backup-failing n${a.id}`]);
    monitor(a).backup = () => backup;
    expect(alarms(a)).toEqual([]);
  });

  it('names the new leader and the member that is down', () => {
    const { world, leader, a, b, kill, alarms, lines, monitor } = watched();
    const seen = monitor(a).eventsAfter(0).at(-1)!.sequence;
    kill(leader);
    world.time.advance(8000);
    const next = `n${world.elect().id} is the leader in term 2, after n${leader.id}.`;
    for (const member of [a, b]) {
      expect(alarms(member)).toEqual([`member-down n${leader.id}`]);
      expect(lines(member)).toContain(next);
      expect(lines(member)).toContain(`warn Alarm member-down: n${leader.id} is unreachable`);
    }
    expect(monitor(a).eventsAfter(seen)[0]!.sequence).toBe(seen + 1);
  });

  it('logs a lost quorum with the end of the log, and its return', () => {
    const { world, a, alarms, lines, monitor } = watched();
    world.isolate(a);
    world.time.advance(8000);
    const { lastIndex } = a.replica.status();
    expect(monitor(a).view()).toMatchObject({ quorum: false, leader: undefined });
    expect(monitor(a).view().alarms[0]!.reason).toContain('reaches 1 of 3 voters and needs 2');
    expect(lines(a)).toContain(
      `warn Quorum lost. The log of n${a.id} ends at term 1, index ${lastIndex}.`,
    );
    expect(lines(a).match(/starting an election/g)!.length).toBeLessThanOrEqual(2);
    world.rejoin(a);
    world.time.advance(5000);
    expect(alarms(a)).toEqual([]);
    expect(lines(a)).toMatch(/Quorum regained after [\d.]+ s.*Alarm no-quorum is cleared/s);
  });

  it('says to start the missing voter when a damaged member prevents an election', () => {
    const { world, leader, a, kill } = watched();
    const { logBytes } = a.replica.status();
    kill(leader);
    kill(a);
    const segment = a.files.names.file('wal/00000001.wal')!;
    segment.write(logBytes - 200, new Uint8Array(200).fill(0x55));
    segment.sync(segment.order);
    world.start(a);
    const monitor = new ClusterMonitor({ replica: a.replica, clock: world.time });
    world.time.advance(20_000);
    const alarm = (id: string) => monitor.view().alarms.find((one) => one.id === id);
    expect(alarm('no-quorum')?.reason).toContain('reaches 2 of 3 voters, but no leader');
    expect(alarm('no-quorum')?.remedy).toContain(`Start or reconnect n${leader.id}`);
    expect(alarm('damage')?.remedy).toMatch(/start every member that is down.*replace/);
  });

  it('shows the lag of a member that sends no reports, also on a follower', () => {
    const { world, alarms, monitor } = watched({}, [3]);
    for (const member of world.members.slice(0, 2)) {
      expect(alarms(member)).toEqual([]);
      expect(monitor(member).view().members[2]).toMatchObject({ reachable: true, lag: 0 });
    }
  });

  it('reports a member that is far behind, which logs its progress', () => {
    const { world, leader, a, b, alarms, lines } = watched();
    a.diskDelayMs = 600_000;
    for (let i = 0; i < 5100; i++) {
      leader.write(`w${i}`);
      world.time.advance(0.1);
    }
    world.time.advance(3000);
    expect(alarms(b)).toContain(`member-behind n${a.id}`);
    expect(lines(a)).toMatch(/Catching up: applied index \d\d? of 51\d\d/);
  });

  it("adds up all members' requests", () => {
    const { world, leader, a, b, instruments, monitor } = watched();
    for (const [member, count, bucket] of [[leader, 90, 4] as const, [a, 10, 10] as const]) {
      const meter = instruments(member).meterOf('line');
      meter.requests += count;
      meter.buckets[bucket]! += count;
    }
    world.time.advance(1000);
    const { requestsPerSecond, p50Ms, p99Ms } = monitor(b).view().traffic.line!;
    expect(requestsPerSecond).toBe(100);
    expect([Math.ceil(p50Ms!), Math.ceil(p99Ms! / 32)]).toEqual([1, 2]);
    world.time.advance(1000);
    expect(monitor(b).view().traffic).toEqual({ line: { requestsPerSecond: 0 } });
  });

  it('warns before the quota or the memory is used up, and says when it is', () => {
    const { world, leader, a, alarms, monitor } = watched();
    for (let i = 0; i < 100; i++) leader.write(`${i} ${'x'.repeat(1000)}`);
    world.time.advance(1000);
    const after = (command: Uint8Array) => {
      leader.replica.submit(command);
      world.time.advance(3000);
      return alarms(a);
    };
    const { liveBytes, memoryBytes = 0 } = leader.replica.state;
    const quota = (bytes: number) => encodeSetOption('quota-backend-bytes', Math.round(bytes));
    expect(after(quota(liveBytes * 1.1))).toEqual(['quota-near']);
    expect(after(quota(liveBytes * 0.9))).toEqual(['quota']);
    const raised = Number(monitor(a).view().alarms[0]!.command.split(' ').at(-1));
    expect(after(quota(raised))).toEqual([]);
    expect(after(encodeSetMemoryLimit(Math.round(memoryBytes * 1.1)))).toEqual(['memory-near']);
    expect(after(encodeSetMemoryLimit(Math.round(memoryBytes * 0.9)))).toEqual(['memory']);
    expect(monitor(a).view().alarms[0]!.remedy).toContain(`restart n${leader.id} with more`);
  });

  it("shows another member's slow disk, but not a single slow write", () => {
    const { world, a, b, alarms, instruments } = watched();
    instruments(a).logSynced(30);
    world.time.advance(2000);
    expect(alarms(b)).toEqual([]);
    for (let i = 0; i < 4; i++) instruments(a).logSynced(0.4);
    world.time.advance(2000);
    expect(alarms(b)).toEqual([`disk-slow n${a.id}`]);
  });

  it.each([
    ['unable to verify the first certificate', 1, /refuses the peer certificate of/],
    ['error:0A00010B:SSL routines::wrong version number', 1, /uses peer TLS, but n\d does not/],
    ['socket hang up', 3, /probably refuses the certificate of/],
    ['socket hang up', 1, /is unreachable at member-\d \(socket hang up\)/],
    ['connect ECONNREFUSED', 9, /is unreachable/],
  ])('explains the connection error "%s" (%i times)', (error, times, reason) => {
    const { world, a, b, kill, instruments, monitor } = watched({ peersSecured: true });
    kill(b);
    world.time.advance(100);
    for (let i = 0; i < times; i++) instruments(a).connectionFailed(b.id, 'h:1', error);
    expect(monitor(a).view().alarms[0]!.reason).toMatch(reason);
  });

  it("recognizes another member by its certificate at a member's address", () => {
    const { world, a, b, kill, instruments, monitor } = watched({ peersSecured: true });
    kill(b);
    world.time.advance(100);
    const certificate = { subject: {}, subjectaltname: `DNS:member-${a.id}, DNS:localhost` };
    const { message } = checkServerIdentity(`member-${b.id}`, certificate as PeerCertificate)!;
    instruments(a).connectionFailed(b.id, 'h:1', message);
    expect(monitor(a).view().alarms[0]!.reason).toContain(
      `The certificate of n${a.id} answers at h:1`,
    );
  });

  it.each([
    [-300, 65, []],
    [-340, 25, ['certificate-expiry']],
    [-340, -1, ['certificate-expired']],
    [-1, 1, []],
  ])('judges a certificate that is valid from day %i to day %i', (from, to, ids) => {
    const now = 1_700_000_000_000;
    const certificate = { path: 'a.pem', validFrom: now + from * DAY, validTo: now + to * DAY };
    const { a, monitor } = watched({ certificates: () => [certificate] });
    const { alarms } = monitor(a).view();
    expect([...new Set(alarms.map(({ id }) => id))]).toEqual(ids);
    expect(alarms).toHaveLength(3 * ids.length);
    for (const { remedy } of alarms) expect(remedy).toContain('lockstep init renew');
  });

  it('reports mixed versions, and a member that never started', () => {
    const { world, leader, a, alarms } = watched({
      releaseOf: ({ id, version }) => (id === 1 ? '9.0.0' : version),
    });
    const change = { kind: 'add', etcdId: 9n, peerAddress: 'h:1', learner: false } as const;
    changeMembership(leader.replica, world.time, change, () => {});
    world.time.advance(2000);
    expect(alarms(a)).toEqual(['member-not-started h:1', 'mixed-versions']);
  });

  it('ignores gossip that is no report', () => {
    const { world, a, b, alarms } = watched();
    for (const text of ['', 'null', '{}', '{"commitIndex":1,"appliedIndex":1,"alarms":[null]}']) {
      a.replica.gossip('monitor', utf8Bytes(text));
      world.time.settle();
      expect([alarms(b), b.fatal]).toEqual([[], undefined]);
    }
  });
});
