package verbs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/tools/doctor"
	"github.com/kolkstreams/kolk/internal/tools/output"
)

const doctorHelp = `Checks whether the cluster fits the application. Run it with the credentials of your service.

  brokers       versions, supported requests, limits, the log cleaner, and enough brokers for the
                topics of offsets and transactions
  ACLs          what the brokers allow to these credentials
  topics        missing topics, partition counts, settings that lose state, and names that another
                application uses too
  replication   leaders, replicas in sync, min.insync.replicas, and unclean elections
  transactions  those that stay open for three seconds in the application's topics, and its own
                in __consumer_offsets
  writers       other kolk applications that write the outputs, if their groups are visible
  keys          a sample of the inputs, for keys that are in the wrong partitions; "plan --help"
                says what the sample can find

The checks use DESCRIBE_CONFIGS on the cluster, and READ on __consumer_offsets and the outputs.
Brokers do not report CREATE, or WRITE on a transactional id, so compare those with topics --acls.
The standalone kolk doctor has no topology, and leaves out outputs, topic settings and topic ACLs.

With --execute, doctor ends each hanging transaction whose outcome it knows. That needs ALTER on the
cluster, and disturbs no instance. The outcome is known from Kafka 4.3 on, for the application's own
producers, until their transactional id is used again. If it is unknown, start the instance that
wrote the transaction. --abort is the last resort: it loses the records of a committed transaction.

The exit code is 3 for a problem, and 0 for a warning or a check that could not be made.`

func doctorCommand(e *Env) *cobra.Command {
	var role string
	var aborts []string
	roles := []string{string(admin.Runs), string(admin.Reads), string(admin.Writes)}
	cmd := &cobra.Command{
		Use: "doctor", Short: "Check brokers, ACLs, replication and topics, and end hanging transactions",
		Long: doctorHelp,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if role = strings.ToLower(role); role != "" && !slices.Contains(roles, role) {
				return exit(Usage, "--role %q is not known; give run, read or write", role)
			}
			return e.doctor(cmd.Context(), admin.Role(role), aborts)
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "fail unless the credentials have the ACLs to run, read or write")
	cmd.Flags().StringSliceVar(&aborts, "abort", nil,
		"abort the hanging transaction at `topic/partition@offset`, although it may have been committed")
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
	return e.writes(cmd)
}

func (e *Env) doctor(ctx context.Context, role admin.Role, aborts []string) error {
	t, err := e.Target()
	if err != nil {
		return err
	}
	var notices []notice.Notice
	cfg := t.Admin()
	cfg.Notice = func(n notice.Notice) { notices = append(notices, n) }
	c, err := admin.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	o := doctor.Options{Role: role, IsExactlyOnce: t.Guarantee == exactlyonce.ExactlyOnce, Notices: &notices,
		Session: t.SessionTimeout, SharedOutputs: t.SharedOutputs}
	r := doctor.Examine(ctx, c, o)
	repairs, err := r.Repairs(aborts)
	if err != nil {
		return exitError{err, Negative}
	}
	for _, at := range aborts {
		if !slices.ContainsFunc(repairs, func(t markers.Transaction) bool { return t.At == at }) {
			e.Out.Note("No transaction hangs at %q.", at)
		}
	}
	for _, txn := range repairs {
		marker := "an abort"
		if txn.Outcome == "committed" {
			marker = "a commit"
		}
		if !e.execute {
			e.Out.Say("With --execute, the transaction at %s gets %s marker.", txn.At, marker)
		} else if err := doctor.Repair(ctx, c, txn); err != nil {
			return err
		} else {
			e.Out.Say("The transaction at %s has got %s marker.", txn.At, marker)
		}
	}
	if e.execute && len(repairs) > 0 {
		r = doctor.Examine(ctx, c, o)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err = e.Out.Result(r, func() { e.showFindings(r) }); err == nil && r.Problems() > 0 {
		return exit(Negative, "problems that need attention: %d", r.Problems())
	}
	return err
}

func (e *Env) showFindings(r *doctor.Report) {
	const mostSubjects = 12
	table := e.Out.Table("check", "level", "finding")
	defer table.End()
	for _, f := range r.Findings {
		lines, subjects := []string{f.Text}, f.Subjects
		if more := len(subjects) - mostSubjects; more > 0 && e.Out.Format == output.Text {
			subjects = append(slices.Clip(subjects[:mostSubjects]), fmt.Sprintf("and %d more", more))
		}
		if len(subjects) > 0 {
			lines = append(lines, "where: "+strings.Join(subjects, ", "))
		}
		if f.Remedy != "" {
			lines = append(lines, "remedy: "+e.hint(f.Remedy))
		}
		if e.Out.Format == output.CSV {
			lines = []string{strings.Join(lines, "; ")}
		}
		for _, line := range lines {
			table.Row(f.Check, f.Level, line)
			f.Check, f.Level = "", ""
		}
	}
}
