// Package otellockstep records Lockstep's waits and holds as OpenTelemetry spans.
// A program that does not import it is built without OpenTelemetry.
package otellockstep

import (
	"context"
	"log/slog"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"lockstep.invalid/lockstep"
)

// Tracer returns a value for [lockstep.Options.Tracer].
func Tracer(provider trace.TracerProvider) lockstep.Tracer {
	return tracer{provider.Tracer("lockstep")}
}

type tracer struct{ otel trace.Tracer }

func (t tracer) Start(ctx context.Context, name string, mayBeRoot bool, facts []slog.Attr) (context.Context, lockstep.EndSpan) {
	inside, span := t.otel.Start(ctx, name, trace.WithAttributes(attributes(facts)...))
	if !mayBeRoot && !trace.SpanContextFromContext(ctx).IsValid() {
		inside = ctx
	}
	return inside, func(hasFailed bool, facts []slog.Attr) {
		span.SetAttributes(attributes(facts)...)
		if hasFailed {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}

func attributes(facts []slog.Attr) (all []attribute.KeyValue) {
	for _, fact := range facts {
		all = append(all, attribute.String("lockstep."+fact.Key, fact.Value.String()))
	}
	return all
}
