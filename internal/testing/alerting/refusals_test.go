//go:build scenarios

package alerting

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const totalsLog = "shop-totals-changelog"

func totals(b *topology.Builder) {
	join := func(all, next string) string { return all + next }
	b.Stream(topic("in")).GroupByKey().Reduce("totals", store.FiniteKeys(100), join).To(topic("out"))
}

// process runs an instance with an empty disk, and gives each record a commit of its own.
func (s *shop) process(c kolk.Config, pairs ...string) {
	s.T.Helper()
	r := s.Start(s.builder(), c).Ready()
	s.feed(pairs...)
	s.OK(r.Stop())
}

func (s *shop) feed(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		s.put("in", key, value, 0)
		s.Wait(5 * time.Second)
	}
}

func (s *shop) expectOutput(want string) {
	s.T.Helper()
	var got []string
	for _, r := range s.Read("out") {
		got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
	}
	if strings.Join(got, " ") != want {
		s.T.Errorf("the output has %q, want %q", got, want)
	}
}

// cut deletes the records of the changelog up to its first remaining one.
func (s *shop) cut() {
	s.OK(s.Fake.DeleteRecords(totalsLog, 0, s.Read(totalsLog)[0].Offset+1))
}

func (s *shop) expectTruncated(c kolk.Config) {
	s.T.Helper()
	err := s.Start(s.builder(), c).Failed()
	if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), "has lost its records before offset") {
		s.T.Fatalf("the start ends with %v", err)
	}
}

func TestTaskDoesNotRunOnAChangelogWithoutItsBeginning(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		withDisk := s.Config("shop")
		s.process(withDisk, "ann=a", "bo=b", "cy=c")
		s.cut()
		s.feed("ann=d")
		s.exits(verbs.Negative, "plan").Says("totals refused", "has lost its records before offset")
		s.exits(verbs.Negative, "savepoint create --execute "+s.T.TempDir()).Says("has lost its records before offset")
		s.expectTruncated(s.Config("shop"))
		s.expectTruncated(withDisk)
		s.expectOutput("ann=a bo=b cy=c")

		s.exits(0, "plan --allow-moved-offsets=true").Says("accepted by AllowMovedOffsets")
		accepting := s.Config("shop")
		accepting.AllowMovedOffsets = true
		s.process(accepting, "cy=e")
		r := s.start()
		s.expectWrong(r, "accepted-gap")
		s.OK(r.Stop())
		s.expectOutput("ann=a bo=b cy=c ann=d cy=ce")
		s.exits(0, "plan").Says("totals kept")

		s.cut()
		s.expectTruncated(s.Config("shop"))
	})
}

func TestCompactedChangelogIsRestoredAndSaved(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		s.process(s.Config("shop"), "ann=a", "ann=b", "bo=c")
		s.Compact()
		if first := s.Read(totalsLog)[0]; string(first.Value) == "a" || first.Offset == 0 {
			s.T.Fatalf("the first record is still there: %+v", first)
		}
		s.exits(0, "plan")
		s.process(s.Config("shop"), "ann=d")
		dir := s.T.TempDir()
		s.exits(0, "savepoint create --execute "+dir)
		s.exits(0, "savepoint restore --execute --application shop2 "+dir)
		s.process(s.Config("shop2"), "ann=e")
		s.expectOutput("ann=a ann=ab bo=c ann=abd ann=abde")
	})
}

func TestChangelogThatWasEmptiedBeforeAFirstStartIsNoLoss(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		s.process(s.Config("shop"), "ann=a")
		_, err := s.Admin.DeleteGroups(s.T.Context(), "shop")
		s.OK(err)
		s.OK(s.Fake.DeleteRecords(totalsLog, 0, -1))
		s.process(s.Config("shop"), "ann=b")
		s.process(s.Config("shop"), "ann=c")
		s.expectOutput("ann=a ann=a ann=ab ann=abc")
	})
}

// restoreCopy restores the running application as shop2.
func (s *shop) restoreCopy() *apptest.Instance {
	r, dir := s.start(), s.T.TempDir()
	s.feed("ann=a")
	s.exits(0, "savepoint create --execute "+dir)
	s.exits(0, "savepoint restore --execute --application shop2 "+dir)
	return r
}

func TestNewApplicationDoesNotStartAsASecondWriter(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		original := s.restoreCopy()
		for _, name := range []string{"shop2", "typo"} {
			s.exits(verbs.Negative, "plan --application "+name).Says("second writer shop", "stop its instances")
			r := s.Start(s.builder(), s.Config(name))
			s.feed("ann=" + name[:1])
			s.Wait(time.Minute)
			commandtest.Words(s.T, fmt.Sprint(r.Failed())).Says("second writer shop", "writes out too")
		}
		s.expectOutput("ann=a ann=as ann=ast")
		s.expectWrong(original, "")
	})
}

func TestNewNameStartsRightAfterTheOldApplicationHasDied(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		s.restoreCopy().Cable.Unplug() // its group still has the member
		s.process(s.Config("shop2"), "ann=b")
		s.expectOutput("ann=a ann=ab")
	})
}

func TestApplicationThatHasRunStartsBesideASecondWriter(t *testing.T) {
	inShop(t, totals, func(s *shop) {
		s.OK(s.restoreCopy().Stop())
		s.process(s.Config("shop2"), "ann=b")
		s.start()
		s.exits(0, "plan --application shop2").Says("second writer shop")
		s.Start(s.builder(), s.Config("shop2")).Ready()
	})
}
