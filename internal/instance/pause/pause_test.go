//go:build scenarios

package pause

import (
	"encoding/json/v2"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const records = `pause/dualrun {"Holder":"dualrun","At":{"in":{"0":7}},"Others":{"in":{"1":3}},"Version":1,"ID":"A"}
pause/dualrun/draining {"ID":"A","Watermarks":{"1_0":99},"Later":true}
pause/dualrun/paused {"ID":"former"}
ack/0_0 {"Epoch":"18446744073709551615","Process":"p","Next":{"in":7}}
role/9/a {"IsLive":true,"IsStarted":true}
role/10/z {"IsStarted":true,"Heir":"first","HeirGeneration":3}
role/10/a {"IsStarted":true,"Heir":"second","HeirGeneration":3}
`

func entriesOf(text string) map[string]cluster.Entry {
	entries := make(map[string]cluster.Entry)
	for i, line := range strings.Split(text, "\n") {
		key, value, _ := strings.Cut(line, " ")
		entries[key] = cluster.Entry{Value: []byte(value), Offset: int64(i)}
	}
	return entries
}

func orderIn(text string) *Order {
	return orderOf(roleOf(entriesOf(text), false), parse(entriesOf(text)))
}

func TestRecordsKeepTheirMeaning(t *testing.T) {
	o := orderIn(records)
	limits := [...]int64{o.Limit("in", 0, true), o.Limit("in", 1, true), o.Limit("new", 0, true), o.Limit("mid", 0, false)}
	if o.Stage != Draining || o.IsNow || limits != [...]int64{7, 3, 0, engine.NoLimit} {
		t.Errorf("order %+v with limits %v", o, limits)
	}
	if o.Epoch != 0x6e459002f67d41c3 { // releases in one group must agree on it
		t.Errorf("epoch %#x", o.Epoch)
	}
	if r := o.Role; r.IsLive || !r.IsStarted || r.Heir != "first" || r.HeirGeneration != 3 || r.Generation != 10 {
		t.Errorf("role %+v", r)
	}
	if o.Role.AlwaysCut || !orderIn("").Role.AlwaysCut || !orderIn(`role/1/a {"AlwaysCut":true}`).Role.AlwaysCut {
		t.Error("AlwaysCut must hold without a role, and else only if the role says so")
	}
	if a, ok := ackOf(entriesOf(records), "0_0"); !ok || a.Epoch != 1<<64-1 || a.Process != "p" || a.Next["in"] != 7 {
		t.Errorf("acknowledgement %+v", a)
	}
}

// 0.4.0 takes an acknowledgement without Outputs for one of 0.3.0.
func TestAcknowledgementsTellTheirRelease(t *testing.T) {
	former, _ := ackOf(entriesOf(records), "0_0")
	text, err := json.Marshal(Ack{Outputs: new(graph.Graph).OutputsBehind()})
	present, _ := ackOf(entriesOf("ack/0_0 "+string(text)), "0_0")
	if err != nil || former.Outputs != nil || present.Outputs == nil {
		t.Errorf("%+v and %+v are not told apart; the error is %v", former, present, err)
	}
}

func TestOperatorsPauseAtOffsetsIsAPlainOne(t *testing.T) {
	for _, offsets := range []string{`"At":{"in":{"0":7}},"Others":{"in":{"1":3}}`, `"At":{},"Others":{"in":{"0":7}}`} {
		request := `pause/operator {"Holder":"operator","Reason":"audit",` + offsets + `,"Version":1,"ID":"A"}`
		for note, stage := range map[string]Stage{
			"waits": Draining, "draining": Draining, "stopping": Stopping, "paused": Paused,
		} {
			o := orderIn(request + "\npause/operator/" + note + ` {"ID":"A"}`)
			if o.Stage != stage || !o.IsNow || o.Limit("in", 0, true) != engine.NoLimit || o.Pauses[0].Reason != "audit" {
				t.Errorf("%s, %s: order %+v", offsets, note, o)
			}
			if got, want := o.hasFormerOffsets(), stage == Draining; got != want {
				t.Errorf("%s, %s: it is to be replaced: %v", offsets, note, got)
			}
		}
	}
	if orderIn(records).hasFormerOffsets() || orderIn(`pause/operator {"Version":1,"ID":"A"}`).hasFormerOffsets() {
		t.Error("a cut-over or a plain pause is to be replaced")
	}
}

func TestUnreadableRecordsStopTheApplication(t *testing.T) {
	for _, value := range []string{`{"Version":2,"At":{}}`, "{", ""} {
		if o := orderIn("pause/operator " + value); o.Stage != Stopping {
			t.Errorf("%q: stage %v", value, o.Stage)
		}
	}
	if r := orderIn(`role/1/a {"IsLive":true,"IsStarted":true,`).Role; r.IsLive || r.IsStarted {
		t.Errorf("role %+v", r)
	}
}

func FuzzInstancesAgreeOnTheOrder(f *testing.F) {
	f.Add(records)
	f.Fuzz(func(t *testing.T, text string) {
		if a, b := orderIn(text), orderIn(text); a.Epoch != b.Epoch {
			t.Errorf("%+v and %+v", a, b)
		}
	})
}
