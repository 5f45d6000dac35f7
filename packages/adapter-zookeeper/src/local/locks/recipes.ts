// Which nodes hold, by the rules of the libraries that name their nodes that way.
import type { ByteString } from '@lockstep/model';
import { CURATOR_GATE } from '../../state/locks/recognize.ts';
import { baseName, parentPath } from '../../wire/paths.ts';
import type { Recipe, RecipeNode } from './recipe-node.ts';

const SEQUENCE_LENGTH = 10;
const sequenceOf = (key: ByteString): ByteString => key.slice(-SEQUENCE_LENGTH);
/** Go writes `_c_`, 32 digits and `-lock-`. Curator's UUID is longer. */
const GO_NAME_LENGTH = 41 + SEQUENCE_LENGTH;

/** `name` ends with a sequence number. */
export function recipeOf(name: ByteString): Recipe {
  const end = name.length - SEQUENCE_LENGTH;
  if (name.endsWith('lock-', end)) return name.length === GO_NAME_LENGTH ? 'go' : 'mutex';
  if (name.endsWith('lock__', end)) return 'kazoo';
  if (name.endsWith('__READ__', end) || name.endsWith('__WRIT__', end)) return 'read-write';
  return name.endsWith('latch-', end) ? 'latch' : 'unknown';
}

/** Whether a recipe waits for the older nodes of another one. */
function sees(recipe: Recipe, other: Recipe): boolean {
  if (recipe === 'go') return other !== 'semaphore' && other !== 'latch' && other !== 'unknown';
  return recipe === other || (recipe === 'mutex' && other === 'go');
}

function isMixed(nodes: readonly RecipeNode[]): boolean {
  for (let at = 1; at < nodes.length; at++) if (nodes[at]!.recipe !== nodes[0]!.recipe) return true;
  return false;
}

const NONE: readonly RecipeNode[] = [];

/** Beside the nodes of a known recipe, other sequential nodes are just data. */
export const unrelatedOf = (nodes: readonly RecipeNode[]): readonly RecipeNode[] =>
  isMixed(nodes) ? nodes.filter(({ recipe }) => recipe === 'unknown') : NONE;

export const holdersOf = (nodes: readonly RecipeNode[]): readonly RecipeNode[] =>
  isMixed(nodes) ? holdersOfEachRecipe(nodes) : holdersBy(nodes[0]!.recipe, nodes);

function holdersOfEachRecipe(nodes: readonly RecipeNode[]): readonly RecipeNode[] {
  const recipes = new Set(nodes.map(({ recipe }) => recipe));
  recipes.delete('unknown');
  return [...recipes].flatMap((recipe) => {
    const seen = nodes.filter((one) => sees(recipe, one.recipe));
    return holdersBy(recipe, seen).filter((one) => one.recipe === recipe);
  });
}

function holdersBy(recipe: Recipe, nodes: readonly RecipeNode[]): readonly RecipeNode[] {
  if (recipe === 'semaphore') return permitsOf(nodes);
  const first = nodes[0]!;
  if (nodes.length === 1 || (first.wants === 'alone' && recipe !== 'read-write')) return [first];
  const at = nodes.findIndex(({ wants }) => wants === 'alone');
  if (at < 0 || recipe !== 'read-write') return nodes.slice(0, at < 0 ? undefined : at);
  return holdersBeside(nodes[at]!, nodes);
}

/** Curator gives a read lock inside a write lock the writer's number. It precedes older nodes. */
function holdersBeside(writer: RecipeNode, nodes: readonly RecipeNode[]): readonly RecipeNode[] {
  const limit = sequenceOf(writer.key);
  const readers = nodes.filter(({ wants, key }) => wants === 'shared' && sequenceOf(key) <= limit);
  return readers.some(({ key }) => sequenceOf(key) < limit) ? readers : [writer, ...readers];
}

const isPermit = ({ wants }: RecipeNode): boolean => wants === 'permit';
const isGate = ({ wants }: RecipeNode): boolean => wants === 'gate';

/** Curator creates a permit before it may use it, and leaves the gate once it may. */
function permitsOf(nodes: readonly RecipeNode[]): readonly RecipeNode[] {
  const permits = nodes.filter(isPermit);
  const gate = nodes.find(isGate);
  const newest = permits.at(-1);
  if (newest === undefined) return NONE;
  for (const permit of permits) {
    if (permit.gate !== undefined) continue;
    const isOwn = permit === newest && gate?.lease === permit.lease && gate.token < permit.token;
    permit.gate = isOwn ? gate : null;
    if (isOwn) permit.askedAt = gate.askedAt;
  }
  const isEarly =
    permits.length > 1 && newest.gate === gate && parentPath(gate!.key).endsWith(CURATOR_GATE);
  return isEarly ? permits.slice(0, -1) : permits;
}

/** The client at a semaphore's gate has two nodes once it has created its permit. */
export function duplicateOf(nodes: readonly RecipeNode[]): RecipeNode | undefined {
  const newest = nodes.at(-1)?.recipe === 'semaphore' ? nodes.findLast(isPermit) : undefined;
  if (!newest?.gate || newest.gate !== nodes.find(isGate)) return undefined;
  return newest.holds ? newest.gate : newest;
}

export function isUncertain(node: RecipeNode, nodes: readonly RecipeNode[]): boolean {
  const { recipe, holds, wants, lease, token } = node;
  // kazoo sees the `-lock-` nodes of other libraries only if it was given `extra_lock_patterns`.
  if (recipe === 'kazoo' && holds) {
    return nodes.some((one) => one.token < token && sees('mutex', one.recipe));
  }
  // In older versions of Curator, a reader holds if it is the writer's thread. No node shows that.
  const first = nodes[0]!;
  const isReader = recipe === 'read-write' && wants === 'shared';
  return isReader && !holds && first.wants === 'alone' && first.lease === lease;
}

/** Whether a contender waits for a persistent sibling. */
export function waitsForSibling({ recipe, key, wants }: RecipeNode, sibling: ByteString): boolean {
  if (recipe === 'unknown' || recipe === 'semaphore' || wants === 'shared') return false;
  const name = baseName(sibling);
  if (sees(recipe, recipeOf(name))) return sequenceOf(name) < sequenceOf(key);
  // Curator compares any other name, as a whole, with its own number.
  return recipe !== 'kazoo' && recipe !== 'go' && name < sequenceOf(key);
}
