// Program bridge runs the Go contenders for the lock `job`, named by the arguments.
// See ../../fleet.ts.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

var leaseMs, _ = strconv.Atoi(os.Getenv("LEASE_MS"))

// A recipe takes turns until its first error, and then ends its session.
var recipes = map[string]func(client string) error{
	"clientv3-Mutex":    mutex,
	"clientv3-Election": election,
	"go-zookeeper":      zookeeperLock,
}

func main() {
	log.SetFlags(0)
	for _, client := range os.Args[1:] {
		go func() {
			for ; ; time.Sleep(500 * time.Millisecond) {
				log.Println(client, recipes[client](client))
			}
		}()
	}
	select {}
}

func use(client string, token int64) {
	for _, step := range []string{"read", "write"} {
		query := fmt.Sprintf("/%s?client=%s&token=%d", step, client, token)
		response, err := http.Get("http://" + os.Getenv("RESOURCE") + query)
		if err != nil {
			log.Fatal(err)
		}
		response.Body.Close()
	}
}

func inSession(turn func(context.Context, *concurrency.Session) error) error {
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: strings.Split(os.Getenv("ETCD"), ","),
		Logger:    zap.NewNop(),
	})
	if err != nil {
		return err
	}
	defer etcd.Close()
	session, err := concurrency.NewSession(etcd, concurrency.WithTTL(leaseMs/1000))
	if err != nil {
		return err
	}
	defer session.Close()
	for err == nil {
		err = turn(session.Ctx(), session)
	}
	return err
}

// useKey reads the token from the key, because Campaign can return after its key has expired.
func useKey(ctx context.Context, session *concurrency.Session, client, key string) error {
	found, err := session.Client().Get(ctx, key)
	if err != nil {
		return err
	}
	if len(found.Kvs) == 0 {
		return errors.New("the key has expired")
	}
	use(client, found.Kvs[0].CreateRevision)
	return nil
}

func mutex(client string) error {
	return inSession(func(ctx context.Context, session *concurrency.Session) error {
		lock := concurrency.NewMutex(session, "job")
		if err := lock.Lock(ctx); err != nil {
			return err
		}
		return errors.Join(useKey(ctx, session, client, lock.Key()), lock.Unlock(ctx))
	})
}

func election(client string) error {
	return inSession(func(ctx context.Context, session *concurrency.Session) error {
		office := concurrency.NewElection(session, "job")
		if err := office.Campaign(ctx, client); err != nil {
			return err
		}
		return errors.Join(useKey(ctx, session, client, office.Key()), office.Resign(ctx))
	})
}

func zookeeperLock(client string) error {
	servers := strings.Split(os.Getenv("ZOOKEEPER"), ",")
	lease := time.Duration(leaseMs) * time.Millisecond
	conn, _, err := zk.Connect(servers, lease, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		lock := zk.NewLock(conn, "/job", zk.WorldACL(zk.PermAll))
		if err := lock.Lock(); err != nil {
			return err
		}
		token, err := ownCzxid(conn)
		if err != nil {
			return err
		}
		use(client, token)
		if err := lock.Unlock(); err != nil {
			return err
		}
	}
}

// ownCzxid finds the lock's node by its session: the library does not expose the path.
func ownCzxid(conn *zk.Conn) (int64, error) {
	children, _, err := conn.Children("/job")
	if err != nil {
		return 0, err
	}
	for _, child := range children {
		exists, stat, err := conn.Exists("/job/" + child)
		if err != nil {
			return 0, err
		}
		if exists && stat.EphemeralOwner != 0 && stat.EphemeralOwner == conn.SessionID() {
			return stat.Czxid, nil
		}
	}
	return 0, errors.New("the node has expired")
}
