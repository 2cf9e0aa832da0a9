package dualrun

import (
	"encoding/json/v2"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

func TestGapsOfEachKindOfStore(t *testing.T) {
	const none, rest = `"Due":9223372036854775807`, `"Now":100,"Due":9223372036854775807,"Oldest":50`
	holder := func(fields string) string { return `{` + rest + `,"Holder":{` + fields + `}}` }
	former := `{"Now":100,` + none + `,"Delay":0}`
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
		"equal timers": {giver: holder(`"Now":100,"Due":110,"Waits":-1`), heir: holder(`"Now":100,"Due":110,"Waits":-1`)},
		"other timers": {holder(`"Now":100,"Due":110,"Waits":-1`), holder(`"Now":100,"Waits":-1,` + none),
			"giver has a timer", laterClock, 0},
		"updates of the giver": {holder(`"Due":110,"CanFlush":true`), "", "giver holds updates", flush, 0},
		"updates of the heir":  {giver: holder(`"CanFlush":true,` + none), heir: holder(`"Due":110,"CanFlush":true`)},
		"records of 598abfd":   {giver: former, heir: holder(`"Now":80,"Due":90,"Waits":60`)},
		"updates of 598abfd":   {giver: former, heir: holder(`"Due":110,"CanFlush":true`)},
		"updates of 598abfd behind a topic": {former, holder(`"CanFlush":true,"HasLimit":true,` + none),
			"first upgrade kolk", noCure, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var acks [2][]pause.Ack
			for i, text := range []string{c.giver, c.heir} {
				var clock engine.StoreClock
				if text == "" {
					continue
				} else if err := json.Unmarshal([]byte(text), &clock); err != nil {
					t.Fatal(err)
				}
				acks[i] = []pause.Ack{{Clocks: map[string]engine.StoreClock{"s": clock}}}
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
