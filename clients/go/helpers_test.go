package leasehold_test

import (
	"context"
	"errors"
	"testing"

	"leasehold.dev/leasehold"
)

func nothing(context.Context, *leasehold.Hold) error { return nil }

var errWork = errors.New("the work has failed")

func failing(context.Context, *leasehold.Hold) error { return errWork }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}
