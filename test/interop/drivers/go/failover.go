//go:build long

// Sentinel and Cluster clients with default settings. ../../failover/libraries.ts describes the calls.
package main

import (
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

func init() {
	recipes["failover go-redis"] = goRedisFailover
	recipes["failover rueidis"] = rueidisFailover
}

func goRedisFailover(args []string) (calls, error) {
	way, addresses := args[0], strings.Split(args[1], ",")
	var client redis.UniversalClient
	if way == "cluster" {
		client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	} else {
		client = redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: addresses, ReplicaOnly: way == "replica",
		})
	}
	return calls{
		"lock":  func(keys []string) error { return client.SetNX(ctx, keys[0], "owner", time.Minute).Err() },
		"read":  func(keys []string) error { return client.Exists(ctx, keys[0]).Err() },
		"close": plain(client.Close),
	}, nil
}

func rueidisFailover(args []string) (calls, error) {
	way, options := args[0], rueidis.ClientOption{InitAddress: strings.Split(args[1], ",")}
	if way != "cluster" {
		options.Sentinel.MasterSet = "mymaster"
	}
	if way == "replica" {
		options.SendToReplicas = func(command rueidis.Completed) bool { return command.IsReadOnly() }
	}
	client, err := rueidis.NewClient(options)
	return calls{
		"lock": func(keys []string) error {
			return client.Do(ctx, client.B().Set().Key(keys[0]).Value("owner").Nx().Px(time.Minute).Build()).Error()
		},
		"read": func(keys []string) error {
			return client.Do(ctx, client.B().Exists().Key(keys[0]).Build()).Error()
		},
		"close": plain(func() error {
			if err == nil {
				client.Close()
			}
			return err
		}),
	}, err
}
