package lockstep

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"sync"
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
// WatchConfig. Later calls run in the background, and an error or a panic there keeps the last value.
func WatchConfig[T any](ctx context.Context, client *Client, prefix string, parse func(map[string][]byte) (T, error)) (*Config[T], error) {
	var none T
	c, err := newConfig(client, prefix, none, parse)
	if err != nil {
		return nil, err
	}
	first, err := c.connection.run(ctx, rangeOp(prefixRange(prefix)))
	if err == nil {
		err = c.publish(c.valuesIn(snapshotOf(first)), first.revision())
	}
	if err != nil {
		c.close()
		return nil, err
	}
	c.isConnected = true
	go c.follow(first)
	return c, nil
}

// WatchConfigFrom is like [WatchConfig], but returns at once, even while the cluster is down. Until
// the keys have been read and parsed, the value is initial, and the revision is 0.
func WatchConfigFrom[T any](client *Client, prefix string, initial T, parse func(map[string][]byte) (T, error)) (*Config[T], error) {
	c, err := newConfig(client, prefix, initial, parse)
	if err == nil {
		go c.follow(answer{})
	}
	return c, err
}

func newConfig[T any](client *Client, prefix string, initial T, parse func(map[string][]byte) (T, error)) (*Config[T], error) {
	if err := cmp.Or(checkText("the prefix", prefix), context.Cause(client.open)); err != nil {
		return nil, err
	} else if parse == nil {
		return nil, invalid("parse is nil")
	}
	c := &Config[T]{connection: client.connection, prefix: prefix, parse: parse, value: initial, replaced: make(chan struct{})}
	c.open, c.close = context.WithCancel(client.open)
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
			value, replaced := c.current()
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

func (c *Config[T]) current() (value T, replaced <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value, c.replaced
}

func (c *Config[T]) follow(first answer) {
	for newest, err := range c.connection.follow(c.open, c.prefix, first) {
		if err == nil {
			c.update(c.valuesIn(newest), newest.revision)
		}
		c.mu.Lock()
		if c.isConnected, c.readErr = err == nil, err; err == errLeft {
			c.readErr = nil
		}
		c.mu.Unlock()
	}
}

func (c *Config[T]) update(keys map[string][]byte, revision int64) {
	if c.parsed != nil && maps.EqualFunc(keys, c.parsed, bytes.Equal) {
		return
	}
	if c.publish(keys, revision) != nil {
		c.connection.log(slog.LevelWarn, "config", "Keeping the last value, because parse has failed",
			"name", c.prefix, "revision", revision)
	}
}

func (c *Config[T]) publish(keys map[string][]byte, revision int64) error {
	c.parsed = keys
	value, err := c.parseCopy(keys)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parseErr = err; err == nil {
		close(c.replaced)
		c.value, c.revision, c.replaced = value, revision, make(chan struct{})
	}
	return err
}

// parseCopy recovers, because one bad value would otherwise end every process that follows it.
func (c *Config[T]) parseCopy(keys map[string][]byte) (value T, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("parse panicked: %v", cause)
		}
	}()
	copies := make(map[string][]byte, len(keys))
	for name, value := range keys {
		copies[name] = bytes.Clone(value)
	}
	return c.parse(copies)
}

func (c *Config[T]) valuesIn(s snapshot) map[string][]byte {
	values := make(map[string][]byte, len(s.keys))
	for key, kv := range s.keys {
		values[key[len(c.prefix):]] = kv.Value
	}
	return values
}
