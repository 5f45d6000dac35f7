package main

import (
	"time"

	"github.com/go-zookeeper/zk"

	"shop/stock"
)

const path = "/locks/stock"

func lock() (*zk.Conn, error) {
	members := []string{"127.0.0.1:2181", "127.0.0.1:22181", "127.0.0.1:32181"}
	conn, _, err := zk.Connect(members, 10*time.Second)
	stock.Check(err)
	if err = zk.NewLock(conn, path, zk.WorldACL(zk.PermAll)).Lock(); err != nil {
		conn.Close() // The next attempt would wait for a node that this one has left.
	}
	return conn, err
}

func main() {
	conn := stock.Retry(lock)
	token := func() (int64, error) {
		names, _, err := conn.Children(path)
		for _, name := range names {
			found, node, err := conn.Exists(path + "/" + name)
			if err != nil {
				return 0, err
			} else if found && node.EphemeralOwner == conn.SessionID() {
				return node.Czxid, nil
			}
		}
		return 0, err
	}
	err := stock.Sell(stock.Retry(token), func() (bool, error) {
		held, err := token()
		return held != 0, err
	})
	conn.Close() // Ending the session releases the lock.
	stock.Check(err)
}
