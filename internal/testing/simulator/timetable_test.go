//go:build scenarios

package simulator

import (
	"testing"
	"time"
)

func TestDeadlineAllowsForFaultsAndWork(t *testing.T) {
	seconds := func(from, to int64) period { return period{time.Unix(from, 0), time.Unix(to, 0)} }
	for name, c := range map[string]struct {
		disturbed, busy []period
		want            int64
	}{
		"nothing":                 {want: 115},
		"faults before and after": {disturbed: []period{seconds(0, 100), seconds(115, 200)}, want: 115},
		"one fault after another": {disturbed: []period{seconds(110, 120), seconds(130, 140)}, want: 155},
		"work since the burst":    {busy: []period{seconds(90, 102), seconds(116, 119), seconds(121, 130)}, want: 120},
		"work that meets a fault": {[]period{seconds(118, 130)}, []period{seconds(100, 105)}, 145},
	} {
		times := timetable{written: []time.Time{time.Unix(100, 0)}, disturbed: c.disturbed, busy: c.busy}
		if got := times.deadline(0, 15*time.Second).Unix(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
