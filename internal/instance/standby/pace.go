package standby

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

const (
	warmWithin = time.Second // a round that takes less is quick
	oneFetch   = 1 << 20     // bytes that one fetch of a changelog brings at least, if it has them
	// longestWarmRound keeps a warm standby well below coldAfter: it gets as old as two rounds. Its
	// grade would otherwise change with each round.
	longestWarmRound = coldAfter / 3
)

// pace judges by the last rounds whether a standby has caught up.
//
// A quick round shows that. But a round sends a fetch for each changelog partition with new
// records, and a broker serves the fetches of all standbys one after the other. With 96 partitions
// and 50 ms for a fetch, no round takes less than 4.8 s, however little it reads. Such a round is
// bound by fetches, and waiting for a quicker one would not shorten the hand-over.
//
// Little CPU or bandwidth makes small reads slow too. But then each round leaves less for the next,
// so a round that is clearly shorter than the former one does not count.
type pace struct {
	took       time.Duration // of the last round
	fetchBound int           // rounds in a row
}

// add notes a round, with what it has read.
func (p *pace) add(took time.Duration, reads []report.RestoreState) {
	rest := took
	for _, r := range reads {
		if r.Bytes <= oneFetch {
			rest -= r.Took
		}
	}
	isSlowInSmallReads := took >= warmWithin && rest < warmWithin
	hasShrunk := took < p.took*9/10
	p.took = took
	if isSlowInSmallReads && !hasShrunk {
		p.fetchBound++
	} else {
		p.fetchBound = 0
	}
}

// isBoundByFetches needs two rounds. One may have waited for a broker that was away, and left a
// backlog for the next.
func (p *pace) isBoundByFetches() bool { return p.fetchBound >= 2 }

func (p *pace) hasCaughtUp() bool {
	return p.took < warmWithin || p.isBoundByFetches() && p.took < longestWarmRound
}
