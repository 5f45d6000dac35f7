package lockstep

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const (
	probeAfter = time.Second
	// `lockstep bootstrap` and a restore start above this. A cluster that started empty does not.
	raisedRevisionMin = 1 << 32
	wentBackwards     = "the cluster's revision has gone backwards, so its tokens repeat; " +
		"restore its data or correct the endpoints, then connect a new client"
)

// An answer is a transaction's reply, with the session in which a watch can continue from it.
type answer struct {
	*pb.TxnResponse
	session *session
}

func (a answer) revision() int64 { return a.GetHeader().GetRevision() }

func (a answer) keys(operation int) []*pb.KeyValue {
	return a.Responses[operation].GetResponseRange().GetKvs()
}

// watch calls changed when one of the keys may differ from this answer. It may call it more than once.
// Several keys take one watch, of the range from the first to the last.
func (a answer) watch(changed func(), keys ...[]byte) (cancel func()) {
	var end []byte
	if len(keys) > 1 {
		keys = slices.SortedFunc(slices.Values(keys), bytes.Compare)
		end = slices.Concat(keys[len(keys)-1], []byte{0})
	}
	return a.session.watch(keys[0], end, a.revision(), func(reply *pb.WatchResponse, err error) {
		if err != nil {
			time.AfterFunc(pause, changed) // The next watch may be refused too.
		}
		for _, event := range reply.GetEvents() {
			if _, isAwaited := slices.BinarySearchFunc(keys, event.Kv.Key, bytes.Compare); isAwaited {
				changed()
			}
		}
	})
}

func (c *connection) txn(ctx context.Context, p plan, request *pb.TxnRequest) (a answer, err error) {
	if p, err = c.awaitTurn(ctx, p); err != nil {
		return a, err
	}
	defer func() { <-c.turns }()
	a.session, err = c.call(ctx, p, func(ctx context.Context, s *session) (err error) {
		c.mu.Lock()
		least := c.revision
		c.mu.Unlock()
		if a.TxnResponse, err = s.txn(ctx, request, p.onceIf == nil); err != nil {
			return err
		}
		return c.checkRevision(a.revision(), least)
	})
	return a, err
}

// awaitTurn takes the time in the queue off the plan's timeout, but only since the last answer.
func (c *connection) awaitTurn(ctx context.Context, p plan) (plan, error) {
	select {
	case c.turns <- struct{}{}:
		return p, nil
	default:
	}
	if p.timeout == 0 {
		p.timeout = c.options.Timeout
	}
	since := time.Now()
	for hasTurn := false; ; {
		c.mu.Lock()
		left := p.timeout - min(time.Since(since), time.Since(c.answeredAt))
		c.mu.Unlock()
		if hasTurn {
			p.timeout = max(left, time.Millisecond)
			return p, nil
		} else if left <= 0 {
			return p, c.unreachable(p.timeout)
		}
		select {
		case c.turns <- struct{}{}:
			hasTurn = true
		case <-ctx.Done():
			return p, cancellation(ctx)
		case <-time.After(left):
		}
	}
}

func (c *connection) run(ctx context.Context, operations ...*pb.RequestOp) (answer, error) {
	return c.txn(ctx, plan{}, &pb.TxnRequest{Success: operations})
}

// checkRevision notices a cluster that has lost its data, and so issues tokens again.
func (c *connection) checkRevision(revision, least int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revision = max(c.revision, revision)
	if revision >= least {
		return nil
	}
	// Counting past this client's revision proves nothing: others may have seen more.
	c.revision = max(c.revision, raisedRevisionMin)
	return errors.New(wentBackwards)
}

// probe sends a linearizable request that any user may send.
func (c *connection) probe(ctx context.Context) error {
	_, err := c.call(ctx, plan{}, probeMember)
	return err
}

func probeMember(ctx context.Context, s *session) error {
	return s.conn.Invoke(ctx, "/etcdserverpb.Lease/LeaseTimeToLive", &pb.LeaseRequest{}, &pb.Empty{})
}

// probeWhileQuiet finds a silent member when no request would. To a waiter or a configuration, it
// looks like an idle watch. And callers whose contexts end sooner than an attempt never see a timeout.
// Holders need no probe, because they renew. If the client renews a lease, an early renewal is the probe.
func (c *connection) probeWhileQuiet(renewAny func() bool) {
	for sleep(c.open, probeAfter) {
		c.mu.Lock()
		isDue := (c.listeners > 0 || c.isSuspect) && time.Since(c.answeredAt) >= probeAfter
		c.isSuspect = c.isSuspect && !isDue
		c.mu.Unlock()
		if isDue && !renewAny() {
			_ = c.probe(c.open) // A failure ends the session's watches.
		}
	}
}

func (c *connection) addListeners(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners += count
}

func rangeOp(request *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{RequestRange: request}
}

func getOp(key []byte) *pb.RequestOp { return rangeOp(&pb.RangeRequest{Key: key}) }

func putOp(request *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{RequestPut: request}
}

func deleteOp(key []byte, returnsKey bool) *pb.RequestOp {
	return &pb.RequestOp{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key, PrevKv: returnsKey}}
}

// createdAt compares the keys' create revisions, which are 0 for a key that does not exist.
func createdAt(revision int64, keys ...[]byte) (all []*pb.Compare) {
	for _, key := range keys {
		all = append(all, &pb.Compare{Key: key, Target: pb.Compare_CREATE,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision}})
	}
	return all
}

// prefixRange relies on UTF-8, which has no byte 0xff, so the last byte cannot overflow.
func prefixRange(prefix string) *pb.RangeRequest {
	end := []byte(prefix)
	end[len(end)-1]++
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: end}
}
