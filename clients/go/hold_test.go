//go:build go1.25

package lockstep

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A step happens so long after the grant, and is followed by a state. The TTL is 15 s, and the grace 5 s.
type step struct {
	at    time.Duration
	event func(*contender)
	state state
}

func renew(k *contender)       { k.lease.confirmed.sentAt = time.Now() }
func remove(k *contender)      { k.isRemoved.Store(true) }
func revoke(k *contender)      { k.lease.markGone() }
func stepDown(k *contender)    { k.isRewritten.Store(true) }
func closeClient(k *contender) { k.client.startClose(ErrClosed) }

func TestHoldStates(t *testing.T) {
	for name, row := range map[string]struct {
		isTerm bool
		steps  []step
		reason Reason
	}{
		"without renewals": {false, []step{{10*second - 1, nil, held}, {10 * second, nil, lost},
			{15*second - 1, nil, lost}, {15 * second, nil, released}}, ReasonUnconfirmed},
		"with a renewal":            {false, []step{{9 * second, renew, held}, {19*second - 1, nil, held}, {19 * second, nil, lost}}, ReasonUnconfirmed},
		"a late renewal is useless": {false, []step{{10 * second, nil, lost}, {11 * second, renew, lost}, {15 * second, nil, released}}, ReasonUnconfirmed},
		"after a long pause":        {true, []step{{time.Hour, nil, released}}, ReasonUnconfirmed},
		"a removed key":             {false, []step{{second, remove, lost}}, ReasonRemoved},
		"a revoked lease":           {true, []step{{second, revoke, lost}}, ReasonRemoved},
		"a lock's grace":            {false, []step{{second, closeClient, finishing}, {6*second - 1, nil, finishing}, {6 * second, nil, lost}}, ReasonClosed},
		"the margin ends a grace":   {false, []step{{8 * second, stepDown, finishing}, {10 * second, nil, lost}}, ReasonUnconfirmed},
		"a term's grace, while other holds renew its lease": {true, []step{{second, stepDown, signalled}, {6 * second, nil, expiring},
			{7 * second, renew, expiring}, {10 * second, nil, lost}, {15 * second, nil, released}}, ReasonStepDown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := &Client{connection: &connection{open: context.Background(), options: Options{Grace: 5 * second}}}
				client.open, client.startClose = context.WithCancelCause(context.Background())
				l := grantedLease(15*second, 0)
				k := &contender{client: client, claim: claim{names: []string{"job"}, isTerm: row.isTerm}, lease: l, stopRenewing: l.stopRenewing}
				h, start := newHold(context.Background(), k, nil), time.Now()
				client.holds.Store(h, nil)
				for _, step := range row.steps {
					time.Sleep(time.Until(start.Add(step.at)))
					if step.event != nil {
						step.event(k)
					}
					state, dueAt := h.update()
					expect(t, "the state at "+step.at.String(), state, step.state)
					expect(t, "a timer in the future", dueAt.After(time.Now()), state < released)
					expect(t, "signalled", h.Context().Err() != nil, state >= signalled)
					expect(t, "renewed", l.renewers == 1, state < expiring)
					expect(t, "an error", h.Err() != nil, state >= lost)
					expect(t, "overdue", len(client.Status().Overdue) == 1, state >= lost)
				}
				var loss *LostError
				if expect(t, "lost", errors.As(h.Err(), &loss), true); loss != nil {
					expect(t, "the reason", loss.Reason, row.reason)
				}
			})
		})
	}
}
