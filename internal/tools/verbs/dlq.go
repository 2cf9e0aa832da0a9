package verbs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/output"
)

func dlqCommand(e *Env) *cobra.Command {
	list := &cobra.Command{Use: "list [ID...]",
		Short: "Show dead letters and dropped records, with their causes and what a replay would do"}
	list.Long = aboutLetterList
	e.selectsLetters(list, new(dlq.Options), dlq.States, nil, func(_ context.Context, x *dlq.Listing) error {
		defer e.showLetterCounts(x, nil)
		return e.Out.Result(x.Letters, func() { e.showLetters(x) })
	})
	replay := &cobra.Command{Use: "replay [ID...]", Short: "Send each dead letter once to the topic that it came from"}
	replay.Long = aboutReplay
	o := &dlq.Options{IsReplay: true}
	replay.Flags().BoolVar(&o.ByKey, "by-key", false,
		"the input now has more partitions: use the partition of the declared partitioner")
	e.selectsLetters(replay, o, dlq.Replayable, []string{dlq.Waiting, dlq.Kept}, e.replayLetters)
	dismiss := &cobra.Command{Use: "dismiss [ID...]", Short: "Note that dead letters are never to be replayed"}
	dismiss.Long = aboutDismissal
	o = &dlq.Options{IsDismissal: true}
	e.selectsLetters(dismiss, o, dlq.Dismissible, nil, e.dismissLetters)
	dismiss.PreRunE = func(_ *cobra.Command, ids []string) error {
		if len(o.States) == 0 && len(ids)+len(o.Reasons) == 0 {
			return exit(Usage, "a dismissal is for good; give the IDs of the dead letters, or --state or --reason")
		} else if len(o.States) == 0 {
			o.States = slices.Clone(dlq.Dismissible)
		}
		return nil
	}
	cmd := &cobra.Command{Use: "dlq", Short: "List, replay and dismiss the records of a dead letter queue (DLQ)"}
	cmd.Long = aboutDLQ
	cmd.AddCommand(list, e.writes(replay), e.writes(dismiss))
	return cmd
}

// letterReasons are the values that the header kolk.reason can have.
var letterReasons = slices.Concat(graph.Kept,
	[]string{"null_value", "closed", "stale", "unmatched", "duplicate", "overflow", "skipped"})

// selectsLetters gives a command the arguments and flags that select letters. states are those that
// may be selected, and usual those that are without a flag.
func (e *Env) selectsLetters(cmd *cobra.Command, o *dlq.Options, states, usual []string,
	then func(context.Context, *dlq.Listing) error) {
	cmd.Flags().StringSliceVar(&o.Topics, "topic", nil, "the dead letter `topic`, instead of those of the settings")
	cmd.Flags().StringSliceVar(&o.Reasons, "reason", nil,
		"only records that were dropped for these `reasons`, such as no_row")
	cmd.Flags().StringSliceVar(&o.States, "state", usual,
		"only dead letters in these `states`: "+strings.Join(states, ", "))
	cmd.Flags().StringSliceVar(&o.Except, "except", nil, "leave out the dead letter with this `ID`")
	showFlag(cmd, &o.Limit, 100, "dead letters")
	_ = cmd.RegisterFlagCompletionFunc("state", cobra.FixedCompletions(states, cobra.ShellCompDirectiveNoFileComp))
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if len(o.States) == 0 { // an empty flag must not select more
			o.States = usual
		}
		for i, state := range o.States {
			if o.States[i] = strings.ToLower(strings.TrimSpace(state)); !slices.Contains(states, o.States[i]) {
				return exit(Usage, "--state %q is none of %s", state, strings.Join(states, ", "))
			}
		}
		for i, reason := range o.Reasons {
			o.Reasons[i] = strings.ReplaceAll(strings.ToLower(strings.TrimSpace(reason)), "-", "_")
			if !slices.Contains(letterReasons, o.Reasons[i]) {
				return exit(Usage, "--reason %q is none of %s", reason, strings.Join(letterReasons, ", "))
			}
		}
		ctx := cmd.Context()
		return e.withAdmin(ctx, func(t *Target, c *admin.Client) error {
			bar := e.Out.Progress("dead letters")
			defer bar.End()
			o.IDs, o.Progress, o.MaxAhead = ids, bar.Set, t.MaxAhead
			x, err := dlq.List(ctx, c, text.New(ctx, t.Graph, t.Application), *o)
			if bar.End(); errors.Is(err, dlq.ErrNotFound) {
				return exitError{err, Negative}
			} else if err != nil {
				return err
			}
			return then(ctx, x)
		})
	}
}

func (e *Env) showLetters(x *dlq.Listing) {
	short := func(s string) string {
		const width = 80
		if r := []rune(s); len(r) > width && e.Out.Format == output.Text {
			return string(r[:width]) + "..."
		}
		return s
	}
	table := e.Out.Table("id", "state", "time", "source", "node", "key", "value", "cause", "replay")
	for _, l := range x.Letters {
		if l.ReplayOf != "" {
			l.Warnings = append([]string{"failed before as " + l.ReplayOf}, l.Warnings...)
		}
		if e.Out.Format == output.Text { // CSV has the names of the headers, which scripts compare
			l.Node, l.Sender = x.Aliases.Label(l.Node), x.Aliases.Label(l.Sender)
		}
		table.Row(l.ID, l.State, l.Time, cmp.Or(l.Source, l.Sender), l.Node, short(text.Plain(l.Key)),
			short(text.Plain(l.Value)), short(cmp.Or(l.Error, l.Reason)), strings.Join(l.Warnings, "; "))
	}
	table.End()
}

var letterStates = map[string]string{
	dlq.Waiting:   "`dlq replay` sends them",
	dlq.Kept:      "operators have dropped them; `dlq replay` sends them only by ID, or with --reason",
	dlq.Risky:     "a replay can make right results wrong; to send them, add --state risky",
	dlq.Dropped:   "a replay would be dropped now, and `dlq list` says why; --state dropped sends them anyway",
	dlq.Dismissed: "they are never sent",
	dlq.Unnamed:   "they name no application; if no other one uses the topic, replay with --state unnamed",
	dlq.BeforeReset: "their records are read again, unless a restore or --from has skipped them; " +
		"then replay with --state before-reset",
	dlq.Replayed: "they are not sent again",
	dlq.Twin:     "another dead letter has the same input record",
	dlq.NoSource: "they belong to no topic that is read now, or were too large to be kept, so they cannot be replayed",
	dlq.Foreign:  "they belong to other applications",
}

// lettersBeforeRestore names both cases, because nothing records where a restore has resumed.
const lettersBeforeRestore = "after a restore, records from before the savepoint are not read again, so replay their " +
	"dead letters by ID, with --state before-reset; later ones are read again, unless --from has skipped them"

// showLetterCounts gives no advice for the states in plain.
func (e *Env) showLetterCounts(x *dlq.Listing, plain []string) {
	if len(x.States)+x.Erased == 0 {
		e.Out.Say("There are no dead letters.")
	}
	if x.HasUnreadKept {
		e.Out.Say("Dropped records are left out, unless you give their IDs or --reason; `dlq list` shows them.")
	}
	if x.HasOlderKept {
		e.Out.Say("Of the dropped records, only the last %d offsets of each partition were read; --reason reads all.",
			dlq.KeptTail)
	}
	if x.Erased > 0 {
		e.Out.Say("%d dropped records are neither shown nor replayed, because their keys were erased since.", x.Erased)
	}
	if len(x.Letters) < x.Selected {
		e.Out.Say("These are the first %d of %d dead letters; --show 0 prints all.", len(x.Letters), x.Selected)
	}
	for _, state := range dlq.States {
		switch n := x.States[state]; {
		case n == 0:
		case slices.Contains(plain, state):
			e.Out.Say("%d %s", n, state)
		case state == dlq.Risky:
			e.showRisks(x)
		case state == dlq.NoSource:
			e.showWithoutSource(x)
		case state == dlq.BeforeReset && x.IsRestored:
			e.Out.Say("%d %s: %s", n, state, lettersBeforeRestore)
		default:
			e.Out.Say("%d %s: %s", n, state, letterStates[state])
		}
	}
}

// showWithoutSource tells the letters of former inputs from those that an operator has held back.
func (e *Env) showWithoutSource(x *dlq.Listing) {
	if n := x.States[dlq.NoSource] - x.Held.Count(); n > 0 {
		e.Out.Say("%d %s: %s", n, dlq.NoSource, letterStates[dlq.NoSource])
	}
	for _, line := range x.Held.Describe() {
		e.Out.Say("%s", e.hint(line))
	}
}

// showRisks says why letters are held back. For a letter of a grown topic, --state risky alone
// would split the state of its key.
func (e *Env) showRisks(x *dlq.Listing) {
	advice := letterStates[dlq.Risky]
	switch {
	case x.Counted == x.States[dlq.Risky]: // their warnings have the next step
		advice = "a backfill has counted them, so do not replay them"
	case x.NeedsByKey:
		advice = "a replay can split the state of a key; if the topic has grown, replay with --by-key"
	case x.Counted > 0:
		advice = "a replay can make right results wrong; to send those that no backfill has counted, " +
			"give their IDs and --state risky"
	}
	e.Out.Say("%d %s: %s", x.States[dlq.Risky], dlq.Risky, advice)
	for _, warning := range slices.Sorted(maps.Keys(x.Risks)) {
		e.Out.Say("  %d of them: %s", x.Risks[warning], warning)
	}
}

func (e *Env) replayLetters(ctx context.Context, x *dlq.Listing) error {
	p := struct {
		*dlq.Listing
		OtherReaders map[string][]string `json:"other_readers"`
		Sent         int                 `json:"sent"`
	}{Listing: x, OtherReaders: x.OtherReaders(ctx)}
	show := func() {
		e.showLetters(x)
		e.showLetterCounts(x, nil)
		for _, topic := range slices.Sorted(maps.Keys(x.Sources)) {
			e.Out.Say("Send %d to %s.", x.Sources[topic], topic)
			if groups := p.OtherReaders[topic]; len(groups) > 0 {
				e.Out.Say("  These groups read them again too: %q", groups)
			} else if groups != nil {
				e.Out.Say("  Any other consumer of the topic reads them again too.")
			} else {
				e.Out.Say("  An application that was restored under another name does not read this topic.")
			}
		}
		for _, warning := range slices.Sorted(maps.Keys(x.Warnings)) {
			e.Out.Say("%d of them: %s", x.Warnings[warning], warning)
		}
		if e.Topology == nil {
			e.Out.Say("Only the application's own binary can tell which are late, duplicates, or count twice.")
		}
	}
	return e.Apply(&p, show, func() (err error) {
		if p.Sent, err = x.Replay(ctx); err == nil {
			e.Out.Say("Letters sent: %d.", p.Sent)
		}
		if errors.Is(err, cluster.ErrOldMember) {
			return exitError{err, Negative}
		}
		return err
	})
}

func (e *Env) dismissLetters(ctx context.Context, x *dlq.Listing) error {
	p := struct {
		*dlq.Listing
		Dismissed int `json:"dismissed"`
	}{Listing: x}
	show := func() {
		e.showLetters(x)
		e.showLetterCounts(x, dlq.Dismissible)
		if x.Spared > 0 {
			e.Out.Say("%d are left out, because only the state of the deployment holds them back; to dismiss them, give "+
				"their IDs.", x.Spared)
		}
		e.Out.Say("Dismiss %d, for good. They stay in their topic until its retention ends.", x.Selected)
	}
	return e.Apply(&p, show, func() (err error) {
		if p.Dismissed, err = x.Dismiss(ctx); err == nil {
			e.Out.Say("Letters dismissed: %d.", p.Dismissed)
		}
		return err
	})
}
