package topology_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/topology"
)

// At-least-once, a task may have sent the row a=x at a commit, and died before it was stored. The
// next owner merges that update with the next one. So its state never shows that the row was sent.
func TestRowOfADeadTaskIsDeletedBehindOnCommit(t *testing.T) {
	isX := func(_, v string) bool { return v == "x" }
	for name, c := range map[string]struct {
		behind func(l, r textTable) textTable
		next   string
	}{
		"alone":  {func(l, _ textTable) textTable { return l }, "a=∅@3"},
		"filter": {func(l, _ textTable) textTable { return l.Filter(isX) }, "a=y@3"},
		"stored filter": {func(l, _ textTable) textTable {
			return l.Filter(isX).Stored("xs")
		}, "a=y@3"},
		"filter of a stored table": {func(l, _ textTable) textTable {
			return l.MapValues(strings.ToLower).Stored("lower").Filter(isX)
		}, "a=y@3"},
		"second OnCommit": {func(l, _ textTable) textTable { return l.Filter(isX).OnCommit() }, "a=y@3"},
		"left join":       {func(l, r textTable) textTable { return l.LeftJoin(r, shownLeft) }, "a=∅@3"},
		"left join of a stored table": {func(l, r textTable) textTable {
			return l.MapValues(strings.ToLower).Stored("lower").LeftJoin(r, shownLeft)
		}, "a=∅@3"},
		"filter of a join": {func(l, r textTable) textTable {
			return l.LeftJoin(r, func(l string, _ *string) string { return l }).Filter(isX)
		}, "a=y@3"},
		"foreign key, deleted":    {func(l, r textTable) textTable { return foreignJoins["inner"](l, r) }, "a=∅@3"},
		"foreign key, no partner": {func(l, r textTable) textTable { return foreignJoins["inner"](l, r) }, "a=y@3"},
		"left foreign key":        {func(l, r textTable) textTable { return foreignJoins["left"](l, r) }, "a=∅@3"},
		"filter of a foreign key": {func(l, r textTable) textTable {
			return l.JoinForeign("fk", r, named, func(l, _ string) string { return l }).Filter(isX)
		}, "a=y@3"},
	} {
		t.Run(name, func(t *testing.T) {
			// last returns the last result of a task that gets the records and commits.
			last := func(records ...string) string {
				w := run(t, func(b *topology.Builder) {
					l := b.Table("l", words, few)
					l.Store()
					c.behind(l.OnCommit(), b.Table("r", more, few)).To(joinedTopic)
				}, func(w *world) { w.env.KeepsAborted, w.env.MaxIdle = true, -1 })
				w.send("more", "x=partner@1")
				w.send("words", records...)
				w.commit()
				sent := w.took("joined")
				return sent[strings.LastIndex(sent, " ")+1:]
			}
			if dead := last("a=x@2"); !strings.HasPrefix(dead, "a=x") {
				t.Fatalf("the dead task has sent %q, want a row", dead)
			}
			if heir := last("a=x@2", c.next); heir != "a=∅@3" {
				t.Errorf("the next owner has sent %q, want a tombstone", heir)
			}
		})
	}
}
