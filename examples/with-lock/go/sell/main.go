// A demonstration of the fence. It waits for Enter between its check of the lock and its write.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
	"lockstep.invalid/lockstep"
)

func sell(held context.Context, hold *lockstep.Hold) error {
	token := hold.Token()
	// The writes ignore the loss of the lock, like a write that is already on its way.
	ctx := context.Background()
	db, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	for input := bufio.NewScanner(os.Stdin); err == nil && held.Err() == nil; {
		fmt.Printf("Holding token %d. Press Enter to sell a book.\n", token)
		if !input.Scan() {
			break
		}
		transaction := &pgx.Batch{}
		transaction.Queue("SELECT lockstep_fence('stock', $1)", token)
		transaction.Queue("UPDATE stock SET books = books - 1")
		err = db.SendBatch(ctx, transaction).Close()
	}
	return err
}

func main() {
	members := []string{"127.0.0.1:2379", "127.0.0.1:22379", "127.0.0.1:32379"}
	client, err := lockstep.Connect(context.Background(), lockstep.Options{Endpoints: members})
	if err == nil {
		err = client.WithLock(context.Background(), "stock", sell)
	}
	if err != nil {
		log.Fatal(err)
	}
}
