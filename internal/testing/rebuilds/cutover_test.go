//go:build scenarios

package rebuilds

import (
	"context"
	"errors"
	"flag"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func TestCutoverCorrectsTablesAndRepeatsNoEvent(t *testing.T) {
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		inWorld(t, fees(10, 0), func(w *world) {
			w.guarantee = guarantee
			w.send("ann=1000 bo=10 cy=19")
			w.declare = fees(15, 11)
			w.run(0, earliest)
			w.start(shadow)
			w.run(0, cutover).Says("Corrected in out: 2 rows sent, 1 deleted")
			w.expect("ann=150 cy=2")
			w.run(0, cutover).Lacks("Corrected")
			w.send("di=100")
			w.run(0, cutover, "--back")
			w.expect("ann=100 bo=1 cy=1 di=10")
			w.run(0, cutover)
			w.expect("ann=150 cy=2 di=15")
			w.send("di=100 ed=100")
			w.run(0, cutover, "--back", "--resend")
			w.expect("ann=100 bo=1 cy=1 di=20 ed=10")
			if n := len(w.Read("events")); n != 6+2 { // only --resend repeats any
				t.Errorf("there are %d events", n)
			}
		})
	}
}

func TestCutoverFromASavepointKeepsTheRowsOfBothVersions(t *testing.T) {
	for isCompacted, want := range map[bool]string{false: "ann=100 bo=50 di=15", true: "ann=100 bo=50 cy=1 di=15"} {
		inWorld(t, fees(10, 0), func(w *world) {
			if isCompacted {
				w.compacts("out")
			}
			w.send("ann=1000 bo=500")
			w.declare = fees(15, 11)
			w.run(0, "dualrun start v2 --execute")
			w.start(shadow)
			w.send("bo=10 cy=10 di=100")
			if printed := w.run(0, cutover); isCompacted { // cy may have had a row at the start
				printed.Says("keep the result of app until their next update: 1")
			}
			w.expect(want)
		})
	}
}

func TestCutoverSendsNoRowWhoseTombstoneWasCompactedAway(t *testing.T) {
	const copyOfOut = shadow + "-out-trial-topic"
	inWorld(t, func(b *topology.Builder) { b.Table("rows", in, many).To(out) }, func(w *world) {
		w.send("ann=1 bo=1")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.send("f=3 g=3 h=3 i=3") // so that the copy keeps its first offset
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("ann")})
		w.send("bo=2 cy=2 di=2 ed=2")
		// The small copy is compacted long before the real topic.
		short := []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new("1")}}
		_, err := w.Admin.AlterTopicConfigs(w.T.Context(), short, copyOfOut)
		w.OK(err)
		w.compacts(copyOfOut)
		w.Fake.Compact()
		w.run(0, cutover)
		w.expect("bo=2 cy=2 di=2 ed=2 f=3 g=3 h=3 i=3")
	})
}

func TestCutoverKeepsWhatTheNewVersionCannotKnow(t *testing.T) {
	t.Run("windows of a cut input", func(t *testing.T) {
		inWorld(t, days, func(w *world) {
			w.send("ann=1000 bo=1 ann=5")
			w.cut(2)
			w.run(0, earliest)
			w.start(shadow)
			before := len(w.Read("out"))
			w.run(0, cutover).Says("until their next update: 2")
			if after := len(w.Read("out")); after != before {
				t.Errorf("%d windows were replaced", after-before)
			}
		})
	})
	t.Run("windows from before a restore", func(t *testing.T) {
		inWorld(t, days, func(w *world) {
			w.send("ann=1000")
			dir := filepath.Join(w.T.TempDir(), "savepoint")
			w.run(0, "savepoint create --execute", dir)
			w.stop("app")
			w.run(0, "savepoint restore --replace --execute", dir)
			w.start("app")
			w.Send("out", "old=1") // as from the cluster of the savepoint
			w.run(0, earliest)
			w.start(shadow)
			w.run(0, cutover).Says("until their next update: 1").Lacks("deleted.")
		})
	})
	t.Run("keys of another application", func(t *testing.T) {
		inWorld(t, fees(10, 0), func(w *world) {
			w.send("ann=1000")
			w.Send("out", "foreign=1")
			w.declare = fees(15, 0)
			w.run(0, earliest)
			w.start(shadow)
			w.run(0, cutover, "--shared-outputs=out")
			w.expect("ann=150 foreign=1")
		})
	})
}

func TestCutoverThatCannotCorrectLetsTheOldVersionResume(t *testing.T) {
	inWorld(t, fees(10, 0), func(w *world) {
		w.send("ann=1000")
		w.declare = fees(15, 0)
		w.run(0, earliest)
		w.start(shadow)
		denial := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "out", Count: -1,
			Err: kerr.TopicAuthorizationFailed})
		w.run(verbs.Failed, cutover).Says("app still writes the real outputs")
		denial.Remove()
		w.send("bo=100")
		w.expect("ann=100 bo=10")
	})
}

var stride = flag.Int("dualrun.stride", 31, "kill a cut-over at every nth request")

// dyingConn sends nothing once its process is dead.
type dyingConn struct {
	net.Conn
	lives func() bool
}

func (c dyingConn) Write(b []byte) (int, error) {
	if !c.lives() {
		c.Close()
		return 0, errors.New("killed")
	}
	return c.Conn.Write(b)
}

// kill runs a command until its nth request.
func (w *world) kill(n int, line string) (wasKilled bool) {
	ctx, cancel := context.WithCancel(w.T.Context())
	defer cancel()
	var sent atomic.Int64
	lives := func() bool {
		if sent.Add(1) >= int64(n) {
			cancel()
		}
		return ctx.Err() == nil
	}
	w.runWith(ctx, func(dialing context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.Net.DialContext(dialing, network, addr)
		return dyingConn{conn, lives}, err
	}, line)
	return ctx.Err() != nil
}

func TestCorrectingCutoverSurvivesAKillAtEachRequest(t *testing.T) {
	inWorld(t, fees(10, 0), func(w *world) {
		w.send("ann=1000 bo=10")
		w.declare = fees(15, 11)
		w.run(0, earliest)
		w.start(shadow)
		records := len(w.Read("out"))
		for n, wasKilled := (*stride+1)/2, true; wasKilled; n += *stride {
			wasKilled = false
			for _, way := range [][2]string{{"", "ann=150"}, {" --back", "ann=100 bo=1"}} {
				wasKilled = w.kill(n, cutover+way[0]) || wasKilled
				w.Wait(time.Duration(n%2) * 20 * time.Second) // its leases may expire
				w.run(0, cutover+way[0])
				w.expect(way[1])
				records += 2
				if got := len(w.Read("out")); got != records {
					t.Fatalf("after a kill at request %d, the output has %d records, want %d", n, got, records)
				}
			}
		}
	})
}

func TestCutoverRevivesNoErasedKey(t *testing.T) {
	renamed := func(b *topology.Builder) { b.Stream(in).GroupByKey().Reduce("sums", many, sum).To(out) }
	for name, begin := range map[string]func(*world){
		"erased during the dual run": func(w *world) {
			w.run(0, "dualrun start v2 --execute")
			w.start(shadow)
			w.run(0, eraseAnn)
		},
		"erased before it, from a store that is renamed": func(w *world) {
			w.run(0, eraseAnn)
			w.declare = renamed
			w.run(0, earliest, allowErased)
			w.start(shadow)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, totals, func(w *world) {
				w.send("ann=5 bo=7")
				begin(w)
				w.run(0, "state erase --all-stores cy --execute --application", shadow) // another key does not count
				w.run(verbs.Negative, cutover).Says(`key "ann" was erased`, "--application "+shadow)
				w.run(0, eraseAnn, "--application", shadow)
				w.send("ann=1")
				w.run(0, cutover)
				w.expect("ann=1 bo=7")
				w.run(0, "state journal --application", shadow).Says("erase totals")
			})
		})
	}
}

func TestCutoverRevivesNoErasedRecordThatAnOperatorHolds(t *testing.T) {
	inWorld(t, func(b *topology.Builder) { b.Stream(in).InOrder("held", time.Minute).To(out) }, func(w *world) {
		w.send("ann=5 bo=7")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(0, eraseAnn)
		w.run(verbs.Negative, cutover).Says(`key "ann" was erased`, "--application "+shadow)
		w.run(0, eraseAnn, "--application", shadow)
		w.run(0, cutover)
		w.Wait(time.Minute)
		w.send("cy=1")
		w.expect("bo=7")
	})
}

func TestCutoverSendsNoErasedKeyOfATableWithoutAStore(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=5 bo=7 bo=1")
		w.run(0, eraseAnn)
		w.declare = func(b *topology.Builder) { b.Table("rows", in, many).To(out) }
		w.run(0, earliest, allowErased)
		w.start(shadow)
		w.run(0, cutover)
		w.expect("bo=1")
	})
}

func TestKeyThatHasReturnedAfterItsErasureStopsNoCutover(t *testing.T) {
	for _, start := range []string{"dualrun start v2 --execute", earliest + " " + allowMissing} {
		inWorld(t, totals, func(w *world) {
			w.send("ann=5")
			w.run(0, eraseAnn)
			w.cut(1)
			w.send("ann=1")
			w.run(0, start)
			w.start(shadow)
			w.run(0, cutover)
			w.expect("ann=1")
		})
	}
}

func TestRollbackRevivesNoErasedKey(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=5 bo=7 cy=1")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		for _, app := range []string{"app", shadow} {
			w.run(0, "state erase --all-stores cy --execute --application", app)
		}
		w.run(0, cutover)
		w.run(0, "dualrun cutover v2 --back --resend") // both versions have that erasure
		w.run(0, eraseAnn, "--application", shadow)
		w.run(verbs.Negative, cutover, "--back", "--resend").Says("would bring it back", "leave out --resend")
		w.run(verbs.Negative, cutover, "--back").Says(`key "ann" was erased`, "--application app --execute")
		w.run(0, eraseAnn)
		w.run(0, cutover, "--back")
		w.expect("bo=7")
	})
}

func TestErasureBeforeTheDualRunExcusesNoLaterOne(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=5")
		w.run(0, eraseAnn)
		w.send("ann=3")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(0, cutover)
		w.run(0, eraseAnn, "--application", shadow)
		w.send("ann=1")
		w.run(verbs.Negative, cutover, "--back").Says(`key "ann" was erased`)
		w.expect("ann=1")
	})
}
