//go:build scenarios

package operator

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
)

// countedPartners decodes JSON, and counts how often.
func countedPartners[V any](calls *int) partnerValues[V] {
	return newPartnerValues(serde.Func(
		func(dst []byte, _ V) ([]byte, error) { return dst, nil },
		func(src []byte) (v V, err error) { *calls++; err = json.Unmarshal(src, &v); return v, err }))
}

func TestPartnerThatComesAgainStaysDecoded(t *testing.T) {
	type lot struct {
		Name string
		Ends time.Time
	}
	calls, long := 0, strings.Repeat("x", longestPartner)
	c := countedPartners[lot](&calls)
	for i, step := range []struct {
		number uint32
		name   string
		calls  int
	}{
		{1, "a", 1}, {1, "a", 2}, {1, "a", 2},
		{1, "b", 3}, {1, "b", 3}, // after an abort
		{1 + recentPartners, "c", 4}, {1, "b", 5}, {1, "b", 5},
		{2, long, 6}, {2, long, 7}, {2, long, 8},
	} {
		got, err := c.decode(step.number, []byte(`{"Name":"`+step.name+`"}`))
		if err != nil || got.Name != step.name || calls != step.calls {
			t.Errorf("step %d: %.9q, %v after %d calls, want %.9q after %d", i, got.Name, err, calls, step.name, step.calls)
		}
	}
	for range 3 {
		if _, err := c.decode(1, []byte("{")); err == nil {
			t.Error("a damaged value was decoded")
		}
	}
}

// A function may change its partner. The next call still gets the stored value.
func TestPartnerThatCanChangeIsDecodedEachTime(t *testing.T) {
	c := countedPartners[struct{ Lots [1]struct{ Bids []int } }](new(int))
	for range 4 {
		v, err := c.decode(1, []byte(`{"Lots":[{"Bids":[5]}]}`))
		if err != nil || v.Lots[0].Bids[0] != 5 {
			t.Fatalf("got %v, %v", v, err)
		}
		v.Lots[0].Bids[0]++
	}
}
