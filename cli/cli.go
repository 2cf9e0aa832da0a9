// Package cli adds what a topology needs in production: settings from the environment, probes,
// metrics, the web UI, and the commands for operators, such as status, plan and reset. The command
// help lists them all.
//
// Describe the application in a [Service]. A new program leaves its main function to [Main], which
// also handles signals and logs with zerolog:
//
//	cli.Main(service)
//
// A program with its own main function, server and log calls [RunCommand] and [New] instead.
// docs/embedding.md has a whole service, and the order of its shutdown.
//
//	cli.RunCommand(service) // exits if the arguments have a command
//	app, err := cli.New(ctx, service)
//	mux.Handle("/streams/", http.StripPrefix("/streams", app.Handler()))
//	err = app.Run(ctx)
//
// A program that already uses cobra takes [Commands] in place of RunCommand.
//
// This package links cobra, Prometheus' client and the broker of the command dev. A program that
// only calls kolk.New links none of them, and has no web UI. Operate it with the separate program
// cmd/kolk, whose status then lacks rates, versions, sinks and the record that ended an instance.
//
// The broker of dev is kfake, franz-go's test broker, which has no tagged versions. If your own
// tests raise its version, they raise it for the production build too. The build tag kolk_nodev
// leaves it out.
//
// # Flags of your own
//
// Declare your flags with package flag, or as persistent flags of your cobra root. The commands
// parse them before they build the topology, and one dash works as well as two.
//
// Avoid the names of kolk's flags, which docs/flags.md lists. If a name clashes, both flags get the
// value, and both must accept it. If only one of the two takes a value, the commands refuse to run,
// and name the flag. If a cobra root calls SetGlobalNormalizationFunc, only kolk's flag gets the
// value.
package cli

import (
	"context"
	"errors"
	"flag"
	"os"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Service describes an application.
type Service struct {
	// Config has the defaults. Files, variables and flags override them. If Config.Logger is set, it
	// replaces the log of this package.
	Config kolk.Config

	// Topology builds the topology. Most commands call it, after the flags have been parsed.
	Topology func() (*topology.Topology, error)
	// TopologyWithRegistry takes the place of Topology if serdes need the schema registry of the
	// settings.
	TopologyWithRegistry func(*registry.Registry) (*topology.Topology, error)

	// Setup is called before an instance runs, for example to add handlers or to attach a SQL sink.
	// Only New and the commands run, dev and savepoint catch-up call it, and `plan --sinks`, which
	// never runs the App. ctx ends when the instance is told to stop. Setup may be nil.
	Setup func(ctx context.Context, app *kolk.App) error

	// NoSideEffects declares that the functions of the topology change nothing outside kolk: they send
	// no mail, for example. reconcile, explain, backfill and dualrun need it, because they call
	// the functions again for the same records.
	NoSideEffects bool

	// Migrations are the functions that `savepoint restore` may need.
	Migrations []Migration

	// Subcommand is the word before kolk's commands in a program that calls New: "streams" for
	// `shop streams status`. Set it if the program has commands or arguments of its own. RunCommand
	// then leaves those alone, and suggested commands include the word. Main ignores it.
	Subcommand string
}

// Main runs the command that the arguments name, or else an instance. If that fails, Main ends the
// process with an exit code. Otherwise it returns.
//
// Main also parses the flags that the program has declared with package flag. Do not call
// flag.Parse.
//
// In a container with a memory limit, Main sets Go's memory limit to four fifths of it, unless
// GOMEMLIMIT or the program has set one.
func Main(s Service) {
	e := envOf(s)
	code, _ := e.RunCommand(context.Background(), rootOf(e), "", os.Args[1:])
	if code != 0 {
		os.Exit(code)
	}
}

// Commands returns the commands, to be added to a cobra command of yours. If the program starts its
// instances with New, set Service.Subcommand to the name of that cobra command. Exit with
// ExitCode of the error that cobra returns.
func Commands(s Service) []*cobra.Command {
	if s.Subcommand != "" {
		return embeddedEnv(s).Commands()
	}
	return envOf(s).Commands()
}

// rootOf returns the command line, with the flags that the program has declared.
func rootOf(e *verbs.Env) *cobra.Command {
	root := e.Root(verbs.ProgramName())
	e.AddGoFlags(root, flag.CommandLine)
	return root
}

// ExitCode returns the documented exit code for the error of one of Commands. It is 0 for nil.
func ExitCode(err error) int { return verbs.ExitCode(err) }

// envOf is no method, or each user's package would compile the generic types that an Env reaches.
func envOf(s Service) *verbs.Env {
	return &verbs.Env{Signals: true, NamesProgram: true, Service: verbs.Service{
		Config:        s.Config,
		Topology:      s.build,
		Setup:         s.Setup,
		NoSideEffects: s.NoSideEffects,
		Migrations:    funcsOf(s.Migrations),
	}}
}

func (s Service) build(reg *registry.Registry) (top *topology.Topology, err error) {
	switch {
	case (s.Topology == nil) == (s.TopologyWithRegistry == nil):
		err = errors.New("cli.Service needs either Topology or TopologyWithRegistry; set one of them")
	case s.Topology != nil:
		top, err = s.Topology()
	case reg == nil:
		err = errors.New("the topology needs a schema registry; set KOLK_SCHEMA_REGISTRY_URL")
	default:
		top, err = s.TopologyWithRegistry(reg)
	}
	if top == nil && err == nil {
		err = errors.New("the topology of cli.Service is nil; return the error of Build")
	}
	return top, err
}
