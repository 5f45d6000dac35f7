package lockstep

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const retryAfter = time.Second

// A recipe is one call of Schedule or Share.
type recipe struct {
	client *Client
	kind   string
	// It has the name of the job or group, and the caller's options.
	claim  claim
	caller context.Context
	// It ends with the caller's context, when the client closes, and with fail.
	running    context.Context
	fail       context.CancelCauseFunc
	lastOutage atomic.Value
}

// A turn is a hold of a recipe.
type turn struct {
	*Hold
	// It is the work's context.
	ctx context.Context
	// It ends when the lock is no longer wanted, and soon after Stopping is closed.
	unstopped context.Context
}

// isStopping reads the clock.
func (t turn) isStopping() bool {
	state, _ := t.update()
	return state >= finishing || t.unstopped.Err() != nil || t.ctx.Err() != nil
}

// runRecipe calls body, which ends only with an error. It then returns what Lead would.
func (c *Client) runRecipe(ctx context.Context, kind, name string, options []LockOption, body func(*recipe) error) error {
	claim, err := newClaim(options, name)
	switch {
	case err != nil:
		return err
	case claim.hasWait:
		return invalid("a %s takes no WithWait; cancel its context instead", kind)
	case c.open.Err() != nil:
		return ErrClosed
	}
	r := &recipe{client: c, kind: kind, claim: claim, caller: ctx}
	r.running, r.fail = context.WithCancelCause(ctx)
	defer context.AfterFunc(c.open, func() { r.fail(ErrClosed) })()
	r.fail(body(r))
	switch {
	case ctx.Err() != nil:
		return cancellation(ctx)
	case c.open.Err() != nil:
		return nil
	}
	return context.Cause(r.running)
}

// withLock waits for a lock, calls body, and releases the lock. The end of wanted ends the wait, or
// asks the holder to finish. After that or a loss, an error is only the body's way to stop.
func (r *recipe) withLock(wanted context.Context, claim claim, name string, body func(turn) error) error {
	claim.names = []string{name}
	var inSpan context.Context
	var hold *Hold
	if err := r.persist(wanted, func() (err error) {
		inSpan, hold, err = r.client.acquire(wanted, claim, r.kind != "job") // A partition's hold is too long for a trace.
		return err
	}); err != nil {
		return err
	}
	unstopped, stop := context.WithCancel(wanted)
	defer stop()
	go func() {
		select {
		case <-hold.stopping:
			stop()
		case <-unstopped.Done():
			hold.stepDown()
		}
	}()
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(inSpan))
	defer cancel(nil)
	defer context.AfterFunc(r.caller, func() { cancel(context.Cause(r.caller)) })()
	failure, _ := hold.run(ctx, func(ctx context.Context, _ *Hold) error {
		t := turn{hold, ctx, unstopped}
		if err := body(t); !t.isStopping() {
			return err
		}
		return nil
	})
	return failure
}

// persist repeats a request while the cluster is down or full. It makes one attempt even after ctx has ended.
func (r *recipe) persist(ctx context.Context, request func() error) error {
	for isFirst := true; ; isFirst = false {
		err := request()
		if err == nil {
			r.lastOutage.Store("")
		}
		if !errors.Is(err, ErrUnreachable) && !errors.Is(err, ErrUnknownOutcome) && !errors.As(err, &quotaError{}) {
			return err
		}
		if isFirst && r.lastOutage.Swap(err.Error()) != err.Error() { // Each partition notices it.
			r.warn("Cannot use the cluster, and will keep trying", "reason", err.Error())
		}
		if !sleep(ctx, retryAfter) {
			return cancellation(ctx)
		}
	}
}

func (r *recipe) warn(message string, facts ...any) {
	r.client.connection.log(slog.LevelWarn, r.kind, message, append([]any{"name", r.claim.title()}, facts...)...)
}

// attempt calls the work, unless the offer or the lock is stopping. It returns the outcome, and the error of a failure.
func (r *recipe) attempt(held offer, t turn, work func() error) (outcome string, failure error) {
	isSkipped := held.isStopping() || t.isStopping()
	if !isSkipped {
		failure = guarded(work)
	}
	if failure != nil { // Work that has returned nil is judged only by what it was told.
		t.update()
	}
	switch asked, alarm := t.told(); {
	case alarm == ReasonUnconfirmed || alarm == ReasonRemoved:
		return "lost", nil
	case isSkipped || alarm != "" && alarm != ReasonReleased || failure != nil && (asked != "" || r.caller.Err() != nil):
		return "stopped", nil
	case failure != nil:
		return "failed", failure
	}
	return "succeeded", nil
}

// summary returns the error's text for a report.
func summary(err error) string { return fmt.Sprintf("%.500v", err) }

// guarded makes a failure of a panic, which would otherwise end one instance after another as the
// work moves on. The work has its own goroutine, so that runtime.Goexit is a failure too.
func guarded(work func() error) error {
	result := make(chan error)
	go func() {
		err := errors.New("the work has called runtime.Goexit")
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("the work has panicked: %v\n%s", cause, debug.Stack())
			}
			result <- err
		}()
		err = work()
	}()
	return <-result
}
