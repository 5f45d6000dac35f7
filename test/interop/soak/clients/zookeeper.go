package main

import (
	"io"
	"log"
	"net"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

var anyone = zk.WorldACL(zk.PermAll)

func zookeeperClient(addresses []string, timeout time.Duration, onEvent zk.EventCallback) *zk.Conn {
	conn, _, err := zk.Connect(addresses, timeout,
		zk.WithLogger(log.New(io.Discard, "", 0)), zk.WithEventCallback(onEvent), zk.WithMaxBufferSize(4096),
		zk.WithMaxConnBufferSize(4096),
		zk.WithDialer(func(_, address string, limit time.Duration) (net.Conn, error) {
			// The library allows a second. That is what makes a crowd hard.
			if settings.Crowd == 0 {
				limit = patience
			}
			return dial(address, limit)
		}))
	return must(conn, err)
}

func zookeeperSession(timeout time.Duration) *zk.Conn {
	return zookeeperClient(settings.Zookeeper, timeout, func(event zk.Event) {
		if event.Type == zk.EventSession && event.State == zk.StateExpired {
			say("noticed", "a ZooKeeper session has expired")
		} else if event.Type == zk.EventSession && event.State == zk.StateDisconnected {
			say("error", "zookeeper: disconnected from ", event.Server)
		}
	})
}

func readRoot(conn *zk.Conn) error {
	_, _, err := conn.Exists("/")
	return err
}

// The last read makes each client reconnect, and so learn whether its session has expired.
func crowd() {
	clients := make([]*zk.Conn, settings.Crowd)
	readAll := func() {
		const lanes = 48
		var all sync.WaitGroup
		for lane := range lanes {
			all.Go(func() {
				for i := lane; i < len(clients); i += lanes {
					if clients[i] == nil {
						clients[i] = zookeeperSession(10 * time.Second)
					}
					for failed("zookeeper read", readRoot(clients[i])) {
					}
				}
			})
		}
		all.Wait()
	}
	readAll()
	runUntilEndOfInput()
	readAll()
}

var zookeeperProtocol = protocol{
	name: "zookeeper", workers: 16, batch: 1,
	locker: func(int) func(string) error {
		conn := zookeeperSession(patience)
		// As with Curator, the lock's parent is a container, which the server must delete.
		return func(name string) error {
			if _, err := conn.CreateContainer("/"+name, nil, zk.FlagContainer, anyone); err != nil {
				return err
			}
			lock := zk.NewLock(conn, "/"+name, anyone)
			if err := lock.Lock(); err != nil {
				return err
			}
			return lock.Unlock()
		}
	},
	visit: func(member int) error {
		conn := zookeeperClient(settings.Zookeeper[member:member+1], patience, nil)
		defer conn.Close()
		return readRoot(conn)
	},
	quiet: func(q quiet) func() {
		conn := zookeeperSession(patience)
		must(conn.Create("/orders", nil, 0, anyone))
		must(conn.Create("/config", nil, 0, anyone))
		holder := zk.NewLock(conn, "/leader", anyone)
		check(holder.Lock())
		go func() { q.standby <- zk.NewLock(zookeeperSession(patience), "/leader", anyone).Lock() }()
		_, _, events, err := zookeeperSession(patience).GetW("/config")
		check(err)
		go func() { q.watcher <- (<-events).Err }()
		return func() {
			must(conn.Set("/config", []byte("end"), -1))
			check(holder.Unlock())
		}
	},
}
