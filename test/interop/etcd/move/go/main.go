// Program move keeps etcd's Go client busy while its servers are replaced. It holds a Mutex and
// leads an Election, each with a rival, lets two workers take turns, and writes and watches keys.
// It prints what happens. A line on stdin makes the holder and the leader give way.
//
//	move URL,URL,… CA CERT KEY PASSWORD
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		fmt.Println("wrong", err)
		os.Exit(1)
	}
}

func main() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	own := must(tls.LoadX509KeyPair(os.Args[3], os.Args[4]))
	client := must(clientv3.New(clientv3.Config{
		Endpoints:        strings.Split(os.Args[1], ","),
		TLS:              &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}},
		Username:         "root",
		Password:         os.Args[5],
		AutoSyncInterval: 2 * time.Second,
		Logger:           zap.NewNop(),
	}))
	session := func() *concurrency.Session {
		session := must(concurrency.NewSession(client, concurrency.WithTTL(300)))
		go func() {
			<-session.Done()
			fmt.Println("wrong a session has ended")
		}()
		return session
	}

	holder := concurrency.NewMutex(session(), "/mutex")
	check(holder.Lock(ctx))
	leader := concurrency.NewElection(session(), "/election")
	check(leader.Campaign(ctx, "first"))
	go func() {
		check(concurrency.NewMutex(session(), "/mutex").Lock(ctx))
		fmt.Println("rival mutex")
	}()
	go func() {
		check(concurrency.NewElection(session(), "/election").Campaign(ctx, "second"))
		fmt.Println("rival election")
	}()
	go func() {
		for seen := range leader.Observe(ctx) {
			fmt.Println("leader", string(seen.Kvs[0].Value))
		}
		fmt.Println("wrong the observer has ended")
	}()
	var holders atomic.Int32
	for range 2 {
		go takeTurns(concurrency.NewMutex(session(), "/turns"), &holders)
	}
	go watch(client)
	go write(client)

	bufio.NewReader(os.Stdin).ReadString('\n')
	check(holder.Unlock(ctx))
	check(leader.Resign(ctx))
	select {}
}

func takeTurns(mutex *concurrency.Mutex, holders *atomic.Int32) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		if mutex.Lock(ctx) != nil {
			continue
		}
		if holders.Add(1) > 1 {
			fmt.Println("wrong two holders")
		}
		fmt.Println("turn", mutex.Header().Revision)
		time.Sleep(50 * time.Millisecond)
		holders.Add(-1)
		for mutex.Unlock(ctx) != nil {
			time.Sleep(50 * time.Millisecond)
		}
	}
}

func watch(client *clientv3.Client) {
	for response := range client.Watch(ctx, "/written/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
		check(response.Err())
		for _, event := range response.Events {
			fmt.Println("event", string(event.Kv.Key))
		}
	}
	fmt.Println("wrong the watch has ended")
}

func write(client *clientv3.Client) {
	for i := 0; ; i++ {
		key := fmt.Sprintf("/written/%06d", i)
		if _, err := client.Put(ctx, key, ""); err == nil {
			fmt.Println("acknowledged", key)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
