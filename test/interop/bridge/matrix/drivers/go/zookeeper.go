package main

import (
	"os"
	"sync"

	"github.com/go-zookeeper/zk"
)

func init() {
	connection := sync.OnceValue(func() *zk.Conn {
		conn, _, err := zk.Connect([]string{os.Getenv("ZOOKEEPER")}, sessionTime)
		if digest := os.Getenv("ZOOKEEPER_DIGEST"); err == nil && digest != "" {
			err = conn.AddAuth("digest", []byte(digest))
		}
		return must(conn, err)
	})
	recipes["go-zookeeper"] = func(name string) (hold, error) {
		lock := zk.NewLock(connection(), "/"+name, zk.WorldACL(zk.PermAll))
		return hold{release: lock.Unlock}, lock.Lock()
	}
}
