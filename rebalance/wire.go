package rebalance

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"slices"
)

// wireVersion is the version of the user data. The user data begins with two bytes: the version
// that wrote it, and the oldest version that can read it. A later version that only appends fields
// does not change the second byte. Readers ignore fields that they do not know.
//
// Version 4 has the fields of version 3. It tells its members from those of 0.4.0 to 0.7.0.
const (
	wireVersion  = 4
	oldestReader = 1
)

var (
	errNewer = errors.New("written by a newer kolk")
	errShort = errors.New("cut short or corrupt")
)

// joinData is the user data of a member's subscription.
type joinData struct {
	process string
	host    string
	rack    string
	workers int
	subs    []SubTopology
	// revision changes if the member joins again although all other fields are the same. Otherwise
	// the broker would take the request for a repetition.
	revision uint64
	local    map[TaskID]int64 // positions of the local state
	digest   uint64           // of the fields up to subs; not written

	version byte // of the writer; the fields below exist from 2 on
	memberState
}

// memberState is what version 2 adds to a subscription. It is no part of the digest, which leaders
// of version 1 compute too.
type memberState struct {
	keepsReplicas bool
	isLeaving     bool
	hasRun        bool // the member's build was the chosen one at some time
	fetchesPeers  bool // the member can do with an assignment that lacks the peers
	standbys      int
	grades        map[TaskID]Grade
}

// appendConfig appends the fields that only change with the configuration.
func (d *joinData) appendConfig(b []byte) []byte {
	b = appendString(b, d.process)
	b = appendString(b, d.host)
	b = appendString(b, d.rack)
	b = binary.AppendUvarint(b, uint64(d.workers))
	b = binary.AppendUvarint(b, uint64(len(d.subs)))
	for _, s := range d.subs {
		b = binary.AppendUvarint(b, uint64(s.ID))
		b = binary.BigEndian.AppendUint64(b, s.Fingerprint)
		b = appendFlags(b, s.Stateful)
		b = appendStrings(b, s.Topics)
	}
	return b
}

func (d *joinData) append(b []byte) []byte {
	b = append(b, max(d.version, 1), oldestReader)
	b = d.appendConfig(b)
	b = binary.AppendUvarint(b, d.revision)
	b = binary.AppendUvarint(b, uint64(len(d.local)))
	for _, t := range slices.SortedFunc(maps.Keys(d.local), TaskID.Compare) {
		b = binary.AppendUvarint(appendTask(b, t), uint64(d.local[t]))
	}
	if d.version < 2 {
		return b
	}
	b = appendFlags(b, d.keepsReplicas, d.isLeaving, d.hasRun, d.fetchesPeers)
	b = binary.AppendUvarint(b, uint64(min(d.standbys, math.MaxInt32)))
	b = binary.AppendUvarint(b, uint64(len(d.grades)))
	for _, t := range slices.SortedFunc(maps.Keys(d.grades), TaskID.Compare) {
		b = append(appendTask(b, t), byte(d.grades[t]))
	}
	return b
}

func readJoinData(b []byte) (joinData, error) {
	var d joinData
	r := reader{b: b}
	if err := r.version(); err != nil {
		return d, err
	}
	start := r.b
	d.process = r.string()
	d.host = r.string()
	d.rack = r.string()
	d.workers = r.int31()
	for range r.count(11) {
		s := SubTopology{ID: r.int31(), Fingerprint: r.uint64()}
		s.Stateful = r.byte()&1 != 0
		s.Topics = r.strings()
		d.subs = append(d.subs, s)
	}
	d.digest = digest(start[:len(start)-len(r.b)])
	if r.err == nil {
		// A member with an invalid configuration cannot exist, so the data is corrupt.
		cfg := Config{Process: d.process, Workers: d.workers, SubTopologies: d.subs}
		if err := cfg.validate(); err != nil {
			return d, err
		}
	}
	d.revision = r.uvarint()
	n := r.count(3)
	d.local = make(map[TaskID]int64, n)
	for range n {
		t := r.task()
		d.local[t] = int64(min(r.uvarint(), math.MaxInt64))
	}
	if d.version = max(b[0], 1); d.version < 2 {
		return d, r.err
	}
	r.flags(&d.keepsReplicas, &d.isLeaving, &d.hasRun, &d.fetchesPeers)
	d.standbys = r.int31()
	d.grades = make(map[TaskID]Grade)
	for range r.count(3) {
		t := r.task()
		d.grades[t] = Grade(r.byte())
	}
	return d, r.err
}

// syncData is the user data of an assignment.
type syncData struct {
	digest     uint64 // of the member's subscription; 0 if the leader could not read it
	mustRejoin bool   // others wait until this member gives up partitions and joins again
	topics     []string
	peers      []peerData
	missing    []string
	withheld   int

	version byte // of the writer; the fields below exist from 2 on
	memberPlan
	matches    map[string][]string // by pattern
	minVersion byte                // of all members; from version 3 on
}

// memberPlan is what version 2 adds to an assignment.
type memberPlan struct {
	isSettled          bool
	mayLeave           bool     // a leaving member has nothing to wait for
	isChosen           bool     // the member has the build that runs
	lacksPeers         bool     // topics and peers are left out; another member's assignment has them
	replicas, incoming []TaskID // with the member's own numbers
}

type peerData struct {
	process, host, rack string
	active, standby     []partitionSet
}

// partitionSet has partitions of one topic, in order.
type partitionSet struct {
	topic      int // index in syncData.topics
	partitions []int32
}

func (d *syncData) append(b []byte) []byte {
	b = append(b, max(d.version, 1), oldestReader)
	b = binary.BigEndian.AppendUint64(b, d.digest)
	b = appendFlags(b, d.mustRejoin)
	b = appendStrings(b, d.topics)
	b = binary.AppendUvarint(b, uint64(len(d.peers)))
	for _, p := range d.peers {
		b = appendString(b, p.process)
		b = appendString(b, p.host)
		b = appendString(b, p.rack)
		b = appendSets(b, p.active)
		b = appendSets(b, p.standby)
	}
	b = appendStrings(b, d.missing)
	b = binary.AppendUvarint(b, uint64(d.withheld))
	if d.version < 2 {
		return b
	}
	b = appendFlags(b, d.isSettled, d.mayLeave, d.isChosen, d.lacksPeers, len(d.matches) > 0)
	b = appendTasks(appendTasks(b, d.replicas), d.incoming)
	if len(d.matches) > 0 {
		b = binary.AppendUvarint(b, uint64(len(d.matches)))
	}
	for _, pattern := range slices.Sorted(maps.Keys(d.matches)) {
		b = appendStrings(appendString(b, pattern), d.matches[pattern])
	}
	if d.version < 3 {
		return b
	}
	return append(b, d.minVersion)
}

func readSyncData(b []byte) (syncData, error) {
	var d syncData
	r := reader{b: b}
	if err := r.version(); err != nil {
		return d, err
	}
	d.digest = r.uint64()
	d.mustRejoin = r.byte()&1 != 0
	d.topics = r.strings()
	for range r.count(5) {
		d.peers = append(d.peers, peerData{
			process: r.string(),
			host:    r.string(),
			rack:    r.string(),
			active:  r.sets(len(d.topics)),
			standby: r.sets(len(d.topics)),
		})
	}
	d.missing = r.strings()
	d.withheld = r.int31()
	if d.version = max(b[0], 1); d.version < 2 {
		return d, r.err
	}
	var hasMatches bool
	r.flags(&d.isSettled, &d.mayLeave, &d.isChosen, &d.lacksPeers, &hasMatches)
	d.replicas, d.incoming = r.tasks(), r.tasks()
	if hasMatches {
		for range r.count(2) {
			if d.matches == nil {
				d.matches = make(map[string][]string)
			}
			pattern := r.string()
			d.matches[pattern] = r.strings()
		}
	}
	if d.version >= 3 {
		d.minVersion = r.byte()
	}
	return d, r.err
}

// digest returns the FNV-1a hash of b.
func digest(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// appendFlags writes one byte. The first flag is its lowest bit.
func appendFlags(b []byte, flags ...bool) []byte {
	var bits byte
	for i, isSet := range flags {
		if isSet {
			bits |= 1 << i
		}
	}
	return append(b, bits)
}

func appendTask(b []byte, t TaskID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.Sub)), uint64(t.Partition))
}

func appendTasks(b []byte, list []TaskID) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, t := range list {
		b = appendTask(b, t)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendStrings(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}

// appendSets writes each partition as its distance from the one before. So most take one byte.
func appendSets(b []byte, sets []partitionSet) []byte {
	b = binary.AppendUvarint(b, uint64(len(sets)))
	for _, s := range sets {
		b = binary.AppendUvarint(b, uint64(s.topic))
		b = binary.AppendUvarint(b, uint64(len(s.partitions)))
		last := int32(0)
		for _, p := range s.partitions {
			b = binary.AppendUvarint(b, uint64(p-last))
			last = p
		}
	}
	return b
}

// reader reads fields. After the first field that is incomplete, all methods return zeros, and err
// is set.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail() {
	r.err, r.b = errShort, nil
}

func (r *reader) version() error {
	if len(r.b) < 2 {
		return errShort
	}
	if r.b[1] > wireVersion {
		return fmt.Errorf("%w: version %d, needs a reader of version %d, this is %d",
			errNewer, r.b[0], r.b[1], wireVersion)
	}
	r.b = r.b[2:]
	return nil
}

func (r *reader) byte() byte {
	if len(r.b) < 1 {
		r.fail()
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *reader) uint64() uint64 {
	if len(r.b) < 8 {
		r.fail()
		return 0
	}
	n := binary.BigEndian.Uint64(r.b)
	r.b = r.b[8:]
	return n
}

func (r *reader) uvarint() uint64 {
	n, size := binary.Uvarint(r.b)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[size:]
	return n
}

// int31 reads the number of a partition or an id.
func (r *reader) int31() int {
	n := r.uvarint()
	if n > math.MaxInt32 {
		r.fail()
		return 0
	}
	return int(n)
}

// count reads the length of a list whose elements have at least size bytes each. If the rest of the
// data is too short for that length, the length is corrupt. It must not make the caller allocate.
func (r *reader) count(size int) int {
	n := r.uvarint()
	if n > uint64(len(r.b)/size) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) flags(flags ...*bool) {
	bits := r.byte()
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
}

func (r *reader) task() TaskID { return TaskID{Sub: r.int31(), Partition: int32(r.int31())} }

func (r *reader) tasks() (list []TaskID) {
	for range r.count(2) {
		list = append(list, r.task())
	}
	return list
}

func (r *reader) string() string {
	n := r.count(1)
	s := string(r.b[:n])
	r.b = r.b[n:]
	return s
}

func (r *reader) strings() []string {
	var list []string
	for range r.count(1) {
		list = append(list, r.string())
	}
	return list
}

func (r *reader) sets(topics int) []partitionSet {
	var sets []partitionSet
	for range r.count(2) {
		s := partitionSet{topic: r.int31()}
		if s.topic >= topics {
			r.fail()
		}
		last := 0
		for i := range r.count(1) {
			d := r.int31()
			if i > 0 && d == 0 || last > math.MaxInt32-d {
				r.fail()
				break
			}
			last += d
			s.partitions = append(s.partitions, int32(last))
		}
		sets = append(sets, s)
	}
	if r.err != nil {
		return nil
	}
	return sets
}
