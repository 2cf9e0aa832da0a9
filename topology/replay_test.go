package topology_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func isX(_, v string) bool { return v == "x" }

func atLeastOnce(w *world) { w.env.KeepsAborted, w.env.MaxIdle = true, -1 }

// At-least-once, a task may have sent the row a=x at a commit, and died before it was stored. The
// next owner merges that update with the next one. So its state never shows that the row was sent.
func TestRowOfADeadTaskIsDeletedBehindOnCommit(t *testing.T) {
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
		"table of its stream": {func(l, _ textTable) textTable {
			return l.Stream().ToTable("t", few).Filter(isX).Stored("xs")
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
				}, atLeastOnce)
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

func TestRowOfADeadTaskIsDeletedBehindLists(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		lists := topology.Last(b.Stream(words).GroupByKey(), "last", few, 1).Lists()
		first := lists.MapValues(func(list []string) string { return list[0] })
		first.Filter(isX).WithValue(serde.String()).Stored("xs").To(joinedTopic)
	}, atLeastOnce)
	w.send("words", "a=x@1", "a=y@2")
	w.commit()
	w.wants("joined", "a=∅@2")
}

func TestTombstonesOfRowsThatWereNotSentFillNoBuffer(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		l := b.Table("l", words, few)
		l.OnCommit().Filter(isX).Throttle("slow", time.Hour, topology.MaxRecords(2)).To(joinedTopic)
	}, atLeastOnce)
	w.send("words", "a=x@1", "b=y@2", "c=y@3")
	w.commit()
	w.wants("joined", "b=∅@2 c=∅@3")
	w.send("words", "a=y@4", "d=y@3600001")
	w.commit()
	w.wants("joined", "d=∅@3600001 a=∅@4") // OnCommit holds the clock until it has sent both
}
