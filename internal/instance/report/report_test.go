package report

import (
	"testing"

	"github.com/kolkstreams/kolk/changelog"
)

func TestStatesHaveTheOrderOfTheRestores(t *testing.T) {
	var all []Restore
	for p := range int32(3) {
		r := Restore{Store: "counts", Progress: new(changelog.Progress)}
		r.Progress.Plan(changelog.Range{Topic: "app-counts-changelog", Partition: p, From: 10, End: 20 + int64(p)}, 0)
		all = append(all, r)
	}
	for p, s := range States(all) {
		if int(s.Partition) != p || s.End != 20+int64(p) {
			t.Errorf("restore %d: partition %d, end %d", p, s.Partition, s.End)
		}
	}
	if n := len(States(all)); n != len(all) {
		t.Errorf("%d states of %d restores", n, len(all))
	}
}
