package lockstep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const (
	// A shorter hold needs no watch: its release shows whether it has lasted.
	watchHoldAfter = 50 * time.Millisecond
	// For this long, a waiter expects its turn from the contender before it in the same client.
	watchLocalAfter = time.Second
	leaveMin        = time.Second
	leaveMax        = 5 * time.Second
	// A read's limit grows by this factor when data or nested locks have filled it.
	wider = 32
)

var errRejoin = errors.New("the waiter has lost its key or its lease")

// A contender runs etcd's lock recipe. It puts a key under NAME/. The key with the lowest create
// revision holds, and that revision is its token. No key is used twice, so a late release is harmless.
//
// A claim of several names joins all queues in one transaction. Any two contenders then have the
// same order in every queue, so none can wait for each other.
type contender struct {
	client *Client
	claim  claim
	lease  *lease
	keys   [][]byte
	token  int64
	// A watch continues from the last read, and so misses nothing.
	lastRead answer
	// One of these must leave before this contender can hold.
	blockers []*pb.KeyValue
	// It is returned once no contender is ahead. Until then, a holder may yet delete the key.
	refusal error
	// The blockers are not known if other keys have filled the read.
	areBlockersKnown           bool
	limit                      int64
	isFirst, hasUnansweredJoin bool
	stopRenewing               func()
	// Another client writes the key again to ask for a step-down.
	isRemoved, isRewritten atomic.Bool

	// This client's contender directly after this one. The release reads its key, and passes it the
	// answer. That spares it a watch and a read. An empty answer tells it to read for itself.
	heir     atomic.Pointer[contender]
	handOver chan answer
}

// acquire returns when the contender holds. After any error, the caller must call leave.
func (k *contender) acquire(ctx context.Context, giveUpAt time.Time) error {
	// A caller that will not wait stays out of the queue, where it would make others look busy.
	if k.claim.isTry() && k.claim.permits == 0 {
		read, err := k.client.connection.run(ctx, k.queues()...)
		if err == nil {
			err = k.noteQueues(read)
		}
		if err != nil {
			return err
		} else if k.blockers != nil {
			return ErrBusy
		}
	}
	if err := k.join(ctx); err != nil {
		return err
	}
	var dueAt time.Time
	for !k.isRemoved.Load() && !k.isRewritten.Load() && !k.lease.isGone() {
		var err error
		switch state := k.lease.state(); {
		case k.blockers != nil && time.Until(giveUpAt) <= 0:
			return ErrBusy
		case time.Until(state.safeUntil()) <= 0:
			// A waiter keeps its position through an outage if its lease survives.
			k.lease.freshen(time.Now())
			err = k.awaitRenewal(ctx, state)
		case k.blockers != nil:
			if k.awaitTurn(ctx, giveUpAt) {
				k.blockers = nil
				continue
			}
		case k.areBlockersKnown:
			if dueAt.IsZero() { // The time is fixed, so that slow renewals cannot put the hold off for ever.
				dueAt = time.Now()
			}
			if k.lease.freshen(dueAt) {
				k.isFirst = true
				return nil
			}
			err = k.awaitRenewal(ctx, state)
		}
		if err != nil {
			return err
		}
		k.blockers, k.areBlockersKnown = nil, false
		if err = k.look(ctx, k.queues()...); err == nil {
			err = k.noteQueues(k.lastRead)
		}
		if err != nil && (!errors.Is(err, ErrUnreachable) || time.Until(giveUpAt) <= 0) {
			return err
		}
	}
	return errRejoin
}

func (k *contender) join(ctx context.Context) error {
	c := k.client.connection
	s, err := c.take(ctx, time.Now().Add(c.options.Timeout), c.options.Timeout)
	if err != nil {
		return err
	}
	s.calls.Done()
	lease, suffix := k.client.leases.take(k.claim, s.keysPerLease())
	k.lease, k.stopRenewing = lease, sync.OnceFunc(lease.stopRenewing)
	state := lease.state()
	for ; state.id == 0; state = lease.state() {
		lease.freshen(time.Now())
		if err := k.awaitRenewal(ctx, state); err != nil {
			return err
		}
	}
	lease.freshen(time.Now())
	var puts []*pb.RequestOp
	for _, name := range k.claim.names {
		key := fmt.Appendf(nil, "%s/%x%s", name, state.id, suffix)
		k.keys, puts = append(k.keys, key), append(puts, putOp(&pb.PutRequest{Key: key, Value: k.claim.value(), Lease: state.id}))
	}
	queues := k.queues()
	// An unanswered join may be applied at any later time, even after the release.
	onUnanswered := func() { k.hasUnansweredJoin = true; lease.retire() }
	k.lastRead, err = c.txn(ctx, plan{onUnanswered: onUnanswered}, &pb.TxnRequest{Compare: createdAt(0, k.keys...),
		Success: append(puts, queues...), Failure: append(k.ownReads(), queues...)})
	switch {
	case err != nil && says(err, "requested lease not found"):
		lease.markGone()
		return errRejoin
	case err != nil:
		return err
	case k.lastRead.Succeeded:
		k.token = k.lastRead.revision()
	default: // An earlier attempt has put the keys.
		for at := range k.keys {
			for _, kv := range k.lastRead.keys(at) {
				k.token = kv.CreateRevision
			}
		}
		k.noteOwnReads()
	}
	if k.claim.isOneLock() {
		k.client.contenders.Store(k.token, k)
	}
	return k.noteQueues(k.lastRead)
}

func (k *contender) awaitRenewal(ctx context.Context, seen leaseState) error {
	c := k.client.connection
	select {
	case <-seen.replaced:
		return k.lease.state().refusal
	case <-k.lease.inUse.Done():
		return errRejoin
	case <-ctx.Done():
		return cancellation(ctx)
	case <-time.After(c.options.Timeout):
		return c.unreachable(c.options.Timeout)
	}
}

// awaitTurn waits until the queue may have changed. It returns true after a hand-over.
func (k *contender) awaitTurn(ctx context.Context, giveUpAt time.Time) bool {
	k.client.connection.addListeners(1)
	defer k.client.connection.addListeners(-1)
	ctx, changed := context.WithDeadline(ctx, giveUpAt)
	defer changed()
	var delay time.Duration
	if k.becomeHeir() {
		delay = watchLocalAfter
	}
	for watchIsDue := time.After(delay); ; {
		select {
		case <-watchIsDue:
			var awaited [][]byte
			for _, kv := range k.blockers {
				awaited = append(awaited, kv.Key)
			}
			defer k.lastRead.watch(changed, awaited...)()
			for _, key := range k.keys {
				defer k.lastRead.watch(changed, key)()
			}
		case release := <-k.handOver:
			if release.TxnResponse != nil {
				k.lastRead = release
				k.note(release.keys(1))
			}
			return release.TxnResponse != nil
		case <-k.lease.inUse.Done():
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (k *contender) becomeHeir() bool {
	found, _ := k.client.contenders.Load(k.blockers[0].CreateRevision)
	before, isOurs := found.(*contender)
	// A bridge can replace a key by another one with the same create revision.
	return isOurs && k.claim.isOneLock() && k.refusal == nil && bytes.Equal(before.keys[0], k.blockers[0].Key) && before.heir.Swap(k) != before
}

// follow watches a holder's keys until the context ends, and calls onChange after each read.
func (k *contender) follow(ctx context.Context, onChange func()) {
	for ctx.Err() == nil && !k.isRemoved.Load() {
		unchanged, changed := context.WithCancel(ctx)
		receive := func(reply *pb.WatchResponse, err error) {
			if err != nil {
				changed()
			}
			for _, event := range reply.GetEvents() {
				if ctx.Err() == nil { // Otherwise, this may be the holder's own release.
					k.note([]*pb.KeyValue{event.Kv})
					onChange()
				}
			}
		}
		for _, key := range k.keys {
			context.AfterFunc(unchanged, k.lastRead.session.watch(key, nil, k.lastRead.revision(), receive))
		}
		<-unchanged.Done()
		for sleep(ctx, pause) && k.look(ctx) != nil {
		}
		onChange()
	}
}

// leave deletes the keys, and returns whether they are gone. In an outage it goes on in the background.
func (k *contender) leave() bool {
	if k.lease == nil {
		return true
	}
	k.stopRenewing()
	k.client.contenders.CompareAndDelete(k.token, k)
	heir := k.heir.Swap(k) // A contender is its own heir once it is too late to become one.
	var forHeir answer
	mayRemain := k.token != 0 || k.hasUnansweredJoin
	if mayRemain {
		request := &pb.TxnRequest{}
		for _, key := range k.keys {
			request.Success = append(request.Success, deleteOp(key, true))
		}
		if heir != nil && k.isFirst {
			request.Success = append(request.Success, getOp(heir.keys[0]))
		}
		c, isRepeated := k.client.connection, false
		timeout := min(max(time.Until(k.lease.state().expiresAt()), leaveMin), leaveMax)
		release, err := c.txn(c.open, plan{timeout: timeout, onUnanswered: func() { isRepeated = true }}, request)
		mayRemain = err != nil
		if err == nil && !isRepeated { // A second attempt may find the first one's deletion.
			for at := range k.keys {
				k.note(release.Responses[at].GetResponseDeleteRange().GetPrevKvs())
			}
		}
		if err == nil && len(request.Success) > len(k.keys) {
			forHeir = release
		}
	}
	if heir != nil {
		select {
		case heir.handOver <- forHeir:
		default:
		}
	}
	if mayRemain || k.hasUnansweredJoin {
		k.lease.retire()
		for _, key := range k.keys {
			defer func() { go k.lease.sweep(key, k.hasUnansweredJoin) }()
		}
	}
	k.lease.free(len(k.claim.names))
	return !mayRemain
}

// look reads the keys, and runs the others at the same revision.
func (k *contender) look(ctx context.Context, others ...*pb.RequestOp) error {
	read, err := k.client.connection.run(ctx, append(k.ownReads(), others...)...)
	if err == nil && ctx.Err() != nil { // The read may have come after the holder's own release.
		err = cancellation(ctx)
	}
	if err == nil {
		k.lastRead = read
		k.noteOwnReads()
	}
	return err
}

func (k *contender) ownReads() (reads []*pb.RequestOp) {
	for _, key := range k.keys {
		reads = append(reads, getOp(key))
	}
	return reads
}

func (k *contender) noteOwnReads() {
	for at := range k.keys {
		k.note(k.lastRead.keys(at))
	}
}

// note takes one of the contender's keys from a read or an event. A deletion has no create revision.
func (k *contender) note(own []*pb.KeyValue) {
	if len(own) == 0 || own[0].CreateRevision != k.token {
		k.isRemoved.Store(true)
	} else if own[0].Version > 1 {
		k.isRewritten.Store(true)
	}
}

func (k *contender) queues() (reads []*pb.RequestOp) {
	for _, name := range k.claim.names {
		keys := prefixRange(name + "/")
		keys.SortTarget, keys.SortOrder = pb.RangeRequest_CREATE, pb.RangeRequest_DESCEND
		keys.Limit, keys.MaxCreateRevision = k.limit, k.token
		reads = append(reads, rangeOp(keys))
	}
	return reads
}

// noteQueues finds the blockers in an answer that ends with the queues.
func (k *contender) noteQueues(read answer) error {
	k.blockers, k.areBlockersKnown, k.refusal = nil, true, nil
	for at, response := range read.Responses[len(read.Responses)-len(k.claim.names):] {
		queue := response.GetResponseRange()
		name := k.claim.names[at]
		older := slices.DeleteFunc(queue.GetKvs(), func(kv *pb.KeyValue) bool { return k.token != 0 && kv.CreateRevision >= k.token })
		if data := slices.IndexFunc(older, isData); data >= 0 {
			k.refusal = blockedByData(name, older[data])
		}
		older = slices.DeleteFunc(older, func(kv *pb.KeyValue) bool { return !contends(name, kv) })
		if len(older) < k.claim.depth() && queue.GetMore() {
			k.limit, k.areBlockersKnown = min(k.limit*wider, math.MaxInt32), false
			return nil
		}
		older = older[:min(len(older), k.claim.depth())]
		if isBlocked, err := k.claim.isBlockedBy(older); isBlocked || err != nil {
			k.blockers = older
			return err
		}
	}
	return k.refusal
}
