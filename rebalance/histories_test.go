package rebalance

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var histories = flag.Int("histories", tier.Pick(20, 200),
	"number of random histories; every 1,000th has 200 members and 5,000 tasks")

// fourSubs returns a build of three stateful sub-topologies and a stateless one.
func fourSubs(fingerprint uint64) (build []SubTopology) {
	for i := range 4 {
		build = append(build, SubTopology{ID: (i + int(fingerprint)) % 4, Fingerprint: fingerprint, Stateful: i < 3,
			Topics: []string{fmt.Sprintf("application-store-%d-repartition", i)}})
	}
	return build
}

// The sim checks in each rebalance that no partition has two owners.
func TestHistoriesSettleBalanced(t *testing.T) {
	seeds := []int{243, 444, 455, 918, 1459, 1924, 2640} // a surplus replica, and plans that are equally good
	for seed := range tier.Seeds(*histories) {
		seeds = append(seeds, seed+1)
	}
	slices.Sort(seeds)
	for _, seed := range slices.Compact(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runHistory(t, seed) })
	}
}

func runHistory(t *testing.T, seed int) {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	f, members := newFleet(t, 0, r.IntN(3)), 1+r.IntN(6)
	for _, s := range fourSubs(0) {
		if f.counts[s.Topics[0]] = 1 + r.Int32N(8); seed%1000 == 0 {
			f.counts[s.Topics[0]], members = 1250, 200
		}
	}
	racks, workers, builds, hasOld := 1+r.IntN(3), 1+r.IntN(2)*3, 1+r.IntN(4)/3, r.IntN(6) == 0
	start := func() {
		s := spec{name: fmt.Sprint("p", f.joined), rack: fmt.Sprint(r.IntN(racks)), workers: 1 + r.IntN(workers),
			build: fourSubs(uint64(r.IntN(builds))), isOld: hasOld && r.IntN(3) == 0}
		s.isStatic = !s.isOld && r.IntN(4) == 0
		f.start(s)
	}
	for range members {
		start()
	}
	for range 25 {
		if len(f.members) == 0 {
			start()
		}
		switch in := f.all()[r.IntN(len(f.members))]; r.IntN(12) {
		case 0, 1:
			start()
		case 2:
			f.kill(in.process)
		case 3:
			in.b.leave()
		case 4:
			if in.spec.isStatic {
				f.comeBack(in)
			}
		case 5: // evicted, and back with its claims
			f.kill(in.process)
			f.rebalance()
			f.members = append(f.members, in.simMember)
			f.rebalance()
		case 6: // its replicas fall behind
			for _, t := range in.b.Assignment().Replicas {
				in.grades[t] = Loading
			}
		case 7, 8:
			f.load(func() Grade { return []Grade{Loading, Loading, Warm, Warm, Warm, Warm, Failed}[r.IntN(7)] })
			f.rebalance()
		case 9:
			f.rebalance()
		case 10:
			f.calm()
		case 11:
			f.checkAtRest()
		}
	}
	f.checkAtRest()
}

func (f *fleet) checkAtRest() {
	if f.rest(); len(f.members) == 0 {
		return
	}
	if f.hasFailed() { // a rebalance may still give up a failed replica for the surplus one
		f.rebalance()
		f.rest()
	}
	show := func() (all []string) {
		for _, m := range f.members {
			all = append(all, fmt.Sprint(m.b.current.Tasks, m.b.current.Replicas))
		}
		return all
	}
	before := show()
	if f.rebalance(); !slices.Equal(show(), before) {
		f.t.Fatalf("a rebalance without a reason has changed\n%v to\n%v", before, show())
	}
	all := f.all()
	build := all[slices.IndexFunc(all, func(in *instance) bool { return len(in.owned) > 0 })].build
	all = slices.DeleteFunc(all, func(in *instance) bool { return in.build[0].Fingerprint != build[0].Fingerprint })
	missing := 0
	for _, n := range f.counts {
		missing += int(n)
	}
	for _, in := range all {
		a := in.b.Assignment()
		if missing -= len(a.Tasks); !a.Settled || len(a.Incoming) > 0 {
			f.t.Fatalf("%s is not settled: %v", in.process, f)
		}
		for _, other := range all {
			if (2*len(a.Tasks)-1)*other.spec.workers > (2*len(other.b.current.Tasks)+1)*in.spec.workers {
				f.t.Fatalf("%s should give a task to %s: %v", in.process, other.process, f)
			}
		}
	}
	if missing != 0 {
		f.t.Fatalf("%d tasks do not run: %v", missing, f)
	}
	if !slices.ContainsFunc(f.members, func(m *simMember) bool { return m.isOld }) {
		f.checkStandbys(all)
	}
}

func (f *fleet) hasFailed() bool {
	return slices.ContainsFunc(f.all(), func(in *instance) bool {
		return slices.Contains(slices.Collect(maps.Values(in.grades)), Failed)
	})
}

func (f *fleet) checkStandbys(all []*instance) {
	holders, racks, hasFailed := make(map[TaskID][]string), make(map[string]bool), f.hasFailed()
	for _, in := range all {
		racks[in.spec.rack] = true
		for t := range in.grades {
			holders[t] = append(holders[t], in.spec.rack)
		}
	}
	want := min(f.standbys+1, len(all))
	for t, in := range holders {
		slices.Sort(in)
		if len(in) < want || len(in) > want && !hasFailed || len(slices.Compact(slices.Clone(in))) < min(want, len(racks)) {
			f.t.Fatalf("%v with %d standbys is in the racks %v: %v", t, f.standbys, in, f)
		}
	}
	for _, in := range all {
		for _, other := range all {
			own, others := in.b.current.Replicas, other.b.current.Replicas
			lacks := func(t TaskID) bool { _, has := other.grades[t]; return !has }
			if !hasFailed && in.spec.rack == other.spec.rack && slices.ContainsFunc(own, lacks) &&
				(2*len(own)-1)*other.spec.workers > (2*len(others)+1)*in.spec.workers {
				f.t.Fatalf("%s should give a standby to %s: %v", in.process, other.process, f)
			}
		}
	}
}

// BenchmarkPlan measures the leader of 200 members with 5,000 tasks and one standby, from the bytes of
// the subscriptions to those of the assignments.
func BenchmarkPlan(b *testing.B) {
	f := newFleet(b, 0, 1)
	var topics []string
	for _, s := range fourSubs(0) {
		f.counts[s.Topics[0]], topics = 1250, append(topics, s.Topics...)
	}
	start := func() {
		f.start(spec{name: fmt.Sprintf("%032d", f.joined), rack: fmt.Sprint("eu-west-", f.joined%3),
			workers: 1 + f.joined%4, build: fourSubs(0)})
	}
	measure := func(b *testing.B) {
		var joined []kmsg.JoinGroupResponseMember
		size := 0
		for _, m := range f.members {
			raw := m.b.JoinGroupMetadata(topics, m.owned, m.generation)
			joined, size = append(joined, joinResponse(m.id, raw)), size+memberOverhead+len(m.id)+len(raw)
		}
		var out []kmsg.SyncGroupRequestGroupAssignment
		for b.Loop() {
			leader, _, _ := f.members[0].b.MemberBalancer(joined)
			out = leader.Balance(maps.Clone(f.counts)).IntoSyncAssignment()
		}
		for _, a := range out {
			size += len(a.MemberAssignment)
		}
		if b.ReportMetric(float64(size), "record-bytes"); size > recordLimit {
			b.Errorf("the group's record has %d bytes", size)
		}
	}
	for range 200 {
		start()
	}
	b.Run("start", measure)
	f.rest()
	f.kill(f.members[7].process)
	b.Run("kill", measure)
	f.rest()
	start()
	b.Run("join", measure)
}
