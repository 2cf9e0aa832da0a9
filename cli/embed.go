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
// reads no arguments, handles no signals, and logs to Config.Logger or slog.Default.
//
// App.Handler then also serves the web page, the data of the command status, /metrics and the
// probes. Mount it under any prefix with http.StripPrefix, and set HTTP.URL to that address. Keep
// the server open until Run has returned, because other instances query this one while it drains.
//
// Without HTTP.Token and HTTP.Authorize, only requests on the loopback interface get data, and an
// HTTP.URL for other machines is an error.
func New(ctx context.Context, s Service) (*kolk.App, error) {
	return embeddedEnv(s).NewEmbedded(ctx, s.Subcommand)
}

// RunCommand runs the operator's command in os.Args, such as status or plan, and ends the process
// with its exit code. If there is no command, RunCommand returns, and has parsed no flag. Call it
// after your flags are declared, and before flag.Parse and before you open a port.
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
