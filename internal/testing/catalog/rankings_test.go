//go:build scenarios

package catalog

import "testing"

func TestRecordIsOvertakenOnlyByOneOfItsKeyThatIsATTLLater(t *testing.T) {
	at := func(key string, time int64) rec { return rec{name: name{key: key}, time: time} }
	r := at("a", 0)
	for _, x := range []struct {
		arrived []rec
		want    bool
	}{
		{[]rec{at("a", 10), r}, true},
		{[]rec{r, at("a", 10), r}, true},
		{[]rec{at("a", 10)}, true},
		{[]rec{r, at("a", 10)}, false},
		{[]rec{at("a", 9), r}, false},
		{[]rec{at("b", 10), r}, false},
	} {
		if got := isOvertaken(r, x.arrived, 10); got != x.want {
			t.Errorf("%v: got %v, want %v", x.arrived, got, x.want)
		}
	}
}
