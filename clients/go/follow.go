package lockstep

import (
	"context"
	"iter"
	"maps"
	"sync"

	pb "lockstep.invalid/lockstep/internal/wire"
)

// A snapshot is the keys under a prefix at one revision.
type snapshot struct {
	keys     map[string]*pb.KeyValue
	revision int64
}

func snapshotOf(read answer) snapshot {
	s := snapshot{map[string]*pb.KeyValue{}, read.revision()}
	for _, kv := range read.keys(0) {
		s.keys[string(kv.Key)] = kv
	}
	return s
}

// follow yields the keys under a prefix after each change, until ctx ends. When a read or a watch
// fails, it yields the error, and reads again. It starts from read, unless that is empty.
func (c *connection) follow(ctx context.Context, prefix string, read answer) iter.Seq2[snapshot, error] {
	return func(yield func(snapshot, error) bool) {
		c.addListeners(1)
		defer c.addListeners(-1)
		for ; ; read = (answer{}) {
			var err error
			if read.session == nil {
				read, err = c.run(ctx, rangeOp(prefixRange(prefix)))
			}
			if err == nil {
				err = watchPrefix(ctx, prefix, read, yield)
			}
			if err == nil || ctx.Err() != nil || !yield(snapshot{}, err) || !sleep(ctx, pause) {
				return
			}
		}
	}
}

// watchPrefix returns nil if the loop wants no more. While the loop's body runs, the changes add up.
func watchPrefix(ctx context.Context, prefix string, read answer, yield func(snapshot, error) bool) error {
	watching, end := context.WithCancelCause(ctx)
	defer end(nil)
	var mu sync.Mutex
	all, newest, changed := prefixRange(prefix), snapshotOf(read), make(chan struct{}, 1)
	defer read.session.watch(all.Key, all.RangeEnd, read.revision(), func(reply *pb.WatchResponse, err error) {
		if err != nil {
			end(err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, event := range reply.Events {
			newest.keys[string(event.Kv.Key)], newest.revision = event.Kv, event.Kv.ModRevision
			if event.IsDelete {
				delete(newest.keys, string(event.Kv.Key))
			}
			poke(changed)
		}
	})()
	for watching.Err() == nil {
		mu.Lock()
		copied := snapshot{maps.Clone(newest.keys), newest.revision}
		mu.Unlock()
		if !yield(copied, nil) {
			return nil
		}
		select {
		case <-changed:
		case <-watching.Done():
		}
	}
	return context.Cause(watching)
}
