import type { MemberId } from '@lockstep/model';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import type { Commands } from './commands.ts';

/** Bad weather loses or delays clock samples, upgrades stop members, and floods stall them. */
export function startsUndisturbed({ weather, hasUpgrade, carelessClients }: Settings): boolean {
  const isFair = weather.lossShare === 0 && weather.tailShare === 0 && weather.bytesPerMs === 0;
  return isFair && !hasUpgrade && !carelessClients;
}

/**
 * ServedInContact: a member that answers its first read knows that it has a majority. Otherwise its
 * health check passes while its adapters turn clients away. After a fault, both can be true.
 */
export function watchFirstReads(world: World, commands: Commands, isCalm: () => boolean): void {
  const served = new Set<MemberId>();
  commands.onRead = ({ member, inContact }) => {
    if (served.has(member)) return;
    served.add(member);
    if (inContact || !isCalm()) return;
    world.fail('ServedInContact', `member ${member} answers a read, and has no contact`);
  };
}
