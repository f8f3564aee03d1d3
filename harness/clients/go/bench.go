package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"time"
)

// bench times uncontended cycles of the client, or of the same two requests by net/http.
func bench(r request) (fields, error) {
	name, base := r.Get("name"), os.Getenv("DRIVER_URL")
	cycle := func() error {
		hold, err := client.Lock(name).Acquire(context.Background())
		if err != nil {
			return err
		}
		return hold.Release()
	}
	if r.Get("via") == "http" {
		cycle = func() error {
			lock, id := base+"/locks/"+name, rand.Text()
			return errors.Join(send(http.MethodPost, lock+"?id="+id+"&wait=30s"), send(http.MethodDelete, lock+"/"+id))
		}
	}
	start := time.Now()
	for range r.integer("n") {
		if err := cycle(); err != nil {
			return nil, err
		}
	}
	return fields{"nanos": time.Since(start).Nanoseconds()}, nil
}

func send(method, url string) error {
	response, err := http.DefaultClient.Do(must(http.NewRequest(method, url, nil)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return err
}
