// Takes locks as a test says on stdin: `NAME WAIT HOLD`, then `valid`, `lost`, `fail` or `end`.
// An argument such as 1s is the limit of the context.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"example/leasehold"
)

func main() {
	ctx := context.Background()
	if len(os.Args) > 1 {
		limit, _ := time.ParseDuration(os.Args[1])
		ctx, _ = context.WithTimeout(ctx, limit)
	}
	for {
		var name, wait, hold string
		if _, err := fmt.Scanln(&name, &wait, &hold); err != nil {
			return
		}
		err := underLock(ctx, name, wait, hold)
		var answer *leasehold.Error
		if errors.As(err, &answer) {
			fmt.Println("error", answer.Status)
		} else if err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("released")
		}
	}
}

func underLock(ctx context.Context, name, wait, hold string) error {
	duration, err := time.ParseDuration(wait)
	if err != nil {
		return err
	}
	metadata := `metadata={"ticket": "a&b + c"}`
	held, err := leasehold.Lock(ctx, name, duration, "hold="+hold, metadata)
	if err != nil {
		return err
	}
	fmt.Println("held", held.Fence)
	err = work(held)
	if lost := held.Release(); err == nil {
		return lost
	}
	return err
}

func work(held *leasehold.Held) error {
	for {
		var command string
		if _, err := fmt.Scanln(&command); err != nil {
			return err
		}
		switch command {
		case "valid":
			fmt.Println(map[bool]string{true: "valid", false: "invalid"}[held.Valid()])
		case "lost":
			<-held.Context.Done()
			if errors.Is(context.Cause(held.Context), leasehold.ErrLost) {
				fmt.Println("lost")
			}
		case "fail":
			return errors.New("the work failed")
		case "end":
			return nil
		}
	}
}
