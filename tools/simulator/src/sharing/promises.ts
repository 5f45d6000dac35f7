// The promises of decision 17, beside generated clients.
import { Stream } from '../seed.ts';
import { Draws } from './draws.ts';
import { costOf, Member, type Program, type Request, times } from './member.ts';

const HOST = '10.0.0.1';
const QUIET_MS_MAX = 250;
const ROUND_TRIPS_MAX = 8;
const JITTER_MS_MAX = 50;
export const SINGLE = {
  host: HOST,
  connections: 1,
  depth: 1,
  pauseMs: 0,
  manner: 'steady',
} as const;

export const write = (kind: string, ms: number, bytes = 0): Request => ({
  type: 'write',
  kind,
  ms,
  bytes,
});
export const inTurn =
  (...requests: Request[]): Program['request'] =>
  (number) =>
    requests[number % requests.length]!;

const LOCK = write('lock', 0.02);
const LOCKING = inTurn(LOCK, write('#renew', 0.06), { type: 'read', kind: 'owner', ms: 0.01 });

export function isServed(member: Member, request: Request, withinMs: number): boolean {
  let isDone = false;
  member.connect(HOST).send(request, () => {
    isDone = true;
  });
  member.runFor(withinMs, () => isDone);
  return isDone;
}

/** False if all is well. */
type Complaint = string | false;

function quietBeside(member: Member, program: Program, boundMs: number, pauseMs = 10): Complaint {
  const quiet = member.start({ ...SINGLE, pauseMs, request: LOCKING });
  member.runFor(2 * pauseMs + 20);
  member.start(program);
  member.runFor(2000);
  return quiet.worstMs() >= boundMs && `a quiet client waits ${Math.round(quiet.worstMs())} ms`;
}

function lonePipeline(member: Member, draws: Draws): Complaint {
  const request = write('#add', draws.between(0.1, 10));
  const [workMs, jitterMs] = [draws.between(500, 1000), draws.between(1, JITTER_MS_MAX)];
  const vary = (): void => {
    member.jitterMs = draws.pick(0, draws.between(jitterMs / 2, jitterMs));
    member.after(jitterMs, vary);
  };
  vary();
  const connection = member.connect(HOST);
  let left = Math.ceil(workMs / costOf(request));
  times(left, () => connection.send(request, () => left--));
  // The trust in a kind doubles with each round trip.
  const boundMs = Math.round(2 * workMs + Math.log2(left) * (member.commitMs + jitterMs));
  member.runFor(boundMs, () => left === 0);
  return left > 0 && `${left} of a lone client's commands still wait after ${boundMs} ms`;
}

/** A pool's requests are a little cheaper than the one that a single client sends. */
function costlyCrowd(draws: Draws): Complaint {
  const member = new Member(draws.between(0.2, 5));
  const own = write('#report', draws.between(1, 4));
  isServed(member, own, 100);
  const request = inTurn(write('#alike', own.ms * draws.between(0.6, 1)));
  member.start({ ...SINGLE, connections: draws.count(10) * 100, request });
  member.runFor(draws.between(100, 1000));
  return !isServed(member, own, QUIET_MS_MAX) && 'a request waits for a pool of another kind';
}

const PROMISES: Record<string, (member: Member, draws: Draws) => Complaint> = {
  /** Any request is served within a few turns of all other connections. */
  NoStarvation(member, draws) {
    const programs = times(draws.count(3), () => draws.program(draws.pick(HOST, HOST, 'other')));
    for (const program of programs) member.start(program);
    member.runFor(draws.between(1, 1000));
    const roundMs = programs.reduce((ms, one) => ms + one.connections * (1 + one.dearestMs), 0);
    const boundMs = Math.round(500 + 4 * roundMs);
    const request = draws.program(HOST).request(0);
    return !isServed(member, request, boundMs) && `a request still waits after ${boundMs} ms`;
  },

  QuietGoesFirst(member, draws) {
    const program = draws.program(draws.pick(HOST, HOST, HOST, 'other'));
    return quietBeside(member, program, QUIET_MS_MAX + program.dearestMs, draws.between(1, 400));
  },

  /** A pipeline takes little longer than its work, however slow and uneven the link is. */
  LoneClientRuns: (member, draws) =>
    lonePipeline(member, draws) || lonePipeline(new Member(draws.between(100, 500)), draws),

  /** The program's scripts take far longer than the meter counts. */
  SlowWorkIsBounded(member, draws) {
    member.slowness = draws.between(2, 20);
    const [connections, ms] = [draws.count(200), draws.between(10, 25)];
    const request = inTurn(write('#cold', ms / member.slowness));
    const program = { ...SINGLE, connections, depth: Math.ceil(200 / connections), request };
    return quietBeside(member, program, QUIET_MS_MAX + ms);
  },

  /** The program sends the quiet client's own kind of request. */
  OneRound(member, draws) {
    const [connections, ms] = [draws.count(500), draws.between(0.02, 2)];
    const program = { ...SINGLE, connections, request: () => write('#renew', ms) };
    return quietBeside(member, program, 50 + 1.25 * connections * (ms + 0.1));
  },

  /** A pool pipelines another script, which costs as much as the renewal. */
  CrowdStaysApart(member, draws) {
    const [connections, alike] = [
      draws.count(10) * 100,
      write('#alike', draws.between(0.04, 0.09)),
    ];
    const program = { ...SINGLE, connections, depth: 1 + draws.count(3), request: () => alike };
    return quietBeside(member, program, QUIET_MS_MAX, draws.between(1, 100)) || costlyCrowd(draws);
  },

  /** A script was cheap whenever one client polled with it, and is costly when a pool sends it. */
  SurpriseIsBounded(member, draws) {
    times(draws.count(50), () => isServed(member, write('#drain', 0.02), 100));
    const [connections, ms] = [draws.count(1000), draws.between(1, 25)];
    const program = { ...SINGLE, connections, request: () => write('#drain', ms) };
    return quietBeside(member, program, QUIET_MS_MAX + ms);
  },

  /** A costly kind is mostly cheap when a pool sends it. Its commands hold room in vain. */
  OverestimateDelaysNobody(member, draws) {
    const [host, ms, every] = [draws.pick(HOST, 'other'), draws.between(2, 25), draws.count(1000)];
    for (const request of [LOCK, write('#drain', ms)]) isServed(member, request, 100);
    [member.commitMs, member.batchMs] = [draws.between(30, 150), draws.between(1, 10)];
    if (draws.pick(true, false)) member.slowDown();
    let sent = 0;
    const request = (): Request => write('#drain', ++sent % every === 0 ? ms : 0.02);
    member.start({ ...SINGLE, connections: draws.pick(0, 3), request: () => LOCK });
    member.start({ ...SINGLE, host, connections: 500, request });
    member.runFor(draws.between(1, 3 * member.commitMs));
    const boundMs = Math.round(ROUND_TRIPS_MAX * (member.commitMs + member.batchMs) + ms);
    const isLate = !isServed(member, write('#new', 0.06), boundMs);
    return isLate && `a first renewal still waits after ${boundMs} ms`;
  },

  /** Another connection's new script has just turned out to be costly, and the log is slow. */
  NewKindOwesNothing(member, draws) {
    const report = write('report', draws.between(2, 10));
    isServed(member, report, 100);
    member.commitMs = draws.between(30, 150);
    member.slowDown();
    member.start({ ...SINGLE, connections: 100, request: () => report });
    member.runFor(2 * member.commitMs);
    isServed(member, write('#costly', draws.between(20, 90)), 10_000);
    const boundMs = Math.round(ROUND_TRIPS_MAX * (member.commitMs + report.ms));
    const isLate = !isServed(member, write('#new', 0.06), boundMs);
    return isLate && `a first renewal still waits after ${boundMs} ms`;
  },

  /** A program writes its values into costly scripts, beside a pool at the same address. */
  NewScriptsPay(member, draws) {
    const [ms, own] = [draws.between(10, 90), write('report', draws.between(0.05, 5))];
    const pool = member.start({ ...SINGLE, connections: 2000, request: () => own });
    member.runFor(200);
    const beforeMs = pool.workMs();
    // Several connections also use the lane `oldest`, so they take two of the group's three lanes.
    const [shape, percentMin] = draws.pick<[Partial<Program>, number]>(
      [{ depth: 100 }, 25],
      [{ connections: 8, manner: 'reconnecting' }, 15],
    );
    let scripts = 0;
    member.start({ ...SINGLE, ...shape, request: () => write(`#${scripts++}`, ms) });
    member.runFor(3000);
    const percent = (100 * (pool.workMs() - beforeMs)) / 3000;
    return !(percent >= percentMin) && `the pool gets ${percent.toFixed(1)}%`;
  },

  /** A holder needs three round trips between the long commands of a kind that used to be cheap. */
  DataShowsCost(member, draws) {
    const type = draws.pick<Request['type']>('write', 'write', 'read');
    const union = (ms: number): Request => ({ type, kind: 'union', ms, estimate: { dataMs: ms } });
    const connection = member.connect(HOST);
    times(300, () => connection.send(union(0.02), () => {}));
    member.runFor(200);
    const [connections, ms] = [draws.count(30), draws.between(100, 2000)];
    member.start({ ...SINGLE, connections, depth: draws.count(30), request: () => union(ms) });
    member.runFor(draws.between(1, 3 * ms));
    const endMs = member.nowMs + ms + QUIET_MS_MAX;
    const isLate = times(3, () => !isServed(member, LOCK, endMs - member.nowMs)).includes(true);
    return (isLate || member.nowMs > endMs) && `a holder waits for two requests of ${ms} ms`;
  },

  /** The member has never run the renewal, and its connection is new, as after a failover. */
  HolderGoesFirst(member, draws) {
    const programs = times(draws.count(3), () => draws.program(draws.pick(HOST, HOST, 'other')));
    for (const program of programs) member.start(program);
    member.runFor(draws.between(1, 1000));
    const renewal = { ...write('#extend', 0.06), estimate: { dataMs: 0, isByHolder: true } };
    const boundMs = QUIET_MS_MAX + 2 * Math.max(...programs.map(({ dearestMs }) => dearestMs));
    return !isServed(member, renewal, boundMs) && `a first renewal waits for over ${boundMs} ms`;
  },

  /** A pool that holds locks gets no more than its address's share by naming them. */
  HoldersPay(member, draws) {
    const request = write('#job', draws.between(0.1, 10));
    const [holders, others] = [true, false].map((isByHolder) => {
      const own = { ...request, estimate: { dataMs: 0, isByHolder } };
      const pool = { ...SINGLE, host: `${isByHolder}`, connections: 1000, depth: 2 };
      return member.start({ ...pool, request: () => own });
    });
    member.runFor(1000);
    const percent = (100 * holders!.workMs()) / (holders!.workMs() + others!.workMs());
    return !(percent <= 60) && `holders get ${percent.toFixed(1)}%`;
  },

  /** A pipeline is served in every second, although one of its commands was far costlier. */
  CostlyPastIsForgiven(member, draws) {
    const request = inTurn(write('report', draws.between(1, 25)));
    member.start({ ...SINGLE, host: 'other', connections: draws.count(1000), request });
    member.runFor(100);
    const [connection, ms] = [member.connect(HOST), draws.between(100, 5000)];
    let answered = 0;
    connection.send(write('multi', ms), () => answered++);
    times(20_000, () => connection.send(write('set', 0.05), () => answered++));
    member.runFor(ms + 1000, () => answered > 0);
    member.runFor(100);
    const before = answered;
    member.runFor(1000, () => answered > before);
    return answered === before && `a pipeline waits for over a second after a command of ${ms} ms`;
  },

  CheapSkipsQueue(member, draws) {
    isServed(member, LOCK, 100);
    const costly = write('report', draws.between(2, 25));
    member.start({ ...SINGLE, depth: 100, request: () => costly });
    member.runFor(draws.between(50, 500));
    const quiet = member.connect(HOST);
    quiet.send(LOCK, () => {});
    return quiet.isHeld() && 'a lock request is held beside one pipeline';
  },

  /** Two addresses keep the same resource busy. */
  EqualShares(member, draws) {
    const type = draws.pick<Request['type']>('read', 'write');
    const [one, other] = [HOST, 'other'].map((host) => {
      const program = draws.program(host, type);
      const depth = Math.ceil(2000 / program.connections);
      return member.start({ ...program, depth, pauseMs: 0, manner: 'steady' });
    });
    member.runFor(2000);
    const percent = (100 * one!.workMs()) / (one!.workMs() + other!.workMs());
    return !(percent >= 40 && percent <= 60) && `one of two addresses gets ${percent.toFixed(1)}%`;
  },

  /** One address keeps the event loop busy, and another the log, which commits quickly. */
  ReadsLeaveTimeForWrites(member, draws) {
    member.commitMs = draws.between(0.2, 1);
    const [reader, writer] = (['read', 'write'] as const).map((type) => {
      const request = { type, kind: type, ms: draws.between(1, 25) };
      return member.start({ ...SINGLE, host: type, connections: 100, request: () => request });
    });
    member.runFor(2000);
    const percent = (100 * writer!.workMs()) / (reader!.workMs() + writer!.workMs());
    return !(percent >= 40) && `the writer gets ${percent.toFixed(1)}%`;
  },
};

export function brokenPromises(seed: number): [name: string, complaint: string][] {
  return Object.entries(PROMISES).flatMap(([name, check]) => {
    const draws = new Draws(new Stream(seed, name));
    const complaint = check(new Member(draws.between(0.2, 5)), draws);
    return complaint === false ? [] : [[name, complaint]];
  });
}
