package lockstep

import (
	"errors"
	"fmt"
)

// Test for these with [errors.Is]. A cancelled call returns its context's error instead.
var (
	// ErrBusy means that the cluster answered, and the lock was still taken when the wait ended.
	ErrBusy = errors.New("the lock is taken")
	// ErrLost means that a hold has ended. The error is a [*LostError], which says why.
	ErrLost = errors.New("the lock is no longer held")
	// ErrUnreachable means that no member with a quorum answered in time.
	ErrUnreachable = errors.New("the cluster did not answer")
	// ErrUnknownOutcome means that a write was sent and not answered. It is not repeated, and may
	// still take effect. A commit can do so only until its hold is released.
	ErrUnknownOutcome = errors.New("the outcome of the write is unknown")
	// ErrConflict means that the key did not have the revision of [IfRevision]. Nothing was written.
	ErrConflict = errors.New("the key has changed")
	// ErrRefused means that the request had no effect: a wrong password, no permission, no space.
	ErrRefused = errors.New("the cluster refused the request")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the client is closed")
	// ErrInvalid means that an argument is wrong. Nothing was written.
	ErrInvalid = errors.New("invalid argument")
)

// A Reason says why a hold has ended.
type Reason string

// The reasons have the same names in every Lockstep client.
const (
	ReasonUnconfirmed Reason = "unconfirmed"
	ReasonRemoved     Reason = "removed"
	ReasonStepDown    Reason = "step-down"
	ReasonReleased    Reason = "released"
	ReasonClosed      Reason = "closed"
)

var explanations = map[Reason]string{
	ReasonUnconfirmed: "the cluster confirmed no renewal in time",
	ReasonRemoved:     "its key was deleted, or its lease expired or was revoked",
	ReasonStepDown:    "its holder was asked to step down",
	ReasonReleased:    "it was released",
	ReasonClosed:      "the client was closed",
}

// A LostError says which hold has ended, and why.
type LostError struct {
	Name   string
	Token  int64
	Reason Reason
}

func (e *LostError) Error() string {
	return fmt.Sprintf("%q (token %d) is no longer held: %s", e.Name, e.Token, explanations[e.Reason])
}

// Is makes the error match [ErrLost].
func (e *LostError) Is(target error) bool { return target == ErrLost }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}
