package order

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

const testDisorder = 20

// unsortedTopic has the records of two writers, whose places go back by up to testDisorder. With
// hasOrdered, each also has a source in order.
func unsortedTopic(r *rand.Rand, hasOrdered bool) (topic []*Stamp) {
	var times [2]int64
	for offset := range int64(120) {
		w := r.Int32N(2)
		times[w] += r.Int64N(4)
		s := &Stamp{Place: Place{Time: times[w], Offset: offset}, Writer: w}
		if !hasOrdered || r.IntN(3) > 0 {
			s.Time, s.Flags = s.Time-r.Int64N(testDisorder+1), Unsorted
		}
		topic = append(topic, s)
	}
	return topic
}

// A record is taken as soon as the queue says that no earlier one can come. Owners change at any moment.
func TestUnsortedRecordsAreTakenOnceAndByPlace(t *testing.T) {
	dir, early := t.TempDir(), 0
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		hasOrdered := seed%2 == 0
		topic := unsortedTopic(r, hasOrdered)
		end := int64(len(topic))
		q, position, taken := NewQueue(dir), int64(0), []int64{}
		q.SetMemory(100 << r.IntN(10))
		for position < end || q.Len() > 0 {
			cursor := q.Cursor()
			switch move := r.IntN(40); {
			case move == 0:
				if q.Len() > 0 {
					position = q.First()
				}
				committed, _ := ParseCursor(cursor.Append(nil))
				q.Reset(committed)
			case move < 26 && position < end:
				must(t, q.Push(position, topic[position], nil))
				position++
			case q.Len() == 0 || position < cursor.Seen:
			case position == end || q.IsPassedByAll(2, testDisorder):
				e, _ := q.Head()
				taken = append(taken, e.At)
				must(t, q.Pop())
				early += int(min(end-position, 1))
			}
		}
		want := make([]int64, end)
		for i := range want {
			want[i] = int64(i)
		}
		slices.SortFunc(want, func(a, b int64) int { return cmp.Or(cmp.Compare(topic[a].Time, topic[b].Time), cmp.Compare(a, b)) })
		if !slices.Equal(taken, want) {
			t.Fatalf("seed %d: took %v, want %v", seed, taken, want)
		}
	}
	if early < 1000 {
		t.Errorf("only %d records were taken before the end of the backlog was fetched", early)
	}
}

func TestPlaceOfASortedSource(t *testing.T) {
	s := Source{Time: 10_000, LoadEnd: 5}
	for _, c := range []struct {
		name  string
		r     Times
		at    int64
		flags Flags
	}{
		{"newest", Times{Offset: 9, At: 11_000, Timestamp: 11_000}, 11_000, Unsorted},
		{"at the delay", Times{Offset: 9, At: 8000, Timestamp: 10_000}, 8000, Unsorted},
		{"straggler", Times{Offset: 9, At: 7999, Timestamp: 10_000}, 8000, Unsorted | Straggler},
		{"loaded first", Times{Offset: 4, At: 1, Timestamp: 10_000}, 10_000, Unsorted},
		{"tombstone", Times{Offset: 9, At: 9000, Timestamp: 9000, HasOtherClock: true}, 10_000,
			Unsorted | OtherClock | Plausible},
	} {
		at, flags := s.Loosen(c.r, s.Next(c.r, Behind{}, Rules{IsOrdered: true}), 2000)
		if at != c.at || flags != c.flags {
			t.Errorf("%s: the place is %d with flags %b, want %d with %b", c.name, at, flags, c.at, c.flags)
		}
	}
	if !(Unsorted | Straggler).IsWatermark() {
		t.Error("a straggler stops the clocks")
	}
}
