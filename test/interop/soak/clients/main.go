// The clients of the soak and of the crowd. The argument is a `settings` in JSON. Each line of the
// output is a `Report` of ../clients.ts. The end of the input ends the run.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"time"
)

var settings struct {
	Ca, Cert, Key                  string
	Etcd, Zookeeper, Redis, Consul []string
	// If set, only this many idle ZooKeeper sessions run.
	Crowd int
}

// The TTL of every session and lock, and the longest wait for an answer.
const patience = 30 * time.Second

var (
	ctx      = context.Background()
	security *tls.Config
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func emit(report map[string]any) { fmt.Println(string(must(json.Marshal(report)))) }

func say(kind string, text ...any) { emit(map[string]any{"kind": kind, "text": fmt.Sprint(text...)}) }

// Reports an error, which only a restart excuses, and pauses before the caller tries again.
func failed(who string, err error) bool {
	if err != nil {
		say("error", who, ": ", err)
		time.Sleep(200 * time.Millisecond)
	}
	return err != nil
}

func dial(address string, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", address, security)
}

// Connects to the first member that accepts, as a load balancer would.
func anyOf(addresses []string, first int) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (conn net.Conn, err error) {
		for i := range addresses {
			if conn, err = dial(addresses[(first+i)%len(addresses)], patience); err == nil {
				break
			}
		}
		return conn, err
	}
}

func runUntilEndOfInput() {
	say("ready")
	must(io.Copy(io.Discard, os.Stdin))
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &settings))
	security = &tls.Config{
		RootCAs:          x509.NewCertPool(),
		Certificates:     []tls.Certificate{must(tls.LoadX509KeyPair(settings.Cert, settings.Key))},
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
	security.RootCAs.AppendCertsFromPEM(must(os.ReadFile(settings.Ca)))
	if settings.Crowd > 0 {
		crowd()
	} else {
		soak(etcdProtocol, zookeeperProtocol, redisProtocol, consulProtocol)
	}
	say("done")
}
