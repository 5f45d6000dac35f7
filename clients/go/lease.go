package lockstep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const (
	idleMax = 5 * time.Second
	// The server recognizes contenders' numbers of up to nine digits.
	numberMax = 999_999_999
)

type terms struct{ ttl, margin time.Duration }

// A leasePool lets contenders with the same terms share a lease. Its mutex also guards the leases.
type leasePool struct {
	connection *connection
	running    sync.WaitGroup
	mu         sync.Mutex
	newest     map[terms]*lease
	all        map[*lease]bool
}

// A leaseState is what the cluster has last confirmed. The cluster starts a TTL no earlier than the
// request was sent, and never ends a lease early. So all times count from sentAt, not from the reply.
type leaseState struct {
	terms
	id     int64
	sentAt time.Time
	// Why the cluster has refused the last grant or renewal.
	refusal error
	// It is closed when a newer state replaces this one.
	replaced chan struct{}
}

// window is how long a holder may work after a renewal.
func (s leaseState) window() time.Duration { return s.ttl - cmp.Or(s.margin, s.ttl/3) }
func (s leaseState) safeUntil() time.Time  { return s.sentAt.Add(s.window()) }
func (s leaseState) expiresAt() time.Time  { return s.sentAt.Add(s.ttl) }

type lease struct {
	pool *leasePool
	wake chan struct{}
	// It ends when the lease is known to be gone, or has no more contenders.
	inUse context.Context
	end   context.CancelFunc

	confirmed leaseState
	// The contenders so far, the keys of those that have not left, and those that need renewals.
	number, keys, renewers int
	usedAt                 time.Time
	// A retired lease takes no new contender, and is revoked after its last one.
	isRetired, isRenewalDemanded bool
}

// take returns a lease, and what follows its id in the contender's key. No key is used twice.
func (p *leasePool) take(c claim, room int) (*lease, string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	wanted := terms{(c.ttl + time.Second - 1).Truncate(time.Second), c.margin}
	l := p.newest[wanted]
	if l != nil {
		isStale := l.confirmed.id != 0 && time.Until(l.confirmed.safeUntil()) <= 0
		if isStale || l.keys+len(c.names) > room || l.number >= numberMax {
			l.isRetired = true
			poke(l.wake)
		}
	}
	if l == nil || l.isRetired {
		l = &lease{pool: p, wake: make(chan struct{}, 1), isRetired: room == 0,
			confirmed: leaseState{terms: wanted, replaced: make(chan struct{})}}
		l.inUse, l.end = context.WithCancel(p.connection.open)
		p.newest[wanted], p.all[l] = l, true
		p.running.Go(func() { l.run(wanted) })
	}
	l.number, l.keys, l.renewers = l.number+1, l.keys+len(c.names), l.renewers+1
	if room == 0 {
		return l, ""
	}
	return l, fmt.Sprint("-", l.number)
}

// renewAny renews some lease early. It returns false if no contender needs renewals.
func (p *leasePool) renewAny() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.all {
		if l.renewers > 0 && !l.isGone() {
			l.isRenewalDemanded = true
			poke(l.wake)
			return true
		}
	}
	return false
}

// close gives the revocations a moment. A lease that is not revoked expires.
func (p *leasePool) close() {
	p.mu.Lock()
	for _, l := range p.newest {
		l.isRetired = true
		l.endIfUnused()
	}
	p.mu.Unlock()
	waiting, done := context.WithTimeout(context.Background(), time.Second)
	go func() { p.running.Wait(); done() }()
	<-waiting.Done()
}

func (l *lease) change(apply func()) {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	apply()
	l.endIfUnused()
}

func (l *lease) endIfUnused() {
	if l.isRetired && l.keys == 0 {
		l.end()
	}
}

func (l *lease) state() leaseState {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	return l.confirmed
}

func (l *lease) retire()       { l.change(func() { l.isRetired = true }) }
func (l *lease) stopRenewing() { l.change(func() { l.renewers-- }) }
func (l *lease) free(keys int) { l.change(func() { l.keys, l.usedAt = l.keys-keys, time.Now() }) }
func (l *lease) markGone()     { l.retire(); l.end() }
func (l *lease) isGone() bool  { return l.inUse.Err() != nil }

// freshen reports whether a hold that is due then would have nine tenths of its window.
// It renews earlier than that, so that in steady use no hold has to wait.
func (l *lease) freshen(dueAt time.Time) bool {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	age, limit := dueAt.Sub(l.confirmed.sentAt), l.confirmed.window()/10
	if age > limit/2 {
		l.isRenewalDemanded = true
		poke(l.wake)
	}
	return age <= limit
}

func (l *lease) run(wanted terms) {
	for !l.isGone() {
		var dueIn time.Duration
		l.change(func() { dueIn = l.nextRenewalIn() })
		if dueIn <= 0 {
			l.renew()
			continue
		}
		select {
		case <-l.wake:
		case <-l.inUse.Done():
		case <-time.After(dueIn):
		}
	}
	l.change(func() {
		delete(l.pool.all, l)
		if l.pool.newest[wanted] == l {
			delete(l.pool.newest, wanted)
		}
	})
	l.revoke()
}

// nextRenewalIn also retires an idle lease. With the default margin, it renews every quarter of the TTL.
func (l *lease) nextRenewalIn() time.Duration {
	if l.keys == 0 && time.Since(l.usedAt) >= idleMax {
		l.isRetired = true
	}
	dueIn := time.Until(l.confirmed.sentAt.Add(l.confirmed.window() * 3 / 8))
	switch {
	case l.isRenewalDemanded:
		return 0
	case l.renewers == 0 && dueIn <= 0:
		return idleMax / 5
	}
	return min(dueIn, idleMax)
}

// renew grants the lease, or keeps it alive. A grant is not cancelled, or its lease could not be revoked.
func (l *lease) renew() {
	c, next := l.pool.connection, l.state()
	ctx, send := l.inUse, keepAlive
	if next.id == 0 {
		ctx, send = c.open, grant
	}
	_, err := c.call(ctx, plan{patience: min(next.window()/5, attemptTime)}, func(ctx context.Context, s *session) error {
		return send(ctx, s, &next)
	})
	if err == nil && next.ttl <= 0 {
		l.markGone()
		return
	}
	l.change(func() {
		l.isRenewalDemanded = err != nil && l.isRenewalDemanded && l.renewers > 0
		if err == nil || errors.Is(err, ErrRefused) {
			close(next.replaced)
			next.refusal, next.replaced = err, make(chan struct{})
			l.confirmed = next
		}
	})
	if err != nil {
		sleep(l.inUse, pause)
	}
}

func grant(ctx context.Context, s *session, state *leaseState) error {
	sentAt, reply := time.Now(), &pb.LeaseResponse{}
	err := s.conn.Invoke(ctx, "/etcdserverpb.Lease/LeaseGrant", &pb.LeaseGrantRequest{Ttl: int64(state.ttl / time.Second)}, reply)
	if err == nil {
		state.id, state.sentAt, state.ttl = reply.Id, sentAt, time.Duration(reply.Ttl)*time.Second
	}
	return err
}

// keepAlive opens a stream for each renewal, so that each has a deadline and the current login.
func keepAlive(ctx context.Context, s *session, state *leaseState) error {
	sentAt, reply := time.Now(), &pb.LeaseResponse{}
	stream, err := s.openStream(ctx, "/etcdserverpb.Lease/LeaseKeepAlive")
	if err != nil {
		return err
	}
	if err := stream.SendMsg(&pb.LeaseRequest{Id: state.id}); err != nil && err != io.EOF {
		return err
	}
	if err = stream.RecvMsg(reply); err == nil {
		state.sentAt, state.ttl = sentAt, time.Duration(reply.Ttl)*time.Second
	}
	return err
}

// revoke deletes the keys that are still there, and makes a late join fail. It outlasts any outage,
// because a lease does not age while the cluster is down, and its keys would then block their locks.
func (l *lease) revoke() {
	c := l.pool.connection
	for state := l.state(); state.id != 0; {
		_, err := c.call(c.open, plan{}, func(ctx context.Context, s *session) error {
			return s.conn.Invoke(ctx, "/etcdserverpb.Lease/LeaseRevoke", &pb.LeaseRequest{Id: state.id}, &pb.Empty{})
		})
		if !errors.Is(err, ErrUnreachable) {
			return
		}
	}
}

// sweep deletes a key that was left behind, which would last as long as other holds renew the lease.
// With mayReturn, an unanswered join may still put the key.
func (l *lease) sweep(key []byte, mayReturn bool) {
	for !l.isGone() {
		deleted, err := l.pool.connection.run(l.inUse, deleteOp(key, false))
		if err != nil {
			sleep(l.inUse, time.Second)
			continue
		}
		if !mayReturn {
			return
		}
		unchanged, changed := context.WithCancel(l.inUse)
		stop := deleted.watch(changed, key)
		<-unchanged.Done()
		stop()
	}
}
