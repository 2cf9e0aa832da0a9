package verbs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/tools/erase"
	"github.com/kolkstreams/kolk/internal/tools/inspect"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/spf13/cobra"
)

// eraseArgs takes a key alone only with --all-stores. Otherwise, if the key is missing, the name
// of the store would be erased everywhere.
func eraseArgs(cmd *cobra.Command, args []string) error {
	if isAll, _ := cmd.Flags().GetBool("all-stores"); isAll && len(args) == 1 {
		return nil
	}
	return cobra.ExactArgs(2)(cmd, args)
}

// checkEraseFlags refuses the flags of the command's other form.
func checkEraseFlags(cmd *cobra.Command, hasStore bool) error {
	f := cmd.Flags()
	_, err := f.GetStringSlice("except") // it fails for a switch of the program with this name
	if hasStore && f.Changed("except") && err == nil {
		return exit(Usage, "--except needs --all-stores, and a key without a store")
	}
	for _, name := range []string{"window", "partition", "expect", "rows-gone"} {
		if !hasStore && f.Changed(name) {
			return exit(Usage, "--%s is about one store; name it before the key", name)
		}
	}
	return nil
}

// correctionSender sends requests, each within wait. An erase from all stores takes several for
// each partition of each store, so it looks the instances up again only for a retry.
func (e *Env) correctionSender(ctx context.Context, client *serve.Client, at *instanceURL,
	wait time.Duration) func(correction.Request) (correction.Plan, error) {
	var urls []string
	return func(r correction.Request) (correction.Plan, error) {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		isRetry := false
		return correction.Send(ctx, client, func() (_ []string, err error) {
			if isRetry || len(urls) == 0 || r.Sweep == nil {
				urls, err = at.urls(ctx, e)
			}
			isRetry = true
			return urls, err
		}, r)
	}
}

// eraseEverywhere is `state erase --all-stores KEY`.
func (e *Env) eraseEverywhere(cmd *cobra.Command, r correction.Request, wait time.Duration,
	send func(correction.Request) (correction.Plan, error)) error {
	if e.Topology == nil {
		return exit(Usage, "an erase from all stores needs the topology; give this command to the application's own binary")
	}
	ctx := cmd.Context()
	except, _ := cmd.Flags().GetStringSlice("except")
	return e.withChangelogs(ctx, except, func(_ *Target, c *inspect.Changelogs, _ []*text.Store) error {
		outputs := &erase.Outputs{IsEverywhere: len(except) == 0,
			WithCluster: func(f func(*cluster.Cluster) error) error { return f(c.Cluster) }}
		job := erase.Job{Cluster: c.Cluster, Request: r, Except: except, Wait: wait, Send: send, Outputs: outputs,
			Progress: c.Progress}
		report, err := job.Plan(ctx)
		if err != nil {
			return correctionError(err, false)
		}
		err = e.Apply(&report, func() {
			showErasePlan(&e.Out, report)
			if !e.execute {
				showErased(&e.Out, report, "Refused, unless the erase upstream removes the cause:")
			}
		}, func() error {
			report, err = job.Execute(ctx)
			if err != nil {
				return fmt.Errorf("the erase is unfinished: %w. Run the same command again", correctionError(err, false))
			}
			showErased(&e.Out, report, "Refused:")
			return nil
		})
		if err != nil || !e.execute {
			return err
		}
		return cmp.Or(e.eraseVerdict(report), unreadOutputs(outputs))
	})
}

// unreadOutputs is the result of an erase that is committed. A second one would find no row, and
// send nothing.
func unreadOutputs(o *erase.Outputs) error {
	if o.Err() == nil {
		return nil
	}
	return exit(CannotTell, "the erase is committed, but an output may keep a row that an earlier build has sent: %v; "+
		"look the key up there, and produce a tombstone if you find it", o.Err())
}

func showErasePlan(out *output.Printer, r erase.Report) {
	t := out.Table("store", "rows to erase")
	for _, s := range r.Stores {
		if s.Rows > 0 || cmp.Or(s.Skipped, s.Refused) == "" {
			t.Row(s.Name, s.Rows)
		}
	}
	t.End()
}

// showErased prints all that remains. refused is the heading for the stores that refuse.
func showErased(out *output.Printer, r erase.Report, refused string) {
	list := func(heading string, cause func(*erase.Store) string) {
		var causes []string
		stores := make(map[string][]string)
		for _, s := range r.Stores {
			why := cause(s)
			if why != "" && !slices.Contains(causes, why) {
				causes = append(causes, why)
			}
			stores[why] = append(stores[why], s.Name)
		}
		if len(causes) > 0 {
			out.Say("%s", heading)
		}
		for _, why := range causes {
			out.Say("  - %s: %s", strings.Join(stores[why], ", "), why)
		}
	}
	list(refused, func(s *erase.Store) string { return s.Refused })
	list("Not searched for this key:", func(s *erase.Store) string { return s.Skipped })
	showRemains(out, r.Remains)
}

func (e *Env) eraseVerdict(r erase.Report) error {
	var refused []string
	searched, rows := 0, 0
	for _, s := range r.Stores {
		rows += s.Rows
		if s.Refused != "" {
			refused = append(refused, s.Name)
		} else if s.Skipped == "" {
			searched++
		}
	}
	switch {
	case len(refused) > 0:
		return exit(Negative, "the erase was refused in %s, and is committed in the other stores; "+
			"remove the cause, and run the same command again", strings.Join(refused, ", "))
	case searched == 0:
		return exit(Negative, "no store can erase this key; see the causes above")
	case rows == 0:
		e.Out.Say("Found no row to erase. Stores searched: %d of %d.", searched, len(r.Stores))
	default:
		e.Out.Say("Committed. Stores searched: %d of %d.", searched, len(r.Stores))
	}
	return nil
}
