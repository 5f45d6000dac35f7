import { BinaryWriter, countWork, ProcedureFamily, WORK, writeCommandHead } from '@lockstep/model';
import { createStateMachine } from '@lockstep/state-machine';
import { createLocalReplica, LocalCheckpoint } from '../src/index.ts';
import { VirtualTime } from './virtual-time.ts';

/** A member whose clock advances only by the work that it does. */
export function openMember(isFair = true) {
  const time = new VirtualTime();
  let nowMs = 0;
  /** Work of these durations is a lock request that met a pause or a slow machine. */
  const slowed = new Set<number>();
  const countedMs = (ms) => (slowed.has(ms) ? 0.05 : ms);
  const work = (ms) => {
    nowMs += ms;
    countWork(countedMs(ms) * WORK.ms);
  };
  const burn = {
    id: ProcedureFamily.Redis + 200,
    version: 1,
    name: 'burn',
    readOnly: false,
    decode: (reader) => reader.varint() / 1000,
    run: (_tx, ms) => work(ms),
  };
  const checkpoint = new LocalCheckpoint();
  const stateMachine = createStateMachine({
    extensions: [{ name: 'burn', keyspaces: [], procedures: [burn] }],
    image: checkpoint,
    bootstrap: {
      clusterId: 1n,
      members: [{ id: 1, name: 'one', etcdId: 1n, peerAddress: '' }],
      options: {},
      electionTimeoutMs: 1000,
    },
  });
  const clock = { monotonicMs: () => nowMs, wallMs: () => 0, setTimer: () => ({ cancel() {} }) };
  const replica = createLocalReplica({ stateMachine, checkpoint, clock, scheduler: time, isFair });

  function connect(host = '10.0.0.1') {
    const client = replica.clients.connect({
      protocol: 'x',
      host,
      describe: () => ({}),
      close() {},
    });
    const flow = client.newFlow();
    const answers: string[] = [];
    const send = (task) => {
      client.bytesIn++;
      flow.run(task);
    };
    const write = (kind, ms, done = () => {}, estimate = undefined) =>
      send(() => {
        if (!flow.maySubmit(kind, 0, Infinity, estimate)) return true;
        const writer = writeCommandHead(new BinaryWriter(16), burn.id, burn.version);
        flow.submit(writer.varint(Math.round(ms * 1000)).take(), {
          applied: () => {
            answers.push(kind);
            time.post(done);
          },
          failed: ({ code }) => void answers.push(code),
        });
      });
    const read = (ms, done = () => {}) =>
      flow.read(`read ${countedMs(ms)}`, 0, () => {
        work(ms);
        answers.push('read');
        time.post(done);
      });
    return { client, flow, answers, write, read };
  }

  const runFor = (ms) => {
    const endMs = nowMs + ms;
    for (let steps = 0; nowMs < endMs; steps++) {
      if (steps > 1e6) throw new Error('no work is done');
      time.step();
    }
  };

  /** How long a request waits, in the member's working time. */
  function timeOf(request) {
    const startMs = nowMs;
    let ms: number | undefined;
    request(() => {
      ms = nowMs - startMs;
    });
    for (let steps = 0; ms === undefined; steps++) {
      if (steps > 1e6) throw new Error('no answer');
      time.step();
    }
    time.step();
    return ms;
  }

  const worstOf = (request) => Math.max(...times(50, () => timeOf(request)));

  return { time, replica, connect, runFor, timeOf, worstOf, work, slowed };
}

export const BY_HOLDER = { dataMs: 0, isByHolder: true };
export const forever = (request) => request(() => forever(request));
export const times = (count, action) => Array.from({ length: count }, (_, i) => action(i));
