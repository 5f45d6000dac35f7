package lockstep

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

const (
	// A plan for this many has under 400 KB.
	partitionsMax = 65_536
	// Each instance leaves a new plan to those before it for this long, so mostly one writes it.
	planTurn = 200 * time.Millisecond
)

// A Group describes shared work.
type Group struct {
	// Partitions is their number, which all instances must agree on. They are numbered from 0.
	Partitions int
	// Value is what this instance publishes, such as its address.
	Value string
}

// An Instance is a live member of a group.
type Instance struct {
	// ID is new whenever the instance joins.
	ID    string `json:"id"`
	Owner string `json:"owner"`
	Value string `json:"value"`
	// Partitions is its share. A partition that is moving here may still be with its last holder.
	Partitions []int `json:"partitions"`
}

// PartitionWork serves one partition until [Hold.Stopping] is closed. Its context is that of [Work].
type PartitionWork func(ctx context.Context, hold *Hold, partition int) error

// Share spreads the partitions evenly over all instances that make this call, and calls work on a
// goroutine for each partition of this one. When a partition moves, its work has the grace to finish.
// Work that ends earlier is called again after a pause, and its error or panic is logged.
//
// Share waits out an outage. Once all work has ended, it returns nil if the client has closed, the
// error of ctx, or a refusal. It is refused while live instances have another number of partitions.
func (c *Client) Share(ctx context.Context, name string, group Group, work PartitionWork, options ...LockOption) error {
	switch {
	case group.Partitions < 1 || group.Partitions > partitionsMax:
		return invalid("Partitions must be from 1 to %d, not %d", partitionsMax, group.Partitions)
	case !utf8.ValidString(group.Value):
		return invalid("Value must be UTF-8 text")
	case work == nil:
		return invalid("work is nil")
	}
	return c.runRecipe(ctx, "group", name, options, func(r *recipe) error {
		g := groupInstance{r, name, group, &partitions{recipe: r, work: work, tasks: map[int]*partitionTask{}}}
		defer g.partitions.awaitEnd()
		for {
			if err := g.term(); err != nil {
				return err
			}
		}
	})
}

// Instances returns the live instances of a group, in the order of their ids.
func (c *Client) Instances(ctx context.Context, name string) ([]Instance, error) {
	if err := checkText("the name", name); err != nil {
		return nil, err
	}
	view, _, err := c.readView(ctx, name)
	if err != nil {
		return nil, err
	}
	return view.instances(), nil
}

// WatchInstances is like [Client.Instances], as a value that stays current. See [WatchConfig].
func (c *Client) WatchInstances(ctx context.Context, name string) (*Config[[]Instance], error) {
	if err := checkText("the name", name); err != nil {
		return nil, err
	}
	return WatchConfig(ctx, c, groupPrefix(name), func(keys map[string][]byte) ([]Instance, error) {
		view, err := viewOf(name, keys)
		return view.instances(), err
	})
}

// readView also returns the revision of the plan's key, or 0.
func (c *Client) readView(ctx context.Context, name string) (view groupView, revision int64, err error) {
	entries, err := c.List(ctx, groupPrefix(name))
	if err != nil {
		return view, 0, err
	}
	keys := map[string][]byte{}
	for _, entry := range entries {
		key := entry.Key[len(groupPrefix(name)):]
		if keys[key] = entry.Value; key == planKey {
			revision = entry.Revision
		}
	}
	view, err = viewOf(name, keys)
	return view, revision, err
}

// A groupInstance holds a lock of its own, follows the group's plan, and replaces a plan that does
// not name exactly the live instances.
type groupInstance struct {
	*recipe
	name       string
	group      Group
	partitions *partitions
}

// term joins the group with a new id, so that a plan from before a loss gives it nothing.
func (g groupInstance) term() error {
	random := make([]byte, 8)
	if _, err := rand.Read(random); err != nil {
		return err
	}
	id := hex.EncodeToString(random)
	value, _ := json.Marshal(groupMember{g.group.Partitions, g.claim.owner, g.group.Value})
	return g.withLock(g.running, groupPrefix(g.name)+instancesPrefix+id, string(value), true, func(membership turn) error {
		var keys *Config[map[string][]byte]
		if err := g.persist(membership.unstopped, func() (err error) {
			keys, err = WatchConfig(membership.unstopped, g.client, groupPrefix(g.name),
				func(all map[string][]byte) (map[string][]byte, error) { return all, nil })
			return err
		}); err != nil {
			return err
		}
		defer keys.Close()
		defer g.partitions.keep(nil, membership)
		for {
			all, changed := keys.current()
			if err := g.follow(id, membership, all, changed); err != nil {
				return err
			}
		}
	})
}

// follow acts on the group's keys until they change.
func (g groupInstance) follow(id string, membership turn, keys map[string][]byte, changed <-chan struct{}) error {
	ctx, ours := membership.unstopped, g.group.Partitions
	view, err := viewOf(g.name, keys)
	if err != nil {
		return err
	}
	if count := view.count(); count != 0 && count != ours {
		return fmt.Errorf("%w: group %q has live instances with %d partitions, not %d; use the same number, or first stop all of them",
			ErrRefused, g.name, count, ours)
	}
	g.partitions.keep(view.plan.Shares[id], membership)
	var planIsDue <-chan time.Time
	if ids := view.idsWith(ours); !view.plan.isCurrent(ours, ids) {
		planIsDue = time.After(time.Duration(slices.Index(ids, id)) * planTurn)
	}
	for ; ; planIsDue = time.After(retryAfter) {
		select {
		case <-changed:
			return nil
		case <-ctx.Done():
			return cancellation(ctx)
		case <-planIsDue:
			if err := g.persist(ctx, func() error { return g.replan(ctx) }); err != nil {
				return err
			}
		}
	}
}

func (g groupInstance) replan(ctx context.Context) error {
	view, revision, err := g.client.readView(ctx, g.name)
	ours := g.group.Partitions
	ids := view.idsWith(ours)
	if err != nil || view.count() != ours || view.plan.isCurrent(ours, ids) {
		return err
	}
	if revision != 0 && view.plan.Partitions != ours {
		// Partition 6 of 64 has the data of 70 of 128, so all work on the old ones must have ended.
		if held, err := g.client.List(ctx, partitionsPrefix(g.name)); err != nil || len(held) > 0 {
			return err
		}
	}
	text, _ := json.Marshal(view.plan.balanced(ours, ids))
	if _, err = g.client.Put(ctx, groupPrefix(g.name)+planKey, text, IfRevision(revision)); errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}
