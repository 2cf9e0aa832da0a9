package rebalance

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The readers of 96d1b14, frozen. Each returns the message as that release would write what it has
// read, and panics if it could not read it.

func readAsVersion1(data []byte, fields func(r *reader)) []byte {
	r := reader{b: data[2:]}
	if fields(&r); data[1] > 1 || r.err != nil {
		panic("96d1b14 cannot read the user data")
	}
	return append([]byte{1, 1}, data[2:len(data)-len(r.b)]...)
}

func subscriptionOfVersion1(raw []byte) []byte {
	var m kmsg.ConsumerMemberMetadata
	if err := m.ReadFrom(raw); err != nil {
		panic(err)
	}
	m.UserData = readAsVersion1(m.UserData, func(r *reader) {
		_, _, _, _ = r.string(), r.string(), r.string(), r.int31()
		for range r.count(11) {
			_, _, _, _ = r.int31(), r.uint64(), r.byte(), r.strings()
		}
		r.uvarint()
		for range r.count(3) {
			_, _, _ = r.int31(), r.int31(), r.uvarint()
		}
	})
	return m.AppendTo(nil)
}

func assignmentOfVersion1(raw []byte) []byte {
	var m kmsg.ConsumerMemberAssignment
	if err := m.ReadFrom(raw); err != nil {
		panic(err)
	}
	m.UserData = readAsVersion1(m.UserData, func(r *reader) {
		_, _, topics := r.uint64(), r.byte(), r.strings()
		for range r.count(5) {
			_, _, _, _, _ = r.string(), r.string(), r.string(), r.sets(len(topics)), r.sets(len(topics))
		}
		_, _ = r.strings(), r.int31()
	})
	return m.AppendTo(nil)
}

func TestVersion2OnlyAppends(t *testing.T) {
	j, s := sampleJoin, sampleSync
	j2, s2 := j, s
	j.version, s.version, j2.version, s2.version = 1, 1, 2, 2
	for _, c := range []struct {
		was, is []byte
		added   string
	}{
		{j.append(nil), j2.append(nil), "\x05\x02\x02\x00\x00\x00\x00\xac\x02\x03"},
		{s.append(nil), s2.append(nil), "\x06\x02\x00\x01\x02\xac\x02\x01\x00\x01"},
	} {
		if want := []byte("\x02\x01" + string(c.was[2:]) + c.added); !bytes.Equal(c.is, want) {
			t.Errorf("\n got %q\nwant %q", c.is, want)
		}
	}
}

func TestLeaderOfVersion1MovesTasksAtOnce(t *testing.T) {
	f := newFleet(t, 4, 1)
	f.start(spec{name: "old", isOld: true})
	f.expect("old 4, settled")
	b := f.start(spec{name: "b"})
	if f.rebalance(); b.b.Assignment().Settled {
		t.Error("settled between the two phases")
	}
	f.expect("old 2, b 2, settled")
	if b.b.leave(); b.next() != endDrain {
		t.Error("the member waits for a leader that knows no drain")
	}
}

func TestMemberOfVersion1GetsNoReplicas(t *testing.T) {
	f := newFleet(t, 4, 1)
	f.start(spec{name: "a"})
	f.expect("a 4, settled")
	f.start(spec{name: "old", isOld: true})
	f.expect("a 2+2, old 2, settled")
	f.members[0], f.members[1], f.changed = f.members[1], f.members[0], true
	f.expect("old 2, a 2, settled")
}
