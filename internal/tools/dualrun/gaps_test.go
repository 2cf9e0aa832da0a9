//go:build scenarios

package dualrun

import (
	"encoding/json/v2"
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// ackOf returns the acknowledgement of a task that writes "out".
func ackOf(partition int, byStore map[string]clocks.StoreClock) pause.Ack {
	return pause.Ack{Partition: int32(partition), Clocks: byStore, Outputs: []string{"out"}}
}

func TestGapsOfEachKindOfStore(t *testing.T) {
	const none, rest = `"Due":9223372036854775807`, `"Now":100,"Due":9223372036854775807,"Oldest":50`
	holder := func(fields string) string { return `{` + rest + `,"Holder":{` + fields + `}}` }
	join := func(sum, sides string) string {
		return holder(`"Now":100,"Due":105,"Waits":` + sum + `,"SideWaits":` + sides)
	}
	timers := func(digest, hasLimit string) string {
		return `{` + rest + `,"Digest":"` + digest + `","Holder":{"Due":110,"Waits":-1,"HasLimit":` + hasLimit + `}}`
	}
	for name, c := range map[string]struct {
		giver, heir string
		says        string // empty if the cut-over may go on
		cure        cure
		goal        int64
	}{
		"open windows": {giver: `{"Now":100,"Due":120,"Oldest":60}`, heir: `{"Now":110,"Due":120,"Oldest":60}`},
		"a closed window": {`{"Now":100,"Due":120,"Oldest":60}`, `{"Now":130,"Due":180,"Oldest":120}`,
			"giver sends results", laterClock, 130},
		"another grace": {`{"Now":125,"Due":180,"Oldest":120}`, `{"Now":125,"Due":130,"Delay":10,"Oldest":60}`,
			"heir sends results", noCure, 0},
		"calls":       {`{"Now":100,"Due":100,"HasCalls":true}`, "", "giver waits for calls", noCure, 0},
		"equal waits": {giver: holder(`"Now":100,"Due":110,"Waits":60`), heir: holder(`"Now":100,"Due":130,"Waits":60`)},
		"equal waits and other clocks": {holder(`"Now":100,"Due":110,"Waits":60`), holder(`"Now":120,"Waits":60,` + none),
			"giver sends results", laterClock, 120},
		"other waits": {holder(`"Now":100,"Waits":10,` + none), holder(`"Now":100,"Due":110,"Waits":60`),
			"heir holds records for 60ms, and the other version for 10ms", noCure, 0},
		"other waits and no records": {giver: holder(`"Waits":10,` + none), heir: holder(`"Waits":60,` + none)},
		"a buffer of windows with another grace": {giver: holder(`"Now":100,"Due":120,"ClosesWindows":true`),
			heir: holder(`"Now":100,"Due":125,"Waits":5,"ClosesWindows":true`)},
		"equal timers":         {giver: holder(`"Now":100,"Due":110,"Waits":-1`), heir: holder(`"Now":100,"Due":110,"Waits":-1`)},
		"updates of the giver": {holder(`"Due":110,"CanFlush":true`), "", "giver holds updates", flush, 0},
		"updates of the heir": {holder(`"CanFlush":true,` + none), holder(`"Due":110,"CanFlush":true`),
			"heir holds updates", flush, 0},
		"a join with before and after swapped": {join("11", "[1,0]"), join("11", "[11,0]"),
			"giver holds records for 1ms, and the other version for 11ms", noCure, 0},
		"an outer join with another before": {join("21", "[11,11]"), join("31", "[11,21]"),
			"giver holds records for 11ms, and the other version for 21ms", noCure, 0},
		"other timers of the wall clock": {`{` + rest + `,"Digest":"1"}`, `{` + rest + `,"Digest":"2"}`,
			"the same records or timers", noCure, 0},
		"other timers that no clock brings": {timers("1", "false"), timers("2", "false"),
			"the same records or timers", noCure, 0},
		"other timers behind a holder": {timers("1", "true"), timers("2", "true"),
			"the same records or timers", laterClock, 0},
		"a left join with another before":  {giver: join("21", "[11,0]"), heir: join("91", "[11,0]")},
		"a left join becomes an outer one": {giver: join("31", "[11,0]"), heir: join("31", "[11,21]")},
	} {
		t.Run(name, func(t *testing.T) {
			var acks [2][]pause.Ack
			for i, text := range []string{c.giver, c.heir} {
				var clock clocks.StoreClock
				if text == "" {
					continue
				} else if err := json.Unmarshal([]byte(text), &clock); err != nil {
					t.Fatal(err)
				}
				acks[i] = []pause.Ack{ackOf(0, map[string]clocks.StoreClock{"s": clock})}
			}
			g := findGaps([2]string{"giver", "heir"}, acks)
			err := g.err()
			if (err != nil) != (c.says != "") || err != nil && (!strings.Contains(err.Error(), c.says) || g.first(c.cure) == nil) {
				t.Errorf("%v with the gaps %+v, want %q with the cure %d", err, g.all, c.says, c.cure)
			}
			if got := g.goals["s"][0]; got != c.goal {
				t.Errorf("the goal is %d, want %d", got, c.goal)
			}
		})
	}
}

func TestGapsOfSeveralPartitionsAndStores(t *testing.T) {
	type task = map[string]clocks.StoreClock
	keyed := func(due int64) task {
		return task{"s": {Now: 100, Due: due, Oldest: due, Holder: &clocks.Holder{Now: 100, Due: due, Waits: -1},
			Digest: uint64(due), Outputs: []string{"out"}}}
	}
	windows := func(store string, now, due int64, output string) task {
		return task{store: {Now: now, Due: due, Oldest: due - 60, SendsWindows: true, Outputs: []string{output}}}
	}
	two := func(a, b, outputOfB string) []task {
		return []task{{a: windows(a, 100, 120, "out")[a], b: windows(b, 100, 120, outputOfB)[b]}}
	}
	plain := task{"rows": {Now: 100, Due: engine.Never, Oldest: engine.Never}}
	periodic := func(now int64) task {
		return task{"/tick": {Now: now, Due: now + 10, Oldest: now + 10},
			"s": {Now: now, Due: engine.Never, Oldest: engine.Never}}
	}
	for name, c := range map[string]struct {
		giver, heir []task
		says        string
		goal        int64
	}{
		"an equal first timer hides no other partition": {[]task{keyed(110), keyed(150)},
			[]task{keyed(110), keyed(160)}, "store s, the versions do not have the same", 0},
		"equal timers":           {giver: []task{keyed(110), keyed(150)}, heir: []task{keyed(110), keyed(150)}},
		"other partition counts": {giver: []task{keyed(260)}, heir: []task{keyed(110), keyed(150)}},
		"timers of one version":  {[]task{plain}, []task{keyed(110)}, "heir holds records or timers", 0},
		"renamed windows that one version has closed": {[]task{windows("a", 130, 180, "out")},
			[]task{windows("b", 100, 120, "out")}, "store b, partition 0, heir sends results", 0},
		"windows of the heir":  {giver: []task{plain}, heir: []task{windows("b", 100, 120, "out")}},
		"windows of the giver": {[]task{windows("a", 100, 120, "out")}, []task{plain}, "giver has open windows", 0},
		"windows of ToEach":    {[]task{windows("a", 100, 120, "*")}, []task{plain}, "giver has open windows", 0},
		"a former output":      {giver: []task{windows("a", 100, 120, "former")}, heir: []task{plain}},
		"one of two windows is renamed": {two("a", "c", "out"), []task{windows("b", 100, 120, "out")},
			"giver has open windows", 0},
		"both are renamed":  {giver: two("a", "c", "out"), heir: two("b", "d", "out")},
		"one has no output": {giver: two("a", "c", "former"), heir: []task{windows("b", 100, 120, "out")}},
		"a periodic timer has fired in one version": {[]task{periodic(120)}, []task{periodic(100)},
			"processor tick, partition 0, heir sends results", 120},
	} {
		var acks [2][]pause.Ack
		for i, tasks := range [][]task{c.giver, c.heir} {
			for p, byStore := range tasks {
				acks[i] = append(acks[i], ackOf(p, byStore))
			}
		}
		g := findGaps([2]string{"giver", "heir"}, acks)
		err := g.err()
		if (err != nil) != (c.says != "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
		if got := g.goals["/tick"][0]; got != c.goal {
			t.Errorf("%s: the goal is %d, want %d", name, got, c.goal)
		}
	}
}

func TestAcknowledgementWithoutOutputsIsRefused(t *testing.T) {
	for text, want := range map[string]error{
		`[{"Outputs":["out"]},{"Outputs":[]}]`:                         nil,
		`[{"Outputs":["out"]},{"Clocks":{"s":{"Now":100,"Due":110}}}]`: savepoint.ErrRefused,
	} {
		var acks []pause.Ack
		if err := json.Unmarshal([]byte(text), &acks); err != nil {
			t.Fatal(err)
		}
		if err := checkAcks("shop", acks); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}
