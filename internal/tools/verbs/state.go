package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/inspect"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/spf13/cobra"
)

func stateCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "state", Short: "Read, verify and correct the entries of stores", Long: aboutState}
	cmd.AddCommand(stateGetCommand(e), stateScanCommand(e), stateTopCommand(e), stateVerifyCommand(e),
		stateCorrectCommand(e, correction.Set), stateCorrectCommand(e, correction.Erase))
	for _, sub := range cmd.Commands() {
		sub.ValidArgsFunction = e.completeStateStore
	}
	cmd.AddCommand(stateJournalCommand(e))
	return cmd
}

func (e *Env) completeStateStore(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	if _, reg, err := e.Settings(); err == nil && len(args) == 0 {
		if top, _ := e.Build(reg); top != nil {
			for _, s := range text.New(context.Background(), graph.GraphOf(top), "").Stores() {
				names = append(names, s.Decl.Name)
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// withChangelogs calls f with the named stores, or with all.
func (e *Env) withChangelogs(ctx context.Context, names []string,
	f func(*Target, *inspect.Changelogs, []*text.Store) error) error {
	if e.Topology == nil {
		return exit(Usage, "a changelog needs the serdes; give this command to the application's own binary")
	}
	return e.withAdmin(ctx, func(t *Target, c *admin.Client) error {
		catalog := text.New(ctx, t.Graph, t.Application)
		for _, name := range names {
			if _, err := catalog.Store(name); err != nil {
				return exitError{err, Usage}
			}
		}
		stores := slices.DeleteFunc(slices.Clone(catalog.Stores()), func(s *text.Store) bool {
			return len(names) > 0 && !slices.Contains(names, s.Decl.Name)
		})
		defer e.limitMemory(t.Fit.Command())()
		progress := e.Out.Progress("changelog records")
		defer progress.End()
		logs := &inspect.Changelogs{Client: c, Memory: t.Fit.Command(), MaxAhead: t.MaxAhead, SkipRecords: t.SkipRecords,
			IsAtLeastOnce: t.Given.Guarantee == kolk.AtLeastOnce, Progress: progress}
		if err := c.LimitFetches(t.Fit.Command()); err != nil {
			return err
		}
		return f(t, logs, stores)
	})
}

// stateReader reads through the instances, or else from the changelogs.
type stateReader struct {
	*Env
	instances func(context.Context, *Env) ([]string, error)
	changelog bool
	limit     int
	rows      int // printed so far
}

func newStateReader(e *Env, cmd *cobra.Command, limit int) *stateReader {
	r := &stateReader{Env: e, instances: instanceFlag(cmd).urls, limit: limit}
	cmd.Flags().BoolVar(&r.changelog, "changelog", false, "read the changelog, also if an instance could be queried")
	cmd.Flags().Var(atMost{n: &r.limit}, "limit", "stop after `n` entries; 0 prints all")
	cmd.MarkFlagsMutuallyExclusive("changelog", "instance")
	return r
}

func (r *stateReader) read(cmd *cobra.Command, stores []string, online func(*serve.Client, []string) error,
	offline func(*inspect.Changelogs, *text.Store) error) error {
	if !r.changelog {
		config, _, err := r.Settings()
		if err != nil {
			return err
		}
		client := serve.NewClient(serve.Config(config.HTTP))
		defer client.Close()
		urls, err := r.instances(cmd.Context(), r.Env)
		if err == nil {
			err = online(client, urls)
		}
		s, ok := errors.AsType[*serve.StatusError](err)
		isMistake := ok && s.Status < http.StatusInternalServerError || errors.Is(err, state.ErrQuestion)
		if ExitCode(err) == Usage || err == nil || isMistake || r.rows > 0 || r.Topology == nil ||
			cmd.Flags().Changed("instance") {
			return err
		}
		r.Out.Note("Reading the changelog, because no instance answers this: %v", err)
	}
	return r.withChangelogs(cmd.Context(), stores, func(_ *Target, c *inspect.Changelogs, stores []*text.Store) error {
		for _, s := range stores {
			if err := offline(c, s); err != nil {
				return err
			}
		}
		return nil
	})
}

func stateGetCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "get STORE KEY", Short: "Print the entry of a key, or its windows or elements",
		Long: aboutStateGet, Args: cobra.ExactArgs(2)}
	r := newStateReader(e, cmd, 0)
	cmd.Flags().String("from", "", "only windows that start at this `time` or later")
	cmd.Flags().String("to", "", "only windows that start at this `time` or earlier")
	cmd.Flags().String("at", "", "the version that was valid at this `time`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.list(cmd, args[0], url.Values{"key": {args[1]}}); err != nil || r.rows > 0 {
			return err
		}
		return exit(Negative, "store %q has no such entry of key %q", args[0], args[1])
	}
	return cmd
}

func stateScanCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "scan STORE", Short: "Print the entries of a store",
		Long: aboutStateScan, Args: cobra.ExactArgs(1)}
	r := newStateReader(e, cmd, 0)
	cmd.Flags().Lookup("limit").Usage += " (default 100 in a table, else all)"
	cmd.Flags().String("from", "", "the first `key`; for windows, the earliest start")
	cmd.Flags().String("to", "", "the last `key`; for windows, the latest start")
	cmd.Flags().String("prefix", "", "only keys whose bytes begin with this `text`")
	cmd.MarkFlagsMutuallyExclusive("prefix", "from")
	cmd.MarkFlagsMutuallyExclusive("prefix", "to")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if e.Out.Format == output.Text && !cmd.Flags().Changed("limit") {
			r.limit = 100
		}
		err := r.list(cmd, args[0], url.Values{})
		if err == nil && r.rows == 0 {
			e.Out.Say("No entries.")
		}
		return err
	}
	return cmd
}

// entryTable returns a table with the columns of a form of store, and the function that adds a row.
func entryTable(out *output.Printer, form state.Form) (*output.Table, func(inspect.Row)) {
	switch form {
	case state.ByWindow, state.BySession:
		t := out.Table("key", "start", "end", "value", "time")
		return t, func(r inspect.Row) { t.Row(r.Key, r.Start, r.End, r.Value, r.Time) }
	case state.ByElement:
		t := out.Table("key", "element", "value", "time")
		return t, func(r inspect.Row) { t.Row(r.Key, r.Element, r.Value, r.Time) }
	case state.ByVersion:
		t := out.Table("key", "value", "from", "to")
		return t, func(r inspect.Row) { t.Row(r.Key, r.Value, r.From, r.To) }
	}
	t := out.Table("key", "value", "time")
	return t, func(r inspect.Row) { t.Row(r.Key, r.Value, r.Time) }
}

func (r *stateReader) list(cmd *cobra.Command, store string, q url.Values) error {
	for _, name := range []string{"from", "to", "prefix", "at"} {
		if f := cmd.LocalFlags().Lookup(name); f != nil && f.Changed {
			q.Set(name, f.Value.String())
		}
	}
	var table *output.Table
	var add func(inspect.Row)
	var undecoded error
	ctx, errMore := cmd.Context(), errors.New("the limit is reached")
	visit := func(row inspect.Row, err error) error {
		if r.rows == r.limit && r.limit > 0 {
			return errMore
		}
		if r.rows, undecoded = r.rows+1, cmp.Or(undecoded, err); r.Out.Format == output.JSON {
			return r.Out.JSONLine(row)
		}
		add(row)
		return r.Out.Err()
	}
	err := r.read(cmd, []string{store}, func(c *serve.Client, urls []string) (err error) {
		for _, url := range urls {
			in, kind := inspect.Instance{Client: c, URL: url}, ""
			if kind, err = in.Kind(ctx, store); err == nil {
				table, add = entryTable(&r.Out, state.FormOf(kind))
				return in.Scan(ctx, store, kind, q, visit)
			}
		}
		return err
	}, func(c *inspect.Changelogs, s *text.Store) error {
		table, add = entryTable(&r.Out, s.Decl.Layout.Form)
		return c.Scan(ctx, s, q, visit)
	})
	if err == nil || r.rows > 0 {
		table.End()
	}
	if undecoded != nil {
		r.Out.Note("Some entries are shown as bytes: %v", undecoded)
	}
	switch {
	case errors.Is(err, errMore):
		r.Out.Note("There are more entries; --limit 0 prints all.")
		return nil
	case errors.Is(err, state.ErrQuestion) || errors.Is(err, inspect.ErrNoStore):
		return exitError{err, Usage}
	case err != nil && r.rows > 0:
		return fmt.Errorf("the output is incomplete: %w; run this again with --changelog", err)
	}
	return err
}

func stateTopCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "top [STORE]", Short: "Print the hottest keys, and the largest entries and keys",
		Long: aboutStateTop, Args: cobra.MaximumNArgs(1)}
	r := newStateReader(e, cmd, 10)
	cmd.Flags().Lookup("limit").Usage = "print at most `n` of each, up to 10000"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.limit < 1 || r.limit > 10_000 {
			return exit(Usage, "--limit is %d; give 1 to 10000", r.limit)
		}
		top, scope := inspect.Top{Hot: []inspect.Hot{}, Large: []inspect.Large{}, Keys: []inspect.Large{}}, ""
		err := r.read(cmd, args, func(c *serve.Client, urls []string) error {
			scope = "Hot keys are of the last two minutes. Entries are of the last ten, and above 1 KB.\n" +
				"Totals of keys are estimates, of the rows written since their task opened; --changelog ranks all."
			return top.Ask(cmd.Context(), c, urls, cmp.Or(args...))
		}, func(c *inspect.Changelogs, s *text.Store) error {
			scope = "Only running instances know the hottest keys."
			large, keys, err := c.Largest(cmd.Context(), s, r.limit)
			top.Large, top.Keys = append(top.Large, large...), append(top.Keys, keys...)
			return err
		})
		if err != nil {
			return err
		}
		top.Keep(r.limit)
		return e.Out.Result(top, func() {
			t := e.Out.Table("kind", "topic or store", "partition", "key", "share of task", "bytes", "rows")
			for _, h := range top.Hot {
				t.Row("hot", h.Topic, h.Partition, h.Key, fmt.Sprintf("%.0f%%", 100*h.Share), nil, nil)
			}
			for _, l := range top.Large {
				t.Row("large", l.Store, l.Partition, l.Key, nil, l.Bytes, nil)
			}
			for _, k := range top.Keys {
				t.Row("total", k.Store, k.Partition, k.Key, nil, k.Bytes, k.Rows)
			}
			t.End()
			for _, why := range top.Missing {
				e.Out.Say("An instance is left out: %s", why)
			}
			e.Out.Say("%s", scope)
		})
	}
	return cmd
}

func stateVerifyCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "verify [STORE...]", Short: "Compare the stores in --state-dir with their changelogs",
		Long: aboutStateVerify, Args: cobra.ArbitraryArgs, Annotations: needsTopology}
	var show int
	showFlag(cmd, &show, 20, "differences of each store")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return e.withChangelogs(cmd.Context(), args, func(t *Target, c *inspect.Changelogs, stores []*text.Store) error {
			if t.StateDir == "" {
				return exit(Usage, "no state directory is set; give that of an instance with --state-dir")
			}
			reports, err := c.Verify(cmd.Context(), t.StateDir, stores, show)
			if err != nil {
				return err
			}
			if len(reports) < max(1, len(args)) {
				return exit(CannotTell, "cannot tell: a store of %q is not in %s, or is kept in memory; "+
					"give the --state-dir of the instance that has it", t.Application, t.StateDir)
			}
			return printReports(e, reports)
		})
	}
	return cmd
}
