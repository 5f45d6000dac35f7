// The replicated state. Every member applies the same commands to it, and gets the same results.
import type { StateMachine } from '@lockstep/node';

export interface Write {
  readonly key: string;
  /** Left out to delete the key. */
  readonly value?: string;
}

export const values = new Map<string, string>();

export const machine: StateMachine<void> = {
  apply(command) {
    const { key, value }: Write = JSON.parse(command.toString());
    if (value === undefined) values.delete(key);
    else values.set(key, value);
  },

  *snapshot() {
    for (const pair of values) yield JSON.stringify(pair);
  },

  async restore(chunks) {
    values.clear();
    for await (const chunk of chunks) {
      const [key, value] = JSON.parse(chunk.toString());
      values.set(key, value);
    }
  },
};
