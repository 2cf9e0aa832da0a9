package rebalance

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member of version 2 ignores what follows the fields that it knows.
func TestLaterVersionsOnlyAppend(t *testing.T) {
	withMatches := sampleSync
	withMatches.matches = map[string][]string{"a.*": {"ab"}}
	for _, s := range []syncData{sampleSync, withMatches} {
		is := s.append(nil)
		if got, err := readSyncData(is); err != nil || got.minVersion != 2 || len(got.matches) != len(s.matches) {
			t.Errorf("read %+v, %v", got, err)
		}
		s.version = 2
		if want := []byte("\x04\x01" + string(s.append(nil)[2:]) + "\x02"); !bytes.Equal(is, want) {
			t.Errorf("\n got %q\nwant %q", is, want)
		}
	}
	j := sampleJoin
	j.version = 2
	if is, want := sampleJoin.append(nil), append([]byte{4}, j.append(nil)[1:]...); !bytes.Equal(is, want) {
		t.Errorf("\n got %q\nwant %q", is, want)
	}
}

func TestAssignmentHasTheOldestVersionOfAllMembers(t *testing.T) {
	const unreadable = 0
	for _, c := range []struct {
		versions []byte // the first member leads
		want     int
	}{
		{[]byte{4}, 4}, {[]byte{4, 4, 3}, 3}, {[]byte{3, 4}, 3}, {[]byte{4, 9}, 4}, {[]byte{4, 3, 2}, 2}, {[]byte{4, 1, 2}, 1},
		{[]byte{4, unreadable}, 0}, {[]byte{2, 3}, 0}, {[]byte{1, 3}, 0},
	} {
		members := make(map[string]*Balancer)
		var joined []kmsg.JoinGroupResponseMember
		for i, version := range c.versions {
			id := fmt.Sprint(i)
			b, err := NewBalancer(Config{Process: id, SubTopologies: sampleJoin.subs})
			if err != nil || b.Assignment().MinVersion != 0 {
				t.Fatalf("before the first assignment: %+v, %v", b.Assignment(), err)
			}
			d := b.joinData()
			d.version = version
			subscription := kmsg.ConsumerMemberMetadata{UserData: d.append(nil)}
			if version == unreadable {
				subscription.UserData = subscription.UserData[:5]
			}
			members[id] = b
			joined = append(joined, kmsg.JoinGroupResponseMember{MemberID: id, ProtocolMetadata: subscription.AppendTo(nil)})
		}
		leader, _, _ := members["0"].MemberBalancer(joined)
		for _, a := range leader.Balance(map[string]int32{"orders": 3, "payments": 3, "clicks": 3}).IntoSyncAssignment() {
			var m kmsg.ConsumerMemberAssignment
			if err := m.ReadFrom(a.MemberAssignment); err != nil {
				t.Fatal(err)
			}
			d, _ := readSyncData(m.UserData)
			d.version = c.versions[0]
			m.UserData = d.append(nil)
			b := members[a.MemberID]
			if _, err := b.ParseSyncAssignment(m.AppendTo(nil)); err != nil || b.Assignment().MinVersion != c.want {
				t.Errorf("versions %v: member %s has %d, want %d; %v", c.versions, a.MemberID, b.Assignment().MinVersion,
					c.want, err)
			}
		}
	}
}
