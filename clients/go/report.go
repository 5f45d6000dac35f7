package lockstep

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"
)

// A Tracer records waits and holds as spans. Package otellockstep has one for OpenTelemetry.
type Tracer interface {
	// Start begins a span, and returns the context for the work inside it. A span that may last for
	// weeks has mayBeRoot false: if ctx has no span, that work must not become part of its trace.
	Start(ctx context.Context, name string, mayBeRoot bool, facts []slog.Attr) (context.Context, EndSpan)
}

// EndSpan ends a span with more facts.
type EndSpan func(hasFailed bool, facts []slog.Attr)

// A longer wait is logged at the level Info.
const slowWait = time.Second

// A report has the log records and spans of one wait and its hold.
// They contain no secret, no value and no text of the program's errors.
type report struct {
	ctx             context.Context
	options         *Options
	isTry, isTraced bool
	isOffer         bool
	facts           []slog.Attr
	since           time.Time
	endSpan         EndSpan
	isLossReported  bool
}

func startWait(ctx context.Context, options *Options, c claim) *report {
	kind := "lock"
	if c.isTerm {
		kind = "election"
	} else if c.permits > 0 {
		kind = "semaphore"
	}
	r := &report{ctx: ctx, options: options, isTry: c.isTry(), isOffer: c.isOffer, isTraced: options.Tracer != nil && !c.isOffer,
		facts: []slog.Attr{slog.String("name", c.title()), slog.String("kind", kind)}}
	r.start("lockstep.wait", true)
	r.log(slog.LevelDebug, "wait", "Waiting for a lock")
	return r
}

func (r *report) gaveUp(err error) {
	outcome := "failed"
	switch {
	case errors.Is(err, ErrBusy) && r.isTry:
		outcome = "busy"
	case errors.Is(err, ErrBusy):
		outcome = "timeout"
	case errors.Is(err, ErrClosed) || r.ctx.Err() != nil:
		outcome = "cancelled"
	}
	r.endWait("wait", "Stopped waiting for a lock", outcome)
}

func (r *report) granted(token int64, isLong bool) context.Context {
	r.facts = append(r.facts, slog.Int64("token", token))
	r.endWait("grant", "Got a lock", "granted")
	return r.start("lockstep.hold", !isLong)
}

func (r *report) lost(reason Reason) {
	if !r.isLossReported {
		r.isLossReported = true
		r.log(slog.LevelWarn, "loss", "Lost a lock: "+explanations[reason], slog.String("reason", string(reason)))
	}
}

func (r *report) ended(loss Reason, isReleased bool) {
	switch {
	case loss != "":
		r.lost(loss)
		r.end("lost", slog.String("reason", string(loss)))
	case isReleased:
		r.log(slog.LevelDebug, "release", "Released a lock", slog.String("outcome", "released"))
		r.end("released")
	default:
		r.log(slog.LevelWarn, "release", "Could not release a lock, and will try until its lease ends",
			slog.String("outcome", "release-failed"))
		r.end("release-failed")
	}
}

func (r *report) endWait(event, message, outcome string) {
	level := slog.LevelDebug
	if time.Since(r.since) >= slowWait && !r.isOffer {
		level = slog.LevelInfo
	}
	r.log(level, event, message, slog.String("outcome", outcome))
	r.end(outcome)
}

func (r *report) log(level slog.Level, event, message string, more ...slog.Attr) {
	if logger := r.options.Logger; logger.Enabled(r.ctx, level) {
		facts := slices.Concat([]slog.Attr{slog.String("event", event)}, r.facts, more)
		logger.LogAttrs(r.ctx, level, message, append(facts, slog.Duration("duration", time.Since(r.since)))...)
	}
}

func (r *report) start(name string, mayBeRoot bool) (inside context.Context) {
	r.since, inside = time.Now(), r.ctx
	if r.isTraced {
		inside, r.endSpan = r.options.Tracer.Start(r.ctx, name, mayBeRoot, r.facts)
	}
	return inside
}

func (r *report) end(outcome string, more ...slog.Attr) {
	if r.endSpan != nil {
		hasFailed := outcome == "lost" || outcome == "failed" || outcome == "release-failed"
		r.endSpan(hasFailed, slices.Concat(r.facts, []slog.Attr{slog.String("outcome", outcome)}, more))
	}
}
