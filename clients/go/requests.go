package lockstep

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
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

func (a answer) keys(operation int) []*mvccpb.KeyValue {
	return a.Responses[operation].GetResponseRange().GetKvs()
}

// watch calls changed when the key may differ from this answer. It may call it more than once.
func (a answer) watch(key []byte, changed func()) (cancel func()) {
	return a.session.watch(key, nil, a.revision(), func(reply *pb.WatchResponse, err error) {
		if err != nil {
			time.AfterFunc(pause, changed) // The next watch may be refused too.
		} else if len(reply.Events) > 0 {
			changed()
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
	_, err := c.call(ctx, plan{}, func(ctx context.Context, s *session) error {
		_, err := pb.NewLeaseClient(s.conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{})
		return err
	})
	return err
}

// probeWhileQuiet finds a silent member when no request would. To a waiter or a configuration, it
// looks like an idle watch. And callers whose contexts end sooner than an attempt never see a timeout.
// Holders need no probe, because they renew.
func (c *connection) probeWhileQuiet() {
	for sleep(c.open, probeAfter) {
		c.mu.Lock()
		isDue := (c.listeners > 0 || c.isSuspect) && time.Since(c.answeredAt) >= probeAfter
		c.isSuspect = c.isSuspect && !isDue
		c.mu.Unlock()
		if isDue {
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
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
}

func getOp(key []byte) *pb.RequestOp { return rangeOp(&pb.RangeRequest{Key: key}) }

func putOp(request *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
}

func deleteOp(key []byte, returnsKey bool) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &pb.DeleteRangeRequest{Key: key, PrevKv: returnsKey}}}
}

// createdAt compares a key's create revision, which is 0 if the key does not exist.
func createdAt(key []byte, revision int64) []*pb.Compare {
	return []*pb.Compare{{Key: key, Target: pb.Compare_CREATE,
		TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision}}}
}

// prefixRange relies on UTF-8, which has no byte 0xff, so the last byte cannot overflow.
func prefixRange(prefix string) *pb.RangeRequest {
	end := []byte(prefix)
	end[len(end)-1]++
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: end}
}
