package lockstep.client;

import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.TracerProvider;
import java.util.Map;

/** Records waits and holds as OpenTelemetry spans. No other class needs OpenTelemetry on the class path. */
public final class OpenTelemetryTracer implements Tracer {
  private final io.opentelemetry.api.trace.Tracer tracer;

  /** Takes, for example, {@code GlobalOpenTelemetry.getTracerProvider()}. */
  public OpenTelemetryTracer(TracerProvider provider) {
    tracer = provider.get("lockstep");
  }

  @Override
  public Span start(String name, Map<String, String> facts) {
    boolean hasParent = io.opentelemetry.api.trace.Span.current().getSpanContext().isValid();
    var builder = tracer.spanBuilder(name);
    facts.forEach((key, value) -> builder.setAttribute("lockstep." + key, value));
    var span = builder.startSpan();
    return new Span() {
      @Override
      public Runnable enter(boolean mayBeRoot) {
        return mayBeRoot || hasParent ? span.makeCurrent()::close : () -> {};
      }

      @Override
      public void end(boolean hasFailed, Map<String, String> more) {
        more.forEach((key, value) -> span.setAttribute("lockstep." + key, value));
        if (hasFailed) span.setStatus(StatusCode.ERROR);
        span.end();
      }
    };
  }
}
