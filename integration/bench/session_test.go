//go:build measuring

package bench

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// A small session on the shared broker: the results of the raw loop are right, and are measured.
func TestSession(t *testing.T) {
	o := options([]string{Raw, RawChangelog}, []string{Count, Steady, Restore, Start})
	o.Progress = t.Output()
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
	// count, steady and start: two contenders; restore: one, filled, restored and restarted. All under
	// both guarantees.
	if n := len(s.report.Results); n != 3*4+6 {
		t.Errorf("%d results", n)
	}
	for _, r := range s.report.Results {
		if r.WallS <= 0 || r.PeakRSS <= 0 || (r.Scenario == Count && r.OutRecords != int64(o.Input.Records)) {
			t.Errorf("%+v", r)
		}
		if r.Scenario == Steady && (r.OutRecords != int64(o.Input.Keys+o.Input.Records) ||
			r.Records > int64(o.Input.Records)) {
			t.Errorf("%d records measured of %d in the output", r.Records, r.OutRecords)
		}
		if r.Scenario == Restore && r.Records < int64(o.Input.Keys) {
			t.Errorf("%d of %d keys restored", r.Records, o.Input.Keys)
		}
	}
}

// A contender that writes nonsense, or ends, is reported as wrong and does not end the session.
func TestWrongContender(t *testing.T) {
	o := options(nil, nil)
	o.Progress = t.Output()
	s, err := newSession(kafka.Shared(t), o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	}()
	if err := s.scenario(t.Context(), Count, []Contender{script(t, "echo out of order >&2; exit 1")}); err != nil {
		t.Fatal(err)
	}
	wrong := s.report.Wrong()
	if len(wrong) != 2 || !strings.Contains(wrong[0], "out of order") {
		t.Errorf("wrong: %v, want both guarantees with what the contender said", wrong)
	}
}
