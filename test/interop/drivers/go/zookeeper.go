//go:build long

// go-zookeeper's lock. ../libraries.ts describes the calls.
package main

import (
	"io"
	"log"
	"strings"

	"github.com/go-zookeeper/zk"
)

func init() {
	addWorker("zookeeper Lock", func(w worker) (calls, error) {
		var conn *zk.Conn
		var lock *zk.Lock
		path := "/" + w.name
		// A failed call may leave a node that the library has forgotten, so the session ends with it.
		closeAfter := func(err error) error {
			if err != nil {
				conn.Close()
				conn = nil
			}
			return err
		}
		return calls{
			"acquire": func([]string) (err error) {
				if conn == nil {
					quiet := zk.WithLogger(log.New(io.Discard, "", 0))
					if conn, _, err = zk.Connect(strings.Split(w.addresses, ","), leaseTime, quiet); err != nil {
						return err
					}
				}
				lock = zk.NewLock(conn, path, zk.WorldACL(zk.PermAll))
				return closeAfter(lock.Lock())
			},
			"release": func([]string) error {
				if conn == nil {
					return errNo
				}
				return closeAfter(lock.Unlock())
			},
			// The library does not expose the lock's node, so this finds it by its session.
			"token": func([]string) error {
				children, _, err := conn.Children(path)
				for _, child := range children {
					exists, stat, _ := conn.Exists(path + "/" + child)
					if exists && stat != nil && stat.EphemeralOwner != 0 && stat.EphemeralOwner == conn.SessionID() {
						w.report("token", stat.Czxid)
					}
				}
				return err
			},
		}, nil
	})
}
