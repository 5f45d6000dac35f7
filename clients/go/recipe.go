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
	running     context.Context
	fail        context.CancelCauseFunc
	lastWarning atomic.Value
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
func (r *recipe) withLock(wanted context.Context, name, owner string, isLong bool, body func(turn) error) error {
	claim := r.claim
	claim.names, claim.owner = []string{name}, owner
	var inSpan context.Context
	var hold *Hold
	if err := r.persist(wanted, func() (err error) {
		inSpan, hold, err = r.client.acquire(wanted, claim, isLong)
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
		if !errors.Is(err, ErrUnreachable) && !errors.Is(err, ErrUnknownOutcome) && !errors.As(err, &quotaError{}) {
			return err
		}
		if isFirst {
			r.warn("Cannot use the cluster, and will keep trying", "reason", err.Error())
		}
		if !sleep(ctx, retryAfter) {
			return cancellation(ctx)
		}
	}
}

// warn drops a record that repeats the last one.
func (r *recipe) warn(message string, facts ...any) {
	if text := fmt.Sprint(message, facts); r.lastWarning.Swap(text) != text {
		r.client.connection.log(slog.LevelWarn, r.kind, message, append([]any{"name", r.claim.title()}, facts...)...)
	}
}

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
