//go:build go1.25

package lockstep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

const second = time.Second

// grantedLease has one contender. Nothing renews it, so a test decides what the cluster confirms.
func grantedLease(ttl, margin time.Duration) *lease {
	l := &lease{pool: &leasePool{newest: map[terms]*lease{}}, wake: make(chan struct{}, 1), number: 1, keys: 1, renewers: 1,
		confirmed: leaseState{terms: terms{ttl, margin}, id: 1, sentAt: time.Now()}}
	l.inUse, l.end = context.WithCancel(context.Background())
	l.pool.newest[l.confirmed.terms] = l
	return l
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s is %v, not %v", what, got, want)
	}
}

func TestLeaseTimesCountFromTheRequest(t *testing.T) {
	for _, row := range []struct{ ttl, margin, renewal, safe time.Duration }{
		{15 * second, 0, 3750 * time.Millisecond, 10 * second},
		{3 * second, 0, 750 * time.Millisecond, 2 * second},
		{120 * second, 116 * second, 1500 * time.Millisecond, 4 * second},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := grantedLease(row.ttl, row.margin)
			expect(t, "the next renewal", l.nextRenewalIn(), row.renewal)
			expect(t, "the signal", time.Until(l.state().safeUntil()), row.safe)
			expect(t, "the expiry", time.Until(l.state().expiresAt()), row.ttl)
		})
	}
}

func TestHoldStartsWithNineTenthsOfItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := grantedLease(15*second, 0)
		time.Sleep(second / 2)
		expect(t, "fresh after 0.5 s", l.freshen(time.Now()), true)
		expect(t, "an early renewal", l.nextRenewalIn() == 0, false)
		time.Sleep(second / 2)
		expect(t, "fresh after 1 s", l.freshen(time.Now()), true)
		expect(t, "an early renewal", l.nextRenewalIn() == 0, true)
		time.Sleep(1)
		expect(t, "fresh later", l.freshen(time.Now()), false)
	})
}

func TestIdleLeaseIsNotRenewedAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := grantedLease(15*second, 0)
		l.stopRenewing()
		l.free(1)
		for _, isGone := range []bool{false, true} {
			time.Sleep(idleMax - second)
			l.change(func() { expect(t, "a renewal is due", l.nextRenewalIn() <= 0, false) })
			expect(t, "gone", l.isGone(), isGone)
		}
	})
}

func TestRetiredLeaseEndsWithItsLastKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := grantedLease(15*second, 0)
		shared, suffix := l.pool.take(claim{names: []string{"a", "b"}, ttl: 14*second + 1}, 3)
		expect(t, "the lease", shared, l)
		expect(t, "the suffix", suffix, "-2")
		l.retire()
		l.free(2)
		expect(t, "gone", l.isGone(), false)
		l.free(1)
		expect(t, "gone", l.isGone(), true)
	})
}
