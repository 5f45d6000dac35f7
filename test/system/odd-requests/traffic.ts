import type { Draw } from './draw.ts';

/** What a protocol's generator gets. */
export interface Traffic {
  readonly draw: Draw;
  readonly port: number;
  /** How many requests to draw for each row of the command table. */
  readonly size: number;
  /** Throws if the reply comes from an exception. */
  answered(command: string, isAccepted: boolean, reply?: string): void;
}

/** Writes once more to what the odd requests have left, after the member has loaded it. */
export type Revisit = () => Promise<void>;

/** JSON in which a bigint is a number with all its digits. */
export const toJson = (value: unknown): string =>
  JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? `#${one}#` : one)).replace(
    /"#(-?\d+)#"/g,
    '$1',
  );

/** A request that may block is given up, and so is one that is too long to be read to its end. */
export async function overHttp(
  { port, answered }: Traffic,
  command: string,
  request: { method: string; path: string; body?: string | undefined; blocks?: boolean },
): Promise<string> {
  const { method, path, body = null, blocks } = request;
  const signal = AbortSignal.timeout(blocks ? 30 : 120_000);
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, {
    method,
    body,
    signal,
    redirect: 'manual',
  })
    .then(async (response) => ({ ok: response.ok, text: await response.text() }))
    .catch((cause) => {
      if (blocks || path.length + (body?.length ?? 0) > 16_000) return { ok: false, text: '' };
      throw new Error(`no answer to ${method} ${path} ${body}`, { cause });
    });
  answered(command, answer.ok, answer.ok ? '' : `${answer.text} for ${path} ${body}`);
  return answer.ok ? answer.text : '';
}
