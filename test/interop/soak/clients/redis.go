package main

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

const redisBatch = 116

var ttlMs = patience.Milliseconds()

// Without retries, so that each disconnect is seen. A timeout of -1 is none.
func redisClient(member int, timeout time.Duration) *redis.Client {
	return redis.NewClient(&redis.Options{
		Dialer: anyOf(settings.Redis, member), Protocol: 2, DisableIdentity: true,
		MaxRetries: -1, ReadTimeout: timeout,
	})
}

var redisProtocol = protocol{
	name: "redis", workers: 1, batch: redisBatch,
	locker: func(member int) func(string) error {
		client := redisClient(member, patience)
		return func(name string) error {
			take, release := client.Pipeline(), client.Pipeline()
			for i := range redisBatch {
				if key := fmt.Sprint(name, "-", i); i%2 == 0 {
					take.Do(ctx, "LOCK", "ACQUIRE", key, name, "PX", ttlMs)
					release.Do(ctx, "LOCK", "RELEASE", key, name)
				} else {
					take.Do(ctx, "SET", key, name, "NX", "PX", ttlMs)
					release.Do(ctx, "DELIFEQ", key, name)
				}
			}
			_, err := take.Exec(ctx)
			if err == nil {
				_, err = release.Exec(ctx)
			}
			return err
		}
	},
	visit: func(member int) error {
		client := redisClient(member, patience)
		defer client.Close()
		return client.Exists(ctx, "config").Err()
	},
	quiet: func(q quiet) func() {
		holder, ending := redisClient(0, patience), make(chan struct{})
		token := must(holder.Do(ctx, "LOCK", "ACQUIRE", "leader", "holder", "PX", ttlMs).Int64())
		go func() {
			for {
				select {
				case <-ending:
					return
				case <-time.After(patience / 6):
				}
				held, err := holder.Do(ctx, "LOCK", "EXTEND", "leader", "holder", "PX", ttlMs, "TOKEN", token).Bool()
				if !failed("redis holder", err) && !held {
					say("noticed", "the Redis holder has lost its lock")
				}
			}
		}()
		go func() {
			for standby := redisClient(1, -1); ; {
				err := standby.Do(ctx, "LOCK", "ACQUIRE", "leader", "standby", "PX", ttlMs, "BLOCK", 0).Err()
				if err == redis.Nil || !failed("redis standby", err) {
					q.standby <- err
					return
				}
			}
		}()
		go func() {
			for channel := redisClient(2, -1).Subscribe(ctx, "config"); ; {
				if _, err := channel.ReceiveMessage(ctx); !failed("redis watcher", err) {
					q.watcher <- nil
				}
			}
		}()
		return func() {
			ending <- struct{}{}
			check(holder.Publish(ctx, "config", "end").Err())
			check(holder.Do(ctx, "LOCK", "RELEASE", "leader", "holder").Err())
		}
	},
}
