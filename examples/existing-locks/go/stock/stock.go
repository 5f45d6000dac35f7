package stock

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Sell writes while the lock is held. The token 0 stands for a lock that is already lost.
func Sell(token int64, isHeld func() (bool, error)) error {
	ctx := context.Background()
	db, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	for input := bufio.NewScanner(os.Stdin); token != 0 && Retry(isHeld); {
		fmt.Printf("Holding token %d. Press Enter to sell a book.\n", token)
		if !input.Scan() {
			return nil
		}
		// The lock may have ended since isHeld. Only the fence makes the write safe.
		err := pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "SELECT lockstep_fence('stock', $1)", token); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, "UPDATE stock SET books = books - 1")
			return err
		})
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == "LS001" {
			return errors.New("refused: a newer holder has written")
		} else if err != nil {
			return err
		}
	}
	return errors.New("lost the lock")
}

// Retry repeats a call that may fail while a member stops or a leader is elected.
func Retry[T any](call func() (T, error)) T {
	result, err := call()
	for attempt := 0; err != nil && attempt < 40; attempt++ {
		time.Sleep(250 * time.Millisecond)
		result, err = call()
	}
	Check(err)
	return result
}

// DialAny connects to a member that answers the probe, for libraries that take one address.
// A connection alone proves nothing, because the kernel also accepts it for a frozen member.
func DialAny(probe string, members ...string) func(context.Context, string, string) (net.Conn, error) {
	var current atomic.Int64
	return func(context.Context, string, string) (_ net.Conn, err error) {
		for range members {
			at := current.Load()
			if err = ask(members[at], probe); err == nil {
				return net.DialTimeout("tcp", members[at], time.Second)
			}
			current.CompareAndSwap(at, (at+1)%int64(len(members)))
		}
		return nil, err
	}
}

func ask(member, probe string) error {
	conn, err := net.DialTimeout("tcp", member, time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprint(conn, probe)
	_, err = conn.Read(make([]byte, 1024))
	return err
}

// Check ends the program after an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
