package lockstep

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A Config is the keys under a prefix as one value that stays current. It never shows half of a
// transaction. Its methods are safe for concurrent use.
type Config[T any] struct {
	connection *connection
	prefix     string
	parse      func(map[string][]byte) (T, error)
	open       context.Context
	close      context.CancelFunc
	// What parse was last given.
	parsed map[string][]byte

	mu                sync.Mutex
	value             T
	revision          int64
	replaced          chan struct{}
	isConnected       bool
	readErr, parseErr error
}

// WatchConfig reads the keys under a prefix, and follows them until the configuration or the client
// is closed. The context limits only the first read.
//
// parse makes the value from the keys, whose names lack the prefix. If its first call fails, so does
// WatchConfig. Later calls run in the background, and an error there keeps the last value.
func WatchConfig[T any](ctx context.Context, client *Client, prefix string, parse func(map[string][]byte) (T, error)) (*Config[T], error) {
	switch err := checkText("the prefix", prefix); {
	case err != nil:
		return nil, err
	case parse == nil:
		return nil, invalid("parse is nil")
	case client.open.Err() != nil:
		return nil, ErrClosed
	}
	c := &Config[T]{connection: client.connection, prefix: prefix, parse: parse, isConnected: true,
		replaced: make(chan struct{})}
	first, err := c.connection.run(ctx, rangeOp(prefixRange(prefix)))
	if err == nil {
		err = c.publish(c.keysIn(first), first.revision())
	}
	if err != nil {
		return nil, err
	}
	c.open, c.close = context.WithCancel(client.open)
	go c.follow(first)
	return c, nil
}

// Value returns the last value that parsed. It comes from memory, also during an outage.
func (c *Config[T]) Value() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

// Revision returns the revision at which the value was read.
func (c *Config[T]) Revision() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.revision
}

// Connected is false while changes cannot arrive, so that the value may be outdated.
func (c *Config[T]) Connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isConnected && c.open.Err() == nil
}

// Err returns why the keys cannot be read, or what parse returned for the newest keys.
func (c *Config[T]) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readErr != nil {
		return c.readErr
	}
	return c.parseErr
}

// Values yields the current value and then each new one, until ctx ends or the configuration is
// closed. A slow loop skips to the newest value.
func (c *Config[T]) Values(ctx context.Context) iter.Seq[T] {
	return func(yield func(T) bool) {
		for cmp.Or(ctx.Err(), c.open.Err()) == nil {
			c.mu.Lock()
			value, replaced := c.value, c.replaced
			c.mu.Unlock()
			if !yield(value) {
				return
			}
			select {
			case <-replaced:
			case <-ctx.Done():
			case <-c.open.Done():
			}
		}
	}
}

// Close stops following the keys.
func (c *Config[T]) Close() error {
	c.close()
	return nil
}

func (c *Config[T]) follow(read answer) {
	c.connection.addListeners(1)
	defer c.connection.addListeners(-1)
	for err := error(nil); ; {
		if err == nil {
			err = c.watch(read)
		}
		if errors.Is(err, errLeft) || c.open.Err() != nil {
			err = nil
		}
		c.mu.Lock()
		c.isConnected, c.readErr = false, err
		c.mu.Unlock()
		if !sleep(c.open, pause) {
			return
		}
		read, err = c.connection.run(c.open, rangeOp(prefixRange(c.prefix)))
	}
}

// watch publishes a read and the changes after it. While parse runs, the changes add up.
func (c *Config[T]) watch(read answer) error {
	watching, end := context.WithCancelCause(c.open)
	defer end(nil)
	keys, revision, changed := c.keysIn(read), read.revision(), make(chan struct{}, 1)
	all := prefixRange(c.prefix)
	defer read.session.watch(all.Key, all.RangeEnd, revision, func(reply *pb.WatchResponse, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err != nil {
			end(err)
		}
		if watching.Err() != nil {
			return
		}
		c.isConnected, c.readErr = true, nil
		for _, event := range reply.Events {
			name := string(event.Kv.Key[len(c.prefix):])
			keys[name], revision = event.Kv.Value, event.Kv.ModRevision
			if event.Type == mvccpb.Event_DELETE {
				delete(keys, name)
			}
		}
		poke(changed)
	})()
	for watching.Err() == nil {
		c.mu.Lock()
		newest, at := maps.Clone(keys), revision
		c.mu.Unlock()
		if !maps.EqualFunc(newest, c.parsed, bytes.Equal) && c.publish(newest, at) != nil {
			c.connection.log(slog.LevelWarn, "config", "Keeping the last value, because parse has failed",
				"name", c.prefix, "revision", at)
		}
		select {
		case <-changed:
		case <-watching.Done():
		}
	}
	return context.Cause(watching)
}

func (c *Config[T]) publish(keys map[string][]byte, revision int64) error {
	c.parsed = keys
	copies := make(map[string][]byte, len(keys))
	for name, value := range keys {
		copies[name] = bytes.Clone(value)
	}
	value, err := c.parse(copies)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parseErr = err; err == nil {
		close(c.replaced)
		c.value, c.revision, c.replaced = value, revision, make(chan struct{})
	}
	return err
}

func (c *Config[T]) keysIn(read answer) map[string][]byte {
	keys := map[string][]byte{}
	for _, kv := range read.keys(0) {
		keys[string(kv.Key[len(c.prefix):])] = kv.Value
	}
	return keys
}
