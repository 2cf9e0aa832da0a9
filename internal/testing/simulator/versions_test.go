package simulator

import (
	"errors"
	"testing"
)

func TestDifferenceOfVersionsExplainsOnlyWhatIsBehindIt(t *testing.T) {
	var v versions
	v.differ.Store("out-n02", false)
	v.differ.Store("out-n04", true)
	for _, c := range []struct {
		verdict string
		topics  []string
		want    bool
	}{
		{"n01 = Count(n00): wrong", []string{"out-n01", "out-n02"}, false},
		{"n02 = Throttle(n01): lost", []string{"out-n01", "out-n02"}, false},
		{"n03 = Final(n02): wrong", []string{"out-n02", "out-n03"}, true},
		{"n03 has dropped a record", []string{"out-n02", "out-n03"}, false},
		{"n04 = Deduplicate(n01): twice", []string{"out-n01", "out-n04"}, true},
	} {
		if got := v.explains(errors.New(c.verdict), c.topics); got != c.want {
			t.Errorf("%q is explained: %v", c.verdict, got)
		}
	}
}
