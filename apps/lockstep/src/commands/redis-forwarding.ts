// `import redis` with --forward, --cut-over or --stop-forwarding. The cluster does the work.
import { setTimeout as sleep } from 'node:timers/promises';
import type { CutOverStart, ForwardingView } from '@lockstep/adapter-redis';
import { printable } from '@lockstep/model';
import { askAny, sendAny } from '../client/admin-client.ts';
import { printJson } from '../client/output.ts';
import { describeDirect, describeForwarding, FORWARDING_PATH } from '../client/redis-forwarding.ts';
import { keysOf } from './import-report.ts';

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
  sendAny<T>(admin, FORWARDING_PATH, { ...body, action });

function print({ json }: ForwardingRequest, view: ForwardingView, lines: readonly string[]): void {
  if (json) printJson(view);
  else for (const line of lines) console.log(printable(line));
}

export async function forward(request: ForwardingRequest): Promise<void> {
  const view = await send<ForwardingView>(request, 'forward');
  const next = 'Point the programs at Lockstep one at a time, then repeat this with --cut-over.';
  print(request, view, [describeForwarding(view) ?? '', next]);
}

export async function stopForwarding(request: ForwardingRequest): Promise<void> {
  const view = await send<ForwardingView>(request, 'stop');
  print(request, view, [`Lockstep no longer forwards to ${view.address}. No key was copied.`]);
}

export async function cutOver(request: ForwardingRequest): Promise<void> {
  const attempt = await begin(request);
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
async function begin(request: ForwardingRequest): Promise<number> {
  for (let shown = ''; ; await sleep(CLIENTS_POLL_MS)) {
    const { attempt, risks, clients } = await send<CutOverStart>(request, 'cut-over');
    if (attempt !== undefined) return attempt;
    if (risks.length > 0 && !request.body.acceptRisks) {
      for (const risk of risks) console.error(printable(`- ${risk}`));
      throw new Error(
        'the cut-over cannot guarantee one holder for each lock, for the reasons above; remove ' +
          'them, or make sure that no client uses the old server for locks and pass --accept-risks',
      );
    }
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
