//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSeedsInARowHaveEveryPairThatBuildAccepts(t *testing.T) {
	if n := len(candidates()); n > 5000 {
		t.Fatalf("5,000 seeds cannot have %d pairs", n)
	}
	seen, options := map[[2]string]bool{}, map[string]bool{}
	for i := range candidates() {
		seed, c := uint64(123_456+i), &Case{partitions: 1}
		c.link(steered(rand.New(rand.NewPCG(seed, 1)), seed).choices)
		for _, p := range c.Pairs() {
			seen[p] = true
		}
		for _, n := range c.nodes {
			for _, option := range n.options {
				options[option] = true
			}
		}
	}
	// Draw takes back what Build refuses, so a mistake could hide an option.
	for option := range strings.FieldsSeq(`TTL Repartitioned SourceIsChangelog PartitionedBy HotKeys Shared timers Every
		MaxRecords WaitFor Stored ThenNot Overlap UntilWindowCloses UnmatchedLate MaxLength calendar Offset`) {
		if !options[option] {
			t.Errorf("no seed has %s", option)
		}
	}
	possible := PossiblePairs()
	for _, p := range possible {
		if !seen[p] {
			t.Errorf("no seed has %v", p)
		}
	}
	// A mistake in an entry must not hide its pairs.
	for _, p := range candidates() {
		pair := [2]string{p[0].name, p[1].name}
		isRefused := p[0].is&rekeys != 0 && p[1].is&looksUp != 0 && p[1].in[1] != aGlobal ||
			strings.HasSuffix(pair[1], ".Stored") && !computesRows.MatchString(pair[0]) ||
			slices.Contains(refusedPairs, pair[0]+">"+pair[1])
		if isRefused == slices.Contains(possible, pair) {
			t.Errorf("%v: Build must refuse it: %v", pair, isRefused)
		}
	}
}

// computesRows matches the tables that have no store, and do more than delay updates.
var computesRows = regexp.MustCompile("Filter|Map|Join|Lists")

// refusedPairs has all but Stored, and the joins with a table behind new keys.
var refusedPairs = strings.Fields(`
	Builder.VersionedTable>Table.Throttle Builder.VersionedTable>Table.Suppress
	WindowTable.Join>WindowTable.Final WindowTable.LeftJoin>WindowTable.Final WindowTable.OuterJoin>WindowTable.Final
	WindowTable.Throttle>WindowTable.Final WindowTable.Suppress>WindowTable.Final
	WindowTable.Stream>WindowStream.Regroup WindowTable.Changes>WindowStream.Regroup
	WindowStream.Merge>WindowStream.Regroup WindowStream.MapRecordValues>WindowStream.Regroup
	WindowRanking.Lists>WindowTable.Final
	Sessions.Count>WindowTable.Regroup Sessions.Reduce>WindowTable.Regroup Sessions.Aggregate>WindowTable.Regroup
	SessionCogroup.Aggregate>WindowTable.Regroup`)

func TestMostCasesAreUnderNoException(t *testing.T) {
	const seeds = 200
	excepted := 0
	for seed := range uint64(seeds) {
		c := Draw(seed)
		if slices.ContainsFunc(c.nodes, c.newJudge(Observed{}).excepts) {
			excepted++
		}
		if seed < 10 && (c.String() != Draw(seed).String() || !reflect.DeepEqual(c.Topics, Draw(seed).Topics)) {
			t.Errorf("seed %d gives different cases", seed)
		}
	}
	if excepted < seeds/10 || excepted > seeds/3 {
		t.Errorf("%d of %d cases are under an exception", excepted, seeds)
	}
}

func TestInputKeepsClearOfTheFirstException(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		d := steered(r, seed)
		d.extend(d.addAny)
		c := &Case{partitions: d.partitions}
		c.link(d.choices)
		(&writer{Case: c, Rand: r}).write(allGoOn)
		if c.derive(); c.old != nil {
			t.Fatalf("seed %d: %v", seed, c)
		}
	}
}

func TestEachRecordIsInThePartitionOfItsKey(t *testing.T) {
	for seed := range uint64(100) {
		Draw(seed).eachRecord(func(n *node, _ int, r Record) {
			if n.inputOf(string(r.Key)) != int(r.Partition) {
				t.Fatalf("seed %d has %v in %s/%d", seed, decode(r), r.Topic, r.Partition)
			}
		})
	}
}

func TestShrinkingEndsWithWhatAFailureNeeds(t *testing.T) {
	fails := func(c *Case) bool {
		return slices.Contains(c.Operators(), "Windowed.Reduce") && strings.Contains(c.String(), "@")
	}
	for seed := range uint64(10) {
		c := Draw(seed)
		for isSmaller := fails(c); isSmaller; {
			isSmaller = false
			for s := range c.Smaller() {
				if isSmaller = fails(s); isSmaller {
					c = s
					break
				}
			}
		}
		if fails(c) && (len(c.nodes) > 7 || c.partitions > 1 || strings.Count(c.String(), "@") > 1) {
			t.Errorf("seed %d ends as %v", seed, c)
		}
	}
}
