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
