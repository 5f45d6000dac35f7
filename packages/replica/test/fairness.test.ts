// @module-tag change

import { describe, expect, it } from 'vitest';
import { BY_HOLDER, forever, openMember, times } from './scheduled-member.ts';

const NOISES = {
  'one connection pipelines 1,000 scripts': ({ connect }) => {
    const { write } = connect();
    times(1000, () => write('script', 7));
  },
  '300 connections repeat a script': ({ connect }) =>
    times(300, () => connect()).map(({ write }) => forever((done) => write('script', 7, done))),
  'every script is new, and has a new connection': ({ connect }) => {
    let scripts = 0;
    const once = (done) => {
      const { write, client } = connect();
      write(`#script ${scripts++}`, 7, () => {
        client.end();
        done();
      });
    };
    times(300, () => forever(once));
  },
  'cheap commands come before the costly ones': ({ connect }) => {
    const { write } = connect();
    times(2000, () => write('set', 0.01));
    times(1000, () => write('script', 7));
  },
  'costly commands have the kind of the quiet ones': ({ connect }) =>
    times(300, () => connect()).map(({ write }) => forever((done) => write('lock', 7, done))),
  '300 connections repeat a costly read': ({ connect }) =>
    times(300, () => connect()).map(({ read }) => forever((done) => read(7, done))),
  '1,000 connections repeat a command that is just light': ({ connect, runFor }) => {
    const all = times(1000, () => connect());
    for (const { write } of all) forever((done) => write('batch', 0.8, done));
    runFor(10_000);
  },
  '300 connections pipeline cheap commands': ({ connect }) =>
    times(300, () => connect()).map(({ write }) =>
      times(100, () => forever((done) => write('set', 0.02, done))),
    ),
};

describe('the scheduler', () => {
  const worstUnder = (noise, isFair) => {
    const member = openMember(isFair);
    const quiet = member.connect();
    member.worstOf((done) => quiet.write('lock', 0.05, done));
    noise(member);
    return member.worstOf((done) => quiet.write('lock', 0.05, done));
  };

  it.each(Object.entries(NOISES))(
    'serves a quiet client of the same address while %s',
    (_, noise) => {
      expect(worstUnder(noise, true)).toBeLessThan(250);
    },
  );

  it.each(Object.entries(NOISES).slice(0, 2))('is what protects it while %s', (_, noise) => {
    expect(worstUnder(noise, false)).toBeGreaterThan(2000);
  });

  it.each(['write', 'read'])('does not punish a quiet client whose %ss met pauses', (kind) => {
    const member = openMember();
    const quiet = member.connect();
    const request = (ms, done) =>
      kind === 'write' ? quiet.write('lock', ms, done) : quiet.read(ms, done);
    member.worstOf((done) => request(0.05, done));
    NOISES[`300 connections repeat a ${kind === 'write' ? 'script' : 'costly read'}`](member);
    if (kind === 'read') member.runFor(6000);
    member.slowed.add(15);
    let requests = 0;
    const worstMs = member.worstOf((done) => request(requests++ % 12 < 3 ? 15 : 0.05, done));
    expect(worstMs).toBeLessThan(250);
  });

  it('keeps a quiet client in front on a machine so slow that its requests count as heavy', () => {
    const member = openMember();
    const quiet = member.connect();
    member.worstOf((done) => quiet.write('lock', 0.5, done));
    NOISES['300 connections repeat a script'](member);
    expect(member.worstOf((done) => quiet.write('lock', 1.5, done))).toBeLessThan(250);
  });

  it('gives newcomers their turns among light clients that have earned trust', () => {
    const member = openMember();
    const all = times(200, () => member.connect());
    for (const { write } of all) forever((done) => write('batch', 0.5, done));
    member.runFor(5000);
    const late = times(50, () => member.connect());
    for (const { write } of late) forever((done) => write('batch', 0.5, done));
    member.runFor(5000);
    // An equal share is 40 answers.
    expect(Math.min(...late.map(({ answers }) => answers.length))).toBeGreaterThan(10);
  });

  it('does not let light clients wait for what others used of the express lane', () => {
    const member = openMember();
    const all = times(60, () => member.connect());
    NOISES['one connection pipelines 1,000 scripts'](member);
    member.replica.clients.slowDown(60_000);
    for (const { write } of all) forever((done) => write('batch', 0.3, done));
    member.runFor(3000);
    for (const { answers } of all) answers.length = 0;
    member.runFor(3000);
    expect(Math.min(...all.map(({ answers }) => answers.length))).toBeGreaterThan(10);
  });

  it.each(['write', 'read'])('does not make a slow client pay for a pause in its %s', (kind) => {
    const member = openMember();
    const request = (client, ms, done) =>
      kind === 'write' ? client.write('lock', ms, done) : client.read(ms, done);
    const slow = member.connect();
    member.worstOf((done) => request(slow, 1.2, done));
    for (const one of times(100, () => member.connect())) forever((done) => request(one, 2, done));
    member.runFor(2000);
    let requests = 0;
    // A round of the others takes 200 ms, and the pause is worth 50 of them.
    const worstMs = member.worstOf((done) => request(slow, ++requests === 20 ? 100 : 1.2, done));
    expect(worstMs).toBeLessThan(750);
  });

  it('admits less of a pipeline whose commands cost far more than their apply', () => {
    const member = openMember();
    const quiet = member.connect();
    const lock = (done) => quiet.write('lock', 0.05, done);
    member.worstOf(lock);
    const { write, answers } = member.connect();
    const set = (done) =>
      write('set', 0.02, () => {
        member.work(0.2);
        done();
      });
    times(5000, () => forever(set));
    const waits = times(4, () => member.worstOf(lock));
    expect(Math.max(...waits)).toBeLessThan(100);
    expect(answers.length).toBeGreaterThan(5000);
  });

  it('leaves a pipeline of writes its share when costly reads cause the delay', () => {
    const member = openMember();
    const quiet = member.connect();
    const lock = (done) => quiet.write('lock', 0.05, done);
    member.worstOf(lock);
    times(40, () => member.connect()).map(({ read }) => forever((done) => read(25, done)));
    const { write, answers } = member.connect();
    times(10_000, () => write('script', 1));
    forever(lock);
    member.runFor(5000);
    expect(answers.length).toBeGreaterThan(1000);
  });

  it('keeps serving a busy client while others open a connection for each request', () => {
    const member = openMember();
    const { write, answers } = member.connect();
    times(100, () => write('script', 7));
    NOISES['every script is new, and has a new connection'](member);
    member.runFor(1000);
    const before = answers.length;
    // A round of the 300 connections takes 2.1 s.
    member.runFor(20_000);
    expect(answers.length - before).toBeGreaterThanOrEqual(2);
  });

  it("does not hold a quiet client's first command of a kind behind such connections", () => {
    const member = openMember();
    const quiet = member.connect();
    quiet.write('lock', 0.05);
    member.time.settle();
    NOISES['every script is new, and has a new connection'](member);
    let kinds = 0;
    expect(member.worstOf((done) => quiet.write(`#kind ${kinds++}`, 0.05, done))).toBeLessThan(250);
  });

  it('serves a client with no record of light work first, beside far costlier ones', () => {
    const member = openMember();
    const [quiet, ...crowd] = times(41, () => member.connect());
    // On a slow machine even a lock takes more than a quantum.
    times(3, () => member.timeOf((done) => quiet.write('lock', 1.5, done)));
    for (const { write } of crowd) forever((done) => write('value', 10, done));
    member.runFor(100);
    expect(member.worstOf((done) => quiet.write('lock', 1.5, done))).toBeLessThan(150);
  });

  it('serves a holder that renews now and then, while crowds of every weight wait', () => {
    const member = openMember();
    const holder = member.connect();
    // Code that runs for the first time is slow, so the holder has no record of light work.
    times(3, () => holder.read(2));
    holder.write('lock', 2);
    member.time.settle();
    for (const noise of Object.values(NOISES)) noise(member);
    const waits = times(5, () => {
      member.runFor(1500);
      // As redis-py renews: an unknown script, its source, and the script again.
      return member.timeOf((done) =>
        holder.write('renew', 2, () =>
          holder.write('load', 2, () => holder.write('renew', 2, done)),
        ),
      );
    });
    expect(Math.max(...waits)).toBeLessThan(750);
  });

  it('serves that holder before a crowd of costly clients that have rested too', () => {
    const member = openMember();
    const [holder, ...crowd] = times(600, () => member.connect());
    for (const { write } of [holder, ...crowd]) write('lock', 1.5);
    for (const { write } of crowd) write('report', 3.5);
    member.time.settle();
    member.work(1000);
    for (const { write } of crowd) forever((done) => write('report', 3.5, done));
    member.runFor(50);
    expect(member.timeOf((done) => holder.write('lock', 1.5, done))).toBeLessThan(250);
  });

  /** A crowd that has only logged in begins to read, just before the holder renews. */
  function renewalBehindCrowd(member, renewalsBefore) {
    const [holder, ...crowd] = times(1000, () => member.connect());
    for (let renewals = 0; renewals <= renewalsBefore; renewals++) {
      member.timeOf((done) => holder.read(0.7, done));
      member.work(1000);
    }
    for (const { read } of crowd) read(0.1);
    member.time.settle();
    member.work(1000);
    return () => {
      for (const { read } of crowd) forever((done) => read(0.3, done));
      return member.timeOf((done) => holder.read(0.7, done));
    };
  }

  it('serves a holder that has renewed before ahead of a cheaper crowd that wakes up', () => {
    expect(renewalBehindCrowd(openMember(), 1)()).toBeLessThan(50);
  });

  it('works off a crowd that wakes up as fast as other long work, for a first renewal', () => {
    const member = openMember();
    const renew = renewalBehindCrowd(member, 0);
    // As the scripts of another member's clients, which this one only applies.
    forever((done) =>
      member.time.post(() => {
        member.work(50);
        done();
      }),
    );
    expect(renew()).toBeLessThan(5000);
  });

  it('serves a client with a record of light work ahead of a crowd that wakes up', () => {
    const member = openMember();
    const [quiet, ...crowd] = times(1000, () => member.connect());
    member.worstOf((done) => quiet.read(0.3, done));
    for (const { read } of crowd) read(0.1);
    member.time.settle();
    // Two pauses make it heavy, and a third one makes it rested.
    times(2, () => member.timeOf((done) => quiet.read(20, done)));
    member.work(300);
    for (const { read } of crowd) forever((done) => read(2, done));
    expect(member.timeOf((done) => quiet.read(0.3, done))).toBeLessThan(100);
  });

  it('runs a cheap step at once beside costly ones, but not without limit', () => {
    const member = openMember();
    const [holder, careless, ...crowd] = times(500, () => member.connect());
    const renew = ({ flow }) => flow.run(() => void member.work(0.2));
    times(2, () => {
      times(100, () => careless.read(2));
      renew(holder);
      expect(holder.flow.backlog).toBe(0);
      times(20, () => renew(holder));
      expect(holder.flow.isHeld).toBe(true);
      crowd.forEach(renew);
      expect(crowd.filter(({ flow }) => flow.isHeld).length).toBeGreaterThan(400);
      member.time.settle();
    });
  });

  it('does not hold the work of its earlier days against a client that wakes up', () => {
    const member = openMember();
    const [holder, ...crowd] = times(300, () => member.connect());
    for (let days = 0; days < 20; days++) {
      member.work(1000);
      times(6, () => member.timeOf((done) => holder.read(1.2, done)));
    }
    for (const { read } of crowd) read(3);
    member.time.settle();
    member.work(1000);
    for (const { read } of crowd) forever((done) => read(3, done));
    expect(member.timeOf((done) => holder.read(1.2, done))).toBeLessThan(100);
  });

  it('holds a new script while the log is full, also after a cheap command', () => {
    const member = openMember();
    const [mixed, careless] = times(2, () => member.connect());
    member.timeOf((done) => mixed.write('set', 0.05, done));
    careless.flow.submit(new Uint8Array(3_000_000));
    mixed.write('#new script', 20);
    expect(mixed.flow.isHeld).toBe(true);
  });

  it("does not hold a quiet client's slow command until a large one is applied", () => {
    const member = openMember();
    const [quiet, careless] = times(2, () => member.connect());
    member.slowed.add(0.5).add(1.5);
    member.worstOf((done) => quiet.write('lock', 0.5, done));
    times(3, () => member.timeOf((done) => quiet.write('lock', 1.5, done)));
    careless.flow.submit(new Uint8Array(3_000_000));
    quiet.write('lock', 1.5);
    expect(quiet.flow.isHeld).toBe(false);
  });

  it('serves that holder before the events of watchers that have rested too', () => {
    const member = openMember();
    const [holder, ...watchers] = times(2000, () => member.connect());
    member.slowed.add(0.9);
    holder.read(0.9);
    for (const { read } of watchers) read(0.5);
    member.time.settle();
    member.work(1000);
    for (const { flow } of watchers) flow.read('event', 0, () => void member.work(0.5));
    expect(member.timeOf((done) => holder.read(0.9, done))).toBeLessThan(250);
  });

  /** A member that has just started meets pipelines, and 40 scripts that it has never run. */
  function coldStart() {
    const member = openMember();
    member.replica.clients.slowDown(60_000);
    for (const { write } of times(200, () => member.connect())) {
      times(16, () => forever((done) => write('incr', 0.01, done)));
    }
    member.runFor(100);
    const sendScripts = () => times(40, (i) => member.connect().write(`#script ${i}`, 0.05));
    return { ...member, sendScripts };
  }

  it('does not make cheap new scripts wait for more work than they displace', () => {
    const { connect, sendScripts, timeOf } = coldStart();
    sendScripts();
    // Each takes a third of a window of 2 ms. The pipelines have two lanes, and the scripts one.
    expect(timeOf((done) => connect().write('#lock', 0.05, done))).toBeLessThan(41);
    sendScripts();
    expect(timeOf((done) => connect().write('#unlock', 0.05, done, BY_HOLDER))).toBeLessThan(
      (41 * 2) / 3,
    );
  });

  it('does not let a retry overtake a request that came before its kind was measured', () => {
    const { connect, sendScripts, timeOf } = coldStart();
    const [other, first, retry] = times(3, () => connect());
    timeOf((done) => {
      other.write('#unlock', 0.05, done, BY_HOLDER);
      sendScripts();
      first.write('#unlock', 0.05, undefined, BY_HOLDER);
    });
    timeOf((done) => retry.write('#unlock', 0.05, done, BY_HOLDER));
    expect(first.answers).toEqual(['#unlock']);
  });

  it('answers all requests of a held client, in order', () => {
    const { connect, time } = openMember();
    const { write, read, answers, client } = connect();
    const sent = times(600, (i) => ['a', 'b', 'c'][i % 3]);
    for (const kind of sent) write(kind, 3);
    read(1);
    time.settle();
    expect(answers.filter((kind) => kind !== 'read')).toEqual(sent);
    expect(answers.indexOf('read')).toBeGreaterThan(580);
    expect(client.workMs).toBeCloseTo(1801, -1);
    expect(client.heldMs).toBeGreaterThan(1700);
  });
});
