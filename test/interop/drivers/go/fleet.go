//go:build long

// The Go workers of the bridge's fleet. Each takes turns until its first error, and then ends its session.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func init() {
	for client, takeTurns := range map[string]func(client string) error{
		"clientv3-Mutex": mutexTurns, "clientv3-Election": electionTurns, "go-zookeeper": zookeeperTurns,
	} {
		recipes["fleet "+client] = func([]string) (calls, error) { return nil, takeTurns(client) }
	}
}

func use(client string, token int64) {
	for _, step := range []string{"read", "write"} {
		query := fmt.Sprintf("/%s?client=%s&token=%d", step, client, token)
		must(http.Get("http://" + os.Getenv("RESOURCE") + query)).Body.Close()
	}
}

func inSession(turn func(context.Context, *concurrency.Session) error) error {
	etcd, err := newEtcd(os.Getenv("ETCD"))
	if err != nil {
		return err
	}
	defer etcd.Close()
	session, err := concurrency.NewSession(etcd, concurrency.WithTTL(int(leaseTime.Seconds())))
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

func mutexTurns(client string) error {
	return inSession(func(ctx context.Context, session *concurrency.Session) error {
		lock := concurrency.NewMutex(session, "job")
		if err := lock.Lock(ctx); err != nil {
			return err
		}
		return errors.Join(useKey(ctx, session, client, lock.Key()), lock.Unlock(ctx))
	})
}

func electionTurns(client string) error {
	return inSession(func(ctx context.Context, session *concurrency.Session) error {
		office := concurrency.NewElection(session, "job")
		if err := office.Campaign(ctx, client); err != nil {
			return err
		}
		return errors.Join(useKey(ctx, session, client, office.Key()), office.Resign(ctx))
	})
}

func zookeeperTurns(client string) error {
	servers := strings.Split(os.Getenv("ZOOKEEPER"), ",")
	conn, _, err := zk.Connect(servers, leaseTime, zk.WithLogger(log.New(io.Discard, "", 0)))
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
