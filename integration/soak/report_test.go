package soak

import (
	"strings"
	"testing"
	"time"
)

// reported returns a report with two steps of retention. Each row has the values of the first three
// columns. The buffers in the fourth column grow by one MiB a step.
func reported(rows ...[3]int64) *Report {
	r := &Report{Columns: []string{"seen", "disk", "heap", "buffers"}, WarmUp: 2}
	for i, row := range rows {
		r.Samples = append(r.Samples, Sample{Event: time.Duration(i+1) * time.Hour, Records: int64(i),
			Values: append(row[:], int64(i)<<20)})
	}
	return r
}

func TestGrown(t *testing.T) {
	// What comes before the retention has gone by counts for nothing.
	steady := reported([3]int64{1, 1, 1}, [3]int64{99, 99, 99}, [3]int64{10, 20, 30}, [3]int64{8, 25, 30},
		[3]int64{12, 20, 36}, [3]int64{9, 30, 30})
	if grown := steady.Grown(); len(grown) != 0 {
		t.Errorf("a run that stays within the limit: %v", grown)
	}
	growing := reported([3]int64{1, 1, 1}, [3]int64{99, 99, 99}, [3]int64{10, 20, 30}, [3]int64{8, 25, 30},
		[3]int64{13, 20, 36}, [3]int64{11, 30, 30})
	if grown := growing.Grown(); len(grown) != 1 || !strings.HasPrefix(grown[0], "seen: 8 ") {
		t.Errorf("a store that grew from 8 to 11: %v", grown)
	}
	empty := reported([3]int64{1, 1, 1}, [3]int64{1, 1, 1}, [3]int64{0, 1, 1}, [3]int64{0, 1, 1})
	if grown := empty.Grown(); len(grown) != 1 || !strings.Contains(grown[0], "nothing was kept") {
		t.Errorf("a store without entries: %v", grown)
	}
	one := [3]int64{1, 1, 1}
	many := reported(one, one, one, one, one, one)
	many.Samples[3].Values[3] = Buffers + 1
	if grown := many.Grown(); len(grown) != 1 || !strings.HasPrefix(grown[0], "buffers: ") {
		t.Errorf("too many buffers: %v", grown)
	}
	if g := reported([3]int64{1, 1, 1}).Growth(); g != nil {
		t.Errorf("a run that ended early shows %v", g)
	}
}

// The shape is that of a real run: a compaction every 15 steps, and memtables that come and go.
func TestPeaksPassAndLeaksFail(t *testing.T) {
	for phase := range int64(15) {
		for leak, want := range map[int64]int{0: 0, 1: 2} {
			var rows [][3]int64
			for i := range int64(82) {
				disk, heap := 90+(i+phase)%15*4, 26+i%3*8
				if i > 42 && (i+phase)%15 == 14 {
					disk, heap = 2*disk, 130
				}
				rows = append(rows, [3]int64{10, disk + leak*i, heap + leak*i/4})
			}
			if grown := reported(rows...).Grown(); len(grown) != want {
				t.Errorf("phase %d, leak %d: %v", phase, leak, grown)
			}
		}
	}
}

func TestTable(t *testing.T) {
	r := reported([3]int64{1, 1, 1}, [3]int64{1, 1, 1}, [3]int64{10, 2_000_000, 3_000_000},
		[3]int64{11, 2_000_000, 1_500_000})
	if head := r.head(); !strings.Contains(head, "event time") || !strings.Contains(head, "seen") {
		t.Errorf("head %q", head)
	}
	if row := strings.Fields(r.row(r.Samples[2])); strings.Join(row, " ") != "3h0m 2 10 2.0MB 3.0MB 2.1MB" {
		t.Errorf("row %q", row)
	}
	if text := r.String(); !strings.Contains(text, "1.10") || !strings.Contains(text, "0.50") ||
		strings.Count(text, "\n") != 2 {
		t.Errorf("summary\n%s", text)
	}
}
