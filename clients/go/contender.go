package lockstep

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	// A shorter hold needs no watch: its release shows whether it has lasted.
	watchHoldAfter = 50 * time.Millisecond
	// For this long, a waiter expects its turn from the contender before it in the same client.
	watchLocalAfter = time.Second
	leaveMin        = time.Second
	leaveMax        = 5 * time.Second
	// A read's limit grows by this factor when the keys of nested locks have filled it.
	wider = 32
)

var (
	errRejoin  = errors.New("the waiter has lost its key or its lease")
	leaseInKey = regexp.MustCompile(`/([\da-f]{1,16})(?:-\d{1,9})?$`)
)

// A contender runs etcd's lock recipe. It puts a key under NAME/. The key with the lowest create
// revision holds, and that revision is its token. No key is used twice, so a late release is harmless.
type contender struct {
	client *Client
	claim  claim
	lease  *lease
	key    []byte
	token  int64
	// A watch continues from the last read, and so misses nothing.
	lastRead                   answer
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
	if k.claim.isTry() {
		read, err := k.client.connection.run(ctx, k.queue())
		if err != nil {
			return err
		}
		if older, _ := k.nearestOlder(read); older != nil {
			return ErrBusy
		}
	}
	if err := k.join(ctx); err != nil {
		return err
	}
	var dueAt time.Time
	older, isKnown := k.nearestOlder(k.lastRead)
	for !k.isRemoved.Load() && !k.isRewritten.Load() && !k.lease.isGone() {
		var err error
		switch state := k.lease.state(); {
		case older != nil && time.Until(giveUpAt) <= 0:
			return ErrBusy
		case time.Until(state.safeUntil()) <= 0:
			// A waiter keeps its position through an outage if its lease survives.
			k.lease.freshen(time.Now())
			err = k.awaitRenewal(ctx, state)
		case older != nil:
			if k.awaitTurn(ctx, older, giveUpAt) {
				older = nil
				continue
			}
		case isKnown:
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
		older, isKnown = nil, false
		if err := k.look(ctx, k.queue()); err == nil {
			older, isKnown = k.nearestOlder(k.lastRead)
		} else if !errors.Is(err, ErrUnreachable) || time.Until(giveUpAt) <= 0 {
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
	k.key = fmt.Appendf(nil, "%s/%x%s", k.claim.name, state.id, suffix)
	put := putOp(&pb.PutRequest{Key: k.key, Value: []byte(k.claim.owner), Lease: state.id})
	// An unanswered join may be applied at any later time, even after the release.
	onUnanswered := func() { k.hasUnansweredJoin = true; lease.retire() }
	k.lastRead, err = c.txn(ctx, plan{onUnanswered: onUnanswered}, &pb.TxnRequest{Compare: createdAt(k.key, 0),
		Success: []*pb.RequestOp{put, k.queue()}, Failure: []*pb.RequestOp{getOp(k.key), k.queue()}})
	switch {
	case err != nil && says(err, "requested lease not found"):
		lease.markGone()
		return errRejoin
	case err != nil:
		return err
	case k.lastRead.Succeeded:
		k.token = k.lastRead.revision()
	default: // An earlier attempt has put the key.
		k.token = k.lastRead.keys(0)[0].CreateRevision
		k.note(k.lastRead.keys(0))
	}
	k.client.contenders.Store(k.token, k)
	return nil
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
func (k *contender) awaitTurn(ctx context.Context, older *mvccpb.KeyValue, giveUpAt time.Time) bool {
	k.client.connection.addListeners(1)
	defer k.client.connection.addListeners(-1)
	ctx, changed := context.WithDeadline(ctx, giveUpAt)
	defer changed()
	var delay time.Duration
	if before, ok := k.client.contenders.Load(older.CreateRevision); ok && before.(*contender).heir.Swap(k) != before {
		delay = watchLocalAfter
	}
	for watchIsDue := time.After(delay); ; {
		select {
		case <-watchIsDue:
			defer k.lastRead.watch(older.Key, changed)()
			defer k.lastRead.watch(k.key, changed)()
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

// follow watches a holder's key until the context ends, and calls onChange after each read.
func (k *contender) follow(ctx context.Context, onChange func()) {
	for ctx.Err() == nil && !k.isRemoved.Load() {
		unchanged, changed := context.WithCancel(ctx)
		stop := k.lastRead.session.watch(k.key, nil, k.lastRead.revision(), func(reply *pb.WatchResponse, err error) {
			if err != nil {
				changed()
			}
			for _, event := range reply.GetEvents() {
				if ctx.Err() == nil { // Otherwise, this may be the holder's own release.
					k.note([]*mvccpb.KeyValue{event.Kv})
					onChange()
				}
			}
		})
		<-unchanged.Done()
		stop()
		for sleep(ctx, pause) && k.look(ctx) != nil {
		}
		onChange()
	}
}

// leave deletes the key, and returns whether it is gone. In an outage it goes on in the background.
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
		request := &pb.TxnRequest{Success: []*pb.RequestOp{deleteOp(k.key, true)}}
		if heir != nil && k.isFirst {
			request.Success = append(request.Success, getOp(heir.key))
		}
		c, isRepeated := k.client.connection, false
		timeout := min(max(time.Until(k.lease.state().expiresAt()), leaveMin), leaveMax)
		release, err := c.txn(c.open, plan{timeout: timeout, onUnanswered: func() { isRepeated = true }}, request)
		mayRemain = err != nil
		if err == nil && !isRepeated { // A second attempt may find the first one's deletion.
			k.note(release.Responses[0].GetResponseDeleteRange().GetPrevKvs())
		}
		if err == nil && len(request.Success) > 1 {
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
		defer func() { go k.lease.sweep(k.key, k.hasUnansweredJoin) }()
	}
	k.lease.free()
	return !mayRemain
}

// look reads the key, and runs the others at the same revision.
func (k *contender) look(ctx context.Context, others ...*pb.RequestOp) error {
	read, err := k.client.connection.run(ctx, append([]*pb.RequestOp{getOp(k.key)}, others...)...)
	if err == nil && ctx.Err() != nil { // The read may have come after the holder's own release.
		err = cancellation(ctx)
	}
	if err == nil {
		k.lastRead = read
		k.note(read.keys(0))
	}
	return err
}

// note takes the contender's key from a read or an event. A deletion has no create revision.
func (k *contender) note(own []*mvccpb.KeyValue) {
	if len(own) == 0 || own[0].CreateRevision != k.token {
		k.isRemoved.Store(true)
	} else if own[0].Version > 1 {
		k.isRewritten.Store(true)
	}
}

func (k *contender) queue() *pb.RequestOp {
	keys := prefixRange(k.claim.name + "/")
	keys.SortTarget, keys.SortOrder = pb.RangeRequest_CREATE, pb.RangeRequest_DESCEND
	keys.Limit, keys.MaxCreateRevision = k.limit, k.token
	return rangeOp(keys)
}

// nearestOlder returns the contender before this one. That is not known if other keys fill the read.
func (k *contender) nearestOlder(read answer) (older *mvccpb.KeyValue, isKnown bool) {
	queue := read.Responses[len(read.Responses)-1].GetResponseRange()
	for _, kv := range queue.GetKvs() {
		if (k.token == 0 || kv.CreateRevision < k.token) && !isNested(k.claim.name, kv) {
			return kv, true
		}
	}
	if queue.GetMore() {
		k.limit = min(k.limit*wider, math.MaxInt32)
	}
	return nil, !queue.GetMore()
}

// isNested is true for a contender of a lock such as NAME/7. Its key is further down, and is named
// after its lease. All other keys under NAME/ contend for NAME.
func isNested(name string, kv *mvccpb.KeyValue) bool {
	match := leaseInKey.FindSubmatch(kv.Key[len(name)+1:])
	if match == nil {
		return false
	}
	lease, _ := strconv.ParseUint(string(match[1]), 16, 64)
	return kv.Lease != 0 && lease == uint64(kv.Lease)
}
