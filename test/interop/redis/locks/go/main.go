// Lock libraries of Go as clients of the tests: `locks LIBRARY HOST:PORT` reads `acquire NAME MS`,
// `extend NAME MS` and `release NAME` and answers `yes` or `no`.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

var ctx = context.Background()

type locks interface {
	acquire(name string, ttl time.Duration) (bool, error)
	extend(name string, ttl time.Duration) (bool, error)
	release(name string) (bool, error)
}

// The recipe of Redis' documentation: SET NX PX, and scripts that look at the owner first.
type viaClient struct {
	client *redis.Client
	owner  string
}

const ifOwner = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return "

func (l viaClient) acquire(name string, ttl time.Duration) (bool, error) {
	return l.client.SetNX(ctx, name, l.owner, ttl).Result()
}

func (l viaClient) extend(name string, ttl time.Duration) (bool, error) {
	return l.run("redis.call('pexpire', KEYS[1], ARGV[2])", name, ttl.Milliseconds())
}

func (l viaClient) release(name string) (bool, error) {
	return l.run("redis.call('del', KEYS[1])", name, 0)
}

func (l viaClient) run(call string, name string, ms int64) (bool, error) {
	done, err := redis.NewScript(ifOwner+call).Run(ctx, l.client, []string{name}, l.owner, ms).Int()
	return done == 1, err
}

type viaRedsync struct {
	sync *redsync.Redsync
	held map[string]*redsync.Mutex
}

func (l viaRedsync) acquire(name string, ttl time.Duration) (bool, error) {
	// The lifetime is the mutex's own, so that extending it takes another of the same value.
	mutex := l.sync.NewMutex(name, redsync.WithExpiry(ttl), redsync.WithTries(1))
	err := mutex.Lock()
	var taken *redsync.ErrTaken
	if errors.As(err, &taken) || errors.Is(err, redsync.ErrFailed) {
		return false, nil
	}
	l.held[name] = mutex
	return err == nil, err
}

func (l viaRedsync) extend(name string, ttl time.Duration) (bool, error) {
	mutex := l.sync.NewMutex(name, redsync.WithExpiry(ttl), redsync.WithValue(l.held[name].Value()))
	extended, err := mutex.Extend()
	var taken *redsync.ErrTaken
	if errors.As(err, &taken) || errors.Is(err, redsync.ErrExtendFailed) {
		return false, nil
	}
	return extended, err
}

func (l viaRedsync) release(name string) (bool, error) {
	released, err := l.held[name].Unlock()
	var taken *redsync.ErrTaken
	if errors.As(err, &taken) || errors.Is(err, redsync.ErrLockAlreadyExpired) {
		return false, nil
	}
	return released, err
}

type viaRedislock struct {
	client *redislock.Client
	held   map[string]*redislock.Lock
}

func (l viaRedislock) acquire(name string, ttl time.Duration) (bool, error) {
	lock, err := l.client.Obtain(ctx, name, ttl, nil)
	if errors.Is(err, redislock.ErrNotObtained) {
		return false, nil
	}
	l.held[name] = lock
	return err == nil, err
}

func (l viaRedislock) extend(name string, ttl time.Duration) (bool, error) {
	err := l.held[name].Refresh(ctx, ttl, nil)
	if errors.Is(err, redislock.ErrNotObtained) {
		return false, nil
	}
	return err == nil, err
}

func (l viaRedislock) release(name string) (bool, error) {
	err := l.held[name].Release(ctx)
	if errors.Is(err, redislock.ErrLockNotHeld) {
		return false, nil
	}
	return err == nil, err
}

type held struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// Extends by itself until it is released or its process ends.
type viaRueidis struct {
	option rueidis.ClientOption
	held   map[string]held
}

func (l viaRueidis) acquire(name string, ttl time.Duration) (bool, error) {
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: l.option, KeyMajority: 1, KeyValidity: ttl, NoLoopTracking: true,
		// The most an attempt may take; 20 ms by default, which is short on a busy machine.
		TryNextAfter: 5 * time.Second,
	})
	if err != nil {
		return false, err
	}
	lockCtx, cancel, err := locker.TryWithContext(ctx, name)
	if errors.Is(err, rueidislock.ErrNotLocked) {
		return false, nil
	}
	l.held[name] = held{lockCtx, cancel}
	return err == nil, err
}

func (l viaRueidis) extend(name string, _ time.Duration) (bool, error) {
	return l.held[name].ctx != nil && l.held[name].ctx.Err() == nil, nil
}

func (l viaRueidis) release(name string) (bool, error) {
	alive, _ := l.extend(name, 0)
	if alive {
		l.held[name].cancel()
	}
	return alive, nil
}

func open(library string, address string) locks {
	if library == "rueidislock" {
		return viaRueidis{rueidis.ClientOption{InitAddress: []string{address}}, map[string]held{}}
	}
	options := &redis.Options{Addr: address}
	if os.Getenv("NO_READ_TIMEOUT") != "" {
		options.ReadTimeout = -1
	}
	client := redis.NewClient(options)
	if library == "go-redis" {
		return viaClient{client, fmt.Sprint("go-redis:", os.Getpid())}
	}
	if library == "redsync" {
		return viaRedsync{redsync.New(goredis.NewPool(client)), map[string]*redsync.Mutex{}}
	}
	return viaRedislock{redislock.New(client), map[string]*redislock.Lock{}}
}

func main() {
	client := open(os.Args[1], os.Args[2])
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		var done bool
		var err error
		if words[0] == "release" {
			done, err = client.release(words[1])
		} else {
			ms, _ := strconv.Atoi(words[2])
			ttl := time.Duration(ms) * time.Millisecond
			if words[0] == "acquire" {
				done, err = client.acquire(words[1], ttl)
			} else {
				done, err = client.extend(words[1], ttl)
			}
		}
		switch {
		case err != nil:
			fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", " "))
		case done:
			fmt.Println("yes")
		default:
			fmt.Println("no")
		}
	}
}
