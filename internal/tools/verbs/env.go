package verbs

import (
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/setup"
	"github.com/kolkstreams/kolk/internal/tools/shell"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Service is a cli.Service, which documents the fields. Topology is nil in cmd/kolk.
type Service struct {
	Config        kolk.Config
	Topology      func(*registry.Registry) (*topology.Topology, error)
	Setup         func(context.Context, *kolk.App) error
	NoSideEffects bool
	Migrations    []migrate.Func
}

// Env is what all verbs share. Out, In, Log and Program are set once a verb runs.
type Env struct {
	Service
	// Signals says that SIGINT and SIGTERM end the context of a verb. Tests in virtual time have none.
	Signals bool
	// NamesProgram puts the program before the commands that messages mention. cmd/kolk does not,
	// because it lacks many of them.
	NamesProgram bool
	// OwnMain is the command line that starts an instance, if that is not the command run.
	OwnMain string

	Out     output.Printer
	In      io.Reader
	Log     *slog.Logger
	Program string // how the user calls the verbs, such as "shop" or "tool streams"

	flags
	logsJSON bool
	declared kolksFlags

	hasSaidRetired bool // a verb may connect more than once
}

// Settings returns the Config of the service with files, variables and flags applied. It is neither
// checked nor filled with defaults. The registry may be nil.
func (e *Env) Settings() (kolk.Config, *registry.Registry, error) {
	c := e.Config
	c.Logger = e.Log
	c, reg, err := setup.Load(c, setup.Sources{Files: e.properties, Environ: os.Environ(), Flags: e.settings})
	if err != nil {
		return c, nil, exitError{err, Usage}
	}
	return c, reg, nil
}

// Build returns the topology of the service, or nil in cmd/kolk.
func (e *Env) Build(reg *registry.Registry) (*topology.Topology, error) {
	if e.Topology == nil {
		return nil, nil
	}
	top, err := e.Topology(reg)
	if err != nil {
		return nil, serviceError{err}
	}
	return top, nil
}

// Target is the application that a verb works on.
type Target struct {
	// The checked settings, with their defaults. Graph has no sub-topologies in cmd/kolk.
	instance.Config
	Given    kolk.Config        // as Settings returns it
	Topology *topology.Topology // nil in cmd/kolk
	Registry *registry.Registry // may be nil

	noSideEffects bool // that of Service
}

// Kafka returns how to reach the cluster.
func (t *Target) Kafka() cluster.Config { return t.Cluster("cli") }

// Target returns the application that the settings name. It sends no request.
func (e *Env) Target() (*Target, error) {
	c, reg, err := e.Settings()
	if err != nil {
		return nil, err
	}
	top, err := e.Build(reg)
	if err != nil {
		return nil, err
	}
	t := &Target{Given: c, Topology: top, Registry: reg, noSideEffects: e.NoSideEffects}
	if top == nil {
		top, c.SkipRecords = new(topology.Topology), nil
		graph.SetGraph(top, new(graph.Graph))
	}
	c.StateDir, c.HTTP = unusedStateDir, kolk.HTTP{} // only an instance needs them
	app, err := newApp(top, c)
	if err != nil {
		return nil, err
	}
	t.Config = host.Of(app).Settings()
	t.StateDir = t.Given.StateDir
	return t, nil
}

// unusedStateDir passes the checks of kolk.New, for an App that never runs.
const unusedStateDir = "unused"

func newApp(top *topology.Topology, c kolk.Config) (*kolk.App, error) {
	switch {
	case c.Application == "":
		return nil, exit(Usage, "the application has no name; give --application, or set KOLK_APPLICATION")
	case len(c.Brokers) == 0:
		return nil, exit(Usage, "no brokers are set; give --brokers host:port or --properties FILE, or set KOLK_BROKERS")
	}
	app, err := kolk.New(top, c)
	if err != nil {
		return nil, exitError{err, Usage}
	}
	return app, nil
}

// Command returns a command of this program that the user can paste. It reaches the same
// application.
func (e *Env) Command(words ...string) string {
	if e.isOwnStart(words) {
		return e.ownStart(words[1:])
	}
	var same []string
	for _, file := range e.properties {
		same = append(same, "--properties", file)
	}
	for _, name := range []string{"brokers", "application"} {
		if v := e.settings[name]; v != "" {
			same = append(same, "--"+name, v)
		}
	}
	return e.Program + " " + shell.Command(append(same, words...)...)
}

// writes gives a command the flag --execute.
func (e *Env) writes(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&e.execute, "execute", false, "make the changes; without it, the command is a dry run")
	return cmd
}

// Apply prints the plan of a verb that writes, and calls do if --execute was given. In JSON it
// prints one object at the end, so do may add to what plan points to.
func (e *Env) Apply(plan any, show func(), do func() error) error {
	if e.Out.Format != output.JSON {
		show()
	}
	if err := e.Out.Err(); err != nil {
		return err
	}
	if !e.execute {
		e.Out.Say("Nothing was changed. Add --execute to do this.")
	} else if err := do(); err != nil {
		return err
	}
	return e.Out.Result(applied{e.execute, plan}, func() {})
}

// applied is the JSON of a verb that writes.
type applied struct {
	Executed bool `json:"executed"`
	Plan     any  `json:"plan"`
}

// mayRepeat refuses a verb that calls the functions of the topology again, unless the service
// agrees.
func (e *Env) mayRepeat(verb string) error {
	if e.NoSideEffects {
		return nil
	}
	return exit(Negative, "%s calls the functions of the topology again for the same records; "+
		"if they change nothing outside kolk, set NoSideEffects in cli.Service", verb)
}
