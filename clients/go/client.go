// Package lockstep has fenced locks, leader election and watched configuration for programs that
// use a Lockstep cluster. The client renews its leases, fails over between members, and cancels a
// holder's context before its lock can expire. A name is the same lock in every Lockstep client.
package lockstep

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"
)

// A Client is a connection to a cluster. Create one, and share it between goroutines.
type Client struct {
	connection *connection
	leases     *leasePool
	// The contenders for one lock whose keys exist, by token.
	contenders sync.Map
	// The holds that the program has not released.
	holds       sync.Map
	startProbes sync.Once
	// It ends with the call of Close. Holders can use the connection until they have finished.
	open       context.Context
	startClose context.CancelCauseFunc
	closed     chan struct{}
	mu         sync.Mutex
	// The waits and holds that have not left their queues.
	running sync.WaitGroup
}

// Work runs under a hold. Its context is cancelled when the caller's is, or when the hold's is.
type Work func(ctx context.Context, hold *Hold) error

// New returns a client at once, even while the cluster is down. It connects on first use.
func New(options Options) (*Client, error) {
	if err := options.complete(); err != nil {
		return nil, err
	}
	endpoints, err := options.endpoints()
	if err != nil {
		return nil, err
	}
	connection := newConnection(options, endpoints)
	c := &Client{connection: connection, closed: make(chan struct{}),
		leases: &leasePool{connection: connection, newest: map[terms]*lease{}, all: map[*lease]bool{}}}
	go connection.probeWhileQuiet(c.leases.renewAny)
	c.open, c.startClose = context.WithCancelCause(context.Background())
	return c, nil
}

// Connect returns a client once a member with a quorum has answered. The context limits only that.
func Connect(ctx context.Context, options Options) (*Client, error) {
	c, err := New(options)
	if err != nil {
		return nil, err
	}
	if err := c.connection.probe(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// WithLock waits for the lock, calls work, and releases the lock. It returns nil only if work has
// returned nil and the hold has lasted until then. Locks are not re-entrant.
func (c *Client) WithLock(ctx context.Context, name string, work Work, options ...LockOption) error {
	return c.WithLocks(ctx, []string{name}, work, options...)
}

// WithLocks is like [Client.WithLock] for up to 40 names. It takes all or none, as one hold with one
// token. Callers cannot deadlock, in whatever order they list the names.
func (c *Client) WithLocks(ctx context.Context, names []string, work Work, options ...LockOption) error {
	claim, err := newClaim(options, names...)
	if err != nil {
		return err
	}
	return c.with(ctx, claim, work)
}

// WithSemaphore is like [Client.WithLock] for one of so many permits. All callers must pass the same
// number. Holders have different tokens, so protect their writes with [Hold.Commit].
func (c *Client) WithSemaphore(ctx context.Context, name string, permits int, work Work, options ...LockOption) error {
	claim, err := newSemaphoreClaim(options, name, permits)
	if err != nil {
		return err
	}
	return c.with(ctx, claim, work)
}

// Lock waits for the lock. Waiters are served in order of arrival. The context ends only the wait:
// the lock is renewed until [Hold.Release].
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Hold, error) {
	claim, err := newClaim(options, name)
	if err != nil {
		return nil, err
	}
	_, hold, err := c.acquire(ctx, claim, true)
	return hold, err
}

// Semaphore is like [Client.Lock] for one of so many permits.
func (c *Client) Semaphore(ctx context.Context, name string, permits int, options ...LockOption) (*Hold, error) {
	claim, err := newSemaphoreClaim(options, name, permits)
	if err != nil {
		return nil, err
	}
	_, hold, err := c.acquire(ctx, claim, true)
	return hold, err
}

// TryLock is like [Client.Lock], but returns [ErrBusy] if the lock is taken.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Hold, error) {
	return c.Lock(ctx, name, append(options[:len(options):len(options)], WithWait(0))...)
}

// Close ends all waits, and asks the holders to finish. It waits for their releases, but not much
// longer than the grace. It frees no lock under running work: such a lock is left to expire.
func (c *Client) Close() error {
	c.mu.Lock()
	if c.open.Err() == nil {
		c.startClose(ErrClosed)
		go func() {
			c.running.Wait()
			c.leases.close()
			c.connection.close()
			close(c.closed)
		}()
	}
	c.mu.Unlock()
	select {
	case <-c.closed:
	case <-time.After(c.connection.options.Grace + 2*time.Second):
	}
	return nil
}

func (c *Client) with(ctx context.Context, claim claim, work Work) error {
	if work == nil {
		return invalid("work is nil")
	}
	ctx, hold, err := c.acquire(ctx, claim, false)
	if err != nil {
		return err
	}
	failure, loss := hold.run(ctx, work)
	if loss == nil {
		return failure
	}
	return errors.Join(loss, failure)
}

// acquire also returns the context for the work, which has the hold's span.
func (c *Client) acquire(ctx context.Context, claim claim, isManual bool) (context.Context, *Hold, error) {
	if err := c.refuseLockOfRun(ctx, claim); err != nil {
		return nil, nil, err
	}
	c.mu.Lock()
	if c.open.Err() != nil {
		c.mu.Unlock()
		return nil, nil, ErrClosed
	}
	c.running.Add(1)
	c.mu.Unlock()

	report := startWait(ctx, &c.connection.options, claim)
	k, err := c.wait(ctx, claim)
	if err != nil {
		// The process may exit after this error, so the waiter gets a moment to leave the queue.
		leaving, left := context.WithTimeout(context.Background(), leaveMin)
		go func() { k.leave(); left(); c.running.Done() }()
		<-leaving.Done()
		report.gaveUp(err)
		return nil, nil, fmt.Errorf("waiting for %q: %w", claim.title(), err)
	}
	ctx = report.granted(k.token, isManual || claim.isTerm)
	var hold *Hold
	if claim.isRun {
		ctx = context.WithValue(ctx, runKey{c, claim.names[0]}, func() bool { return hold.Err() == nil })
	}
	hold = newHold(ctx, k, report)
	if !claim.isOffer {
		c.holds.Store(hold, nil)
	}
	go func() { hold.keep(); c.running.Done() }()
	return ctx, hold, nil
}

// wait returns the last contender. One that loses its key or its lease joins again at the tail.
func (c *Client) wait(ctx context.Context, claim claim) (*contender, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.open, func() { cancel(ErrClosed) })()
	limit := time.Duration(math.MaxInt64 / 2)
	if claim.hasWait {
		limit = min(limit, claim.wait)
	}
	for giveUpAt := time.Now().Add(limit); ; {
		k := &contender{client: c, claim: claim, limit: int64(claim.depth()) + 1, handOver: make(chan answer, 1)}
		err := k.acquire(ctx, giveUpAt)
		if err == nil && ctx.Err() != nil {
			err = cancellation(ctx)
		}
		if err != errRejoin {
			return k, err
		}
		k.leave()
	}
}
