//go:build scenarios

package verbs_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// writersWorld has the application shop, which runs, and has sent one result.
type writersWorld struct {
	*apptest.World
	shop *apptest.Instance
}

var writersBuild = tally{name: "a"}.declare

func inWritersWorld(t *testing.T, body func(w writersWorld)) {
	t.Parallel()
	runWritersWorld(t, body)
}

func runWritersWorld(t *testing.T, body func(w writersWorld)) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "out2": 1}, func(world *apptest.World) {
		w := writersWorld{World: world}
		w.shop = w.run("shop")
		w.step()
		body(w)
	})
}

func (w writersWorld) run(name string) *apptest.Instance {
	return w.Start(writersBuild(), w.Config(name)).Ready()
}

func (w writersWorld) as(name string) binary { return binaryOf(w.World, name, writersBuild) }

func (w writersWorld) step() {
	w.Send("in", "k=v")
	w.Wait(3 * time.Second)
}

// sent checks the output, in which each result is a number of strokes.
func (w writersWorld) sent(want ...int) {
	w.T.Helper()
	var got []int
	for _, r := range w.Read("out") {
		got = append(got, len(r.Value))
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("the output has %v, want %v", got, want)
	}
}

func (w writersWorld) notices(app *kolk.App, want ...string) {
	w.T.Helper()
	var got []string
	for _, n := range app.Health().Notices {
		got = append(got, n.Subject)
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("notices %q, want %q", got, want)
	}
}

func (w writersWorld) cutOver() *apptest.Instance {
	w.as("shop").ok("dualrun", "start", "v2", "--execute")
	next := w.run(dualrunName)
	w.step()
	w.as("shop").ok("dualrun", "cutover", "v2", "--execute")
	w.step()
	return next
}

func (w writersWorld) savepoint(name string) string {
	dir := filepath.Join(w.T.TempDir(), "savepoint")
	w.as(name).ok("savepoint", "create", dir, "--execute")
	return dir
}

// serves checks the readiness probe, and a query in Go and over HTTP.
func (w writersWorld) serves(r *apptest.Instance, want bool) {
	w.T.Helper()
	status := func(h http.Handler, path string) int {
		rec := httptest.NewRecorder()
		h.ServeHTTP(rec, httptest.NewRequest("GET", path, nil))
		return rec.Code
	}
	_, _, err := r.App.Store(store.NewKeyValue("a", serde.String(), serde.String(), store.FiniteKeys(10))).
		Get(w.T.Context(), "k")
	got := fmt.Sprint(r.App.Health().Ready, status(r.App.Ready(), "/"),
		status(apptest.Local(r.App.Handler()), "/stores/a?key=k"), status(r.App.Live(), "/"))
	if want && (got != "true 200 200 200" || err != nil) ||
		!want && (got != "false 503 503 200" || !errors.Is(err, store.ErrMoved)) {
		w.T.Errorf("ready, /readyz, /stores and /livez are %s; the query: %v", got, err)
	}
}

func (o outcome) lacks(text string) {
	o.t.Helper()
	if strings.Contains(o.stdout+o.stderr, text) {
		o.t.Errorf("%q says %q:\n%s%s", o.args, text, o.stdout, o.stderr)
	}
}

func TestSecondWriterIsNoticedInBothApplications(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		typo := w.as("shpo")
		typo.provenReadOnly().exits(verbs.Negative, "plan").says("second writer shop", "writes out too")
		typo.provenReadOnly().ok("doctor").says("writers warning application shop runs")
		w.as("shop").ok("plan").lacks("writer")
		w.as("shop").ok("doctor").says("writers unchecked no other group is visible")
		other := w.Start(tally{name: "a", out: "2"}.declare(), w.Config("other")).Ready()
		w.as("shop").ok("pause", "--execute") // or the new name would not start
		second := w.run("shpo")
		w.step()
		w.as("shop").ok("resume", "--execute")
		w.Wait(30 * time.Second)
		w.notices(second.App, "second writer shop")
		w.notices(w.shop.App, "second writer shpo")
		w.notices(other.App)
		w.as("shop").ok("doctor").says("application shpo runs")
		rec := httptest.NewRecorder()
		apptest.Local(w.shop.App.Handler()).ServeHTTP(rec, httptest.NewRequest("GET", "/health", nil))
		if !strings.Contains(rec.Body.String(), `"second-writer"`) {
			t.Errorf("/health lacks the kind: %s", rec.Body)
		}
		w.OK(second.Stop())
		second = w.run("shpo") // this is no first start
		w.Wait(30 * time.Second)
		w.notices(second.App, "second writer shop")
		w.OK(second.Stop())
		w.Wait(30 * time.Second)
		w.notices(w.shop.App)
		w.as("shop").ok("plan").lacks("writer")
		w.as("shop").ok("doctor").says("writers ok", "other groups: 2")
	})
}

func TestStoppedWriterIsNamedOnlyAtAFirstStart(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.shop.Stop())
		w.as("shpo").ok("plan").says("former writer shop")
		r := w.run("shpo")
		w.Wait(30 * time.Second)
		w.notices(r.App, "former writer shop")
		w.OK(r.Stop())
		r = w.run("shpo")
		w.Wait(time.Minute)
		w.notices(r.App)
		w.OK(r.Stop())
		_, err := w.Admin.DeleteGroups(w.T.Context(), "shop", "shpo") // as their offsets expire
		w.OK(err)
		w.as("third").ok("plan").lacks("writer")
	})
}

func TestOneApplicationCanDeclareASharedOutput(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.as("audit").ok("plan", "--shared-outputs=out").lacks("writer")
		w.as("audit").ok("doctor", "--shared-outputs=out").says("writers ok")
		app, stop := w.as("audit").start("run", "--shared-outputs=out")
		defer stop()
		w.Wait(time.Minute)
		w.notices(app)
		w.notices(w.shop.App)
	})
}

func TestGroupThatMayNotBeDescribedIsNoProblem(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		var asked atomic.Int32
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := r.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "shop", ErrorCode: kerr.GroupAuthorizationFailed.Code}}
			isShop := r.(*kmsg.OffsetFetchRequest).Groups[0].Group == "shop"
			if isShop {
				asked.Add(1)
			}
			return resp, nil, isShop
		})
		w.as("shpo").ok("plan").lacks("Notice")
		w.as("shpo").ok("doctor").says("writers unchecked", "where: group shop").lacks("writers ok")
		r := w.run("shpo")
		w.Wait(time.Minute)
		w.notices(r.App)
		before := asked.Load()
		if w.Wait(4 * time.Minute); asked.Load()-before > 4 {
			t.Errorf("the group was asked %d times in four minutes, want at most 4", asked.Load()-before)
		}
	})
}

func TestIdleTaskStopsNamingASharedOutput(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.as("audit").exits(verbs.Negative, "plan").says("second writer shop")
		w.OK(w.shop.Stop())
		_, stop := w.as("shop").start("run", "--shared-outputs=out")
		defer stop()
		w.Wait(30 * time.Second)
		w.as("audit").ok("plan").lacks("writer")
	})
}

func TestPausedWriterGetsAWarning(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.as("shop").ok("pause", "--execute")
		w.as("shop2").ok("savepoint", "restore", w.savepoint("shop"), "--execute")
		r := w.run("shop2")
		w.Wait(30 * time.Second)
		w.notices(r.App, "paused writer shop")
		w.as("shop").ok("resume", "--execute")
		w.Wait(30 * time.Second)
		w.notices(r.App, "second writer shop")
	})
}

func TestRestoredWriterIsNoticedSoonAfterALongLoad(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.as("shop2").ok("savepoint", "restore", w.savepoint("shop"), "--execute")
		cold := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "shop2-a-changelog", Count: -1,
			Err: kerr.OffsetNotAvailable})
		w.as("shop").ok("pause", "--execute") // or the new name would not start
		r := w.Start(writersBuild(), w.Config("shop2"))
		w.Wait(10 * time.Second)
		w.as("shop").ok("resume", "--execute")
		w.Wait(200 * time.Second)
		w.notices(w.shop.App)
		cold.Remove()
		r.Ready()
		w.step()
		w.Wait(25 * time.Second)
		w.notices(w.shop.App, "second writer shop2")
	})
}

func TestWriterThatRebalancesIsNotJudged(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := r.ResponseKind().(*kmsg.DescribeGroupsResponse)
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "shop", State: "PreparingRebalance",
				ProtocolType: "consumer", Members: []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "a"}}}}
			return resp, nil, r.(*kmsg.DescribeGroupsRequest).Groups[0] == "shop"
		})
		w.as("shpo").ok("plan").says("not all were checked", "rebalances").lacks("second writer")
	})
}

func TestRetiredVersionIsNotReadyAndNoSecondWriter(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("dualrun", "start", "v2", "--execute")
		next := w.run(dualrunName)
		areAlone := func() {
			t.Helper()
			w.step()
			w.Wait(time.Minute)
			w.notices(w.shop.App)
			w.notices(next.App)
			shop.ok("plan").lacks("writer")
			w.as(dualrunName).ok("plan").lacks("writer")
		}
		areAlone()
		w.serves(next, true)
		shop.ok("dualrun", "cutover", "v2", "--execute")
		areAlone()
		w.serves(w.shop, false)
		w.serves(next, true)
		shop.exits(verbs.Negative, "savepoint", "create", filepath.Join(t.TempDir(), "old"), "--execute").
			says("--application "+dualrunName, "--retired")
		shop.ok("savepoint", "create", filepath.Join(t.TempDir(), "old"), "--retired", "--execute")
		shop.ok("state", "get", "a", "k").says("||", "was cut over")
		w.as("shpo").exits(verbs.Negative, "plan").says("second writer " + dualrunName).lacks("writer shop:")
		shop.ok("dualrun", "cutover", "v2", "--back", "--execute")
		areAlone()
		w.serves(w.shop, true)
		w.serves(next, false)
		w.sent(1, 2, 3, 4)
	})
}

func TestRestoreRetiresTheOldName(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		dir, next := w.savepoint("shop"), w.as("shop2")
		next.ok("savepoint", "restore", dir).says("With --retire")
		next.ok("savepoint", "restore", dir, "--retire").says("shop is retired", "Nothing was changed")
		w.step()
		next.ok("savepoint", "restore", dir, "--retire", "--execute")
		next.ok("savepoint", "restore", dir, "--retire", "--execute")
		w.step()
		w.serves(w.shop, false)
		r := w.run("shop2")
		w.Wait(time.Minute)
		w.sent(1, 2, 2, 3) // the result since the savepoint comes again
		w.notices(r.App)
		w.notices(w.shop.App)
		w.as("shop3").exits(verbs.Negative, "savepoint", "restore", dir, "--retire", "--execute").
			says("shop does not write the real outputs")
		w.as("shop").exits(verbs.Negative, "resume", "--execute").says("belong to shop2")
		w.OK(r.Stop())
		next.ok("reset", "--execute")
		w.as("shop").ok("resume", "--execute").says("sends all results since then again")
		w.step()
		w.serves(w.shop, true)
		w.sent(1, 2, 2, 3, 3, 4)
	})
}

func TestRetirementWithAssumedPartitionsPausesNothing(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		dir, next := w.savepoint("shop"), w.as("shop2")
		w.as("shop").ok("pause", "--execute") // or the new name would not start
		w.run("shop2")
		w.as("shop").ok("resume", "--execute")
		next.exits(verbs.Negative, "savepoint", "restore", dir, "--retire", "--assume-partitions=1", "--execute").
			says("only assumed")
		next.ok("resume").says("is not paused")
	})
}

func TestRestoreThatFailsTellsOfThePauseOfItsRetirement(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		dir, next := w.savepoint("shop"), w.as("shop2")
		finish := next.heldAt(w.World, kmsg.JoinGroup, "savepoint", "restore", dir, "--retire", "--execute")
		next.ok("savepoint", "restore", dir, "--from=earliest", "--execute")
		finish().says("has committed offsets", "shop2 may stay paused", "resume")
		next.ok("resume", "--execute").says("retires no application")
		next.ok("resume").says("is not paused")
	})
}

// restoreUnretired kills a restore as shop2 just behind its unlock. It returns the command.
func (w writersWorld) restoreUnretired() []string {
	next, args := w.as("shop2"), []string{"savepoint", "restore", w.savepoint("shop"), "--retire", "--execute"}
	ctx, kill := context.WithCancel(w.T.Context())
	defer kill()
	next.through(w.World, func(c net.Conn) net.Conn {
		return cutAt{c, func(key kmsg.Key) bool {
			if key == kmsg.LeaveGroup {
				defer kill()
			}
			return ctx.Err() != nil
		}}
	}).call(ctx, args...)
	w.Wait(10 * time.Second) // for the end of its session
	next.ok(args[:4]...).says("finished before")
	w.as("shop").ok("resume").says("is not paused")
	return args
}

func TestKilledRetirementNeverLeavesTwoWriters(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		args := w.restoreUnretired()
		r, sent := w.run("shop2"), 1
		for n, more := 1, true; more; n++ {
			w.step()
			sent++
			more = savepointKilled(w.World, w.as("shop2"), n, args...)
			if strings.Contains(w.as("shop").call(w.T.Context(), "resume").stderr, "is retired") && r.App.Health().Ready &&
				strings.Contains(w.as("shop2").ok("resume").stdout, "is not paused") {
				break // shop2 commits now, so the command is over
			}
		}
		w.step()
		w.serves(w.shop, false)
		w.serves(r, true)
		var want []int // all of shop, and then all of shop2 since the savepoint
		for i := range len(w.Read("out")) - sent {
			want = append(want, i+1)
		}
		for i := range sent {
			want = append(want, i+2)
		}
		w.sent(want...)
	})
}

func TestResumeEndsThePauseOfAnUnfinishedRetirement(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.restoreUnretired()
		w.OK(w.shop.Stop())
		w.run("shop2")
		w.step()
		w.sent(1)
		w.as("shop2").ok("resume", "--execute").says("retires no application")
		w.step()
		w.sent(1, 2, 3)
	})
}

func TestResumeRefusesAVersionThatHasGoneOn(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		slow := shop
		slow.Config.Kafka = savepointDialer(w.World, func() bool { <-time.After(10 * time.Millisecond); return true })
		slow.exits(verbs.Failed, "dualrun", "cutover", "v2", "--back", "--max-pause=1ms", "--execute").says("--max-pause")
		w.OK(next.Stop())
		w.step()
		w.as(dualrunName).ok("reset", "--execute")
		shop.exits(verbs.Negative, "resume", "--execute").says("never reach the real outputs")
		w.sent(1, 2, 3)
	})
}

func TestResumeRefusesAVersionWhoseInputIsDeleted(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		next := w.cutOver()
		w.OK(next.Stop())
		w.as(dualrunName).ok("reset", "--execute")
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		for _, b := range []binary{w.as("shop"), binaryOf(w.World, "shop", nil)} {
			b.exits(verbs.Negative, "resume", "--execute").says("which retention has deleted")
		}
	})
}

func copiesInTwoSteps() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(tallyTopic("in")).To(tallyTopic("mid"))
	b.Stream(tallyTopic("mid")).To(tallyTopic("out"))
	return b
}

func TestRetirementGuardsAnOutputThatIsReadAgain(t *testing.T) {
	t.Parallel()
	build := copiesInTwoSteps
	apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		shop, next := binaryOf(w, "shop", build), binaryOf(w, "shop2", build)
		r := w.Start(build(), w.Config("shop")).Ready()
		w.Send("in", "k=v")
		w.Wait(3 * time.Second)
		dir := filepath.Join(t.TempDir(), "savepoint")
		shop.ok("savepoint", "create", dir, "--execute")
		next.exits(verbs.Negative, "savepoint", "restore", dir, "--retire", "--execute").says("pause or stop shop")
		shop.ok("pause", "--execute")
		next.ok("savepoint", "restore", dir, "--retire")
		shop.ok("resume", "--execute")
		w.OK(r.Stop())
		next.ok("savepoint", "restore", dir, "--retire", "--execute")
		_, err := w.Admin.DeleteGroups(w.T.Context(), "shop2")
		w.OK(err)
		binaryOf(w, "shop", nil).exits(verbs.Negative, "resume", "--execute").says("shop reads mid", "if shop2 has written there")
	})
}

func TestRetirementFindsResultsFromAfterThePlanOfTheRestore(t *testing.T) {
	t.Parallel()
	for _, isRestored := range []bool{true, false} {
		apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(world *apptest.World) {
			w := writersWorld{World: world}
			shop, next := binaryOf(world, "shop", copiesInTwoSteps), binaryOf(world, "shop2", copiesInTwoSteps)
			shop.whileRunning(w.step)
			restore := []string{"savepoint", "restore", shop.savepoint(), "--from=mid=latest", "--execute", "--retire"}
			var o outcome
			if isRestored {
				next.ok(restore[:5]...)
				shop.whileRunning(w.step)
				o = next.call(w.T.Context(), restore...)
			} else {
				finish := next.heldAt(world, kmsg.JoinGroup, restore...)
				shop.whileRunning(w.step)
				o = finish()
			}
			if o.says("mid/0@", "would count twice"); o.code != verbs.Negative {
				t.Errorf("exit code %d", o.code)
			}
			shop.ok("resume").says("is not paused")
			next.ok("reset", "--from=mid=earliest", "--execute")
			restore[2] = shop.savepoint()
			next.ok(restore...)
			next.whileRunning(w.step)
			w.sent(1, 1, 1)
		})
	}
}

func copiesDirectly() *topology.Builder {
	b := topology.NewUnordered()
	in := b.Stream(tallyTopic("in"))
	in.To(tallyTopic("mid"))
	in.To(tallyTopic("out"))
	return b
}

func TestRetirementRemembersWhatTheOldBuildReads(t *testing.T) {
	t.Parallel()
	for code, builds := range map[int][]func() *topology.Builder{verbs.Negative: {copiesInTwoSteps, copiesDirectly},
		0: {writersBuild, copiesInTwoSteps}} {
		apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
			shop, next := binaryOf(w, "shop", builds[0]), binaryOf(w, "shop2", builds[1])
			shop.whileRunning(writersWorld{World: w}.step)
			next.ok("savepoint", "restore", shop.savepoint(), "--retire", "--execute")
			_, err := w.Admin.DeleteGroups(w.T.Context(), "shop2")
			w.OK(err)
			binaryOf(w, "shop", nil).exits(code, "resume", "--execute")
		})
	}
}

func TestResumeEndsThePauseOfAVersionThatWasAboutToRetire(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		args := w.restoreUnretired()
		for n := 1; len(w.shop.App.Health().Pauses) == 0; n++ {
			savepointKilled(w.World, w.as("shop2"), n, args...)
			w.Wait(3 * time.Second)
		}
		w.as("shop").ok("resume", "--execute").says("retires no application")
		w.run("shop2")
		w.step()
		w.sent(1, 2)
		w.as("shop2").ok(args...)
		w.step()
		w.sent(1, 2, 2, 3)
	})
}

func TestNameCanBeUsedAgainAfterACutover(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		w.OK(errors.Join(w.shop.Stop(), next.Stop()))
		shop.ok("reset", "--execute")
		shop.exits(verbs.Negative, "resume", "--execute").says("belong to " + dualrunName)
		w.as(dualrunName).ok("reset", "--execute")
		r := w.run("shop")
		shop.ok("resume").says("begins anew", "Nothing was changed")
		w.step()
		w.sent(1, 2, 3)
		for n := 1; savepointKilled(w.World, binaryOf(w.World, "shop", nil), n, "resume", "--execute"); n += 2 {
		}
		w.run(dualrunName) // it must not write any more
		w.step()
		w.serves(r, true)
		w.sent(1, 2, 3, 1, 2, 3, 4, 5)
	})
}

func TestNameStaysRetiredWhileTheHeirOfItsHeirHasState(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.cutOver().Stop())
		w.as("shop3").ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		w.as(dualrunName).ok("reset", "--execute")
		w.as("shop").exits(verbs.Negative, "resume", "--execute").says("belong to shop3")
	})
}

func TestRestoreMovesTheStateBackToARetiredName(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		w.OK(w.shop.Stop())
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		r := w.run("shop")
		w.step()
		w.serves(r, true)
		w.serves(next, false)
		w.sent(1, 2, 3, 4)
	})
}

func TestResumeTakesTheOffsetsOfAResetForNoState(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(world *apptest.World) {
		w := writersWorld{World: world}
		shop, next := binaryOf(world, "shop", copiesInTwoSteps), binaryOf(world, "shop2", copiesInTwoSteps)
		reset := []string{"reset", "--from=mid=latest", "--execute"}
		shop.whileRunning(w.step)
		next.ok("savepoint", "restore", shop.savepoint(), "--retire", "--execute")
		shop.ok(reset...)
		next.whileRunning(w.step)
		next.ok(reset...)
		for _, b := range []binary{shop, binaryOf(world, "shop", nil)} {
			b.exits(verbs.Negative, "resume", "--execute").says("mid/0 has grown since the reset", "--from mid=latest")
		}
		shop.ok(reset...)
		shop.ok("resume", "--execute").says("begins anew")
		shop.whileRunning(w.step)
		w.sent(1, 1, 1, 1, 1) // two before, and each of the three records once more
	})
}

func TestCutoverGoesNotBackToTheOffsetsOfAReset(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.cutOver()
		w.OK(w.shop.Stop())
		binaryOf(w.World, "shop", nil).ok("reset", "--from=in=latest", "--execute").says("names a table")
		w.as("shop").exits(verbs.Negative, "dualrun", "cutover", "v2", "--back", "--resend", "--execute").says("were reset")
	})
}

func TestRestoredOffsetsAreNotThoseOfAReset(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		shop, next := binaryOf(w, "shop", copiesInTwoSteps), binaryOf(w, "shop2", copiesInTwoSteps)
		shop.whileRunning(writersWorld{World: w}.step)
		shop.ok("reset", "--from=in=latest", "--from=mid=latest", "--execute")
		restore := []string{"savepoint", "restore", shop.savepoint(), "--execute"}
		next.ok(restore...)
		next.ok(restore...).says("has finished before")
	})
}

func TestDualRunStartsAgainAfterAResetToTheEnd(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("dualrun", "start", "v2", "--execute")
		w.as(dualrunName).ok("reset", "--from=in=latest", "--execute")
		shop.exits(verbs.Negative, "dualrun", "cutover", "v2").says("were reset")
		w.cutOver()
		w.sent(1, 2, 3)
	})
}

func TestStartAfterAResetToTheEndIsAFirstStart(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.shop.Stop())
		w.as("shpo").ok("reset", "--from=in=latest", "--execute")
		w.as("shpo").ok("plan").says("former writer shop")
		r := w.run("shpo")
		w.Wait(30 * time.Second)
		w.notices(r.App, "former writer shop")
	})
}

func TestResumeChecksANameThatResumeHasRetired(t *testing.T) {
	t.Parallel()
	for _, build := range []func() *topology.Builder{copiesInTwoSteps, copiesDirectly} {
		apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(world *apptest.World) {
			w := writersWorld{World: world}
			shop, next := binaryOf(world, "shop", build), binaryOf(world, "shop2", copiesInTwoSteps)
			shop.whileRunning(w.step)
			next.ok("savepoint", "restore", shop.savepoint(), "--retire", "--execute")
			next.ok("reset", "--from=mid=latest", "--execute")
			reset := func() { binaryOf(world, "shop", nil).ok("reset", "--execute") }
			reset()
			shop.ok("resume", "--execute")
			shop.whileRunning(w.step)
			reset()
			binaryOf(world, "shop2", nil).exits(verbs.Negative, "resume", "--execute").says("mid/0 has grown since the reset")
		})
	}
}

func TestResumeNamesAnOutputThatIsReadAgainWithoutAnOffset(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(world *apptest.World) {
		w := writersWorld{World: world}
		shop, next := binaryOf(world, "shop", copiesInTwoSteps), binaryOf(world, "shop2", copiesInTwoSteps)
		shop.whileRunning(func() { w.Wait(3 * time.Second) })
		next.ok("savepoint", "restore", shop.savepoint(), "--retire", "--execute")
		shop.ok("reset", "--execute")
		next.ok("reset", "--execute")
		shop.ok("resume").lacks("twice")
		next.whileRunning(w.step)
		next.ok("reset", "--from=mid=latest", "--execute")
		for _, b := range []binary{shop, binaryOf(world, "shop", nil)} {
			b.ok("resume").says("count twice", "--from mid=latest")
		}
		shop.ok("reset", "--from=mid=latest", "--execute")
		shop.ok("resume", "--execute").lacks("twice")
		shop.whileRunning(w.step)
		w.sent(1, 1, 1) // one before, and each of the two records once more
	})
}

func TestOffsetThatAResetCouldNotDeleteIsNoState(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		w.OK(w.shop.Stop())
		shop.ok("reset", "--from=in=latest", "--execute")
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "shop")
		w.OK(err)
		type partitions = []kmsg.OffsetFetchResponseGroupTopicPartition
		var left atomic.Value
		left.Store("gone")
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp, in := r.ResponseKind().(*kmsg.OffsetFetchResponse), offsets["in"][0]
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "shop", Topics: []kmsg.OffsetFetchResponseGroupTopic{
				{Topic: "in", Partitions: partitions{{Offset: in.At, Metadata: &in.Metadata}}},
				{Topic: left.Load().(string), Partitions: partitions{{Offset: 0}}}}}}
			return resp, nil, r.GetVersion() == 9 && r.(*kmsg.OffsetFetchRequest).Groups[0].Group == "shop"
		})
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9) // later ones have ids instead of names
		shop.Config.Kafka = append(shop.Config.Kafka, kgo.MaxVersions(versions))
		shop.exits(verbs.Negative, "dualrun", "cutover", "v2", "--back", "--resend").says("were reset")
		dir := w.savepoint(dualrunName)
		shop.ok("savepoint", "restore", dir)
		w.OK(next.Stop())
		w.as(dualrunName).ok("reset", "--execute")
		shop.ok("resume").says("begins anew")
		left.Store("out2") // it exists, so a task may have committed it since
		shop.exits(verbs.Negative, "savepoint", "restore", dir).says("has committed offsets")
	})
}
