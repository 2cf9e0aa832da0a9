package hotkeys_test

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// zipf draws keys with a number each. The lower its number, the more frequent is a key.
type zipf struct {
	*rand.Zipf
	count map[string]int64
}

func newZipf(exponent float64) *zipf {
	return &zipf{rand.NewZipf(rand.New(rand.NewPCG(1, 2)), exponent, 1, 1_000_000), make(map[string]int64)}
}

func (z *zipf) records(n int) []engine.Record {
	out := make([]engine.Record, n)
	for i := range out {
		key := fmt.Sprint("key ", z.Uint64())
		z.count[key]++
		out[i].Key = []byte(key)
	}
	return out
}

// hottest returns the n keys that have most records.
func (z *zipf) hottest(n int) []string {
	return slices.SortedFunc(maps.Keys(z.count), func(a, b string) int { return cmp.Compare(z.count[b], z.count[a]) })[:n]
}

func plain(key []byte) string { return string(key) }

func keysOf(counts []hotkeys.Count) (out []string) {
	for _, c := range counts {
		out = append(out, c.Key)
	}
	return out
}

func TestHottestKeysAreThoseOfAnExactCount(t *testing.T) {
	z := newZipf(1.2)
	var in hotkeys.Input
	for range 100 {
		in.Read(z.records(10_000))
	}
	top := in.Top(10, plain)
	got, want := keysOf(top), z.hottest(10)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, c := range top {
		if exact := z.count[c.Key]; c.Records > exact || c.Records < exact*95/100 {
			t.Errorf("%s has %d records, the sketch says %d", c.Key, exact, c.Records)
		}
	}
}

// A fast input is sampled. The ten keys may then change places with others that are about as
// frequent.
func TestSampleOfAFastInputHasTheHottestKeys(t *testing.T) {
	z := newZipf(1.5)
	var in hotkeys.Input
	now := start
	for range 60 { // 12 seconds with 100,000 records each
		in.Tick(now)
		in.Read(z.records(20_000))
		now = now.Add(200 * time.Millisecond)
	}
	least := z.count[z.hottest(10)[9]] * 3 / 4
	top := in.Top(10, plain)
	if len(top) != 10 {
		t.Fatalf("%d keys", len(top))
	}
	for _, c := range top {
		if z.count[c.Key] < least {
			t.Errorf("%s has only %d records, and the tenth has %d", c.Key, z.count[c.Key], least)
		}
	}
	exact := float64(z.count[top[0].Key]) / 1_200_000
	if share := float64(top[0].Records) / float64(in.Records()); math.Abs(share-exact) > 0.02 {
		t.Errorf("the first key has %.3f of the records, the sample says %.3f", exact, share)
	}
}

func TestAnotherHotKeyShowsWithinTwoMinutes(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var in hotkeys.Input
	now := start
	run := func(hot string, d time.Duration) {
		for end := now.Add(d); now.Before(end); now = now.Add(250 * time.Millisecond) {
			recs := make([]engine.Record, 1000)
			for i := range recs {
				if recs[i].Key = []byte(hot); r.IntN(10) < 4 {
					recs[i].Key = fmt.Append(nil, r.IntN(100_000))
				}
			}
			in.Tick(now)
			in.Read(recs)
		}
	}
	run("old", 5*time.Minute)
	if top := in.Top(1, plain); top[0].Key != "old" {
		t.Fatalf("the first key is %v", top)
	}
	run("new", 2*time.Minute)
	top := in.Top(1, plain)
	if share := float64(top[0].Records) / float64(in.Records()); top[0].Key != "new" || share < 0.4 || share > 0.6 {
		t.Errorf("after two minutes the first key is %v with %.2f of the records", top, share)
	}
	for range 20 { // no record comes any more
		now = now.Add(time.Minute)
		in.Tick(now)
	}
	if top := in.Top(1, plain); len(top) > 0 || in.Records() > 10 {
		t.Errorf("after 20 minutes without records: %v of %d", top, in.Records())
	}
}

func TestRecordsWithoutKeyCountInTheTotal(t *testing.T) {
	var in hotkeys.Input
	if in.Tick(start); in.Top(1, plain) != nil || in.Records() != 0 {
		t.Error("an input without records has keys")
	}
	in.Read([]engine.Record{{Key: []byte("a")}, {}, {}, {Key: []byte{}}})
	if top := in.Top(10, plain); in.Records() != 4 || len(top) != 2 || top[0].Records != 1 {
		t.Errorf("%v of %d", top, in.Records())
	}
}

func TestText(t *testing.T) {
	number := func(b []byte) (any, error) { return binary.BigEndian.Uint16(b), nil }
	for _, c := range []struct {
		decode func([]byte) (any, error)
		key    string
		want   string
	}{
		{nil, "a\x00", `"a\u0000"`},
		{number, "\x01\x00", "256"},
		{nil, strings.Repeat("€", 100)[:256], `"` + strings.Repeat("€", 66) + `…"`},
		{number, "\x01", `"\u0001"`}, // decode panics
		{func([]byte) (any, error) { return nil, errors.New("no") }, "x", `"x"`},
	} {
		if got := hotkeys.Text(spelling.KeysOf(nil), c.decode, []byte(c.key)); got != c.want {
			t.Errorf("%q is %s, want %s", c.key, got, c.want)
		}
	}
}

func TestSkewNamesTheTaskWithMostRecords(t *testing.T) {
	got := hotkeys.Skew(map[string]int64{"0_0": 100, "0_1": 100, "0_2": 700, "0_3": 100, "10_0": 5, "1_0": 0})
	want := map[string]float64{"0_0": 0.4, "0_1": 0.4, "0_2": 2.8, "0_3": 0.4}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkRead(b *testing.B) {
	recs := newZipf(1.1).records(5000)
	var in hotkeys.Input
	now := start
	for n := 0; n < b.N; n += len(recs) {
		in.Tick(now)
		in.Read(recs)
		now = now.Add(12 * time.Millisecond) // 400,000 records a second
	}
}
