// All 1.x copies of OpenTelemetry's API in a process share their state through two global symbols.
// This file uses those symbols, because an optional import fails in bundles: the bundler either
// cannot resolve it, or leaves it to a run time that has no node_modules.
import type { Attributes, Context, ContextManager, Span, TracerProvider } from '@opentelemetry/api';

const REGISTRY: unique symbol = Symbol.for('opentelemetry.js.api.1');
const ACTIVE_SPAN = Symbol.for('OpenTelemetry Context Key SPAN');
const STATUS_ERROR = 2;

interface Registry {
  readonly trace?: TracerProvider;
  readonly context?: ContextManager;
}

/** Consecutive spans under the span that was active when this object was made. */
export class Spans {
  readonly #provider: TracerProvider;
  readonly #contexts: ContextManager | undefined;
  readonly #parent: Context | undefined;
  #current: Span | undefined;

  /** Undefined unless the program has registered a tracer provider. */
  static ofCaller(): Spans | undefined {
    const registry = (globalThis as { [REGISTRY]?: Registry })[REGISTRY];
    return registry?.trace && new Spans(registry.trace, registry.context);
  }

  private constructor(provider: TracerProvider, contexts: ContextManager | undefined) {
    this.#provider = provider;
    this.#contexts = contexts;
    this.#parent = contexts?.active();
  }

  get hasParent(): boolean {
    return this.#parent?.getValue(ACTIVE_SPAN) !== undefined;
  }

  start(name: string, attributes: Attributes): void {
    const tracer = this.#provider.getTracer('lockstep');
    this.#current = tracer.startSpan(name, { attributes }, this.#parent);
  }

  end(attributes: Attributes, isError: boolean): void {
    if (isError) this.#current?.setStatus({ code: STATUS_ERROR });
    this.#current?.setAttributes(attributes).end();
  }

  /** Spans that `work` starts are children of the current span. */
  within<T>(work: () => T): T {
    if (!this.#contexts || !this.#parent) return work();
    return this.#contexts.with(this.#parent.setValue(ACTIVE_SPAN, this.#current), work);
  }
}
