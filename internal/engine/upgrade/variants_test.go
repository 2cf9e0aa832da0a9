package upgrade_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// The topology goes back to the topic "sums", which the version in between has not written.
func TestTopicMayComeBackOnlyAfterAVariantThatWasRead(t *testing.T) {
	topic := func(name string) graph.Topic { return graph.Topic{Name: name, Repartition: true} }
	for name, c := range map[string]struct {
		between, unread string
		isStillWritten  bool
		refusal         string
	}{
		"partials":  {between: "sums-partials"},
		"no values": {between: "sums-no-values", unread: "app-other-repartition"},
		"partials on their way": {between: "sums-partials", unread: "app-sums-partials-repartition",
			refusal: "unprocessed records"},
		"another topic":           {between: "other", refusal: "from offset 7 to"},
		"a topic of a like name ": {between: "sums-partials", isStillWritten: true, refusal: "from offset 7 to"},
	} {
		m := meta.Meta{PartitionTime: 1000, Parts: []meta.Part{
			{Name: meta.NameHash(topic("sums").Full("")), Since: -1, Left: 7},
			{Name: meta.NameHash(topic(c.between).Full("")), Since: -1, Left: -1},
		}}
		past := run{committed: []meta.Committed{{Next: 20, Known: true, Meta: m}}, used: map[string]bool{"topic": true},
			unread: []upgrade.Unread{{Topic: c.unread}}}
		sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}}},
			Outputs: []*graph.Output{{Topic: topic("sums")}}}
		if c.isStillWritten {
			sub.Outputs = append(sub.Outputs, &graph.Output{Topic: topic(c.between)})
		}
		g := &graph.Graph{Subs: []*graph.Sub{sub}}
		found, err := upgrade.Compare(t.Context(), g, "app", map[string]int32{"in": 1}, past, false)
		if err != nil {
			t.Fatal(err)
		}
		if c.refusal == "" && len(found.Since) > 0 {
			t.Errorf("%s: records are said to be missing: %v", name, found.Since)
		}
		for _, err := range []error{errors.Join(found.Faults...),
			upgrade.Task(t.Context(), g, "app", sub, 0, past, nil, false)} {
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: refused with %v, want %q", name, err, c.refusal)
			}
		}
	}
}
