package lockstep

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

// A Leader is the holder of an election. An election is a lock whose owner is the leader's value.
type Leader struct {
	Value string
	Token int64
}

// Lead calls work in each term as leader. The work must return when its context is cancelled, and
// Lead then campaigns again. While the cluster is unreachable or full, it logs why and keeps trying.
//
// Lead returns what work returns by itself, nil when the client closes, or the error of ctx.
func (c *Client) Lead(ctx context.Context, name string, work Work, options ...LockOption) error {
	claim, err := newClaim(options, name)
	claim.isTerm = true
	switch {
	case err != nil:
		return err
	case work == nil:
		return invalid("work is nil")
	case claim.hasWait:
		return invalid("Lead takes no WithWait; cancel its context instead")
	case c.open.Err() != nil:
		return ErrClosed
	}
	for logged := ""; ; {
		term, hold, err := c.acquire(ctx, claim, false)
		switch {
		case errors.Is(err, ErrClosed):
			return nil
		case errors.Is(err, ErrUnreachable) || errors.As(err, &quotaError{}):
			if err.Error() != logged {
				logged = err.Error()
				c.connection.log(slog.LevelError, "wait", "Cannot campaign, and will keep trying",
					"name", name, "kind", "election", "outcome", "failed", "reason", logged)
			}
			if errors.Is(err, ErrRefused) {
				sleep(ctx, time.Second)
			}
			continue
		case err != nil:
			return err
		}
		logged = ""
		failure, loss := hold.run(term, work)
		if ctx.Err() != nil {
			return cancellation(ctx)
		}
		// After the signal, any error is the work's way to stop. And a fenced resource can notice
		// a loss before this client does.
		if hold.alarm == ReasonReleased && (failure == nil || loss == nil) {
			return failure
		}
	}
}

// Leader returns the current leader of an election, or nil.
func (c *Client) Leader(ctx context.Context, name string) (*Leader, error) {
	kv, err := c.oldestContender(ctx, name)
	return leaderOf(kv), err
}

// Leaders yields the current leader of an election, or nil, and then each change. A slow loop skips
// to the newest. It waits out an outage, and ends with ctx, when the client closes, or after an error.
func (c *Client) Leaders(ctx context.Context, name string) iter.Seq2[*Leader, error] {
	return func(yield func(*Leader, error) bool) {
		if err := cmp.Or(checkText("the name", name), context.Cause(c.open)); err != nil {
			yield(nil, err)
			return
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.open, cancel)()
		last := Leader{Token: -1}
		for queue, err := range c.connection.follow(ctx, name+"/", answer{}) {
			if errors.Is(err, ErrRefused) {
				yield(nil, err)
				return
			} else if err != nil {
				continue
			}
			var oldest *pb.KeyValue
			for _, kv := range queue.keys {
				if (oldest == nil || kv.CreateRevision < oldest.CreateRevision) && contends(name, kv) {
					oldest = kv
				}
			}
			if now := (Leader{string(oldest.GetValue()), oldest.GetCreateRevision()}); now != last {
				if last = now; !yield(leaderOf(oldest), nil) {
					return
				}
			}
		}
	}
}

// RequestStepDown asks the current leader to stop its work and release. It returns that leader, or nil.
func (c *Client) RequestStepDown(ctx context.Context, name string) (*Leader, error) {
	kv, err := c.oldestContender(ctx, name)
	if kv == nil {
		return nil, err
	}
	// Writing the key unchanged frees nothing. Its holder sees a version that it did not write.
	rewrite := putOp(&pb.PutRequest{Key: kv.Key, IgnoreValue: true, IgnoreLease: true})
	request := &pb.TxnRequest{Compare: createdAt(kv.CreateRevision, kv.Key), Success: []*pb.RequestOp{rewrite}}
	if _, err := c.connection.txn(ctx, plan{}, request); err != nil {
		return nil, err
	}
	return leaderOf(kv), nil
}

func (c *Client) oldestContender(ctx context.Context, name string) (*pb.KeyValue, error) {
	if err := checkText("the name", name); err != nil {
		return nil, err
	}
	for limit := int64(1); ; limit *= wider {
		keys := prefixRange(name + "/")
		keys.SortTarget, keys.SortOrder, keys.Limit = pb.RangeRequest_CREATE, pb.RangeRequest_ASCEND, limit
		read, err := c.connection.run(ctx, rangeOp(keys))
		if err != nil {
			return nil, err
		}
		for _, kv := range read.keys(0) {
			if contends(name, kv) {
				return kv, nil
			}
		}
		if !read.Responses[0].GetResponseRange().GetMore() {
			return nil, nil
		}
	}
}

func leaderOf(kv *pb.KeyValue) *Leader {
	if kv == nil {
		return nil
	}
	return &Leader{string(kv.Value), kv.CreateRevision}
}
