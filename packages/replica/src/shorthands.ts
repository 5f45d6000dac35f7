// The forms of two members of `Replica` that third-party adapters call.
import type { Clients } from './clients/clients.ts';
import type { QuorumLoss, ReadIndexWaiter, Replica } from './contract.ts';

export const readIndex = (replica: Replica, waiter: ReadIndexWaiter): void =>
  replica.readIndex(waiter);

export const clientsOf = (replica: Replica, _ports?: unknown): Clients => replica.clients;

export const quorumLossOf = (replica: Replica, _clock?: unknown): QuorumLoss => replica.quorumLoss;
