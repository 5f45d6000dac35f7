// The server's side of SASL's GSSAPI mechanism (RFC 4752), without a security layer.
//
//   client                                  server
//   ticket and authenticator           ->
//                                      <-   proof of the server   only if the client wants it
//   empty token                        ->                         only after that proof
//                                      <-   signed: the layers on offer
//   signed: its layer, authorization id ->
import type { Gssapi, Handle } from './gssapi.ts';
import type { Outcome, Question } from './messages.ts';

const NO_LAYER = 1;
/** The layers, and three bytes for a buffer size. These are the values that Java sends. */
const OFFER = Uint8Array.of(NO_LAYER, 1, 0, 0);
/** Logins that a client has left unfinished are forgotten, oldest first. */
const OPEN_MAX = 10_000;

interface Exchange {
  readonly context: Handle;
  readonly client: string;
  hasOffered: boolean;
}

export class Exchanges {
  readonly #gssapi: Gssapi;
  readonly #principal: string;
  readonly #open = new Map<number, Exchange>();

  constructor(gssapi: Gssapi, principal: string) {
    this.#gssapi = gssapi;
    this.#principal = principal;
  }

  take(question: Question): Outcome {
    let outcome: Outcome;
    try {
      outcome = question.isFirst ? this.#begin(question) : this.#continue(question);
    } catch (error) {
      outcome = { failure: (error as Error).message };
    }
    if (!('reply' in outcome)) this.#forget(question.login);
    return outcome;
  }

  #begin({ login, token }: Question): Outcome {
    const { context, client, reply } = this.#gssapi.accept(this.#principal, token);
    if (this.#open.size >= OPEN_MAX) this.#forget(this.#open.keys().next().value!);
    const exchange = { context, client, hasOffered: false };
    this.#open.set(login, exchange);
    return reply.length > 0 ? { reply } : this.#offer(exchange);
  }

  #continue({ login, token }: Question): Outcome {
    const exchange = this.#open.get(login);
    if (exchange === undefined) return { failure: 'the login was interrupted', isTemporary: true };
    if (!exchange.hasOffered) {
      return token.length === 0 ? this.#offer(exchange) : { failure: 'a token is out of order' };
    }
    const choice = this.#gssapi.unwrap(exchange.context, token);
    if (choice.length < OFFER.length || choice[0] !== NO_LAYER) {
      return { failure: 'the client asks for a qop other than auth' };
    }
    return { principal: exchange.client, asked: choice.subarray(OFFER.length).toString() };
  }

  #offer(exchange: Exchange): Outcome {
    exchange.hasOffered = true;
    return { reply: this.#gssapi.wrap(exchange.context, OFFER) };
  }

  #forget(login: number): void {
    const exchange = this.#open.get(login);
    if (exchange !== undefined) this.#gssapi.release(exchange.context);
    this.#open.delete(login);
  }
}
