package verbs

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/tools/reset"
)

const aboutReset = `Reset deletes the application's state and offsets, so that its next start processes the inputs
from the beginning. This cannot be undone. Results are sent again, and a response that a caller has
already received can change.

It deletes the group's offsets, the recorded JSON types, and the changelogs, repartition topics and
anchors, including those of former builds. It undoes state set, and holds existing dead letters and
dropped records back from a replay. It leaves these, your own topics, even one that serves as a
changelog, a pause, and the erasures in the journal. It records the end offsets of the outputs in
<application>-control-topic, for reconcile and dualrun compare, and only warns if it may not.

It refuses to delete state that the inputs do not give again:
  - A total, a table or a processor's store depends on records that retention or compaction has
    removed, or that a start position would skip. Or its input has got more partitions, which a
    sample of keys shows, except with PartitionedBy. --allow-missing-history accepts that. Windows,
    and tables of last values with a TTL, need no flag. The state may have more than the inputs ever
    had, after a restore or if an input was deleted. That is not checked.
  - The inputs still have records from before a state erase. With --allow-erased-history, erase
    those keys again once the application has caught up.
A shadow or a retired version of a dual run is never refused for this. The program kolk has no
topology, so it goes by the changelogs' settings, and does not check for compaction.

Afterwards, delete the state directories, and the registry's subjects of the changelogs. Remove
the entries of SkipRecords that name repartition topics, because their offsets are used again.

A topic that the application both writes and reads needs --from: latest skips its old records, and
earliest reads them. Without --from, the reset succeeds, but no instance starts until another
reset with --from, or a savepoint restore. JSON output lists such topics as "undecided". That
refusal, and the choice of latest, last only for the brokers' offsets.retention.minutes. After
that, the topic is read as with earliest. A table is always read whole, so a row that is not sent
again stays in it. The program kolk has no topology, so it knows such a topic only if an earlier
reset has left it undecided, and if you give it latest for a table, the next start is refused.

A name does not prove who owns a topic: shop-eu-totals-changelog may belong to shop or to shop-eu.
So reset deletes only the topics that the topology declares or the group's offsets list. If two
applications claim a declared topic, or the offsets no longer tell, it asks for --delete or --keep.

The exit code is 3 if the reset is refused, for example while the group has members. A killed
instance stays a member for its session timeout. So does a stopped one with an InstanceID, and
reset waits for that. If a reset is interrupted, run it again: no instance starts until it is done.`

func resetCommand(e *Env) *cobra.Command {
	var o reset.Options
	var letters, from []string
	cmd := &cobra.Command{
		Use: "reset", Short: "Delete the offsets and the internal topics, to start again with empty state",
		Long: aboutReset,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.IsAtEnd = make(map[string]bool)
			for _, arg := range from {
				topic, position, _ := strings.Cut(arg, "=")
				if position = strings.ToLower(position); position != "earliest" && position != "latest" {
					return exit(Usage, "--from %q: give TOPIC=earliest or TOPIC=latest", arg)
				}
				o.IsAtEnd[topic] = position == "latest"
			}
			err := e.withQuietAdmin(cmd.Context(), func(t *Target, c *admin.Client) error {
				e.noteResetOfRetired(cmd.Context(), c)
				c = admin.Of(c.Cluster, append(letters, c.DeadLetters...)...)
				p, err := reset.Prepare(cmd.Context(), c, e.withPatience(t, o))
				if err != nil {
					return err
				}
				noteAnswersOfReset(cmd.Context(), c, p)
				mustDelete, err := noteOldDirs(cmd.Context(), c, &p.Notes)
				if err != nil {
					return err
				}
				return e.Apply(p, func() { e.showReset(t, c, p) }, func() error {
					err := p.Execute(cmd.Context())
					if err == nil && mustDelete { // also if an earlier reset has left nothing to delete
						e.Out.Say("%s is reset. %s", c.Application, oldDirsComeBack)
					} else if err == nil && !p.IsEmpty() {
						e.Out.Say("%s is reset. %s", c.Application, oldDirsAreSetAside)
					}
					if err == nil && len(p.Undecided) > 0 {
						e.Out.Say("It cannot start yet: restore a savepoint, or run `reset` with --from.")
					}
					return err
				})
			})
			if errors.Is(err, reset.ErrRefused) {
				return exitError{err, Negative}
			}
			return savepointExit(err)
		},
	}
	cmd.Flags().StringSliceVar(&o.Delete, "delete", nil, "delete this `topic`, whose owner the offsets do not tell")
	cmd.Flags().StringSliceVar(&o.Keep, "keep", nil, "keep this `topic`, whose owner the offsets do not tell")
	cmd.Flags().StringSliceVar(&from, "from", nil,
		"`where` a topic that the application writes and reads resumes: TOPIC=earliest or TOPIC=latest")
	cmd.Flags().StringSliceVar(&letters, "dead-letters", nil, "a dead letter `topic` that the settings do not name")
	consentFlags(cmd, &o.Consent)
	return e.writes(cmd)
}

// withPatience lets a reset wait for the sessions of static members.
func (e *Env) withPatience(t *Target, o reset.Options) reset.Options {
	o.Patience = t.SessionTimeout + 5*time.Second
	o.Waits = func(members string) {
		e.Out.Note("Waiting up to %v for the sessions of static members to end: %s", o.Patience, members)
	}
	return o
}

func (e *Env) showReset(t *Target, c *admin.Client, p *reset.Plan) {
	table := e.Out.Table("action", "name", "what")
	for _, group := range p.Groups {
		table.Row("delete", group, "the offsets of this consumer group")
	}
	for _, topic := range p.Delete {
		if topic.IsFormer {
			topic.Kind += " of a former version"
		}
		table.Row("delete", topic.Name, topic.Kind)
	}
	for _, topic := range p.Keep {
		if !topic.OutlivesReset() {
			topic.Kind = "its owner is not certain; --delete takes it too"
		}
		table.Row("keep", topic.Name, topic.Kind)
	}
	if table.End(); p.IsEmpty() {
		e.Out.Say("%s has no offsets and no state in this cluster.", c.Application)
		return
	}
	e.Out.Say("The inputs are read as at a first start. Results stay in the outputs, and are sent again.")
	e.Out.Say("The control topic is created if needed, and keeps where the outputs end, for `reconcile`.")
	for _, topic := range p.AtEnd {
		e.Out.Say("But %s goes on at its end, if the application starts within the brokers' offsets.retention.minutes.",
			topic)
	}
	for _, note := range p.Notes {
		e.Out.Say("%s", e.hint(note))
	}
	if len(p.Undecided) > 0 {
		e.Out.Say("After this reset, no instance starts until `savepoint restore`, or a reset with --from for %s. "+
			"Run one of them within the brokers' offsets.retention.minutes.", strings.Join(p.Undecided, ", "))
	}
	if p.Corrections > 0 {
		e.Out.Say("Corrections by `state set` that are undone: %d.", p.Corrections)
	}
	if len(c.DeadLetters) == 0 {
		e.Out.Say("If there are dead letters, give --dead-letters TOPIC, so that they cannot be replayed afterwards.")
	}
	if slices.ContainsFunc(p.Keep, func(t admin.Topic) bool { return t.Kind == admin.Replayed }) {
		e.Out.Say("Replayed records count once, except those that kolk 0.7.0 or older has replayed, and those that went "+
			"to another partition. For that, the instances need READ on %s.", admin.ReplayedTopic(c.Application))
	}
	if len(t.SkipRecords) > 0 {
		e.Out.Say("Remove the skipped records that name repartition topics: other records will have these offsets.")
	}
}
