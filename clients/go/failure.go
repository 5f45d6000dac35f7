package lockstep

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const silence = "no answer in time"

// unsentError marks the failure of a request that has reached no member.
type unsentError struct{ error }

func (e unsentError) GRPCStatus() *status.Status { return status.Convert(e.error) }

// quotaError marks a refusal that ends when the cluster or the tenant has space again.
type quotaError struct{ error }

func (e quotaError) Unwrap() error { return e.error }

// says tests the message, because etcd gives many causes the same status code.
func says(err error, endings ...string) bool {
	message := status.Convert(err).Message()
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(message, ending) })
}

// needsLogin is true if the token has expired, or if users or roles have changed since the login.
func needsLogin(err error) bool {
	return says(err, "invalid auth token", "revision of auth store is old", "user name is empty")
}

func wasNotProposed(err error) bool {
	return errors.As(err, &unsentError{}) || status.Code(err) == codes.Unimplemented ||
		says(err, ": no leader", ": too many requests", "for learner")
}

// notGRPC matches what gRPC itself reports when a web server has answered.
var notGRPC = regexp.MustCompile(`^(unexpected HTTP status code|transport: |malformed header)`)

// isTransient is true if another member, or a later attempt, may succeed.
func isTransient(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Internal:
		return true
	}
	return wasNotProposed(err) || notGRPC.MatchString(status.Convert(err).Message())
}

// mayTakeEffect includes the code Unknown, which etcd gives some of its timeouts.
func mayTakeEffect(err error) bool {
	return !wasNotProposed(err) && (isTransient(err) || status.Code(err) == codes.Unknown)
}

func describe(err error) string {
	if status.Code(err) == codes.DeadlineExceeded {
		return silence
	}
	return status.Convert(err).Message()
}

func refusal(err error) error {
	if needsLogin(err) {
		return fmt.Errorf("%w: %s; the secret or the user is missing, wrong or revoked", ErrRefused, describe(err))
	}
	refused := fmt.Errorf("%w: %s", ErrRefused, describe(err))
	if status.Code(err) == codes.ResourceExhausted {
		return quotaError{refused}
	}
	return refused
}
