import type { Client } from '@lockstep/replica';

interface Ticket {
  readonly weight: number;
  readonly admitted: () => void;
  isInside: boolean;
}

/**
 * Limits work that the scheduler cannot measure, because it takes memory or another thread. Waiting
 * work is admitted round-robin: between tenants or addresses, then between their connections.
 */
export class FairGate {
  readonly #capacity: number;
  readonly #waiting = new Map<object, Map<Client, Set<Ticket>>>();
  #used = 0;
  #isAdmitting = false;

  /** Work that is heavier than the capacity is admitted alone. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Calls `admitted`, perhaps at once. The returned function leaves the gate or its queue. */
  enter(client: Client, weight: number, admitted: () => void): () => void {
    const ticket: Ticket = { weight, admitted, isInside: false };
    const { group } = client;
    const clients = this.#waiting.get(group) ?? new Map<Client, Set<Ticket>>();
    const tickets = clients.get(client) ?? new Set<Ticket>();
    this.#waiting.set(group, clients.set(client, tickets.add(ticket)));
    this.#admit();
    return () => {
      if (ticket.isInside) this.#used -= weight;
      ticket.isInside = false;
      if (tickets.delete(ticket) && tickets.size === 0) {
        clients.delete(client);
        if (clients.size === 0) this.#waiting.delete(group);
      }
      this.#admit();
    };
  }

  #admit(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    for (let ticket = this.#take(); ticket !== undefined; ticket = this.#take()) ticket.admitted();
    this.#isAdmitting = false;
  }

  #take(): Ticket | undefined {
    if (this.#waiting.size === 0) return undefined;
    const [group, clients] = this.#waiting.entries().next().value!;
    const [client, tickets] = clients.entries().next().value!;
    const ticket = tickets.values().next().value!;
    if (this.#used > 0 && this.#used + ticket.weight > this.#capacity) return undefined;
    tickets.delete(ticket);
    clients.delete(client);
    this.#waiting.delete(group);
    if (tickets.size > 0) clients.set(client, tickets);
    if (clients.size > 0) this.#waiting.set(group, clients);
    this.#used += ticket.weight;
    ticket.isInside = true;
    return ticket;
  }
}
