package cli

import (
	"context"
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/shell"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// New returns the App that Main would run, for a program with its own main function. It applies the
// settings of the environment to s.Config, builds the topology, and calls s.Setup with ctx. It
// reads no arguments, handles no signals, and does not set Go's memory limit. It logs to
// Config.Logger or slog.Default. For zerolog, pass slog.New(zerolog.NewSlogHandler(logger)).
//
// Mount App.Handler under any prefix with http.StripPrefix, and set HTTP.URL to that address. Keep
// the server open until Run has returned, because other instances query this one while it drains.
// Watches of keys end with Run, so they do not hold up the server's shutdown. Below the prefix, the
// handler serves:
//
//   - /kolk/, the static files of the web UI, without credentials.
//   - /livez, /readyz, /startupz and /activez, the probes, without credentials.
//   - /kolk/api/, /health and /stores, the data for the web UI, commands and queries. HTTP.Token
//     and HTTP.Authorize guard them. Records and the contents of dead letters also need
//     HTTP.ShowRecords.
//   - /metrics, including those of Prometheus' default registry. It also accepts HTTP.MetricsToken.
//
// Without HTTP.Token and HTTP.Authorize, only requests on the loopback interface get data, and an
// HTTP.URL for other machines is an error. If your own middleware checks requests, set an Authorize
// that returns nil, and an HTTP.Transport that adds your credentials to the requests between
// instances. Authorize sees paths without the prefix.
func New(ctx context.Context, s Service) (*kolk.App, error) {
	return embeddedEnv(s).NewEmbedded(ctx, s.Subcommand)
}

// RunCommand runs the operator's command in os.Args, such as status or plan, and ends the process
// with its exit code. If there is no command, RunCommand returns, and has parsed no flag. Call it
// after your flags are declared, and before flag.Parse and before you open a port.
//
// Code after RunCommand does not run for a command, but some commands call Service.Setup. So open
// a database that Setup needs before RunCommand, or in Setup itself if its address is a flag.
// Commands parse your flags too. `shop help` lists the commands, and `shop --help` stays your own.
//
// The first argument that is no flag is the command, so a mistyped one starts no instance. See
// Service.Subcommand if the program has such arguments itself. The command run needs --until-end.
// Commands log to standard error, and not to Config.Logger, which might mix with their output.
func RunCommand(s Service) {
	s.Config.Logger = nil
	e := embeddedEnv(s)
	code, hasRun := e.RunCommand(context.Background(), rootOf(e), s.Subcommand, os.Args[1:])
	if hasRun {
		os.Exit(code)
	}
}

func embeddedEnv(s Service) *verbs.Env {
	e := envOf(s)
	e.OwnMain = shell.Quote(verbs.ProgramName())
	return e
}
