package cli_test

import (
	"cmp"
	"errors"
	"flag"
	"io"
	"strings"
	"testing"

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

// declare returns a set with a flag of the program, which takes a value or is a switch.
func declare(name string, isSwitch bool) *flag.FlagSet {
	own := flag.NewFlagSet("", flag.ContinueOnError)
	if isSwitch {
		own.Bool(name, false, "")
	} else {
		own.String(name, "", "")
	}
	return own
}

const takesValue, isSwitch = false, true

func TestFlagsOfOneNameBothGetTheValue(t *testing.T) {
	for _, c := range []struct {
		path, name       string
		isSwitch         bool
		line, own, kolks string
	}{
		{"", "until-end", isSwitch, "--until-end", "true", "true"},
		{"run", "keep-open", isSwitch, "run --until-end --keep-open", "true", "true"},
		{"state scan", "limit", takesValue, "state scan totals --limit 5", "5", "5"},
		{"state erase", "except", takesValue, "state erase --all-stores --except totals ann", "totals", "[totals]"},
		{"", "listen", takesValue, "-listen :80", ":80", ":80"},
		{"", "brokers", takesValue, "status -brokers b:1", "b:1", "b:1"},
		// These commands lack kolk's flag.
		{"state scan", "limit", takesValue, "-limit 5", "5", "0"},
		{"run", "until-end", isSwitch, "status --until-end", "true", "false"},
		// kolk's -o is a shorthand.
		{"", "o", takesValue, "status -o json", "json", "table"},
	} {
		t.Run(c.line, func(t *testing.T) {
			e, own := cli.EnvOf(unbuilt, false), declare(c.name, c.isSwitch)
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

func TestFlagsOfOneNameAreRefusedIfOnlyOneTakesAValue(t *testing.T) {
	for _, c := range []struct {
		name     string
		isSwitch bool
		line     string
	}{
		{"end", takesValue, ""},
		{"end", takesValue, "dev --end 2026-12-31"},
		{"end", takesValue, "dev --end=2026-12-31"},
		{"end", isSwitch, "dev --end"}, // that of reconcile takes a value
		{"limit", isSwitch, "status"},
	} {
		want := "both have a flag --" + c.name + ", and only one of the two takes a value; rename"
		var out strings.Builder
		e := cli.EnvOf(unbuilt, false)
		root := e.Root("shop")
		root.SetErr(&out)
		e.AddGoFlags(root, declare(c.name, c.isSwitch))
		if code := e.Execute(t.Context(), root, strings.Fields(c.line)); code != verbs.Usage || !strings.Contains(out.String(), want) {
			t.Errorf("%+v: code %d, %s", c, code, &out)
		}

		root = &cobra.Command{Use: "shop", SilenceErrors: true}
		root.AddCommand(cli.Commands(unbuilt)...)
		root.PersistentFlags().AddGoFlagSet(declare(c.name, c.isSwitch))
		root.SetArgs(strings.Fields(cmp.Or(c.line, "run")))
		if err := root.Execute(); cli.ExitCode(err) != verbs.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v, below a cobra root: %v", c, err)
		}
	}
}

func TestFlagOfACobraRootGetsTheValueToo(t *testing.T) {
	for _, c := range []struct{ path, name, line, kolks string }{
		{"state scan", "limit", "streams state scan totals --limit 5", "5"},
		{"state scan", "limit", "--limit 5 streams state scan totals", "5"},
		{"state scan", "limit", "streams state scan totals -e 5", "0"}, // the shorthand is the program's alone
		{"dualrun compare", "store", "streams dualrun compare v2 --store 5", "[5]"},
		{"status", "brokers", "streams status --brokers 5", "5"},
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
			if *own != "5" || !root.Flag(c.name).Changed || kolks() != c.kolks {
				t.Errorf("the program has %q and kolk %q, want 5 and %q", *own, kolks(), c.kolks)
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
