package worker

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
)

// gapNoticeLife is for how long after a gap was accepted each new owner of the task has a notice.
// Notices raise alerts, so they must end. The Since of the stores stays.
const gapNoticeLife = 7 * 24 * time.Hour

var gapTexts = map[meta.Gap]struct{ name, effect string }{
	meta.GapMoved:     {"moved offsets", "the records between the old and the new offsets are missing, or count twice"},
	meta.GapAbsent:    {"missing offsets", "records that were read again count twice"},
	meta.GapBehind:    {"state that was left behind", "it lacks the records that another version has read"},
	meta.GapUnread:    {"unread records", "what was left in a former repartition topic or operator is missing"},
	meta.GapChangelog: {"a new changelog", "its store lacks what it had before"},
	meta.GapTruncated: {"a truncated changelog", "a restore lacks the entries that were not written since"},
	meta.GapCopied: {"a copied changelog", "unless it is of the same moment as the offsets, which a mirror does not " +
		"ensure, records count twice or are missing"},
}

// acceptGaps makes the task commit what AllowMovedOffsets accepts, and sets notices for what was
// accepted lately. Call it after startInputs.
func (o *opener) acceptGaps() error {
	now := time.Now().UnixMilli()
	o.noteRemovedInputs(now)
	o.noteLostRecords(now)
	var topics []string
	for _, i := range o.inputs {
		topics = append(topics, o.topic(i))
		if c := &o.committed[i]; c.Moved() || c.Next < 0 {
			o.CommitFirst() // without state the move is harmless, but a later start would find state
			if gap, ok := o.env.Past.AcceptedGap(o.topic(i), o.taskID.Partition); ok {
				o.Accept(gap.Clock(), now)
				o.DoubtInput(i, now)
			}
		}
	}
	if o.env.AllowMovedOffsets {
		if err := o.wait("gaps in the state", func() error { return o.acceptStateGaps(now) }); err != nil {
			return err
		}
	}
	for gap, text := range gapTexts {
		if at := o.Carried().KeptTime(gap.Clock()); at >= 0 && now-at < gapNoticeLife.Milliseconds() {
			o.env.Observer.Notice(notice.Notice{Kind: notice.AcceptedGap,
				Subject: fmt.Sprintf("state from %s: %s", strings.Join(topics, ", "), text.name),
				Problem: fmt.Sprintf("Config.AllowMovedOffsets accepted %s at %s: %s", text.name,
					time.UnixMilli(at).UTC().Format(time.RFC3339), text.effect),
				Remedy: "unset Config.AllowMovedOffsets if it is still set; Since of each store says from when on it is right; " +
					"if that is not enough, " + upgrade.Reset})
		}
	}
	return nil
}

// noteLostRecords makes the task commit which waiting records the user has given up, so that later
// starts are not refused. A build that has the store again takes that back for the next removal.
func (o *opener) noteLostRecords(now int64) {
	for _, store := range o.env.Past.Lost {
		o.Accept(meta.LostClock(store), now)
		o.Accept(meta.GapUnread.Clock(), now)
	}
	for _, d := range o.env.Graph.Stores() {
		if clock := meta.LostClock(d.Full()); o.Carried().KeptTime(clock) >= 0 {
			o.Accept(clock, -1)
		}
	}
}

func (o *opener) acceptStateGaps(now int64) error {
	gaps, err := upgrade.Gaps(o.ctx, o.env.Graph, o.env.Application, o.sub, o.taskID.Partition, o.offsets)
	for _, g := range gaps {
		o.Accept(g.Kind.Clock(), now)
		switch g.Kind {
		case meta.GapChangelog:
			o.DoubtStore(g.Slot)
		case meta.GapUnread, meta.GapCopied:
			for _, i := range o.inputs {
				if in := o.sub.Inputs[i]; g.Kind == meta.GapUnread && in.Repartition ||
					g.Kind == meta.GapCopied && in.Feeds(g.Slot) {
					o.doubtInputAndContributions(i, now)
				}
			}
		}
	}
	return err
}

// doubtInputAndContributions is for gaps after which the contributions of a grouped table may
// differ from what its aggregates have got. Input that is only skipped or read again leaves them
// right.
func (o *opener) doubtInputAndContributions(input int, now int64) {
	o.DoubtInput(input, now)
	for slot, d := range o.sub.Stores {
		if d.Layout.HasContributions && o.sub.Inputs[input].Feeds(slot) {
			o.DoubtStore(slot)
		}
	}
}

// checkTruncations refuses changelogs that have lost their beginning. It does so even if the store
// is on disk: a standby may have filled it from what is left.
func (o *opener) checkTruncations(ranges []replica.Range) error {
	o.truncations = make(map[int]retention.Truncation)
	defer o.offsets.ForgetGroup()
	for slot, d := range o.sub.Stores {
		var x retention.Truncation
		err := o.wait("offsets of the group", func() (err error) {
			x, err = retention.FindTruncation(o.ctx, o.offsets, d, o.taskID.Partition, ranges[slot].Start)
			return err
		})
		if err != nil {
			return err
		}
		if x.Refusal != nil && !o.env.AllowMovedOffsets {
			return x.Refusal
		}
		if x.Start > 0 {
			o.truncations[slot] = x
		}
	}
	return nil
}

// acceptTruncations makes the task commit where such changelogs begin, so that later owners refuse
// only a further loss. Call it after startInputs, and before acceptGaps.
func (o *opener) acceptTruncations() {
	for slot, x := range o.truncations {
		if o.Carried().KeptTime(x.Clock) < x.Start {
			o.Carried().SetTime(x.Clock, x.Start)
			o.CommitFirst()
		}
		if x.Refusal != nil {
			o.Accept(meta.GapTruncated.Clock(), time.Now().UnixMilli())
			o.DoubtStore(slot)
		}
	}
}
