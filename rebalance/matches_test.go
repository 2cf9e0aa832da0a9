package rebalance

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAllMembersGetTheMatchesOfTheLeader(t *testing.T) {
	var all []*Balancer
	var joined []kmsg.JoinGroupResponseMember
	for _, id := range []string{"a", "b"} {
		b, err := NewBalancer(Config{Process: id, SubTopologies: []SubTopology{{Topics: []string{"anchor"}}},
			Matches: func() map[string][]string { return map[string][]string{"some": {id}, "none": nil} }})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
		joined = append(joined,
			kmsg.JoinGroupResponseMember{MemberID: id, ProtocolMetadata: b.JoinGroupMetadata(nil, nil, -1)})
	}
	l, _, _ := all[1].MemberBalancer(joined)
	sent := l.Balance(map[string]int32{"anchor": 2}).IntoSyncAssignment()
	for i, b := range all {
		_, err := b.ParseSyncAssignment(sent[i].MemberAssignment)
		if a := b.Assignment(); err != nil || len(a.Tasks) != 1 ||
			!reflect.DeepEqual(a.Matches, map[string][]string{"some": {"b"}, "none": nil}) {
			t.Errorf("member %d: %+v, %v", i, a, err)
		}
	}
}
