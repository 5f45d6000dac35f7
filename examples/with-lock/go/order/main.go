package main

import (
	"context"
	"database/sql"
	"log"
	"os"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	clientv3 "go.etcd.io/etcd/client/v3"

	"shop/lock"
)

func sellBook(ctx context.Context, client *clientv3.Client, db *sql.DB) error {
	return lock.WithLock(ctx, client, "stock", time.Minute, func(ctx context.Context, token int64) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, "SELECT lockstep_fence('stock', $1)", token); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "UPDATE stock SET books = books - 1"); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func main() {
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	members := []string{"127.0.0.1:2379", "127.0.0.1:22379", "127.0.0.1:32379"}
	client, err := lock.Connect(clientv3.Config{Endpoints: members})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := sellBook(context.Background(), client, db); err != nil {
		log.Fatal(err)
	}
	log.Print("Sold a book.")
}
