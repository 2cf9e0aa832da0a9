package rebalance

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestUserDataOfReleases(t *testing.T) {
	files, _ := filepath.Glob("../internal/testing/everystate/testdata/*/kafka.json")
	if len(files) == 0 {
		t.Fatal("no recordings")
	}
	for _, file := range files {
		var stored struct{ Subscription, Assignment []byte }
		text, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(text, &stored)
		}
		if err != nil {
			t.Fatal(err)
		}
		join, err := readJoinData(stored.Subscription)
		if err != nil || join.workers != 1 || len(join.subs) != 5 || !join.subs[0].Stateful ||
			!slices.Equal(join.subs[0].Topics, []string{"app.events", "app.prices", "app.rates"}) {
			t.Fatalf("%s: subscription %+v, %v", file, join, err)
		}
		sync, err := readSyncData(stored.Assignment)
		if err != nil || sync.digest != join.digest || len(sync.topics) != 10 || len(sync.peers) != 1 ||
			sync.peers[0].process != join.process || !slices.Equal(sync.peers[0].active[9].partitions, []int32{0, 1, 2}) {
			t.Fatalf("%s: assignment %+v, %v", file, sync, err)
		}
		if !bytes.Equal(join.append(nil), stored.Subscription) || !bytes.Equal(sync.append(nil), stored.Assignment) {
			t.Errorf("%s: the user data is written differently now", file)
		}
	}
}
