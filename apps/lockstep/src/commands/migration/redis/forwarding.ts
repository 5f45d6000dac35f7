// `import redis` with --forward, --cut-over or --stop-forwarding. The cluster does the work.
import { setTimeout as sleep } from 'node:timers/promises';
import type { CutOverReport, CutOverStart, ForwardingView } from '@lockstep/adapter-redis';
import { printable } from '@lockstep/model';
import { askAny, sendAny } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import {
  describeDirect,
  describeForwarding,
  FORWARDING_PATH,
} from '../../../client/redis-forwarding.ts';
import { keysOf } from '../report.ts';

export interface ForwardingRequest {
  readonly admin: readonly string[];
  readonly json: boolean;
  /** The fields of the route's body, without `action`. */
  readonly body: { readonly acceptRisks: boolean; readonly timeoutMs: number | undefined };
}

const CLIENTS_POLL_MS = 1000;
const RESULT_POLL_MS = 200;
/** How long the command waits for the result beyond the cut-over's own timeout. */
const PATIENCE_MS = 60_000;

const send = <T>({ admin, body }: ForwardingRequest, action: string): Promise<T> =>
  sendAny<T>(admin, FORWARDING_PATH, { ...body, action }, (body.timeoutMs ?? 0) + PATIENCE_MS);

function print({ json }: ForwardingRequest, view: object, lines: readonly string[]): void {
  if (json) printJson(view);
  else for (const line of lines) console.log(printable(line));
}

export async function forward(request: ForwardingRequest): Promise<void> {
  const view = await send<ForwardingView>(request, 'forward');
  const next = 'Point the programs at Lockstep one at a time, then repeat this with --cut-over.';
  const check = 'A cut-over has no undo, so check it first with --cut-over --dry-run.';
  print(request, view, [describeForwarding(view) ?? '', next, check]);
}

export async function stopForwarding(request: ForwardingRequest): Promise<void> {
  const view = await send<ForwardingView>(request, 'stop');
  print(request, view, [`Lockstep no longer forwards to ${view.address}. No key was copied.`]);
}

function describeReport(report: CutOverReport): string[] {
  const { moving, staying, fenced, clients, scripts, waitMs, timeoutMs } = report;
  const keys = ({ count, names }: CutOverReport['moving']): string =>
    keysOf(count) + (count > 0 ? ` (${names.join(', ')}${count > names.length ? ', …' : ''})` : '');
  const tooLong = waitMs > timeoutMs ? `; raise --timeout, which is ${timeoutMs} ms` : '';
  return [
    `To move: ${keys(moving)}`,
    `To stay behind: ${keys(staying)}`,
    `To be fenced: ${fenced.join(', ') || 'no server'}`,
    `Expected wait: about ${waitMs} ms${tooLong}`,
    ...(clients ? [`Old server: ${describeDirect(clients)}`] : []),
    ...(fenced.length > 0
      ? ['note: Only the cut-over itself can test if redis.conf is writable.']
      : []),
    ...scripts.map(
      ({ what, clients }) =>
        `note: ${clients.join(', ')} will get NOSCRIPT for ${what}, and must load it again.`,
    ),
    ...report.risks.map((risk) => `risk: ${risk}`),
  ];
}

function refuseUnsafe(
  { body }: ForwardingRequest,
  risks: readonly string[],
  obstacles: readonly string[] = [],
): void {
  if (obstacles.length > 0) throw new Error(obstacles.join('; '));
  if (risks.length === 0 || body.acceptRisks) return;
  throw new Error(
    'the cut-over has the risks above, and has not begun; remove them, or pass --accept-risks',
  );
}

const reportOf = (request: ForwardingRequest) => send<CutOverReport>(request, 'dry-run');

/** Fails if the cut-over would be refused. */
export async function dryRun(request: ForwardingRequest): Promise<void> {
  const report = await reportOf(request);
  print(request, report, describeReport(report));
  refuseUnsafe(request, report.risks, report.obstacles);
}

export async function cutOver(request: ForwardingRequest): Promise<void> {
  const report = await reportOf(request);
  for (const line of describeReport(report)) console.error(printable(line));
  refuseUnsafe(request, report.risks, report.obstacles);
  const attempt = await begin(request, new Set(report.risks));
  const view = await outcomeOf(request, attempt);
  const { failure, copied = 0, leftBehind = 0, risks = [] } = view.result ?? {};
  if (view.phase !== 'switched') {
    if (request.json) printJson(view);
    throw new Error(`the cut-over was undone: ${failure}. ${describeForwarding(view) ?? ''}`);
  }
  const left = `${keysOf(leftBehind)} stayed behind, which Lockstep's clients no longer see.`;
  print(request, view, [
    `Lockstep has taken over from ${view.address}, with ${keysOf(copied)}.`,
    ...(leftBehind > 0 ? [left] : []),
    ...(risks.length === 0 ? ['The old server refuses writes from now on.'] : []),
    ...risks.map((risk) => `warning: ${risk}`),
  ]);
}

/** Waits until no client goes to the old server directly. Returns the cut-over's attempt. */
async function begin(request: ForwardingRequest, printed: Set<string>): Promise<number> {
  for (let shown = ''; ; await sleep(CLIENTS_POLL_MS)) {
    const { attempt, risks, clients } = await send<CutOverStart>(request, 'cut-over');
    for (const risk of risks) {
      if (!printed.has(risk)) console.error(printable(`risk: ${risk}`));
      printed.add(risk);
    }
    if (attempt !== undefined) return attempt;
    refuseUnsafe(request, risks);
    const line = clients === undefined ? '' : describeDirect(clients);
    if (line !== shown) console.error(printable(`Waiting (--force goes ahead). ${line}`));
    shown = line;
  }
}

/** Outlasts elections and restarts of members. */
async function outcomeOf(request: ForwardingRequest, attempt: number): Promise<ForwardingView> {
  const untilMs = performance.now() + (request.body.timeoutMs ?? 0) + PATIENCE_MS;
  for (; performance.now() < untilMs; await sleep(RESULT_POLL_MS)) {
    const path = `${FORWARDING_PATH}?linearizable`;
    const view = await askAny<ForwardingView>(request.admin, path).catch(() => undefined);
    if (view?.needsLogin === true) await send(request, 'log-in').catch(() => undefined);
    if (view !== undefined && view.phase !== 'undoing' && (view.result?.attempt ?? 0) >= attempt) {
      return view;
    }
  }
  throw new Error('the cluster has not finished or undone the cut-over yet; run `lockstep doctor`');
}
