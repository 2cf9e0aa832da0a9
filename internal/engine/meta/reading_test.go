package meta

import "testing"

func TestWhichPassPrefersTheCopy(t *testing.T) {
	pass := func(began, from int64) Reading { return Reading{ID: Some(began), From: Some(from), Knows: Some(began)} }
	const offset, replayedAt = 10, 200
	failed := pass(100, 0)
	for name, c := range map[string]struct {
		Readings
		want bool
	}{
		"the pass of the failure":      {Readings{Present: failed}, false},
		"a later pass":                 {Readings{Present: pass(300, 0)}, true},
		"a dual run before the replay": {Readings{Present: pass(150, 0)}, false},
		"a pass that begins behind it": {Readings{Present: pass(300, 11)}, false},
		"saved before the failure":     {Readings{Present: pass(400, 11), Saved: pass(50, 0)}, false},
		"saved by a later pass":        {Readings{Present: pass(400, 11), Saved: pass(300, 0)}, true},
		"it waited at the savepoint":   {Readings{Present: pass(400, 9), Saved: failed}, true},
	} {
		if got := c.PrefersCopy(offset, failed.ID.Value, replayedAt); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
