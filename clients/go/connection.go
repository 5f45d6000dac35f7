package lockstep

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A member has this long to answer a request's first attempt.
	attemptTime = 2 * time.Second
	pause       = 250 * time.Millisecond
	txnsMax     = 128
)

// A connection sends requests to one member at a time, and moves to the next one on failure.
type connection struct {
	options   Options
	endpoints []endpoint
	open      context.Context
	close     context.CancelFunc
	// Limits the transactions in flight, so that a burst does not look like a silent member.
	turns chan struct{}

	mu      sync.Mutex
	session *session
	opening *opening
	next    int
	// The last failure of each member, and the number of failures, since the last answer.
	failures       map[string]string
	failuresInARow int
	answeredAt     time.Time
	// How long the last answer took. If the cluster is slow, not every request should time out first.
	latency atomic.Int64
	// A linearizable request that is sent now must return at least this revision.
	revision int64
	// So many callers wait for a watch. See probeWhileQuiet.
	listeners int
	isSuspect bool
}

// An opening is an attempt to get a session, which all callers share.
type opening struct {
	done    chan struct{}
	refusal error
}

// A plan says how a request is repeated. The zero value suits a read.
type plan struct {
	timeout, patience time.Duration
	// It is called for each attempt that may have been applied, or may be applied later.
	onUnanswered func()
	// If it is set, the request is not repeated after such an attempt, nor sent after an error here.
	onceIf func() error
}

func newConnection(options Options, endpoints []endpoint) *connection {
	c := &connection{options: options, endpoints: endpoints, turns: make(chan struct{}, txnsMax),
		failures: map[string]string{}}
	c.open, c.close = context.WithCancel(context.Background())
	return c
}

// call tries the members in turn, and returns the session that has answered.
func (c *connection) call(ctx context.Context, p plan, send func(context.Context, *session) error) (*session, error) {
	timeout := cmp.Or(p.timeout, c.options.Timeout)
	giveUpAt, step := time.Now().Add(timeout), min(cmp.Or(p.patience, attemptTime), c.options.Timeout/3)
	for patience := min(max(step, 2*time.Duration(c.latency.Load())), 2*step); ; {
		s, err := c.take(ctx, giveUpAt, timeout)
		if err != nil {
			return nil, err
		}
		limit := min(patience, max(time.Until(giveUpAt), step/4))
		if p.onceIf != nil {
			if err := p.onceIf(); err != nil {
				s.calls.Done()
				return nil, err
			}
			limit = max(time.Until(giveUpAt), attemptTime)
		}
		attempt, cancel := s.within(ctx, limit)
		sentAt := time.Now()
		err = send(attempt, s)
		cancel()
		s.calls.Done()
		if err == nil {
			c.latency.Store(int64(time.Since(sentAt)))
			c.answered()
			return s, nil
		}
		if mayTakeEffect(err) && p.onUnanswered != nil {
			p.onUnanswered()
		}
		if describe(err) == silence {
			patience += step // The whole cluster may be slow.
		}
		if err := c.judge(ctx, s, err, p.onceIf != nil); err != nil {
			return nil, err
		}
	}
}

// judge leaves the member if another may do better. It returns nil if the request can be repeated.
func (c *connection) judge(ctx context.Context, s *session, failure error, isOnce bool) (err error) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
		<-ctx.Done() // The member may have noticed the deadline before the context's timer.
	}
	switch {
	case ctx.Err() != nil:
		c.mu.Lock()
		c.isSuspect = true
		c.mu.Unlock()
		err = cancellation(ctx)
	case isTransient(failure) || c.canLogInAgain(failure):
		c.fail(s, failure)
	default:
		if says(failure, wentBackwards) {
			c.fail(s, failure)
		}
		err = refusal(failure)
	}
	switch {
	case !isOnce || !mayTakeEffect(failure):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return fmt.Errorf("%w: %s: %s", ErrUnknownOutcome, s.address, describe(failure))
}

// take waits for a session, and counts the caller among its calls.
func (c *connection) take(ctx context.Context, giveUpAt time.Time, timeout time.Duration) (*session, error) {
	for {
		switch {
		case c.open.Err() != nil:
			return nil, ErrClosed
		case ctx.Err() != nil:
			return nil, cancellation(ctx)
		case time.Until(giveUpAt) <= 0:
			return nil, c.unreachable(timeout)
		}
		c.mu.Lock()
		if s := c.session; s != nil {
			s.calls.Add(1)
			c.mu.Unlock()
			return s, nil
		}
		if c.opening == nil {
			c.opening = &opening{done: make(chan struct{})}
			go c.connect(c.opening, c.endpoints[c.next], c.failuresInARow)
		}
		o := c.opening
		c.mu.Unlock()
		select {
		case <-o.done:
			if o.refusal != nil {
				return nil, o.refusal
			}
		case <-ctx.Done():
		case <-time.After(time.Until(giveUpAt)):
		}
	}
}

func (c *connection) connect(o *opening, to endpoint, failures int) {
	defer close(o.done)
	backoff := min(time.Duration(min(failures, 5)*failures)*10*time.Millisecond, pause)
	sleep(c.open, backoff/2+rand.N(backoff/2+1))
	limit := min(attemptTime, c.options.Timeout/3)
	loginLimit := limit
	if failures >= len(c.endpoints) {
		// Every member has failed, so they may be slow. Connecting takes two answers, and a login a hash.
		limit, loginLimit = limit*5/2, limit*5
	}
	s, err := newSession(c.open, to, c.fail)
	if err == nil {
		context.AfterFunc(s.current, func() {
			c.mu.Lock() // From here on, take adds no call.
			if c.session == s {
				c.session = nil
			}
			c.mu.Unlock()
			if c.open.Err() == nil {
				s.calls.Wait()
			}
			s.conn.Close()
		})
	}
	if err == nil && c.options.Secret != "" {
		s.headers.Set("token", c.options.Secret)
	} else if err == nil && c.options.User != "" {
		err = s.logIn(c.options.User, c.options.Password, loginLimit)
	}
	if err == nil {
		s.pipeline, err = openPipeline(s, limit)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opening = nil
	if err == nil && s.current.Err() != nil {
		err = errPipelineEnded
	}
	if err == nil {
		c.session = s
		c.log(slog.LevelInfo, "connect", "Connected to a member", "endpoint", to.address)
		return
	}
	if s != nil {
		s.leave()
	}
	c.noteFailure(to.address, err)
	if !isTransient(err) && !needsLogin(err) {
		o.refusal = refusal(err)
	}
}

// fail ends a session. Only the first call for it has an effect.
func (c *connection) fail(s *session, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.leave()
	if s == c.session {
		c.session = nil
		c.noteFailure(s.address, err)
	}
}

func (c *connection) noteFailure(address string, err error) {
	why := describe(err)
	_, isKnown := c.failures[address]
	// A last attempt that ran out of time must not hide a cause such as a bad certificate.
	if !isKnown || why != silence {
		c.failures[address] = why
	}
	c.failuresInARow++
	if c.canLogInAgain(err) {
		return
	}
	c.next = (c.next + 1) % len(c.endpoints)
	if !isKnown && c.open.Err() == nil {
		c.log(slog.LevelWarn, "failover", "Trying the next member", "endpoint", address, "reason", why)
	}
}

func (c *connection) canLogInAgain(err error) bool { return c.options.User != "" && needsLogin(err) }

func (c *connection) answered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answeredAt, c.failuresInARow, c.isSuspect = time.Now(), 0, false
	clear(c.failures)
}

func (c *connection) isConnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open.Err() == nil && !c.answeredAt.IsZero() && c.failuresInARow == 0
}

func (c *connection) unreachable(timeout time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	failures := ""
	for _, address := range slices.Sorted(maps.Keys(c.failures)) {
		failures += fmt.Sprintf("%s: %s; ", address, c.failures[address])
	}
	return fmt.Errorf("%w within %v: %scheck the endpoints, the TLS settings and that a majority of the members is running",
		ErrUnreachable, timeout, failures)
}

// log does not wait for the handler, because a slow one must not delay a renewal.
func (c *connection) log(level slog.Level, event, message string, facts ...any) {
	go c.options.Logger.Log(context.Background(), level, message, append([]any{"event", event}, facts...)...)
}

// cancellation matches both the context's error and its cause.
func cancellation(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != ctx.Err() && cause != ErrClosed {
		return fmt.Errorf("%w: %w", ctx.Err(), cause)
	}
	return context.Cause(ctx)
}

// sleep returns false if the context has ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}

// poke wakes the reader of a channel that has room for one value.
func poke(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
