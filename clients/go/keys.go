package lockstep

import (
	"context"
	"fmt"

	pb "lockstep.invalid/lockstep/internal/wire"
)

// An Entry is a key with its value, and the revision of its last write.
type Entry struct {
	Key      string
	Value    []byte
	Revision int64
}

// A Condition must be true for a write to be applied. Otherwise, the write returns [ErrConflict].
type Condition struct{ revision int64 }

// IfRevision requires that the key was last written at this revision. With 0, the key must not exist.
func IfRevision(revision int64) Condition { return Condition{revision} }

// Get returns a key's value from a linearizable read, and whether the key exists.
func (c *Client) Get(ctx context.Context, key string) (value []byte, exists bool, err error) {
	entry, err := c.Entry(ctx, key)
	if entry == nil {
		return nil, false, err
	}
	return entry.Value, true, nil
}

// Entry returns a key from a linearizable read, or nil if it does not exist.
func (c *Client) Entry(ctx context.Context, key string) (*Entry, error) {
	if err := checkText("the key", key); err != nil {
		return nil, err
	}
	entries, err := c.read(ctx, &pb.RangeRequest{Key: []byte(key)})
	if len(entries) == 0 {
		return nil, err
	}
	return &entries[0], nil
}

// List returns the keys that begin with a prefix, in the order of their bytes, from one linearizable read.
func (c *Client) List(ctx context.Context, prefix string) ([]Entry, error) {
	if err := checkText("the prefix", prefix); err != nil {
		return nil, err
	}
	return c.read(ctx, prefixRange(prefix))
}

// Put sets a key, and returns its new revision. After [ErrUnknownOutcome], it may still be applied.
func (c *Client) Put(ctx context.Context, key string, value []byte, conditions ...Condition) (int64, error) {
	reply, err := c.write(ctx, Put(key, value), conditions)
	if err != nil {
		return 0, err
	}
	return reply.revision(), nil
}

// Delete deletes a key, and returns whether it existed. After [ErrUnknownOutcome], it may still be applied.
func (c *Client) Delete(ctx context.Context, key string, conditions ...Condition) (bool, error) {
	reply, err := c.write(ctx, Delete(key), conditions)
	if err != nil {
		return false, err
	}
	return reply.Responses[0].GetResponseDeleteRange().GetDeleted() > 0, nil
}

func (c *Client) read(ctx context.Context, keys *pb.RangeRequest) ([]Entry, error) {
	read, err := c.connection.run(ctx, rangeOp(keys))
	if err != nil {
		return nil, err
	}
	entries := make([]Entry, len(read.keys(0)))
	for at, kv := range read.keys(0) {
		entries[at] = Entry{string(kv.Key), kv.Value, kv.ModRevision}
	}
	return entries, nil
}

func (c *Client) write(ctx context.Context, write Write, conditions []Condition) (answer, error) {
	if err := checkText("the key", write.key); err != nil {
		return answer{}, err
	}
	request := &pb.TxnRequest{Success: []*pb.RequestOp{write.operation}}
	for _, condition := range conditions {
		if condition.revision < 0 {
			return answer{}, invalid("the revision must not be negative, but is %d", condition.revision)
		}
		request.Compare = append(request.Compare, &pb.Compare{Key: []byte(write.key), Target: pb.Compare_MOD,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: condition.revision}})
	}
	reply, err := c.connection.txn(ctx, plan{onceIf: func() error { return nil }}, request)
	if err == nil && !reply.Succeeded {
		err = fmt.Errorf("%w: read %q again, and repeat the write with its revision", ErrConflict, write.key)
	}
	return reply, err
}
