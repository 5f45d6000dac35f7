// One member of a counter on hashicorp/raft with raft-boltdb, at their defaults. It is the baseline
// of `npm run bench -- node`, and speaks the same lines as member.js.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

const commandBytes = 100

type counter struct{ count uint64 }

func (c *counter) Apply(*raft.Log) any                 { c.count++; return c.count }
func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return &counter{c.count}, nil }
func (c *counter) Release()                            {}

func (c *counter) Restore(from io.ReadCloser) error {
	_, err := fmt.Fscan(from, &c.count)
	return err
}

func (c *counter) Persist(sink raft.SnapshotSink) error {
	if _, err := fmt.Fprint(sink, c.count); err != nil {
		return err
	}
	return sink.Close()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func open(id string, directory string, addresses []string) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(id)
	config.LogLevel = "off"
	must(0, os.MkdirAll(directory, 0o700))
	store := must(boltdb.NewBoltStore(filepath.Join(directory, "raft.db")))
	// Consul has the same cache before its log.
	cache := must(raft.NewLogCache(512, store))
	snapshots := must(raft.NewFileSnapshotStore(directory, 2, io.Discard))
	own := addresses[must(strconv.Atoi(id))-1]
	transport := must(raft.NewTCPTransport(own, nil, 3, 10*time.Second, io.Discard))
	var members raft.Configuration
	for i, address := range addresses {
		server := raft.Server{ID: raft.ServerID(strconv.Itoa(i + 1)), Address: raft.ServerAddress(address)}
		members.Servers = append(members.Servers, server)
	}
	must(0, raft.BootstrapCluster(config, cache, store, snapshots, transport, members))
	return must(raft.NewRaft(config, &counter{}, cache, store, snapshots, transport))
}

func turn(node *raft.Raft, proposers int, length time.Duration) {
	var commands atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	for range proposers {
		running.Go(func() {
			for time.Since(start) < length {
				must(0, node.Apply(make([]byte, commandBytes), 10*time.Second).Error())
				commands.Add(1)
			}
		})
	}
	running.Wait()
	fmt.Println(commands.Load(), time.Since(start).Seconds())
}

func main() {
	node := open(os.Args[1], os.Args[2], os.Args[3:])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var proposers, ms int
		must(fmt.Sscan(lines.Text(), &proposers, &ms))
		if node.State() == raft.Leader {
			turn(node, proposers, time.Duration(ms)*time.Millisecond)
		} else {
			fmt.Println(0, 0)
		}
	}
}
