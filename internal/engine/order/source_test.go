package order

import (
	"slices"
	"testing"
)

// placesOf returns the places of a partition. Each record is a timestamp and an event time, in s.
func placesOf(rules Rules, records ...[2]int64) (places []int64) {
	timesOf := func(i int) Times {
		return Times{Offset: int64(i), Timestamp: records[i][0] * 1000, At: records[i][1] * 1000}
	}
	s := Source{Time: -1}
	for i := range records {
		look := s.LookAhead(timesOf(i), rules)
		for k := i + 1; look.IsOpen() && k < len(records); k++ {
			look.See(timesOf(k))
		}
		turn := s.Next(timesOf(i), look.Behind, rules)
		s.Take(turn)
		places = append(places, turn.Time/1000)
	}
	return places
}

func TestPlacesOfRecordsThatAreAheadOfTheirTimestamps(t *testing.T) {
	replay := Rules{Wall: 9000_000, IsOrdered: true}
	live := Rules{Wall: 101_000, IsOrdered: true}
	liveRows := Rules{Wall: 101_000, IsOrdered: true, HasRows: true}
	for _, c := range []struct {
		name    string
		rules   Rules
		records [][2]int64
		want    []int64
	}{
		{"two wrong dates", replay, [][2]int64{{100, 900}, {101, 901}, {120, 120}}, []int64{120, 120, 120}},
		{"a wrong date in a batch", replay, [][2]int64{{90, 90}, {100, 900}, {100, 99}}, []int64{90, 99, 99}},
		{"a wrong date of a slow producer", replay, [][2]int64{{100, 10}, {101, 900}, {102, 12}}, []int64{10, 12, 12}},
		{"a wrong date within a batch", replay, [][2]int64{{100, 100}, {100, 900}, {100, 101}}, []int64{100, 101, 101}},
		{"constant timestamps", replay, [][2]int64{{100, 200}, {100, 900}, {100, 101}}, []int64{200, 900, 900}},
		{"a fast clock", live, [][2]int64{{90, 90}, {100, 145}}, []int64{90, 100}},
		{"the future", live, [][2]int64{{90, 90}, {100, 900}, {101, 101}}, []int64{90, 90, 101}},
		{"only fast clocks", live, [][2]int64{{90, 135}, {100, 145}}, []int64{135, 145}},
		{"a generator that runs ahead", live, [][2]int64{{100, 100}, {101, 120}, {101, 140}}, []int64{100, 120, 140}},
		{"a row that is announced early", liveRows, [][2]int64{{90, 90}, {100, 145}}, []int64{90, 145}},
	} {
		if got := placesOf(c.rules, c.records...); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the places %v, want %v", c.name, got, c.want)
		}
	}
}
