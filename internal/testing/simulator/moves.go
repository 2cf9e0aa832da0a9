//go:build scenarios

package simulator

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// kind is a kind of move. do returns when the move is over. Its random numbers are the move's own,
// so it does the same if other moves are left out.
type kind struct {
	name   string
	weight int
	do     func(*run, *rand.Rand)
}

var kinds = []kind{
	{"join", 3, (*run).join},
	{"drain", 3, (*run).drain},
	{"kill", 4, (*run).kill},
	{lostOutputMove, 0, (*run).loseOutput}, // see faultWeights
	{lostWritesMove, 0, (*run).loseWrites},
	{workersMove, 0, (*run).moveTasks},
	{"cut", 2, (*run).cut},
	{removalMove, 0, (*run).removeLiving},
	{"outage", 4, (*run).outage},
	{"abort", 3, (*run).abort},
	{"lost response", 3, (*run).loseResponse},
	{"slow partition", 5, (*run).slowPartition},
	{"slow broker", 3, (*run).slowBroker},
	{"new leader", 1, (*run).newLeader},
	{"slow record", 1, (*run).slowRecord},
	{"slow call", 2, (*run).slowCall},
	{sinkMove, 2, (*run).hitDatabase},
	{"pause", 2, maybeAlone((*run).pause)},
	{"savepoint", 1, maybeAlone((*run).savepoint)},
	{"savepoint in a restore", 1, alone((*run).savepointInRestore)},
	{"reconcile", 0, alone((*run).reconcile)}, // see Draw
	{"dual run", 2, alone((*run).dualRun)},
	{downtimeMove, 0, alone((*run).downtime)}, // see drawOrder
	{switchMove, 0, alone((*run).switchOrder)},
	{deployMove, 0, nil}, // see drawChanges, and begin
	{backfillMove, 0, nil},
	{repairMove, 0, nil},
	{growMove, 0, (*run).grow},
	{copyMove, 0, (*run).copyStores},              // see drawCopies
	{oldOffsetsMove, 0, alone((*run).oldOffsets)}, // see drawOldOffsets
	{"doctor", 1, (*run).doctor},
	{"restore", 2, alone((*run).restore)},
	{"reset", 1, alone((*run).reset)},
	{lettersMove, 1, alone((*run).deadLetters)},
	{correctionMove, 1, func(s *run, r *rand.Rand) { s.correction.Store(r) }},
}

func drawKind(r *rand.Rand) string {
	var names []string
	for _, k := range kinds {
		names = append(names, slices.Repeat([]string{k.name}, k.weight)...)
	}
	return pick(r, names...)
}

// upTo returns a duration of up to one of the limits, in whole milliseconds.
func upTo(r *rand.Rand, limits ...time.Duration) time.Duration {
	return time.Duration(1+r.Int64N(pick(r, limits...).Milliseconds())) * ms
}

func (s *run) join(r *rand.Rand) { s.start(s.application(), s.freeDisk(r)) }

func (s *run) drain(r *rand.Rand) { s.replace(r, false) }

func (s *run) kill(r *rand.Rand) { s.replace(r, true) }

// replace ends an instance. Another one may follow: on the same disk, or on an empty one.
func (s *run) replace(r *rand.Rand, isKilled bool) {
	in := s.anyInstance(r)
	if in == nil || !s.end(in, isKilled) {
		return
	}
	switch next := r.IntN(3); {
	case next == 0:
		<-in.Ended()
		s.start(in.application, in.dir)
	case next == 1 || len(s.running(in.application)) == 0:
		s.sleep(upTo(r, 100*ms, 5*time.Second))
		s.start(in.application, "")
	}
}

const lostOutputMove = "lost output"

// loseOutput lets no record of an instance reach the brokers for a while, and then kills it. Its
// other requests pass, so it can commit offsets if it does not wait for its output.
func (s *run) loseOutput(r *rand.Rand) {
	in := s.anyInstance(r)
	if in == nil {
		return
	}
	d := upTo(r, 3*time.Second, 8*time.Second, 40*time.Second)
	s.tell("the records of %s reach no broker for %v", in.name, d)
	s.net.add(d+ms, fault{name: lostOutputMove, host: in.name, keys: []kmsg.Key{kmsg.Produce}, dropsRequests: true})
	s.hinder(d)
	s.sleep(d)
	if s.end(in, true) {
		<-in.Ended()
		s.start(in.application, pick(r, in.dir, ""))
	}
}

// cut takes the network of an instance away, for less or more than a session.
func (s *run) cut(r *rand.Rand) {
	if in := s.anyInstance(r); in != nil {
		d := upTo(r, 3*time.Second, 30*time.Second)
		s.tell("%s is cut off for %v", in.name, d)
		s.net.add(d, fault{name: "cut", host: in.name, isDown: true})
		s.hinder(d)
		s.sleep(d)
	}
}

// outage takes all brokers away. Then partitions and the group come back one by one, while the
// producer catches up.
func (s *run) outage(r *rand.Rand) {
	d := upTo(r, 3*time.Second, 15*time.Second, 40*time.Second)
	s.tell("outage for %v", d)
	s.net.add(d, fault{name: "outage", isDown: true})
	release, back := s.holdProducer(), d+upTo(r, time.Second)
	s.moving.Go(func() {
		s.sleep(back)
		release()
	})
	longest := d
	for _, p := range s.partitions(r.IntN(2) == 0) {
		if late := d + upTo(r, time.Second, 6*time.Second); r.IntN(2) == 0 {
			s.tell("  %s/%d has no leader for %v", p.topic, p.number, late)
			s.net.add(late, fault{name: "late leader", keys: readKeys, rewrite: p.noLeader})
			longest = max(longest, late)
		}
	}
	if late := d + upTo(r, time.Second, 6*time.Second); r.IntN(2) == 0 {
		s.tell("  the group has no coordinator for %v", late)
		s.net.add(late, fault{name: "late coordinator", keys: groupKeys, rewrite: groupLoads})
		longest = max(longest, late)
	}
	s.hinder(longest)
	s.sleep(longest)
}

// lurks is how long a fault waits for the request that it hits.
const lurks = time.Minute

func (s *run) abort(r *rand.Rand) {
	n := 1 + r.IntN(3)
	s.tell("the next %d transactions abort", n)
	s.net.add(lurks, fault{name: "abort", keys: []kmsg.Key{kmsg.TxnOffsetCommit}, times: n, rewrite: abortable})
}

func (s *run) loseResponse(r *rand.Rand) {
	key := pick(r, kmsg.EndTxn, kmsg.EndTxn, kmsg.Produce, kmsg.TxnOffsetCommit, kmsg.OffsetCommit, kmsg.SyncGroup,
		kmsg.Fetch, kmsg.ListOffsets)
	s.tell("the next response to %s is lost", key.Name())
	s.net.add(lurks, fault{name: "lost response", keys: []kmsg.Key{key}, times: 1, isLost: true})
}

// slowPartition keeps the records of one partition from the instances. Its end may still be known.
func (s *run) slowPartition(r *rand.Rand) {
	d, keys := upTo(r, 2*time.Second, 20*time.Second), readKeys[:1+r.IntN(2)]
	if all := s.partitions(r.IntN(3) == 0); len(all) > 0 {
		p := pick(r, all...)
		s.tell("%s/%d refuses %s for %v", p.topic, p.number, keyNames(keys), d)
		s.net.add(d, fault{name: "slow partition", keys: keys, rewrite: p.noLeader})
		s.sleep(d)
	}
}

// fray keeps some partitions of the next burst from the instances. One slow partition rarely meets
// the burst in which it matters.
func (s *run) fray(r *rand.Rand) {
	for _, p := range s.partitions(false) {
		d, keys := upTo(r, s.Settings.Ragged), readKeys[:1+r.IntN(2)]
		if r.IntN(3) == 0 {
			s.tell("  %s/%d refuses %s for %v", p.topic, p.number, keyNames(keys), d)
			s.net.add(d, fault{name: "ragged burst", keys: keys, rewrite: p.noLeader})
			s.times.disturb(time.Now(), d+afterRefusal)
		}
	}
}

// slowBroker delays the responses of a broker. So an instance hears that a partition is empty long
// after that was true.
func (s *run) slowBroker(r *rand.Rand) {
	f := fault{name: "slow broker", broker: pick(r, s.Brokers...), delay: upTo(r, 500*ms, 4*time.Second), keys: pick(r,
		readKeys[:1], readKeys, readKeys[1:], []kmsg.Key{kmsg.OffsetFetch}, []kmsg.Key{kmsg.Produce, kmsg.EndTxn})}
	d := upTo(r, 20*time.Second)
	s.tell("responses of %s to %s take %v, for %v", f.broker, keyNames(f.keys), f.delay, d)
	s.net.add(d, f)
	s.hinder(d)
	s.sleep(d)
}

func keyNames(keys []kmsg.Key) (names []string) {
	for _, k := range keys {
		names = append(names, k.Name())
	}
	return names
}

func (s *run) newLeader(r *rand.Rand) {
	if all := s.partitions(true); len(all) > 0 && s.SetLeader != nil {
		p, broker := pick(r, all...), r.IntN(len(s.Brokers))
		s.tell("%s leads %s/%d", s.Brokers[broker], p.topic, p.number)
		if err := s.SetLeader(p.topic, p.number, broker); err != nil && slices.Contains(s.partitions(true), p) {
			s.check(err) // else a reset has deleted it
		}
	}
}

// slowRecord may let a transaction time out.
func (s *run) slowRecord(r *rand.Rand) {
	d := upTo(r, 3*time.Second, 15*time.Second)
	s.tell("the next record takes %v", d)
	s.nextWork.Store(int64(d))
}

// slowCall may outlast the patience of a pause.
func (s *run) slowCall(r *rand.Rand) {
	d := upTo(r, 5*time.Second, 28*time.Second)
	s.tell("the next call takes %v", d)
	s.nextCall.Store(int64(d))
}
