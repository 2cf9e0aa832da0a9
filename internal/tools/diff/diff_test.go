package diff

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func plain(key, want, got []byte) Row { return Row{Key: key, Want: want, Got: got} }

func TestCompareAgreesWithMaps(t *testing.T) {
	keys := []string{""}
	for i := range 100 {
		keys = append(keys, strconv.Itoa(i))
	}
	slices.Sort(keys)
	for seed := range 30 {
		rng, dir := rand.New(rand.NewPCG(uint64(seed), 0)), t.TempDir()
		logs, err := New(dir, 8<<10<<(seed%8))
		must(t, err)
		last := [2]map[string][]byte{{}, {}}
		for side, log := range []*Log{&logs.Want, &logs.Got} {
			for range 100 * rng.IntN(4) {
				key, value := keys[rng.IntN(len(keys))], [][]byte{nil, {}, {1}, {2}}[rng.IntN(4)]
				last[side][key] = value
				must(t, log.Put([]byte(key), value))
			}
		}
		var got, want Report
		for _, key := range keys {
			row := plain([]byte(key), last[0][key], last[1][key])
			switch {
			case row.Want == nil && row.Got == nil:
				continue
			case row.Got == nil:
				row.Kind, want.Missing = "missing", want.Missing+1
			case row.Want == nil:
				row.Kind, want.Extra = "extra", want.Extra+1
			case string(row.Want) != string(row.Got):
				row.Kind, want.Different = "different", want.Different+1
			default:
				want.Equal++
				continue
			}
			want.Rows = append(want.Rows, row)
		}
		must(t, logs.Compare(t.Context(), &got, Options{Show: -1, Row: plain}))
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d:\n got %+v\nwant %+v", seed, got, want)
		}
		must(t, logs.Close())
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Fatalf("files are left: %v", left)
		}
	}
}

func TestUnknownRowsDoNotHideDifferences(t *testing.T) {
	logs, err := New(t.TempDir(), 1<<20)
	must(t, err)
	verdicts := []Verdict{CannotTell, CannotTell, CannotTell, Equal, Ignored, Different}
	for i := range verdicts {
		must(t, logs.Want.Put([]byte{byte(i)}, []byte{1}))
	}
	var r Report
	must(t, logs.Compare(t.Context(), &r, Options{Show: 2, Row: plain,
		Judge: func(key, _, _ []byte) (Verdict, error) { return verdicts[key[0]], nil }}))
	if r.Equal != 1 || r.Unknown != 3 || r.Missing != 1 || len(r.Rows) != 2 || r.Rows[0].Key[0] != 5 ||
		Overall([]Report{r, {}}) != Different {
		t.Errorf("%+v", r)
	}
	if r.Distrust("order"); r.Verdict() != CannotTell || r.Unknown != 4 || r.Rows[0].Kind != "unknown" {
		t.Errorf("%+v", r)
	}
}

func TestLongKeyAndEndedContextAreErrors(t *testing.T) {
	logs, err := New(t.TempDir(), 1<<20)
	must(t, err)
	if logs.Got.Put(make([]byte, 1<<16), nil) == nil {
		t.Error("a key of 64 KiB was taken")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := logs.Compare(ctx, &Report{}, Options{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestEqualJSON(t *testing.T) {
	for _, c := range []struct {
		a, b      string
		tolerance float64
		want      bool
	}{
		{`{"a":1,"b":["A",null]}`, ` { "b": ["\u0041", null], "a": 1.0 } `, 0, true},
		{`{"a":null}`, `{}`, 0, false},
		{`[1,2]`, `[2,1]`, 0, false},
		{`1`, `"1"`, 0, false},
		{`null`, `{}`, 0, false},
		{`1`, `1 2`, 0, false},
		{"\"\xff\"", "\"\xfe\"", 0, false},
		{`9007199254740993`, `9007199254740992.0`, 0, false},
		{`1000000000001`, `1000000000002`, 1e-9, false},
		{`0.30000000000000004`, `0.3`, 0, false},
		{`0.30000000000000004`, `0.3`, 1e-9, true},
		{`1e999999999`, `10e999999998`, 0, true},
		{`1e999`, `2.5`, 1e-9, false},
	} {
		a, b := []byte(c.a), []byte(c.b)
		if EqualJSON(a, b, c.tolerance) != c.want || EqualJSON(b, a, c.tolerance) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func FuzzNumbersAreEqualLikeFractions(f *testing.F) {
	for _, c := range [][2]string{{"1200", "1.2E+3"}, {"-0", "0.0"}, {"0.010", "1e-2"}, {"-1", "1"}, {"10", "1"}} {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		got := EqualJSON([]byte(a), []byte(b), 0)
		x, okX := new(big.Rat).SetString(a)
		y, okY := new(big.Rat).SetString(b)
		if okX && okY && json.Valid([]byte(a)) && json.Valid([]byte(b)) && got != (x.Cmp(y) == 0) {
			t.Errorf("%s and %s: %v", a, b, got)
		}
	})
}

func BenchmarkCompare(b *testing.B) {
	logs, err := New(b.TempDir(), 64<<20)
	must(b, err)
	var key []byte
	for i := range b.N {
		key = fmt.Appendf(key[:0], "customer-%d", uint32(i)*2654435761)
		if err := errors.Join(logs.Want.Put(key, key), logs.Got.Put(key, key)); err != nil {
			b.Fatal(err)
		}
	}
	must(b, logs.Compare(b.Context(), &Report{}, Options{}))
}
