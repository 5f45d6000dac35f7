package lockstep

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

// A hold only moves down this list.
type state int

const (
	held      state = iota
	finishing       // Stopping is closed.
	signalled       // The context is cancelled.
	expiring        // Renewals have stopped.
	lost            // Commits fail. The key is kept, because the work may still run.
	released
)

// A Hold is a lock, a permit or a term as leader. The client renews it until it ends.
// Its methods are safe for concurrent use.
type Hold struct {
	contender            *contender
	report               *report
	ctx                  context.Context
	signal               context.CancelCauseFunc
	stopping, wake, left chan struct{}

	mu    sync.Mutex
	state state
	// Why the holder was asked to stop, why the context was cancelled, and why the hold has ended.
	asked, alarm, ending Reason
	graceEnd             time.Time
	// It stays as it is once renewals have stopped, although other holds may renew the lease.
	lease leaseState
}

// Name returns the name of the lock, semaphore or election. Of several locks, it returns the first.
func (h *Hold) Name() string { return h.contender.claim.names[0] }

// Names returns all names that are held.
func (h *Hold) Names() []string { return slices.Clone(h.contender.claim.names) }

// Token returns the fencing token. Each later holder has a higher one.
func (h *Hold) Token() int64 { return h.contender.token }

// Context is cancelled when the work must stop now, at the latest a margin before the lock can
// expire. Its [context.Cause] is a [*LostError].
func (h *Hold) Context() context.Context { return h.ctx }

// Stopping is closed when the work should finish soon: the client is closing, a step-down was
// requested, or the hold's context is cancelled.
func (h *Hold) Stopping() <-chan struct{} { return h.stopping }

// Err returns a [*LostError] if the hold has ended. It reads the clock, and sends no request.
func (h *Hold) Err() error {
	h.update()
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lostError(h.ending)
}

// Release gives the lock up. Call it after a loss too, once the work has stopped. It returns a
// [*LostError] if the hold had not lasted. After 5 seconds without an answer it returns, and keeps
// trying in the background. It may be repeated.
func (h *Hold) Release() error {
	h.contender.client.holds.Delete(h)
	h.update()
	h.mu.Lock()
	h.move(released, ReasonReleased)
	h.mu.Unlock()
	<-h.left
	return h.lostError(h.loss())
}

// A Write is a part of a commit.
type Write struct {
	key       string
	operation *pb.RequestOp
}

// Put sets a key.
func Put(key string, value []byte) Write {
	return Write{key, putOp(&pb.PutRequest{Key: []byte(key), Value: value})}
}

// Delete deletes a key.
func Delete(key string) Write { return Write{key, deleteOp([]byte(key), false)} }

// Commit applies the writes atomically if the cluster still has this hold, and returns the
// revision. After [ErrLost] nothing was written. After [ErrUnknownOutcome] that is not known.
func (h *Hold) Commit(ctx context.Context, writes ...Write) (int64, error) {
	k := h.contender
	request := &pb.TxnRequest{Compare: createdAt(k.token, k.keys...)}
	for _, write := range writes {
		if err := checkText("a key", write.key); err != nil {
			return 0, err
		}
		for _, name := range k.claim.names {
			if prefix := name + "/"; strings.HasPrefix(write.key, prefix) {
				return 0, invalid("cannot write %q: every key under %q contends for the lock; keep data under another prefix",
					write.key, prefix)
			}
		}
		request.Success = append(request.Success, write.operation)
	}
	if len(writes) == 0 { // A member would answer an empty transaction from its own state.
		request.Success = append(request.Success, getOp(k.keys[0]))
	}
	if err := h.Err(); err != nil {
		return 0, err
	}
	reply, err := k.client.connection.txn(ctx, plan{onceIf: h.Err}, request)
	if err != nil {
		return 0, err
	}
	if !reply.Succeeded {
		if h.Err() == nil { // Otherwise, the holder's own release may have deleted the key.
			k.isRemoved.Store(true)
		}
		return 0, h.Err()
	}
	return reply.revision(), nil
}

func newHold(ctx context.Context, k *contender, r *report) *Hold {
	h := &Hold{contender: k, report: r, stopping: make(chan struct{}), wake: make(chan struct{}, 1), left: make(chan struct{})}
	h.ctx, h.signal = context.WithCancelCause(context.WithoutCancel(ctx))
	return h
}

// keep runs the hold's timers until the release, and then leaves the queue.
func (h *Hold) keep() {
	k := h.contender
	following, stopFollowing := context.WithCancel(context.Background())
	watch := time.AfterFunc(watchHoldAfter, func() { k.follow(following, func() { poke(h.wake) }) })
	closing, gone := k.client.open.Done(), k.lease.inUse.Done()
	for {
		state, dueAt := h.update()
		if state == released {
			break
		} else if state == lost {
			h.report.lost(h.loss())
		}
		select {
		case <-closing:
			closing = nil
		case <-gone:
			gone = nil
		case <-h.wake:
		case <-time.After(time.Until(dueAt)):
		}
	}
	watch.Stop()
	stopFollowing()
	isReleased := k.leave()
	h.report.ended(h.loss(), isReleased)
	close(h.left)
}

// update applies what has happened, and returns when the clock will next change the state.
// The program's goroutines also call it, because after a pause they may run before the timers do.
func (h *Hold) update() (state, time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	k, now := h.contender, time.Now()
	if h.state < expiring {
		h.lease = k.lease.state()
	}
	if k.isRemoved.Load() || k.lease.isGone() {
		h.move(lost, ReasonRemoved)
	}
	if k.isRewritten.Load() {
		h.askToStop(ReasonStepDown, now)
	}
	if k.client.open.Err() != nil {
		h.askToStop(ReasonClosed, now)
	}
	if h.asked != "" && !now.Before(h.graceEnd) {
		h.move(h.byKind(lost, expiring), h.asked)
	}
	if !now.Before(h.lease.safeUntil()) {
		if h.state == expiring {
			h.move(lost, h.asked)
		}
		h.move(lost, ReasonUnconfirmed)
	}
	if !now.Before(h.lease.expiresAt()) {
		h.move(released, ReasonUnconfirmed)
	}
	switch {
	case h.state >= lost:
		return h.state, h.lease.expiresAt()
	case h.asked != "" && h.state < expiring && h.graceEnd.Before(h.lease.safeUntil()):
		return h.state, h.graceEnd
	}
	return h.state, h.lease.safeUntil()
}

// stepDown asks the holder to finish. If the client is closing, that stays the reason.
func (h *Hold) stepDown() {
	h.update()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.askToStop(ReasonStepDown, time.Now())
}

func (h *Hold) askToStop(reason Reason, now time.Time) {
	if h.state == held {
		h.asked, h.graceEnd = reason, now.Add(h.contender.client.connection.options.Grace)
		h.move(h.byKind(finishing, signalled), reason)
	}
}

// told returns why the holder was asked to stop, and why its context was cancelled. It does not read the clock.
func (h *Hold) told() (asked, alarm Reason) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.asked, h.alarm
}

// byKind chooses a state. Work under a lock has an end of its own, but a leader works until it is told to stop.
func (h *Hold) byKind(forLock, forTerm state) state {
	if h.contender.claim.isTerm {
		return forTerm
	}
	return forLock
}

func (h *Hold) move(to state, reason Reason) {
	for ; h.state < to; h.state++ {
		switch h.state + 1 {
		case finishing:
			close(h.stopping)
		case signalled:
			h.alarm = reason
			h.signal(h.lostError(reason))
		case expiring:
			h.contender.stopRenewing()
		case lost:
			h.ending = reason
		}
		poke(h.wake)
	}
}

// loss returns why the hold has not lasted until its release. The release itself may find that out.
func (h *Hold) loss() Reason {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.ending != ReasonReleased:
		return h.ending
	case h.contender.isRemoved.Load():
		return ReasonRemoved
	}
	return ""
}

func (h *Hold) lostError(reason Reason) error {
	if reason == "" {
		return nil
	}
	return &LostError{h.Name(), h.Token(), reason}
}

// run calls the work, and releases the hold, also after a panic. The lock is renewed after ctx
// has ended, because work that is still stopping needs it.
func (h *Hold) run(ctx context.Context, work Work) (failure, loss error) {
	defer func() { loss = h.Release() }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(h.ctx, func() { cancel(context.Cause(h.ctx)) })()
	if h.Err() == nil && h.ctx.Err() == nil {
		failure = work(ctx, h)
	}
	return failure, nil
}
