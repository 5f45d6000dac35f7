import type { ForwardingView, OldClients } from '@lockstep/adapter-redis';

export const FORWARDING_PATH = '/api/redis/forwarding';

export function describeDirect({ direct, listed }: OldClients): string {
  if (direct === 0) return 'No client goes there directly.';
  const count = direct === 1 ? '1 connection still goes' : `${direct} connections still go`;
  return `${count} there directly: ${listed.join(', ')}${direct > listed.length ? ', …' : ''}.`;
}

/** For `status`, `doctor` and the console. Undefined unless the cluster forwards. */
export function describeForwarding(view: ForwardingView): string | undefined {
  const { phase, address, sentinel, clients, problem, fenced = [] } = view;
  if (phase === 'off' || phase === 'switched' || phase === 'stopped') return undefined;
  const to = sentinel === undefined ? address : `${sentinel} of the Sentinel ${address}`;
  return [
    `Redis clients are forwarded to ${to}.`,
    view.outage?.cause,
    phase !== 'forwarding' && 'A cut-over is under way.',
    fenced.length > 0 && `A cut-over was undone, but ${fenced.join(', ')} still refuses writes.`,
    clients && describeDirect(clients),
    problem && `Its clients are unknown (${problem}).`,
  ]
    .filter(Boolean)
    .join(' ');
}
