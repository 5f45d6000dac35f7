package lockstep

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// An Instance is a live instance of a group.
type Instance struct {
	// ID is new whenever the instance joins.
	ID    string `json:"id"`
	Owner string `json:"owner"`
	Value string `json:"value"`
	// Partitions is its share. A partition that is moving here may still be with its last holder.
	Partitions []int `json:"partitions"`
}

// Instances returns the live instances of a group, in the order of their ids.
func (c *Client) Instances(ctx context.Context, name string) ([]Instance, error) {
	if err := checkText("the name", name); err != nil {
		return nil, err
	}
	entries, err := c.List(ctx, name+".group/")
	if err != nil {
		return nil, err
	}
	keys := map[string][]byte{}
	for _, entry := range entries {
		keys[strings.TrimPrefix(entry.Key, name+".group/")] = entry.Value
	}
	return instancesIn(name, keys)
}

// WatchInstances is like [Client.Instances], as a value that stays current. See [WatchConfig].
func (c *Client) WatchInstances(ctx context.Context, name string) (*Config[[]Instance], error) {
	if err := checkText("the name", name); err != nil {
		return nil, err
	}
	return WatchConfig(ctx, c, name+".group/", func(keys map[string][]byte) ([]Instance, error) { return instancesIn(name, keys) })
}

// instancesIn takes the keys under NAME.group/, without that prefix.
func instancesIn(name string, keys map[string][]byte) ([]Instance, error) {
	var plan struct{ Shares map[string][]int }
	if text, exists := keys["plan"]; exists && (json.Unmarshal(text, &plan) != nil || plan.Shares == nil) {
		return nil, fmt.Errorf("%w: %q is no group's plan; delete it, or rename the group", ErrRefused, name+".group/plan")
	}
	all := []Instance{}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		var offer struct {
			Partitions   int
			Owner, Value string
		}
		if strings.HasPrefix(key, "instances/") && json.Unmarshal(keys[key], &offer) == nil && offer.Partitions > 0 {
			id := strings.Split(key, "/")[1]
			all = append(all, Instance{id, offer.Owner, offer.Value, append([]int{}, plan.Shares[id]...)})
		}
	}
	return all, nil
}
