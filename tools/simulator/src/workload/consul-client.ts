import type { ConsulAnswer, ConsulRequest } from '../adapters/consul-request.ts';
import type { ShownEntry } from '../invariants/consul-keys.ts';
import { ProtocolClient } from './protocol-client.ts';

const PATIENCE_MS = 3000;
/** Errors that any request may get during faults. */
const TROUBLE = /leader|timed out|starting|stopping|too many requests|feature level|not applied/;

/** A client of the Consul port. It sends each request to any member. */
export abstract class ConsulClient extends ProtocolClient {
  /** `answered` is called once: with undefined if the outcome is unknown. */
  protected ask(
    line: string,
    body: string,
    answered: (answer: ConsulAnswer | undefined) => void,
  ): ConsulRequest | undefined {
    const { members, stream, world } = this.context;
    let isOpen = true;
    const request = members.pick(stream, false)?.askConsul(line, body, (answer) => {
      isOpen = false;
      const isTrouble = answer.status === 500 && TROUBLE.test(answer.text);
      const isExpected = [200, 404, 409].includes(answer.status) || isTrouble;
      if (!isExpected && !answer.text.startsWith('invalid session')) {
        world.fail('ExpectedReply', `${line}: ${answer.status} ${answer.text}`);
      }
      answered(isTrouble ? undefined : answer);
    });
    const isImpatient = request === undefined || stream.chance(0.15);
    this.later(isImpatient ? stream.exponential(5) : PATIENCE_MS, () => {
      if (!isOpen) return;
      request?.abandon();
      answered(undefined);
    });
    return request;
  }

  /** A scope with a final slash is read recursively. */
  protected read(
    scope: string,
    query: string,
    then: (entries: ShownEntry[] | undefined, answer?: ConsulAnswer) => void,
  ): void {
    const check = this.context.oracle.consul!.keys.read(scope, query.includes('stale'));
    this.ask(readLine(scope, query), '', (answer) => then(answer && check(answer), answer));
  }
}

export const readLine = (scope: string, query: string): string =>
  `GET kv/${scope}?${scope.endsWith('/') ? 'recurse&' : ''}${query}`;
