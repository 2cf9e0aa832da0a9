//go:build measuring

package scale

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
)

func TestMain(m *testing.M) { kafka.Main(m) }

// kolk restores what each load seeds, and has the results that the load expects.
func TestTurns(t *testing.T) {
	s := &session{cluster: kafka.Shared(t), dir: t.TempDir(), Options: Options{Progress: io.Discard,
		Trials: []string{"zipf", "latency", "window", "join", "dedup", "tasks"}, Keys: 1000, Tasks: 2, Records: 100,
		Rate: 1000, Time: 10 * time.Millisecond}}
	products, err := bench.Build(t.Context(), s.dir, []string{bench.Kolk}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range s.plans() {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.partitions = 1
			samples, err := s.take(t.Context(), p, products[0], 1)
			if err != nil || len(samples) < 2 || samples[1].Figures[rate] <= 0 || samples[1].Figures[peakMiB] <= 0 {
				t.Errorf("%v, %v", samples, err)
			}
		})
	}
}

// A model has the results that a load expects, unless it loses its input or the end of a value.
func TestLoadFindsLosses(t *testing.T) {
	for _, scenario := range []string{tally, joinHour, dedup} {
		for _, loss := range []string{"nothing", "input", "end"} {
			l := newLoad(scenario, 1000, time.Now())
			l.isPacked = true
			inputs, _, _ := l.topics()
			state := map[string][]*kgo.Record{}
			for i := range uint64(l.rows) {
				r, key := l.row(i, inputs)
				if state[string(key)] = []*kgo.Record{r}; loss == "end" {
					r.Value[len(r.Value)-1]++
				}
			}
			var got, want results
			send := func(r *kgo.Record, due results) {
				want.add(due)
				if got.add(model(scenario, r, state[string(r.Key)])); loss != "input" {
					state[string(r.Key)] = append(state[string(r.Key)], r)
				}
			}
			for range 3000 {
				send(l.next(inputs))
			}
			l.probes(inputs, send)
			if isRight := loss == "nothing" || loss == "end" && scenario == dedup; (got == want) != isRight {
				t.Errorf("%s that loses %s: results %v, and the load expects %v", scenario, loss, got, want)
			}
		}
	}
}

// model returns the results of r after the old records of its key. It makes r what a store keeps.
func model(scenario string, r *kgo.Record, old []*kgo.Record) (all results) {
	sum := func(r *kgo.Record) []byte {
		return number(nil, binary.BigEndian.Uint64(r.Value)+binary.BigEndian.Uint64(r.Value[len(r.Value)-8:]))
	}
	switch {
	case scenario == tally:
		copy(r.Value, sum(old[len(old)-1]))
		return result(r.Key, r.Value[:8])
	case scenario == dedup && len(old) == 0:
		return result(r.Key, r.Value)
	}
	for _, o := range old {
		if o.Topic != r.Topic {
			sides := map[string][]byte{o.Topic: sum(o), r.Topic: sum(r)}
			all.add(result(r.Key, slices.Concat(sides["left"], sides["right"])))
		}
	}
	return all
}

func TestTmpfsIsRefused(t *testing.T) {
	if err := checkDroppable("/dev/shm"); err == nil || !strings.Contains(err.Error(), "tmpfs") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestLedger(t *testing.T) {
	for output, want := range map[string]struct {
		missing uint64
		isWrong bool
	}{"b2 a1": {}, "a1": {1, false}, "a1 a1": {0, true}, "a2 b1": {0, true}, "a1 b2 b2": {0, true}} {
		var l ledger
		l.expect(result([]byte("a"), []byte("1")), time.Time{})
		l.expect(result([]byte("b"), []byte("2")), time.Time{})
		for r := range strings.FieldsSeq(output) {
			l.see(kgo.KeyStringRecord(r[:1], r[1:]))
		}
		if n, err := l.missing(); n != want.missing || (err != nil) != want.isWrong {
			t.Errorf("%s: %d missing, %v; want %+v", output, n, err, want)
		}
	}
}

// The page cache is emptied of deleted files too, but of none outside the directory.
func TestEachFile(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"state/kept", "state/deleted", "state2/kept", "state2/deleted"} {
		path := filepath.Join(root, name)
		made := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(name), 0o644))
		f, err := os.Open(path)
		if err == nil && filepath.Base(name) == "deleted" {
			err = os.Remove(path)
		}
		if err := errors.Join(made, err); err != nil {
			t.Fatal(err)
		}
		defer f.Close()
	}
	var got []string
	err := eachFile(os.Getpid(), filepath.Join(root, "state"), func(f *os.File) error {
		text, err := io.ReadAll(f)
		got = append(got, string(text))
		return err
	})
	if err != nil || !slices.Equal(got, []string{"state/deleted", "state/kept"}) {
		t.Errorf("visited %q, %v", got, err)
	}
}

func TestReport(t *testing.T) {
	r := Report{Options: Options{Limits: []int{256}, Sizes: []int{1, 10}, Progress: io.Discard}}
	for _, v := range []float64{900, 100, 200} {
		r.add("", nil, Sample{"updates", bench.Kolk, 1, Figures{rate: v}})
	}
	r.add("a turn", errors.New("differs"), Sample{"updates", bench.Kolk, 1, Figures{rate: 5000}})
	r.add("", nil, Sample{"updates", bench.Streams, 1, Figures{rate: 100}},
		Sample{"size-1", bench.Kolk, 1, Figures{cpuEach: 20}}, Sample{"size-10", bench.Kolk, 1, Figures{cpuEach: 30}},
		Sample{"limit-none/q9", bench.Kolk, 1, Figures{rate: 40}},
		Sample{"limit-256/q9", bench.Kolk, 1, Figures{rate: 30, peakMiB: 128}})
	got := strings.Join(strings.Fields(r.String()), " ")
	for _, want := range []string{"| 200 (100 to 900) | 100 |", "| 200 | streams | 100 | 2 |", "| size-1 | 20 | 1.5 |",
		"| the limit | 256 | 0.50 |", "| limit-none/q9 | 40 | 0.75 |", "WRONG a turn: differs"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, &r)
		}
	}
}

func TestOptionsAreChecked(t *testing.T) {
	_, err := Run(t.Context(), Options{Trials: []string{"sum"}, Products: []string{"raw"}, Tasks: 3})
	for _, want := range []string{`trial "sum"`, `product "raw"`, "3 tasks", "0 runs"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}
