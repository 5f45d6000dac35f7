import {
  HAS_ANNOTATION,
  InvariantError,
  invariant,
  isAnnotated,
  type LeaseKind,
  SINCE,
} from '@lockstep/model';
import type {
  AnyProcedure,
  ClusterOption,
  Extension,
  Lease,
  PlaceKind,
  Transaction,
  WaiterKind,
} from '../contract.ts';
import { type LeaseKinds, leaseKindsOf } from './lease-kinds.ts';
import { acceptsOption } from './option-range.ts';
import { CORE_OPTIONS } from './option-table.ts';

type LeaseEnded = (tx: Transaction, lease: Lease) => void;

/** The procedures, waiter kinds, options and lease hooks of all extensions. */
export class MachineRegistry {
  readonly leaseKinds: LeaseKinds;
  readonly #procedures = new Map<number, AnyProcedure>();
  readonly #waiters = new Map<string, WaiterKind>();
  readonly #leaseEnded = new Map<LeaseKind, LeaseEnded>();
  readonly #places = new Map<number, PlaceKind>();
  readonly #options = new Map<string, ClusterOption>();

  constructor(extensions: readonly Extension[]) {
    this.leaseKinds = leaseKindsOf(extensions);
    for (const option of Object.values(CORE_OPTIONS)) this.#addOption(option);
    for (const extension of extensions) {
      for (const option of extension.options ?? []) this.#addOption(option);
      for (const procedure of extension.procedures) this.#add(procedure);
      for (const kind of extension.waiters ?? []) {
        invariant(!this.#waiters.has(kind.name), `waiter kind ${kind.name} is defined twice`);
        this.#waiters.set(kind.name, kind);
      }
      for (const kind of extension.places ?? []) {
        const { id, name } = kind.keyspace;
        invariant(!this.#places.has(id), `keyspace ${name} has two kinds of places`);
        this.#places.set(id, kind);
      }
      for (const [kind, hook] of extension.leaseEnded ?? []) {
        invariant(!this.#leaseEnded.has(kind), `lease kind ${kind} has two hooks`);
        this.#leaseEnded.set(kind, hook);
      }
    }
  }

  #addOption(option: ClusterOption): void {
    const { name } = option;
    invariant(!this.#options.has(name), `option ${name} is defined twice`);
    invariant(acceptsOption(option, option.default), `default of option ${name} is out of range`);
    this.#options.set(name, option);
  }

  #add(procedure: AnyProcedure): void {
    const { id, version, name } = procedure;
    invariant(
      id >= 0 && id <= 65_535 && version >= 0 && version <= 255,
      `procedure ${name}: ${id}.${version} is out of range`,
    );
    const key = id * 256 + version;
    const other = this.#procedures.get(key);
    invariant(
      other === undefined,
      `procedures ${name} and ${other?.name} are both ${id}.${version}`,
    );
    this.#procedures.set(key, procedure);
  }

  /** Throws InvariantError for an unknown procedure. Newer software wrote the log, and skipping the
   * command would make this member diverge. */
  procedure(id: number, version: number): AnyProcedure {
    const procedure = this.#procedures.get(id * 256 + version);
    if (procedure === undefined) {
      const known = this.#newest(id);
      const hex = `0x${id.toString(16).padStart(4, '0')}`;
      throw new InvariantError(
        known === undefined
          ? `the log holds procedure ${hex}, which this software does not know: upgrade it`
          : `the log holds version ${version} of ${known.name} (${hex}), this software knows ` +
              `versions up to ${known.version}: upgrade it`,
      );
    }
    return procedure;
  }

  /** Whether a command has a known header and may enter the log. An empty command may. */
  knows(command: Uint8Array): boolean {
    if (command.length < 4) return command.length === 0;
    const procedure = this.#named(command);
    const flags = command[3]! & ~HAS_ANNOTATION;
    return flags <= 1 && procedure !== undefined && procedure.offline !== true;
  }

  /** Feature level from which that command may be written; 0 when unknown. */
  since(command: Uint8Array): number {
    if (command.length < 3) return 0;
    const since = this.#named(command)?.since ?? 0;
    return isAnnotated(command) ? Math.max(since, SINCE.storedChanges) : since;
  }

  #named(command: Uint8Array): AnyProcedure | undefined {
    return this.#procedures.get((command[0]! + command[1]! * 256) * 256 + command[2]!);
  }

  #newest(id: number): AnyProcedure | undefined {
    const versions = [...this.#procedures.values()].filter((one) => one.id === id);
    return versions.sort((a, b) => b.version - a.version)[0];
  }

  waiterKind(name: string): WaiterKind {
    const kind = this.#waiters.get(name);
    if (kind === undefined) throw new InvariantError(`waiter kind ${name} is unknown here`);
    return kind;
  }

  option(name: string): ClusterOption | undefined {
    return this.#options.get(name);
  }

  /** Sorted by name. */
  options(): readonly ClusterOption[] {
    return [...this.#options.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  placeKind(keyspace: number): PlaceKind | undefined {
    return this.#places.get(keyspace);
  }

  leaseEnded(kind: LeaseKind): LeaseEnded | undefined {
    return this.#leaseEnded.get(kind);
  }
}
