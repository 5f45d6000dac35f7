package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	storedValueBytes = 100
	// The most that etcd allows in a transaction by default.
	keysPerBatch    = 128
	batchesInFlight = 8
	// A multiple of keysPerBatch, so that a batch has one parent.
	childrenPerParent = 1024
	restartPatience   = 5 * time.Minute
)

var storedValue = bytes.Repeat([]byte("v"), storedValueBytes)

func parentOf(index int) string { return fmt.Sprintf("/data-%05d", index/childrenPerParent) }

// A name of 20 bytes, for both protocols.
func nameOf(index int) string {
	return fmt.Sprintf("%s/key-%04d", parentOf(index), index%childrenPerParent)
}

// Stores KEYS etcd keys or znodes in batches. The arguments are PROTOCOL KEYS ADDRESS.
func fill(args []string) {
	keys, server := must(strconv.Atoi(args[1])), client{address: args[2]}
	var store func(first, end int)
	if args[0] == "etcd" {
		store = etcdBatches(server.etcd())
	} else {
		connection := awaitSession(server.address)
		defer connection.Close()
		for index := 0; index < keys; index += childrenPerParent {
			must(connection.Create(parentOf(index), nil, 0, acl))
		}
		store = zookeeperBatches(connection)
	}
	var writers sync.WaitGroup
	for writer := range batchesInFlight {
		writers.Go(func() {
			for first := writer * keysPerBatch; first < keys; first += batchesInFlight * keysPerBatch {
				store(first, min(first+keysPerBatch, keys))
			}
		})
	}
	writers.Wait()
}

func etcdBatches(etcd *clientv3.Client) func(first, end int) {
	return func(first, end int) {
		var puts []clientv3.Op
		for index := first; index < end; index++ {
			puts = append(puts, clientv3.OpPut(nameOf(index), string(storedValue)))
		}
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		must(etcd.Txn(bounded).Then(puts...).Commit())
	}
}

func zookeeperBatches(connection *zk.Conn) func(first, end int) {
	return func(first, end int) {
		var creates []any
		for index := first; index < end; index++ {
			creates = append(creates, &zk.CreateRequest{Path: nameOf(index), Data: storedValue, Acl: acl})
		}
		must(connection.Multi(creates...))
	}
}

// Prints a line as soon as a starting server returns the last key that fill stored. It takes fill's arguments.
func await(args []string) {
	time.AfterFunc(restartPatience, func() { log.Fatal("the last key was not served in ", restartPatience) })
	name, address := nameOf(must(strconv.Atoi(args[1]))-1), args[2]
	var value []byte
	if args[0] == "etcd" {
		value = awaitEtcdValue(address, name)
	} else {
		connection := awaitSession(address)
		defer connection.Close()
		var err error
		value, _, err = connection.Get(name)
		check(err)
	}
	expect(bytes.Equal(value, storedValue), "the last key is lost")
	fmt.Println("served")
}

// The libraries pause for a second or more before they reconnect, so each attempt has a new client.
const attemptPause = 20 * time.Millisecond

func dialPatiently(address string) (net.Conn, error) {
	for deadline := time.Now().Add(restartPatience); ; time.Sleep(attemptPause / 2) {
		connection, err := net.Dial("tcp", address)
		if err == nil || time.Now().After(deadline) {
			return connection, err
		}
	}
}

func awaitEtcdValue(address, name string) []byte {
	for ; ; time.Sleep(attemptPause) {
		must(dialPatiently(address)).Close()
		etcd := client{address: address}.etcd()
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		response, err := etcd.Get(bounded, name)
		cancel()
		etcd.Close()
		if err == nil {
			expect(len(response.Kvs) == 1, "the last key is lost")
			return response.Kvs[0].Value
		}
	}
}

func awaitSession(address string) *zk.Conn {
	dial := func(string, string, time.Duration) (net.Conn, error) {
		return dialPatiently(address)
	}
	for deadline := time.Now().Add(restartPatience); time.Now().Before(deadline); time.Sleep(attemptPause) {
		connection, events, err := zk.Connect(
			[]string{address}, 30*time.Second, zk.WithDialer(dial), zk.WithLogger(log.New(io.Discard, "", 0)))
		check(err)
		if getsSession(events) {
			return connection
		}
		go connection.Close()
	}
	log.Fatal("no session in ", restartPatience)
	return nil
}

// A starting ZooKeeper may accept a connection and never answer it, and the library would wait for minutes.
func getsSession(events <-chan zk.Event) bool {
	var silence <-chan time.Time
	for {
		select {
		case event := <-events:
			switch event.State {
			case zk.StateConnected:
				silence = time.After(time.Second)
			case zk.StateHasSession:
				return true
			case zk.StateDisconnected:
				return false
			}
		case <-silence:
			return false
		}
	}
}
