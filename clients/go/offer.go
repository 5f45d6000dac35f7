package lockstep

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const noController = "this server cannot run jobs or groups; upgrade all members to this library's version, " +
	"and run `lockstep upgrade finalize`; etcd cannot run them"

// An offer is the hold by which an instance asks for work. docs/internals/controller.md has the protocol.
type offer struct {
	turn
	id string
}

// An order is the cluster's answer to an offer. Its revision is 0 while there is none.
type order struct {
	Refused      string
	Due          int64
	Attempt, Ask int
	Partitions   []int
	revision     int64
	// It ends when the order goes or changes.
	current context.Context
}

// limit returns a context that also ends when the order goes or changes.
func (o *order) limit(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	forget := context.AfterFunc(o.current, cancel)
	return ctx, func() { forget(); cancel() }
}

// An obeyFunc acts on an order. wanted ends when the order goes or changes, or the offer is stopping.
// If it returns nil before that, it is called again.
type obeyFunc func(wanted context.Context, held offer, given *order) error

func (r *recipe) folder() string { return r.claim.title() + "." + r.kind + "/" }

// serve offers this instance, and again after each loss. The order's key begins with orders.
func (r *recipe) serve(fields any, orders string, obey obeyFunc) error {
	value, _ := json.Marshal(fields)
	claim := r.claim
	claim.owner, claim.isOffer = string(value), true
	err := r.persist(r.running, func() error { return r.client.connection.checkOffer(r.running, r.folder(), value) })
	for err == nil {
		id := fmt.Sprintf("%016x", rand.Uint64()) // An order from before a loss is for another id.
		err = r.withLock(r.running, claim, r.folder()+"instances/"+id, func(t turn) error {
			following, stop := context.WithCancel(context.Background())
			defer stop()
			for newest := r.followOrder(following, r.folder()+orders+id); !t.isStopping(); {
				given := newest.Load()
				if given.Refused != "" {
					return fmt.Errorf("%w: %s", ErrRefused, given.Refused)
				}
				wanted, cancel := given.limit(t.unstopped)
				if err := obey(wanted, offer{t, id}, given); err != nil && wanted.Err() == nil && !t.isStopping() {
					r.fail(err)
				}
				cancel()
			}
			return nil
		})
	}
	return err
}

func (r *recipe) followOrder(ctx context.Context, key string) *atomic.Pointer[order] {
	var newest atomic.Pointer[order]
	current, replace := context.WithCancel(ctx)
	newest.Store(&order{current: current})
	go func() {
		for seen, err := range r.client.connection.follow(ctx, key, answer{}) {
			if kv := seen.keys[key]; err == nil && kv.GetModRevision() != newest.Load().revision {
				next, replaceLast := &order{revision: kv.GetModRevision()}, replace
				if kv != nil && json.Unmarshal(kv.Value, next) != nil {
					next.Refused = fmt.Sprintf("%q is no order", key)
				}
				next.current, replace = context.WithCancel(ctx)
				newest.Store(next)
				replaceLast()
			}
		}
	}()
	return &newest
}

// checkOffer returns why the cluster would not accept an offer.
func (c *connection) checkOffer(ctx context.Context, folder string, value []byte) error {
	p, err := c.awaitTurn(ctx, plan{})
	if err != nil {
		return err
	}
	defer func() { <-c.turns }()
	var verdict error
	request := &pb.TxnRequest{Success: []*pb.RequestOp{Put(folder, value).operation}}
	if _, err = c.call(ctx, p, func(ctx context.Context, s *session) error {
		err := s.conn.Invoke(ctx, "/lockstep.Client/CheckOffer", request, &pb.Empty{})
		mistake, isOurs := strings.CutPrefix(status.Convert(err).Message(), "lockstep: ")
		switch code := status.Code(err); {
		case code == codes.InvalidArgument && isOurs:
			verdict, err = invalid("%s", mistake), nil
		case code == codes.Unimplemented: // A server that lacks etcd's methods too is only a wrong endpoint.
			if err = probeMember(ctx, s); err == nil {
				verdict = fmt.Errorf("%w: %s", ErrRefused, noController)
			}
		}
		return err
	}); err != nil {
		return err
	}
	return verdict
}
