package bench

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
)

func TestMain(m *testing.M) { kafka.Main(m) }

func options(contenders, scenarios []string) Options {
	in := testInput
	in.Records, in.Keys = 3_000, 200
	return Options{
		Contenders: contenders, Scenarios: scenarios, Guarantees: []string{contract.ExactlyOnce, contract.AtLeastOnce},
		Runs: 1, Threads: 1, Input: in,
	}
}

// The results of kolk are right in every scenario. With a record every 100 ms, windows close and
// late records come.
func TestKolk(t *testing.T) {
	o := options([]string{Kolk}, []string{Count, Steady, CountCached, Window, Join, StreamJoin, Dedup, Avro, TimedJoin})
	o.Guarantees, o.Input.Step, o.Progress = []string{contract.ExactlyOnce}, 100*time.Millisecond, t.Output()
	s, err := newSession(kafka.Shared(t), o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	}()
	contenders, err := Build(t.Context(), t.TempDir(), o.Contenders, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range o.Scenarios {
		if err := s.scenario(t.Context(), name, contenders); err != nil {
			t.Fatal(err)
		}
	}
	if wrong := s.report.Wrong(); len(wrong) > 0 {
		t.Errorf("wrong: %v", wrong)
	}
	if n := len(s.report.Results); n != len(o.Scenarios) {
		t.Errorf("%d results, want one for each scenario", n)
	}
	for _, r := range s.report.Results {
		if r.Scenario == Window && (r.OutRecords == 0 || r.OutRecords >= int64(o.Input.Records)) {
			t.Errorf("%d of %d records counted, want less, as some are late", r.OutRecords, o.Input.Records)
		}
	}
}

func TestOptionsAreChecked(t *testing.T) {
	if err := options([]string{Raw}, slices.Clone(scenarios)).validate(); err != nil {
		t.Error(err)
	}
	for name, spoil := range map[string]func(*Options){
		"scenario":  func(o *Options) { o.Scenarios = []string{"sum"} },
		"guarantee": func(o *Options) { o.Guarantees = []string{"perhaps"} },
		"runs":      func(o *Options) { o.Runs = 0 },
		"input":     func(o *Options) { o.Input.Partitions = 0 },
	} {
		o := options([]string{Raw}, []string{Count})
		spoil(&o)
		if _, err := Run(t.Context(), o); err == nil {
			t.Errorf("wrong %s passed", name)
		}
	}
}
