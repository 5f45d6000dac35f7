// A tenant's acts go into the member's log, but must not push the administrators' out of it.
import { type AdministrativeAct, describeAct } from '../audit.ts';

const ACTS_MAX = 100;
const PERIOD_TICKS = 60;

export class TenantAudit {
  readonly #log: (text: string, fields: object) => void;
  readonly #counts = new Map<string, number>();
  #ticks = 0;

  constructor(log: (text: string, fields: object) => void) {
    this.#log = log;
  }

  record(tenant: string, act: AdministrativeAct): void {
    const count = (this.#counts.get(tenant) ?? 0) + 1;
    this.#counts.set(tenant, count);
    const { action, caller } = act;
    if (count <= ACTS_MAX) this.#log(describeAct(act), { action, caller, tenant });
  }

  /** Call it once a second. */
  tick(): void {
    if (++this.#ticks % PERIOD_TICKS !== 0) return;
    for (const [tenant, count] of this.#counts) {
      const text = `Audit: tenant ${tenant} made ${count} changes in the last minute`;
      if (count > ACTS_MAX) this.#log(`${text}; only the first ${ACTS_MAX} are logged`, { tenant });
    }
    this.#counts.clear();
  }
}
