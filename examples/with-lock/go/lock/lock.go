// Package lock runs work under a Lockstep lock. Copy this file into your module.
//
// Each call puts a key under NAME/, with a lease of its own, and the oldest key holds the lock.
// No key is used twice, so a request that arrives late cannot end a later hold.
package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
)

// TTL is how long a lock outlives a holder that has crashed. Set it only before the first call.
var TTL = 30 * time.Second

var (
	ErrBusy = errors.New("the lock is taken")
	ErrLost = errors.New("the lock is no longer held")

	errRemoved = errors.New("the lock's key was removed")
)

const (
	attemptTime  = 2 * time.Second  // For a member's answer, at the first attempt.
	failoverTime = 10 * time.Second // For reaching the cluster, on top of the wait.
	watchTime    = 5 * time.Second
	releaseTime  = 5 * time.Second
)

// Connect returns a client that drops its connection to a silent member after 15 seconds.
func Connect(config clientv3.Config) (*clientv3.Client, error) {
	config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, 5*time.Second
	config.DialTimeout = cmp.Or(config.DialTimeout, 30*time.Second) // Bounds the login.
	return clientv3.New(config)
}

// WithLock waits up to wait for the lock, calls work with the fencing token, and releases the lock.
// The work's context is cancelled if the lock is lost. WithLock returns nil only if the work has
// returned nil, and the cluster has confirmed afterwards that the lock was still held.
func WithLock(ctx context.Context, client *clientv3.Client, name string, wait time.Duration,
	work func(ctx context.Context, token int64) error) error {
	// Renewals outlast ctx, because work that is still stopping needs the lock.
	held, lose := context.WithCancelCause(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancelCause(ctx)
	context.AfterFunc(held, func() { cancel(context.Cause(held)) })
	c := &contender{client: client, held: held, lose: lose}
	defer c.release()

	if err := c.acquire(ctx, name+"/", wait); err != nil {
		return fmt.Errorf("lock %q was not acquired: %w", name, err)
	}
	go c.every(time.Second, c.checkKey)
	err := work(ctx, c.token)
	loss := context.Cause(held)
	if err == nil && loss == nil {
		loss = c.checkKey()
	}
	if loss != nil {
		return errors.Join(fmt.Errorf("lock %q: %w: %v", name, ErrLost, loss), err)
	}
	return err
}

type contender struct {
	client    *clientv3.Client
	held      context.Context
	lose      context.CancelCauseFunc
	lease     clientv3.LeaseID
	renewedAt time.Time // When the last confirmed renewal was sent.
	key       string
	token     int64
}

func (c *contender) acquire(ctx context.Context, prefix string, wait time.Duration) error {
	waitEnd, deadline := time.Now().Add(wait), time.Now().Add(max(wait, 0)).Add(failoverTime)
	granted, err := retry(ctx, deadline, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		// A caller that gives up now still needs the lease's ID, to revoke it.
		attemptEnd, _ := ctx.Deadline()
		ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), attemptEnd.Add(time.Second))
		defer cancel()
		c.renewedAt = time.Now()
		return c.client.Grant(ctx, int64(TTL.Seconds()))
	})
	if err != nil {
		return err
	}
	c.lease, c.key = granted.ID, fmt.Sprintf("%s%x", prefix, granted.ID)
	go c.every(TTL/6, c.renew)

	joined, err := retry(ctx, deadline, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		isNew := clientv3.Compare(clientv3.CreateRevision(c.key), "=", 0)
		put, get := clientv3.OpPut(c.key, "", clientv3.WithLease(c.lease)), clientv3.OpGet(c.key)
		return c.client.Txn(ctx).If(isNew).Then(put, get).Else(get).Commit()
	})
	if err != nil {
		return err
	}
	c.token = joined.Responses[len(joined.Responses)-1].GetResponseRange().Kvs[0].CreateRevision

	for {
		// Reads this contender's key, and the key before it in the queue.
		queue, err := retry(ctx, deadline, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return c.client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithMaxCreateRev(c.token),
				clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend), clientv3.WithLimit(2))
		})
		switch {
		case err != nil:
			return err
		case !c.startsWithOwnKey(queue):
			return errRemoved
		case len(queue.Kvs) == 1:
			return context.Cause(ctx)
		case time.Until(waitEnd) <= 0:
			return ErrBusy
		}
		// A watch at a silent member reports nothing, so the queue is read again after a while.
		watch, stop := context.WithTimeout(ctx, min(watchTime, time.Until(waitEnd)))
		change := <-c.client.Watch(watch, string(queue.Kvs[1].Key), clientv3.WithRev(queue.Header.Revision+1))
		if len(change.Events) == 0 {
			<-watch.Done()
		}
		stop()
	}
}

// renew gives up a sixth of the TTL before the lease can expire. The work has that long to stop.
func (c *contender) renew() (err error) {
	c.renewedAt, err = retry(c.held, c.renewedAt.Add(TTL-TTL/6), func(ctx context.Context) (time.Time, error) {
		sentAt := time.Now()
		_, err := c.client.KeepAliveOnce(ctx, c.lease)
		return sentAt, err
	})
	return err
}

// checkKey notices `lockstep unlock`, which deletes the key and leaves the lease.
func (c *contender) checkKey() error {
	own, err := retry(c.held, time.Now().Add(TTL), func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.client.Get(ctx, c.key)
	})
	if err == nil && !c.startsWithOwnKey(own) {
		return errRemoved
	}
	return err
}

func (c *contender) startsWithOwnKey(reply *clientv3.GetResponse) bool {
	return len(reply.Kvs) > 0 && string(reply.Kvs[0].Key) == c.key && reply.Kvs[0].CreateRevision == c.token
}

// release revokes the lease, which deletes the key. In an outage, it goes on in the background.
func (c *contender) release() {
	c.lose(nil)
	if c.lease == clientv3.NoLease {
		return
	}
	waiting, done := context.WithTimeout(context.Background(), releaseTime)
	go func() {
		defer done()
		retry(c.client.Ctx(), time.Now().Add(TTL), func(ctx context.Context) (any, error) {
			return c.client.Revoke(ctx, c.lease)
		})
	}()
	<-waiting.Done()
}

// every repeats a task until the release. If the task fails, the lock is lost.
func (c *contender) every(interval time.Duration, task func() error) {
	for sleep(c.held, interval) {
		if err := task(); err != nil {
			c.lose(err)
		}
	}
}

// retry repeats a request until it succeeds or is refused. The client takes the members in turn.
func retry[T any](ctx context.Context, deadline time.Time, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithDeadline(clientv3.WithRequireLeader(ctx), deadline)
	defer cancel()
	for limit := attemptTime; ; {
		attempt, cancel := context.WithTimeout(ctx, limit)
		reply, err := request(attempt)
		if attempt.Err() != nil {
			limit = min(2*limit, failoverTime) // The whole cluster may be slow.
		}
		cancel()
		var refusal rpctypes.EtcdError
		errors.As(err, &refusal)
		if code := refusal.Code(); err == nil ||
			code == codes.NotFound || code == codes.PermissionDenied || code == codes.InvalidArgument {
			return reply, err
		}
		if !sleep(ctx, rand.N(200*time.Millisecond)) {
			return reply, fmt.Errorf("%w (last request to the cluster: %v)", context.Cause(ctx), err)
		}
	}
}

func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}
