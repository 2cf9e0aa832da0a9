//go:build scenarios

package catalog

import "testing"

func TestOnlyARecordOlderThanTheHistoryLooksBeyondIt(t *testing.T) {
	for age, want := range map[int64]bool{history: false, history + 1: true} {
		c := example("Builder.Stream Builder.VersionedTable Stream.JoinAsOf", "1/b@1 0/a@1")
		c.Bursts[0].Records[0].Time += age
		if got := c.looksBeyondHistory(c.nodes[2]); got != want {
			t.Errorf("for a record %d ms older than a row: got %v, want %v", age, got, want)
		}
	}
}

func TestJoinBeyondTheHistoryIsComparedWithOnePartition(t *testing.T) {
	c := example("Builder.Stream Builder.VersionedTable Stream.JoinAsOf", "1/b@1 0/a@1")
	c.Bursts[0].Records[0].Time += history + 1
	for partitions, want := range map[int]bool{1: false, 2: true} {
		c.partitions = partitions
		ref := &reference{excepted: map[string]bool{}}
		c.exceptBeyondHistory(c, ref)
		if got := ref.excepted[c.nodes[2].output()]; got != want {
			t.Errorf("excepted with %d partitions: got %v, want %v", partitions, got, want)
		}
	}
}
