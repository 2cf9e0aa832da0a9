package rebalance

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// fleet is a sim whose members keep replicas.
type fleet struct {
	*sim
	t         testing.TB
	standbys  int
	instances map[*simMember]*instance
	restores  int // tasks that began without a warm replica
	loads     int // replicas that began to load
}

type spec struct {
	name, rack      string
	workers         int
	build           []SubTopology // nil means orders
	isStatic, isOld bool
}

type instance struct {
	*simMember
	spec   spec
	grades map[TaskID]Grade
	disk   map[TaskID]int64
}

func newFleet(t testing.TB, partitions int32, standbys int) *fleet {
	return &fleet{sim: newSim(map[string]int32{"orders": partitions}), t: t, standbys: standbys,
		instances: make(map[*simMember]*instance)}
}

func (f *fleet) start(s spec) *instance {
	if s.build == nil {
		s.build = []SubTopology{orders}
	}
	f.joined++
	m := &simMember{id: fmt.Sprintf("app-%s-group-%036d", s.name, f.joined), process: s.name, build: s.build,
		generation: -1, isOld: s.isOld}
	in := &instance{simMember: m, spec: s, disk: make(map[TaskID]int64)}
	cfg := Config{Process: s.name, Host: "http://10.100.100.100:8080", Rack: s.rack, Workers: s.workers,
		SubTopologies: s.build, Standbys: f.standbys, Positions: func() map[TaskID]int64 { return in.disk }}
	if !s.isOld {
		cfg.Grades = func() map[TaskID]Grade { return in.grades }
	}
	var err error
	if m.b, err = NewBalancer(cfg); err != nil {
		f.t.Fatal(err)
	}
	if m.b.isStatic, m.b.fetchesPeers = s.isStatic, true; s.isStatic {
		m.instance = s.name
	}
	f.members, f.instances[m], f.changed = append(f.members, m), in, true
	return in
}

// comeBack restarts a static member, to which the broker repeats its assignment.
func (f *fleet) comeBack(old *instance) *instance {
	changed := f.changed
	f.kill(old.process)
	in := f.start(old.spec)
	in.disk, f.changed = old.disk, changed
	in.b.JoinGroupMetadata(nil, nil, -1)
	in.raw, in.generation = old.raw, old.generation
	var err error
	if in.owned, err = in.b.ParseSyncAssignment(in.raw); err != nil {
		f.t.Fatal(err)
	}
	f.open(in)
	return in
}

func (f *fleet) all() (all []*instance) {
	for _, m := range f.members {
		all = append(all, f.instances[m])
	}
	return all
}

func (in *instance) next() step {
	if in.isOld {
		return stay
	}
	next, _ := in.b.nextStep(in.grades, true)
	return next
}

func (in *instance) isStateful(t TaskID) bool {
	return slices.ContainsFunc(in.build, func(s SubTopology) bool { return s.ID == t.Sub && s.Stateful })
}

// open opens and closes stores as the assignment says.
func (f *fleet) open(in *instance) {
	a, before := in.b.Assignment(), in.grades
	in.grades = make(map[TaskID]Grade)
	for _, t := range a.Tasks {
		if in.isStateful(t) {
			if in.grades[t] = Running; !before[t].isWarm() {
				in.grades[t] = Loading
				f.restores++
			}
		}
	}
	for _, t := range a.Replicas {
		if _, isTask := in.grades[t]; isTask || !in.isStateful(t) {
			f.t.Fatalf("%s cannot keep a replica of %v: %+v", in.process, t, a)
		}
		grade, isOpen := before[t]
		if in.grades[t] = grade; grade == Running {
			in.grades[t] = Warm
		} else if !isOpen {
			f.loads++
		}
	}
}

func (f *fleet) rebalance() {
	if err := f.round(); err != nil {
		f.t.Fatal(err)
	}
	builds := make(map[uint64]bool)
	for _, in := range f.all() {
		if f.open(in); len(in.owned) > 0 {
			builds[in.build[0].Fingerprint] = true
		}
	}
	if len(builds) > 1 {
		f.t.Fatal("two builds run")
	}
}

// calm rebalances until no member asks for more.
func (f *fleet) calm() {
	for n := 0; f.due() || slices.ContainsFunc(f.all(), func(in *instance) bool { return in.next() == joinAgain }); n++ {
		if f.rebalance(); n == 20 {
			f.t.Fatalf("no end of rebalances: %v", f)
		}
	}
}

// load gives all stores that load the grade that result returns, and reports whether there were any.
func (f *fleet) load(result func() Grade) (found bool) {
	for _, in := range f.all() {
		for _, t := range slices.SortedFunc(maps.Keys(in.grades), TaskID.Compare) {
			if in.grades[t] != Loading {
				continue
			}
			if in.grades[t], found = result(), true; in.grades[t] != Loading {
				if in.disk[t] = 1e9 + int64(f.generation); slices.Contains(in.b.current.Tasks, t) {
					in.grades[t] = Running
				}
			}
		}
	}
	return found
}

func warm() Grade { return Warm }

// rest lets all loads and drains end.
func (f *fleet) rest() {
	for range 20 {
		f.calm()
		isBusy := f.load(warm)
		for _, in := range f.all() {
			if in.next() != endDrain {
				continue
			}
			if isBusy = true; in.spec.isStatic {
				f.comeBack(in)
			} else {
				f.kill(in.process)
			}
		}
		if !isBusy {
			return
		}
	}
	f.t.Fatalf("no end of loads: %v", f)
}

// String shows the numbers of tasks and replicas, as in "a 2+1, b 1+2, settled".
func (f *fleet) String() string {
	var parts []string
	isSettled := true
	for _, m := range f.members {
		a := m.b.Assignment()
		parts = append(parts, strings.TrimSuffix(fmt.Sprintf("%s %d+%d", m.process, len(a.Tasks), len(a.Replicas)), "+0"))
		isSettled = isSettled && a.Settled
	}
	if isSettled {
		parts = append(parts, "settled")
	}
	return strings.Join(parts, ", ")
}

// expect compares the group once it is calm. Then the loads that have begun end.
func (f *fleet) expect(want string) {
	f.t.Helper()
	if f.calm(); f.String() != want {
		f.t.Fatalf("the group is %q, want %q", f, want)
	}
	f.load(warm)
}

// restingFleet returns a group at rest, whose counters are zero.
func restingFleet(t testing.TB, partitions int32, standbys int, specs ...spec) (*fleet, []*instance) {
	f := newFleet(t, partitions, standbys)
	for _, s := range specs {
		f.start(s)
	}
	f.rest()
	f.restores, f.loads = 0, 0
	return f, f.all()
}

func (f *fleet) expectCosts(restores, loads int) {
	f.t.Helper()
	if f.restores != restores || f.loads != loads {
		f.t.Errorf("%d restores and %d loads, want %d and %d", f.restores, f.loads, restores, loads)
	}
}
