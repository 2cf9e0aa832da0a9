package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The offsets list the topics that records have chosen with ToEach. A reset deletes the lists, and
// an heir does not get them, but the topics keep the results. So both note them. Each note has a
// key of its own, since the write of a command that has given up may come late.
const chosenPrefix = "chosen/"

// EarlierChosen returns the topics that were chosen before the resets of an application, and by
// those from which it has got the outputs; nil if no reset or handover has noted any list. It also
// returns the time of the last note.
func EarlierChosen(ctx context.Context, c *cluster.Cluster) (all *meta.Chosen, last time.Time, _ error) {
	entries, err := Read(ctx, c, chosenPrefix)
	if err != nil {
		return nil, last, fmt.Errorf("read the topics of ToEach from topic %s: %w", Topic(c.Application), err)
	}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var list meta.Chosen
		e := entries[key]
		if json.Unmarshal(e.Value, &list) != nil {
			list = meta.Chosen{Since: e.Time.Unix()}
		}
		if all = new(list.With(*cmp.Or(all, &list))); e.Time.After(last) {
			last = e.Time
		}
	}
	return all, last, nil
}

// AllChosen returns EarlierChosen with the lists in the application's offsets. It is complete only
// from now on if a list may be missing. That needs no topology, since another build may have run.
func AllChosen(ctx context.Context, c *cluster.Cluster, offsets []cluster.Offset) (all meta.Chosen, _ error) {
	earlier, _, err := EarlierChosen(ctx, c)
	if earlier != nil {
		all = *earlier
	}
	lists := make(map[string][]int32) // the tasks that have one, by the inputs of their sub-topology
	for _, o := range offsets {
		if sub := fmt.Sprint(o.Meta.Inputs); o.Meta.Chosen != nil {
			all, lists[sub] = all.With(*o.Meta.Chosen), append(lists[sub], o.Partition)
		}
	}
	if len(offsets) == 0 || slices.ContainsFunc(offsets, func(o cluster.Offset) bool {
		tasks := lists[fmt.Sprint(o.Meta.Inputs)]
		lacksList := len(lists) == 0 || tasks != nil && !slices.Contains(tasks, o.Partition)
		hasPast := o.Meta.RestoredAt() > 0 || o.Meta.Lock() != ""
		return o.Meta.PartitionTime >= 0 && o.Meta.Lock() == "" && lacksList || hasPast && earlier == nil
	}) {
		all.Since = time.Now().Unix()
	}
	return all, err
}

// AddChosen adds a list to EarlierChosen. The control topic must exist.
func AddChosen(ctx context.Context, c *cluster.Cluster, list meta.Chosen) error {
	return put(ctx, c, chosenPrefix+rand.Text()[:10], list)
}
