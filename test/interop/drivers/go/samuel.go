//go:build long

// This file and driver.go also build alone, against Debian's samuel/go-zookeeper.
package main

import (
	"os"
	"sync"

	"github.com/samuel/go-zookeeper/zk"
)

func init() {
	connection := sync.OnceValue(func() *zk.Conn {
		conn, _, err := zk.Connect([]string{os.Getenv("ZOOKEEPER")}, sessionTime)
		if digest := os.Getenv("ZOOKEEPER_DIGEST"); err == nil && digest != "" {
			err = conn.AddAuth("digest", []byte(digest))
		}
		return must(conn, err)
	})
	recipes["matrix samuel"] = func(args []string) (calls, error) {
		lock := zk.NewLock(connection(), "/"+args[0], zk.WorldACL(zk.PermAll))
		return held(lock.Unlock), lock.Lock()
	}
}
