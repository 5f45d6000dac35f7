import type { ByteString, ClusterTimeMs, LeaseHandle, Token } from '@lockstep/model';
import { type Contender, rememberedTexts } from '@lockstep/replica';
import type { Intent } from '../../state/locks/recognize.ts';
import { baseName } from '../../wire/paths.ts';

/** Each recipe orders its own nodes. `mutex`, `read-write` and `latch` are Curator's. */
export type Recipe = 'kazoo' | 'go' | 'mutex' | 'read-write' | 'latch' | 'semaphore' | 'unknown';

export const sessionText = (id: bigint): string => `0x${id.toString(16)}`;
const rememberedSession = rememberedTexts((id) => `${sessionText(id)} `);

/**
 * A node in the index of locks. Each sequential ephemeral node has one, and the node's estimate of
 * memory must cover it. So it stores no text of its own.
 */
export class RecipeNode implements Contender {
  readonly key: ByteString;
  readonly session: bigint;
  readonly token: Token;
  readonly lease: LeaseHandle;
  askedAt: ClusterTimeMs | undefined;
  grantedAt: ClusterTimeMs | undefined = undefined;
  holds = false;
  /** `gate`: the node queues at the mutex that guards a semaphore's permits. */
  readonly wants: Intent['wants'] | 'gate';
  readonly recipe: Recipe;
  declare hasHeld?: boolean;
  /** For a permit: the gate node that its client held when it created the permit, or null. */
  declare gate?: RecipeNode | null;

  constructor(
    node: Pick<RecipeNode, 'key' | 'session' | 'token' | 'lease' | 'askedAt'>,
    wants: RecipeNode['wants'],
    recipe: Recipe,
  ) {
    this.key = node.key;
    this.session = node.session;
    this.token = node.token;
    this.lease = node.lease;
    this.askedAt = node.askedAt;
    this.wants = wants;
    this.recipe = recipe;
  }

  get owner(): ByteString {
    return rememberedSession(this.lease, this.session) + baseName(this.key);
  }

  /** The same node, as a contender at a semaphore's gate. */
  asGate(): RecipeNode {
    const node = new RecipeNode(this, 'gate', 'semaphore');
    node.grantedAt = this.grantedAt;
    if (this.hasHeld) node.hasHeld = true;
    return node;
  }
}
