//go:build scenarios

package simulator

import (
	"strings"
	"testing"
)

func TestForcedMoveIsInTheHistory(t *testing.T) {
	for _, move := range []string{backfillMove, deployMove, growMove, "dual run"} {
		for _, seed := range Seeds(1, 3) {
			name := seed + "+" + move
			h, err := Named(name)
			if err != nil {
				t.Fatal(err)
			}
			if h.Name != name || !h.has(move) || !h.isConsistent() {
				t.Errorf("%s gives the history %s:\n%v", name, h.Name, h)
			}
		}
	}
	if _, err := Named("1+deplyo"); err == nil {
		t.Error("an unknown move is accepted")
	}
}

func TestRefusalsAreCountedByCause(t *testing.T) {
	var c Coverage
	for _, message := range []string{`topic in-n01 has grown to 4; do this`, `topic in-n07 has grown to 5; do that`,
		`store "a" is new`} {
		s := new(run)
		s.refused(growMove, message)
		c.Add(Draw(1), Result{Commands: s.commands})
	}
	const want = "\n     1 store _ is new\n     2 topic _ has grown to _\n"
	if got := c.Refusals(); !strings.HasSuffix(got, want) {
		t.Errorf("the refusals are:\n%s", got)
	}
}

func TestCampaignFailsIfFewBackfillsSucceed(t *testing.T) {
	for judged, passes := range map[int]bool{9: false, 10: true} {
		c := Coverage{moves: counts{backfillMove: 40}, worked: counts{filledNew: judged - 1, filledRight: 1}}
		if err := c.Unfilled(); (err == nil) != passes {
			t.Errorf("%d of 40 backfills: the verdict is %v", judged, err)
		}
	}
}

func TestCommandsOnAgedTopicsAreCountedOneByOne(t *testing.T) {
	s := new(run)
	for _, topic := range []string{"in-n00", "in-n01"} {
		s.refused(agedNote+backfillMove, "retention has removed records of "+topic+"; do this")
	}
	s.note(agedNote + "explain succeeds")
	var c Coverage
	c.Add(Draw(1), Result{Commands: s.commands})
	const want = "1 histories with 3 commands on aged topics; 2 commands were refused\n" +
		"     2 backfill is refused: retention has removed records of _\n     1 explain succeeds\n"
	if got := c.AgedCommands(); got != want {
		t.Errorf("the report is:\n%s", got)
	}
}

func TestRefusalAfterAGrowthGivesTheNameOfTheSortingTopic(t *testing.T) {
	for refusal, want := range map[string]string{
		`add Repartition("in-sorted", topology.Partitions(3)) with this name after`:                        "in-sorted",
		`add RepartitionAs("in-sorted", topology.Librdkafka, topology.Partitions(3)) with this name after`: "in-sorted",
		`add Repartition("in-sorted", topology.Partitions(5)) with this name after`:                        "",
		`add Repartition with topology.Partitions(3) after the source`:                                     "",
	} {
		if got := sortingNameIn(refusal, 3); got != want {
			t.Errorf("%s: got %q, want %q", refusal, got, want)
		}
	}
}
