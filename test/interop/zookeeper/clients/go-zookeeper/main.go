// Three clients of go-zookeeper count under one lock: MEMBERS ROUNDS. Says "half" when half of the
// rounds are done, and "ok" when nothing was lost; "held …" of each turn.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

var anyone = zk.WorldACL(zk.PermAll)

var started = time.Now()

func now() int64 { return time.Since(started).Nanoseconds() }

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func connect(members []string) *zk.Conn {
	quiet := zk.WithLogger(log.New(io.Discard, "", 0))
	connection, _, err := zk.Connect(members, 8*time.Second, quiet)
	must(err)
	return connection
}

// takeTurn tells whether the number was certainly written, and whether the lock was certainly given
// back: this library leaves its node in the queue when the connection fails meanwhile.
func takeTurn(connection *zk.Conn, root string) (written, released bool) {
	lock := zk.NewLock(connection, root+"/lock", anyone)
	asked := now()
	if lock.Lock() != nil {
		return false, false
	}
	got := now()
	written = count(connection, root)
	// The library keeps the name of its node to itself.
	node := reflect.ValueOf(lock).Elem().FieldByName("lockPath").String()
	if there, stat, err := connection.Exists(node); err == nil && there {
		fmt.Println("held", node, stat.Czxid, asked, got, now())
	}
	return written, lock.Unlock() == nil
}

func count(connection *zk.Conn, root string) bool {
	if _, err := connection.Sync(root); err != nil {
		return false
	}
	data, _, err := connection.Get(root)
	if err != nil {
		return false
	}
	number, err := strconv.Atoi(string(data))
	must(err)
	_, err = connection.Set(root, []byte(strconv.Itoa(number+1)), -1)
	return err == nil
}

func main() {
	members := strings.Split(os.Args[1], ",")
	rounds, err := strconv.Atoi(os.Args[2])
	must(err)
	root := fmt.Sprintf("/go-%d", time.Now().UnixNano())
	first := connect(members)
	_, err = first.Create(root, []byte("0"), 0, anyone)
	must(err)
	mine, err := first.Create(root+"/mine", nil, zk.FlagEphemeral, anyone)
	must(err)
	var begun, certain atomic.Int64
	var workers sync.WaitGroup
	for range 3 {
		workers.Add(1)
		go func() {
			defer workers.Done()
			connection := connect(members)
			defer func() { connection.Close() }()
			for range rounds {
				if begun.Add(1) == int64(rounds*3/2) {
					fmt.Println("half")
				}
				written, released := takeTurn(connection, root)
				if written {
					certain.Add(1)
				}
				if !released {
					// What is left in the queue goes with its session.
					connection.Close()
					connection = connect(members)
				}
			}
		}()
	}
	workers.Wait()
	_, err = first.Sync(root)
	must(err)
	data, _, err := first.Get(root)
	must(err)
	if counted, _ := strconv.Atoi(string(data)); int64(counted) < certain.Load() {
		must(fmt.Errorf("%d counted in %d turns", counted, certain.Load()))
	}
	_, stat, err := first.Exists(mine)
	must(err)
	if stat.EphemeralOwner != first.SessionID() {
		must(fmt.Errorf("the ephemeral node has another owner"))
	}
	first.Close()
	fmt.Println("ok")
}
