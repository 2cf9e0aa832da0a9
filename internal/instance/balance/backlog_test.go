package balance

import "testing"

func TestBacklogsAreRelievedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		loads percents
		paces []Pace
		moves int
	}{
		"live task":           {percents{{55, 0}, {}, {}}, []Pace{Behind, Live}, 1},
		"several live tasks":  {percents{{50, 2, 2}, {43}}, []Pace{Behind, Live, Live, Live}, 2},
		"idle task":           {percents{{55, 0}, {}}, []Pace{Behind, Idle}, 0},
		"two backlogs":        {percents{{25, 25}, {}}, []Pace{Behind, Behind}, 1},
		"no room":             {percents{{55, 2}, {58}}, []Pace{Behind, Live, Live}, 0},
		"backlogs everywhere": {percents{{55, 2}, {30}}, []Pace{Behind, Live, Behind}, 0},
		"commits are no room": {percents{{40, 40}, {25}}, []Pace{Live, Live, Behind}, 0},
	} {
		p, now := c.loads.planner()
		paces := make(Paces)
		for i, pace := range c.paces {
			paces[id(i)] = pace
		}
		want := c.moves
		for minute := range 10 {
			p.Measure(p.loads, paces)
			moves := apply(now, p.Relieve(now))
			if moves != want {
				t.Errorf("%s, minute %d: %d moves, want %d", name, minute, moves, want)
			}
			want = 0
		}
	}
}
