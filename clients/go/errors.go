package leasehold

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Error is an error response of the sidecar.
type Error struct {
	// Status is the HTTP status.
	Status int
	// Message has the form "CODE: text".
	Message string
}

// Compare errors with these by [errors.Is].
var (
	// ErrTimeout means that others held the lock during the whole wait.
	ErrTimeout = &Error{http.StatusLocked, "TIMEOUT: others held the lock during the whole wait"}
	// ErrLost means that a lock, a leadership or a run ended before its release.
	ErrLost = &Error{http.StatusGone, "LOST: the lock was lost before its release"}
	// ErrUnavailable means that the sidecar or the API server cannot be reached.
	ErrUnavailable = &Error{http.StatusServiceUnavailable, "UNREACHABLE: the sidecar does not answer"}
	// ErrInvalid means that an argument is invalid.
	ErrInvalid = &Error{http.StatusBadRequest, "INVALID_ARGUMENT: an argument is invalid"}
	// ErrConflict means that others use the name differently, such as a lock instead of a semaphore.
	ErrConflict = &Error{http.StatusConflict, "CONFLICT: others use the name differently"}

	// ErrReentrant means that the context belongs to a hold of the same lock.
	// Go has no goroutine identity, so only the context can identify a holder.
	ErrReentrant = errors.New("leasehold: REENTRANT: the caller already holds this lock")
	// ErrResignRequested is the [context.Cause] for a leader that is asked to resign.
	ErrResignRequested = errors.New("leasehold: the leader is asked to resign")
	// ErrLeaderReturned means that the function of [Election.Run] has returned nil while it led.
	ErrLeaderReturned = errors.New("leasehold: the leader's function has returned while it leads: " +
		"start the work, wait for ctx.Done(), and stop the work. For work that ends, use a lock")
	// ErrLeaderStuck means that a leader's function still runs after the loss of its term.
	// End the process, because the function works beside the next leader.
	ErrLeaderStuck = errors.New("leasehold: the leader's function still runs after the loss of its term: " +
		"end this process, and let the function return when its ctx is cancelled. " +
		"For work that must finish, such as a migration, use a lock")
)

func (e *Error) Error() string { return "leasehold: " + e.Message }

// Code returns a code of docs/reference/errors.md, such as "FORBIDDEN".
func (e *Error) Code() string {
	code, _, _ := strings.Cut(e.Message, ":")
	return code
}

// Is reports whether target is an *Error with the same Status.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Status == e.Status
}

func reentrant(path string) error {
	return fmt.Errorf("%w: %s; if another goroutine will release it, wait with a context that does not derive from the hold", ErrReentrant, path)
}

func invalid(message string) error {
	return &Error{http.StatusBadRequest, "INVALID_ARGUMENT: " + message}
}
