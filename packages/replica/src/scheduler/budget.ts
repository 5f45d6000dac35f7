/** Below its limit, a budget admits a request of any size. */
export class Budget {
  usedMs = 0;
  limitMs: number;

  constructor(limitMs: number) {
    this.limitMs = limitMs;
  }

  get hasRoom(): boolean {
    return this.usedMs < this.limitMs;
  }

  use(ms: number): void {
    this.usedMs += ms;
  }
}
