package cli_test

import (
	"errors"
	"flag"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

var unbuilt = cli.Service{Topology: func() (*topology.Topology, error) { return nil, errors.New("not needed") }}

// parse runs a command line up to where its command would begin.
func parse(t *testing.T, root *cobra.Command, line string, execute func(args []string)) {
	t.Helper()
	hasRun := false
	var stub func(*cobra.Command)
	stub = func(cmd *cobra.Command) {
		cmd.RunE = func(*cobra.Command, []string) error {
			hasRun = true
			return nil
		}
		for _, sub := range cmd.Commands() {
			stub(sub)
		}
	}
	stub(root)
	var out strings.Builder
	root.SetOut(io.Discard)
	root.SetErr(&out)
	execute(strings.Fields(line))
	if !hasRun {
		t.Fatalf("%s is refused: %s", line, &out)
	}
}

// parseInMain is parse for a program that has declared flags with package flag.
func parseInMain(t *testing.T, e *verbs.Env, root *cobra.Command, own *flag.FlagSet, line string) {
	t.Helper()
	e.AddGoFlags(root, own)
	parse(t, root, line, func(args []string) { e.Execute(t.Context(), root, args) })
}

// subcommand is Find, which would make cobra merge the flags before the program has added its own.
func subcommand(cmd *cobra.Command, path string) *cobra.Command {
	for word := range strings.FieldsSeq(path) {
		for _, sub := range cmd.Commands() {
			if sub.Name() == word {
				cmd = sub
			}
		}
	}
	return cmd
}

// kolksValue returns a function that reads kolk's own value of a flag, whoever gets the name.
func kolksValue(t *testing.T, root *cobra.Command, path, name string) func() string {
	t.Helper()
	f := subcommand(root, path).Flag(name)
	if f == nil {
		t.Fatalf("%q has no flag --%s", path, name)
	}
	return f.Value.String
}

func TestWhoGetsAFlagThatTheProgramHasToo(t *testing.T) {
	const text, toggle = false, true
	for _, c := range []struct {
		path, name           string
		isSwitch, hasOwnMain bool
		line                 string
		own, kolks           string
	}{
		// 0.5.0 has added these, and only one of the two takes a value.
		{"dev", "end", text, false, "dev --end 2026-12-31", "2026-12-31", "false"},
		{"dev", "end", text, false, "-end 2026-12-31 dev", "2026-12-31", "false"},
		{"", "until-end", text, false, "-until-end friday", "friday", "false"},
		{"run", "until-end", text, false, "run --until-end friday", "friday", "false"},
		{"run", "until-end", text, false, "status --until-end friday", "friday", "false"},
		{"plan", "sinks", text, false, "plan --sinks a,b", "a,b", "false"},
		{"", "http-copy-stores", text, false, "status --http-copy-stores some", "some", ""},
		{"state erase", "except", toggle, false, "state erase --except totals ann", "true", "[]"},
		// They have the same form, so programs of both releases get their value.
		{"", "until-end", toggle, false, "--until-end", "true", "true"},
		{"dev", "end", toggle, false, "dev --end", "true", "true"},
		{"state erase", "except", text, false, "state erase --all-stores --except totals ann", "totals", "[totals]"},
		{"dualrun cutover", "tolerance", text, false, "dualrun cutover v2 --tolerance 5s", "5s", "1e-09"},
		// This one is newer than 0.5.0.
		{"run", "keep-open", toggle, false, "run --until-end --keep-open", "true", "false"},
		{"run", "keep-open", text, true, "run --until-end --keep-open 5m", "5m", "false"},
		{"", "keep-open", toggle, false, "-keep-open", "true", "false"},
		// These are as old as their commands.
		{"state scan", "limit", text, false, "state scan totals --limit 5", "", "5"},
		{"reset", "execute", text, false, "reset --execute", "", "true"},
		{"backfill", "start", text, false, "backfill totals --start saved", "", "saved"},
		{"", "listen", text, false, "-listen :80", ":80", ":80"},
		{"", "brokers", text, false, "status -brokers b:1", "b:1", "b:1"},
		// No program with its own main is older than the flag.
		{"dev", "end", text, true, "dev --end orders.jsonl", "", "true"},
		// kolk's -o is a shorthand.
		{"", "o", text, false, "status -o json", "json", "table"},
	} {
		t.Run(c.line, func(t *testing.T) {
			e, own := cli.EnvOf(unbuilt, c.hasOwnMain), flag.NewFlagSet("", flag.ContinueOnError)
			if c.isSwitch {
				own.Bool(c.name, false, "")
			} else {
				own.String(c.name, "", "")
			}
			root, long := e.Root("shop"), c.name
			if c.name == "o" {
				long = "output"
			}
			kolks := kolksValue(t, root, c.path, long)
			parseInMain(t, e, root, own, c.line)
			if got := own.Lookup(c.name).Value.String(); got != c.own || kolks() != c.kolks {
				t.Errorf("the program has %q and kolk %q, want %q and %q", got, kolks(), c.own, c.kolks)
			}
		})
	}
}

func TestTextThatOnlyKolksFlagAcceptsIsNotRefused(t *testing.T) {
	e, own := cli.EnvOf(unbuilt, false), flag.NewFlagSet("", flag.ContinueOnError)
	root, tolerance := e.Root("shop"), own.Duration("tolerance", time.Minute, "")
	kolks := kolksValue(t, root, "dualrun cutover", "tolerance")
	parseInMain(t, e, root, own, "dualrun cutover v2 --tolerance 0.01")
	if *tolerance != time.Minute || kolks() != "0.01" {
		t.Errorf("the program has %v, and kolk %s", *tolerance, kolks())
	}
}

func TestOwnFlagWinsOverThatOfAFutureRelease(t *testing.T) {
	for name, declare := range map[string]func(root, status *cobra.Command) *string{
		"of one command":  func(_, status *cobra.Command) *string { return status.Flags().String("region", "", "") },
		"of the root":     func(root, _ *cobra.Command) *string { return root.Flags().String("region", "", "") },
		"of all commands": func(root, _ *cobra.Command) *string { return root.PersistentFlags().String("region", "", "") },
	} {
		for _, line := range []string{"status --region eu", "-region eu", "-region=eu status"} {
			for _, hasOwnMain := range []bool{false, true} {
				e, own := cli.EnvOf(unbuilt, hasOwnMain), flag.NewFlagSet("", flag.ContinueOnError)
				root, region := e.Root("shop"), own.String("region", "", "")
				kolks := declare(root, subcommand(root, "status"))
				parseInMain(t, e, root, own, line)
				if *region != "eu" || *kolks != "" {
					t.Errorf("flag %s, %s: the program has %q, and kolk %q", name, line, *region, *kolks)
				}
			}
		}
	}
}

func TestFlagOfACobraRootWinsOverALaterOne(t *testing.T) {
	for _, c := range []struct{ path, name, line, own, kolks string }{
		{"dev", "end", "streams dev --end 2026-12-31", "2026-12-31", "false"},
		{"dev", "end", "streams dev -e 2026-12-31", "2026-12-31", "false"},
		{"dev", "end", "--end 2026-12-31 streams dev", "2026-12-31", "false"},
		{"state", "http-copy-stores", "streams state scan totals -e some", "some", ""},
		{"state", "http-copy-stores", "streams state scan totals --http-copy-stores some", "some", ""},
		{"dualrun compare", "store", "streams dualrun compare v2 --store totals", "totals", "[totals]"},
		{"state scan", "limit", "streams state scan totals --limit 5", "", "5"},
		{"status", "brokers", "streams status --brokers b:1", "", "b:1"},
	} {
		t.Run(c.line, func(t *testing.T) {
			root, streams := &cobra.Command{Use: "shop"}, &cobra.Command{Use: "streams"}
			streams.AddCommand(cli.Commands(unbuilt)...)
			kolks := kolksValue(t, streams, c.path, c.name)
			root.AddCommand(streams)
			own := root.PersistentFlags().StringP(c.name, "e", "", "")
			parse(t, root, c.line, func(args []string) {
				root.SetArgs(args)
				_ = root.Execute() // parse shows the error
			})
			if *own != c.own || kolks() != c.kolks {
				t.Errorf("the program has %q and kolk %q, want %q and %q", *own, kolks(), c.own, c.kolks)
			}
			if isChanged := root.Flag(c.name).Changed; isChanged != (c.own != "") {
				t.Errorf("Changed of the program's flag is %v", isChanged)
			}
		})
	}
}

// cobra panics if a command has the shorthand of a flag that it inherits.
func TestCommandsTakeNoShorthandOfACobraRoot(t *testing.T) {
	var check func(*cobra.Command)
	check = func(cmd *cobra.Command) {
		for _, letter := range "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" {
			if f := cmd.LocalFlags().ShorthandLookup(string(letter)); f != nil {
				t.Errorf("--%s of %s has a shorthand", f.Name, cmd.CommandPath())
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	for _, cmd := range cli.Commands(unbuilt) {
		check(cmd)
	}
}
