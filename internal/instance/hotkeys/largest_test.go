package hotkeys_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
)

func sizes(s *hotkeys.Store) (out []string) {
	for _, e := range s.Top(plain) {
		out = append(out, fmt.Sprint(e.Key, "=", e.Bytes))
	}
	return out
}

func TestLargestEntriesAreKept(t *testing.T) {
	var s hotkeys.Store
	for i := range 30 {
		s.Wrote(fmt.Appendf(nil, "key %02d", i*7%30), make([]byte, 994+100*(i*7%30)))
	}
	var want []string
	for i := 29; i >= 20; i-- {
		want = append(want, fmt.Sprintf("key %02d=%d", i, 1000+100*i))
	}
	if got := sizes(&s); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	s.Tick(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	if got := sizes(&s); !slices.Equal(got, want) {
		t.Errorf("after the first Tick %v", got)
	}
}

func TestSmallEntriesAreNotRemembered(t *testing.T) {
	var s hotkeys.Store
	s.Wrote([]byte("k"), make([]byte, 1023))
	if got := sizes(&s); got != nil {
		t.Errorf("got %v", got)
	}
}

func TestEntriesAreForgottenUnlessTheyAreWrittenAgain(t *testing.T) {
	var s hotkeys.Store
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s.Tick(now)
	s.Wrote([]byte("old"), make([]byte, 5000))
	s.Wrote([]byte("grows"), make([]byte, 2000))
	for i := range 12 {
		now = now.Add(time.Minute)
		s.Tick(now)
		s.Wrote([]byte("grows"), make([]byte, 3000+i))
	}
	if got := sizes(&s); !slices.Equal(got, []string{"grows=3016"}) {
		t.Errorf("got %v", got)
	}
}
