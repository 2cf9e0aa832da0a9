package clocks

import "testing"

func TestClockHasTheLagOfItsNewestRecord(t *testing.T) {
	for name, c := range map[string]struct {
		record recordLag
		want   int64
	}{
		"on time":          {recordLag{100, 0}, -1},
		"within the grace": {recordLag{100, 10}, -1},
		"past the grace":   {recordLag{100, 11}, 11},
		"it has waited":    {recordLag{130, 50}, -1},
	} {
		l := clockLag{ms: new(int64(999)), grace: 10, record: &c.record, estimated: new(int64)}
		l.noteNewest(100)
		if *l.ms != c.want {
			t.Errorf("%s: a lag of %d, want %d", name, *l.ms, c.want)
		}
	}
}
