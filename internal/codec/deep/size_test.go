package deep

import (
	"strings"
	"testing"
	"time"
)

func TestSizeFollowsEverythingOnce(t *testing.T) {
	type link struct {
		next, previous *link
		text           string
	}
	text := strings.Repeat("x", 10_000)
	ring := &link{text: text}
	ring.next, ring.previous = ring, ring
	for what, c := range map[string]struct {
		value       any
		least, most int64
	}{
		"a time":         {time.Now(), 24, 24},
		"spare capacity": {make([]int64, 1, 1000), 8000, 8100},
		"a map of lists": {map[int][]string{1: {text}, 2: {text, text}}, 30_000, 31_000},
		"an interface":   {struct{ x any }{&text}, 10_000, 10_100},
		"a ring":         {ring, 10_000, 60_000},
	} {
		if got := Size(c.value); got < c.least || got > c.most {
			t.Errorf("%s weighs %d, want %d to %d", what, got, c.least, c.most)
		}
	}
}
