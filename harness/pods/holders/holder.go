// Command holder is holder.ts for the Go client.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"leasehold.dev/leasehold"
)

func work(_ context.Context, hold *leasehold.Hold) error {
	for at := time.Now(); hold.Valid(); at = time.Now() {
		fmt.Printf(`{"event":"holds","at":%d,"fence":"%s"}`+"\n", at.UnixMilli(), hold.Fence())
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

func main() {
	client, err := leasehold.New()
	if err != nil {
		log.Fatal(err)
	}
	for ; ; time.Sleep(time.Second) {
		fmt.Println(`{"event":"waiting"}`)
		log.Print(client.Lock(os.Getenv("LOCK")).Run(context.Background(), work, leasehold.WithWait(time.Hour)))
	}
}
