package witness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

const ttl = 10

// step is a read, a write, or with deadlines both.
type step struct {
	at, place int64
	value     string // empty for a read, and "-" for a delete
}

// run applies the steps to one key, and returns what each has found.
func run(s *Sample, steps []step) map[step]Row {
	k, _ := s.Find([]byte("key"))
	row, found := Row{}, make(map[step]Row)
	for i, x := range steps {
		found[x] = row
		reads := x.value == "" || row.IsOverdue(x.at)
		if reads && k.TakesRead(x.at) {
			k.Read(Access{int64(i), x.at, row})
		}
		switch {
		case x.value == "":
			continue
		case x.value == "-":
			row = Row{}
		case s.JudgesDeadlines:
			row = Row{Exists: true, Deadline: x.at + ttl}
		case s.WritesAccumulate:
			row = Row{true, []byte(string(row.Value) + x.value), Never}
		default:
			row = Row{true, []byte(x.value), Never}
		}
		if k.TakesWrite() {
			k.Write(Access{int64(i), x.at, row})
		} else {
			k.Miss(x.at)
		}
	}
	return found
}

// parse takes steps such as "10=a 20".
func parse(text string) (steps []step) {
	for field := range strings.FieldsSeq(text) {
		var x step
		_, _ = fmt.Sscanf(field, "%d=%s", &x.at, &x.value)
		steps = append(steps, x)
	}
	return steps
}

func TestVerdicts(t *testing.T) {
	direct, sums, deadlines := Rule{WritesKeepOrder: true}, Rule{WritesAccumulate: true}, Rule{JudgesDeadlines: true}
	const eight = "10=a 30=b 31=b 32=b 33=b 34=b 35=b 36=b "
	for name, c := range map[string]struct {
		rule  Rule
		steps string
		lags  Lags
		floor int64
		kind  Kind
		other int64
	}{
		"in order":                 {rule: direct, steps: "10=a 20 30=b"},
		"later row":                {rule: direct, steps: "10=a 30=b 20", kind: TooNew, other: 30},
		"later delete":             {rule: direct, steps: "10=a 30=- 20", kind: TooNew, other: 30},
		"equal row":                {rule: direct, steps: "10=a 30=b 40=a 20"},
		"first row":                {rule: direct, steps: "30=b 20"},
		"tie":                      {rule: direct, steps: "10=a 20=b 20"},
		"row that is sent late":    {rule: direct, steps: "10=a 20 15=b"},
		"lag of the read":          {rule: direct, steps: "10=a 30=b 20", lags: Lags{Reads: Lag{Most: 10}}},
		"less lag":                 {direct, "10=a 30=b 20", Lags{Reads: Lag{Most: 9}}, 0, TooNew, 30},
		"forgotten lag":            {rule: direct, steps: "10=a 30=b 20", lags: Lags{Reads: Lag{From: 30}}},
		"long value":               {rule: direct, steps: "10=a 30=" + strings.Repeat("b", mostBytes) + " 20"},
		"no row":                   {steps: "20 10=a", kind: TooOld, other: 10},
		"lag of the write":         {steps: "20 10=a", lags: Lags{Writes: Lag{Most: 10}}},
		"writes before the sample": {steps: "20 10=a", floor: 15},
		"older write wins":         {steps: "15=b 10=a 20", kind: TooOld, other: 15},
		"made right afterwards":    {steps: "10=a 30=b 20 15=b"},
		"many writes":              {steps: eight + "40=c 20", kind: TooNew, other: 40},
		"missed write":             {steps: eight + "20 15=b"},
		"old sum":                  {rule: sums, steps: "10=a 20 15=b", kind: TooOld, other: 15},
		"sum in another order":     {rule: sums, steps: "15=b 10=a 20"},
		"gap":                      {rule: deadlines, steps: "10=a 20=a", kind: Overdue, other: 20},
		"no gap":                   {rule: deadlines, steps: "10=a 19=a"},
		"filled gap":               {rule: deadlines, steps: "10=a 25=a 18=a"},
		"canceled in time":         {rule: deadlines, steps: "10=a 25=- 12=-"},
	} {
		s := NewSample(c.rule, c.floor)
		run(s, parse(c.steps))
		s.Suspect()
		if got := append(s.Judge(c.lags), Witness{})[0]; got.Kind != c.kind || got.Other != c.other {
			t.Errorf("%s: got kind %d and time %d, want %d and %d", name, got.Kind, got.Other, c.kind, c.other)
		}
		if s.Suspect() {
			t.Errorf("%s: a read is suspect again after its verdict", name)
		}
	}
}

func TestEachWitnessDiffersFromTheLog(t *testing.T) {
	for _, rule := range []Rule{{}, {WritesAccumulate: true}, {JudgesDeadlines: true}} {
		r, witnesses := rand.New(rand.NewPCG(1, 2)), 0
		for range 1000 {
			lag, place := Lag{Most: r.Int64N(8)}, int64(20)
			var log []step
			for range 2 + r.IntN(16) {
				place += 1 + r.Int64N(12)
				log = append(log, step{place - r.Int64N(lag.Most+1), place, []string{"", "", "a", "b", "-"}[r.IntN(5)]})
			}
			arrived := slices.Clone(log)
			for range 3 {
				i, j := r.IntN(len(log)), r.IntN(len(log))
				arrived[i], arrived[j] = arrived[j], arrived[i]
			}
			s := NewSample(rule, 0)
			right, got := run(NewSample(rule, 0), log), run(s, arrived)
			s.Suspect()
			for _, w := range s.Judge(Lags{lag, lag}) {
				witnesses++
				isWrong := func(x step) bool {
					hasSurvived := got[x].Exists && right[x].IsOverdue(x.at)
					return x.at == w.Time && cmp.Or(hasSurvived, string(got[x].Value) != string(right[x].Value))
				}
				if !slices.ContainsFunc(log, isWrong) {
					t.Fatalf("%+v: %+v is no witness for %v with %+v", rule, w, arrived, lag)
				}
			}
		}
		if witnesses < 100 {
			t.Errorf("%+v: only %d witnesses", rule, witnesses)
		}
	}
}

func TestReadsAfterSuspectWaitForTheNextVerdict(t *testing.T) {
	s := NewSample(Rule{}, 0)
	s.Suspect()
	run(s, parse("10=a 30=b 20"))
	if len(s.Judge(Lags{})) != 0 || !s.Suspect() || len(s.Judge(Lags{})) != 1 {
		t.Error("the read was not judged in the second round")
	}
}

func TestKeysTakeTurns(t *testing.T) {
	s := NewSample(Rule{JudgesDeadlines: true}, 0)
	run(s, parse("10=a"))
	for _, c := range []struct{ wall, clock, want int64 }{
		{0, 0, 31}, {0, 0, 0}, {keptFor, 19, 31}, {keptFor, 20, 1}, // the first key stays until its deadline
	} {
		s.Rotate(c.wall, 0, c.clock)
		entered := int64(0)
		for i := range 1000 {
			if _, isNew := s.Find(fmt.Append(nil, "customer-", i)); isNew {
				entered++
			}
		}
		if entered != c.want {
			t.Errorf("%+v: %d keys have entered", c, entered)
		}
	}
}

func TestMeterForgetsOneOldRecord(t *testing.T) {
	m := Meter{Lag: Lag{Most: 50}} // of the former owner
	for i, c := range []struct {
		behind int64
		want   Lag
	}{{0, Lag{50, 0}}, {900, Lag{900, 0}}, {5, Lag{5, 1000}}, {4, Lag{5, 1000}}} {
		m.Note(c.behind)
		m.Age(int64(i)*lagPeriod, int64(i)*1000)
		if m.Lag != c.want {
			t.Errorf("period %d: got %+v, want %+v", i, m.Lag, c.want)
		}
	}
}
