import type { TenantCaller } from './tenants/tenant-scope.ts';

/**
 * Runs listings one after the other, so that only one list is in memory. Each tenant has a line of
 * its own: its list is only its part, and it must not delay others by reading slowly.
 */
export class OneAtATime {
  readonly #last = new Map<number | undefined, Promise<unknown>>();

  run<T>(tenant: TenantCaller | undefined, work: () => Promise<T>): Promise<T> {
    return this.runAs(tenant?.rights().id, work);
  }

  runAs<T>(id: number | undefined, work: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(id) ?? Promise.resolve()).then(work);
    const forget = (): void => {
      if (this.#last.get(id) === last) this.#last.delete(id);
    };
    const last = result.then(forget, forget);
    this.#last.set(id, last);
    return result;
  }
}
