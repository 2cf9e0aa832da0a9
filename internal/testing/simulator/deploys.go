//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

const deployMove = "deploy"

// Edit is what a deploy changes.
type Edit struct {
	Extra catalog.Extra
	// Without Adds, the first build has the extra. With both, the deploy is rolled back.
	Adds, Removes bool
}

// release is what new builds have beside the case.
type release struct {
	extras                    []catalog.Extra
	declaresNew, repartitions bool   // see catalog.Hooks
	repartitionName           string // likewise
	reroutes                  int
	isWrong                   bool // it has the bug of the Incident
	isAged                    bool // see aging.restart
	// begunAtPlan is run.begunTopics before plan approved the release; nil if that is not known.
	begunAtPlan map[string]bool
}

func (h *History) drawDeploys(r *rand.Rand) {
	for range pick(r, 1, 1, 2) {
		m := h.drawMove(r, deployMove)
		m.Edit = pick(r, Edit{Adds: true}, Edit{Adds: true}, Edit{Removes: true}, Edit{Adds: true, Removes: true})
		m.Edit.Extra = h.Case.DrawExtra(r, h.extras(), catalog.MergedInput, catalog.MergedInput, catalog.JoinedInput,
			catalog.JoinedInput, catalog.Operator, catalog.CountByKey, catalog.CountEvents, catalog.CountRows)
		h.Moves = append(h.Moves, m)
	}
}

// extras returns those that any build of the history has.
func (h *History) extras() (all []catalog.Extra) {
	for _, m := range h.Moves {
		if m.Edit != (Edit{}) {
			all = append(all, m.Edit.Extra)
		}
	}
	return all
}

// addsAggregate reports whether a build has an aggregate that lacks the earlier records.
func (h *History) addsAggregate() bool {
	return slices.ContainsFunc(h.Moves, func(m Move) bool { return m.Edit.Adds && m.Edit.Extra.IsAggregate() })
}

func (h *History) firstRelease() *release {
	first := &release{isWrong: h.Simulation == Bugs && !h.Incident.HasStart}
	for _, m := range h.Moves {
		if m.Edit.Removes && !m.Edit.Adds {
			first.extras = append(first.extras, m.Edit.Extra)
		}
	}
	return first
}

// hooks returns what decides the shape of a new build.
func (s *run) hooks(application string) catalog.Hooks {
	now := s.release.Load()
	hooks := catalog.Hooks{Change: s.changeOf(application), WithoutOrder: s.isUnordered.Load(), Extras: now.extras,
		DeclaresNew: now.declaresNew, Repartitions: now.repartitions, RepartitionName: now.repartitionName,
		Reroutes: now.reroutes}
	s.plantBug(&hooks, now.isWrong)
	if now.isAged {
		hooks.Inspect = s.failForPoison
	}
	return hooks
}

// deploy is the move. The input of an extra gets records before and after each deploy.
func (s *run) deploy(r *rand.Rand, e Edit) {
	x, began := e.Extra, time.Now()
	for i := r.IntN(4) * 20; i > 0 && !s.hasCommitted() && s.sleep(time.Second); i-- { // else there is no state
	}
	s.feedExtra(x, 0)
	if e.Adds {
		s.addExtra(r, x)
		began = time.Now()
	}
	s.feedExtra(x, 1)
	if e.Removes {
		s.sleep(upTo(r, 100*ms, 10*time.Second))
		s.removeExtra(r, x)
	}
	s.lastly(func() error { return s.judgeExtra(e, began) })
}

// addExtra returns when only instances with the extra run.
func (s *run) addExtra(r *rand.Rand, x catalog.Extra) {
	next := *s.release.Load()
	next.extras = append(slices.Clone(next.extras), x)
	s.tell("a deploy adds %v", x)
	s.note(fmt.Sprint("deploy that adds ", x.Kind))
	s.rollOut(r, &next)
}

func (s *run) removeExtra(r *rand.Rand, x catalog.Extra) {
	next := *s.release.Load()
	next.extras = slices.DeleteFunc(slices.Clone(next.extras), func(y catalog.Extra) bool { return y == x })
	s.tell("a deploy removes %v", x)
	s.note(fmt.Sprint("deploy that removes ", x.Kind))
	s.rollOut(r, &next)
}

// approve runs plan, and makes a release that of new instances. Plan may ask whether a new store
// continues a removed one. A removal may also be refused while records wait in a sorting topic that
// only the extra has needed. The manual allows no other refusal of these changes.
func (s *run) approve(next *release) (isApproved bool, _ error) {
	s.starting <- struct{}{} // no instance starts with a release that is refused
	defer func() { <-s.starting }()
	previous := s.release.Load()
	for {
		next.begunAtPlan = s.begunTopics()
		s.release.Store(new(*next))
		c := s.execute(s.newCall(s.application(), "plan"))
		if c.code != verbs.Negative {
			return true, c.err()
		}
		_, cause, _ := strings.Cut(c.text, "Refused: ")
		s.refused(deployMove, cause)
		if len(next.extras) < len(previous.extras) && strings.Contains(cause, "this build would not read them") {
			return false, s.giveUpRemoval(previous, cause) // the producers do not stop
		}
		if next.declaresNew || !asksForRename(cause) {
			return false, fmt.Errorf("plan refuses the deploy: %s", cause)
		}
		next.declaresNew = true
	}
}

var sortingTopicName = regexp.MustCompile(`[\w.-]+-sorted-repartition`)

// giveUpRemoval goes back to the previous release. It returns an error unless each refusal is
// about sorting topics that only this release has, or asks for a rename.
func (s *run) giveUpRemoval(previous *release, refusals string) error {
	kept, err := s.sortingTopics()
	if err != nil {
		return err
	}
	s.release.Store(previous)
	former, err := s.sortingTopics()
	if err != nil {
		return err
	}
	removed := slices.DeleteFunc(former, func(topic string) bool { return slices.Contains(kept, topic) })
	for refusal := range strings.SplitSeq(refusals, "Refused: ") {
		named := sortingTopicName.FindAllString(refusal, -1) // one refusal can have several
		isKept := func(topic string) bool { return !slices.Contains(removed, topic) }
		if (len(named) == 0 || slices.ContainsFunc(named, isKept)) && !asksForRename(refusal) {
			return fmt.Errorf("plan refuses a deploy that removes the sorting topics %v: %s", removed, refusal)
		}
	}
	return nil
}

// sortingTopics returns those of the release with which instances start.
func (s *run) sortingTopics() (topics []string, _ error) {
	top, err := s.build(s.application())
	if err != nil {
		return nil, err
	}
	for _, sub := range graph.GraphOf(top).Subs {
		for _, in := range sub.Inputs {
			if in.Sorts != nil {
				topics = append(topics, in.Full(s.application()))
			}
		}
	}
	return topics, nil
}

func asksForRename(refusal string) bool { return strings.Contains(refusal, "store.Renamed") }

// begunTopics returns the topics from which the application has processed and committed a record.
// It returns nil if the request for the offsets fails.
func (s *run) begunTopics() map[string]bool {
	offsets, err := s.admin.FetchOffsets(s.ctx, s.application())
	if err != nil {
		return nil
	}
	begun := map[string]bool{}
	offsets.Each(func(o kadm.OffsetResponse) {
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
		if err == nil && m.PartitionTime >= 0 {
			begun[o.Topic] = true
		}
	})
	return begun
}

// isAskedAfterPlan reports whether a start rightly asks for a rename although plan did not. Until
// their inputs have records, a new store lacks none and a removed one has none, so kolk does not
// ask. The old build may commit the first ones during the deploy, as in history 465784000978.
func (s *run) isAskedAfterPlan(in *process, err error) bool {
	mayBeAsked := in.release.begunAtPlan != nil && !in.release.declaresNew
	isAsked := err != nil && asksForRename(err.Error())
	if !mayBeAsked || !isAsked {
		return false
	}
	for topic := range s.begunTopics() {
		mayBeCause := s.Case.MayRaiseRename(strings.TrimPrefix(topic, s.Prefix), err.Error(), s.extras())
		if mayBeCause && !in.release.begunAtPlan[topic] {
			return true
		}
	}
	return false
}

// restartAsNew answers that question: from now on, builds declare their stores as new.
func (s *run) restartAsNew(in *process, err error, wasEnding bool) {
	s.tell("%s has ended: %v", in.name, err)
	s.refused(deployMove, "only at a start, "+err.Error())
	s.starting <- struct{}{}
	next := *s.release.Load()
	next.declaresNew = true
	s.release.Store(&next)
	<-s.starting
	if !wasEnding {
		s.start(in.application, in.dir)
	}
}

// rollOut replaces all instances with those of a release: at once, or one by one.
func (s *run) rollOut(r *rand.Rand, next *release) {
	app := s.application()
	isApproved, err := s.approve(next)
	if !s.check(err) || !isApproved {
		return
	}
	if r.IntN(3) == 0 {
		s.startUp(r, s.shutDown())
		return
	}
	surges := r.IntN(2) == 0
	for _, in := range s.processes() {
		if in.application != app || in.release == s.release.Load() || in.isKilled.Load() {
			continue
		}
		startsFirst := surges && !in.isEnding.Load() && len(s.running(app)) < mostInstances
		if startsFirst {
			s.start(app, "")
			s.sleep(upTo(r, time.Second, 10*time.Second))
		}
		isReplaced := s.end(in, r.IntN(6) == 0)
		<-in.Ended()
		if isReplaced && !startsFirst {
			s.start(app, in.dir)
			s.sleep(upTo(r, time.Second, 10*time.Second))
		}
		if r.IntN(4) == 0 { // the old version may then have the most workers again
			s.replace(r, r.IntN(2) == 0)
		}
	}
}

func (s *run) feedExtra(x catalog.Extra, batch int) {
	for _, r := range s.Case.InputOf(x, batch) {
		s.check(s.produce([]*kgo.Record{{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value,
			Timestamp: time.UnixMilli(r.Time)}}))
	}
}

// judgeExtra demands that an extra has got no record twice. One that has stayed must have all of
// its input, or all events since a time. The zero time demands the whole history.
func (s *run) judgeExtra(e Edit, since time.Time) error {
	x := e.Extra
	mayRepeat := s.wasReset.Load()
	lacksRows := false
	if x.Kind == catalog.CountRows && !since.IsZero() { // it has all rows, or says that it does not
		lacksRows = e.Removes || s.reportsMissingRows(x)
		since = time.Time{}
	}
	isOfTwoVersions := x.IsAggregate() && s.wasCutOver.Load()
	if x.Kind == catalog.Operator || mayRepeat || lacksRows || isOfTwoVersions {
		return nil
	}
	from := x.Tapped()
	if x.HasInput() {
		from = x.Input()
	}
	all, err := s.readAll([]string{from, x.Output()})
	if err != nil {
		return err
	}
	var results, least, most []catalog.Record
	for _, r := range all {
		record := catalog.Record{Key: r.Key, Value: r.Value}
		if r.Topic == x.Output() {
			results = append(results, record)
			continue
		}
		most = append(most, record)
		isDue := x.HasInput() || s.times.sentAt(r).After(since)
		if isDue && !e.Removes {
			least = append(least, record)
		}
	}
	return catalog.CheckExtra(x, results, least, most)
}

// reportsMissingRows asks plan too. An instance looks only at its start, and the old build may
// have committed the table's first rows after that.
func (s *run) reportsMissingRows(x catalog.Extra) bool {
	isOfExtra := func(n notice.Notice) bool { return n.Kind == notice.MissingRows && strings.Contains(n.Subject, x.Name) }
	isReported := slices.ContainsFunc(s.running(s.application()), func(in *process) bool {
		status := host.Of(in.App).Snapshot()
		return slices.ContainsFunc(slices.Concat(status.Notices, status.Infos), isOfExtra)
	})
	if isReported {
		return true
	}
	plan := s.execute(s.newCall(s.application(), "plan"))
	isPlanned := strings.Contains(plan.text, "rows of store "+x.Name)
	if isPlanned {
		s.tell("only plan says that %s lacks rows", x.Name)
	}
	return isPlanned
}

// onlyOfCase returns the flag that keeps reconcile from an aggregate without its history.
func (s *run) onlyOfCase() string {
	if !s.addsAggregate() {
		return ""
	}
	return "--topic " + strings.Join(slices.DeleteFunc(s.topics(isOutput), catalog.IsOfToEach), ",")
}
