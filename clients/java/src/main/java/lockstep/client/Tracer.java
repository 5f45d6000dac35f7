package lockstep.client;

import java.util.Map;

/** Records waits and holds as spans. {@link OpenTelemetryTracer} is one. */
public interface Tracer {
  /** One wait or one hold. */
  interface Span {
    /**
     * Makes the span this thread's current one, until the result is run. A span that may last for
     * weeks has {@code mayBeRoot} false: if it has no parent, the work must not become part of its trace.
     */
    Runnable enter(boolean mayBeRoot);

    /** Ends the span with more facts, on any thread. */
    void end(boolean hasFailed, Map<String, String> facts);
  }

  /** Begins a child of this thread's current span. */
  Span start(String name, Map<String, String> facts);
}
