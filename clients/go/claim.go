package lockstep

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const (
	// The Node.js client takes a key whose value begins with this for a reader.
	readerMark = "lockstep/shared "
	// Each name takes three of the 128 operations that a transaction may have by default.
	namesMax   = 40
	permitsMax = 1_000_000_000
)

var (
	leaseInKey     = regexp.MustCompile(`/([\da-f]{1,16})(?:-\d{1,9})?$`)
	mirrorKey      = regexp.MustCompile(`/bridge-\d+$`)
	permitsInValue = regexp.MustCompile(`^semaphore/(\d+) `)
)

// A claim is what a caller asks for.
type claim struct {
	names []string
	owner string
	// It is 0 for a lock or an election.
	permits                    int
	ttl, margin, wait          time.Duration
	hasMargin, hasWait, isTerm bool
	// An offer stays out of the status and the traces.
	isOffer bool
	// It is for a run of the job with this name.
	isRun bool
}

func newClaim(options []LockOption, names ...string) (claim, error) {
	c := claim{owner: defaultOwner, ttl: 15 * time.Second}
	for _, set := range options {
		if set == nil {
			return c, invalid("an option is nil")
		}
		set(&c)
	}
	for _, name := range names {
		if err := checkText("the name", name); err != nil {
			return c, err
		}
		if len(c.names) <= namesMax && !slices.Contains(c.names, name) {
			c.names = append(c.names, name)
		}
	}
	err := cmp.Or(checkText("the owner", c.owner), checkDuration("the TTL", c.ttl, time.Second, durationMax))
	switch {
	case err != nil:
	case len(c.names) == 0 || len(c.names) > namesMax:
		err = invalid("give 1 to %d names, not %d", namesMax, len(names))
	case strings.HasPrefix(c.owner, readerMark):
		err = invalid("the owner must not begin with %q, a reader's mark", readerMark)
	case permitsInValue.MatchString(c.owner):
		err = invalid("the owner must not begin with \"semaphore/NUMBER \", a semaphore's mark")
	case c.wait < 0:
		err = invalid("the wait must not be negative, but is %v", c.wait)
	case c.hasMargin:
		err = checkDuration("the margin", c.margin, time.Millisecond, c.ttl-time.Second/2)
	}
	return c, err
}

func newSemaphoreClaim(options []LockOption, name string, permits int) (claim, error) {
	c, err := newClaim(options, name)
	if c.permits = permits; permits < 1 || permits > permitsMax {
		return c, invalid("the permits must be from 1 to 10^9, not %d", permits)
	}
	return c, err
}

func (c claim) title() string { return strings.Join(c.names, ",") }
func (c claim) isTry() bool   { return c.hasWait && c.wait == 0 }

// isOneLock is true if the claim waits for exactly one other contender, and blocks exactly one.
func (c claim) isOneLock() bool { return c.permits == 0 && len(c.names) == 1 }

// depth is how many of the nearest older contenders in a queue decide about the claim.
func (c claim) depth() int { return max(c.permits, 1) }

func (c claim) value() []byte {
	if c.permits == 0 {
		return []byte(c.owner)
	}
	return fmt.Appendf(nil, "semaphore/%d %s", c.permits, c.owner)
}

// isBlockedBy takes the nearest older contenders of one queue. A semaphore also waits for a lock.
func (c claim) isBlockedBy(older []*pb.KeyValue) (bool, error) {
	isBlocked := len(older) >= c.depth()
	if c.permits == 0 {
		return isBlocked, nil
	}
	for _, kv := range older {
		if match := permitsInValue.FindSubmatch(kv.Value); match == nil {
			isBlocked = true
		} else if string(match[1]) != strconv.Itoa(c.permits) {
			return false, fmt.Errorf("%w: the semaphore is in use with %s permits, not %d; use the same number, or another name",
				ErrRefused, match[1], c.permits)
		}
	}
	return isBlocked, nil
}

// isData is true for a key that never leaves the queue: it has no lease, and does not stand for
// another protocol's holder.
func isData(kv *pb.KeyValue) bool { return kv.Lease == 0 && !mirrorKey.Match(kv.Key) }

// contends is false for data, and for a contender of a lock such as NAME/7. That key is further
// down, and is named after its lease or is a mirror.
func contends(name string, kv *pb.KeyValue) bool {
	below := kv.Key[len(name)+1:]
	if kv.Lease == 0 {
		return !isData(kv) && !slices.Contains(below, '/')
	}
	match := leaseInKey.FindSubmatch(below)
	if match == nil {
		return true
	}
	lease, _ := strconv.ParseUint(string(match[1]), 16, 64)
	return lease != uint64(kv.Lease)
}

// Other etcd clients wait for such a key, and it may be a holder's that has lost its lease.
func blockedByData(name string, kv *pb.KeyValue) error {
	return fmt.Errorf("%w: the lock %q would wait for ever for the key %q, which has no lease; move that key, or use another name",
		ErrRefused, name, kv.Key)
}
