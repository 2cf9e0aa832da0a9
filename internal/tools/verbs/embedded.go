package verbs

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/serve"
)

// NewEmbedded returns the App of the command run, for the server of a program with its own main.
func (e *Env) NewEmbedded(ctx context.Context, subcommand string) (*kolk.App, error) {
	e.Log, e.Program = cmp.Or(e.Config.Logger, slog.Default()), e.programWith(subcommand)
	t, err := e.Target()
	if err != nil {
		return nil, err
	}
	app, err := e.newInstance(ctx, t)
	if err != nil {
		return nil, err
	}
	for path, probe := range map[string]http.Handler{
		"/livez": app.Live(), "/readyz": app.Ready(), "/startupz": app.Started(), "/activez": app.Active(),
	} {
		host.Of(app).Mount(serve.Route{Pattern: "GET " + path, Handler: probe, Added: true, Open: true})
	}
	return app, nil
}

func (e *Env) programWith(subcommand string) string {
	return strings.TrimSpace(e.OwnMain + " " + subcommand)
}

// RunCommand gives the process to the command in args. Only with OwnMain may there be none. root is
// a result of Root.
func (e *Env) RunCommand(ctx context.Context, root *cobra.Command, subcommand string,
	args []string) (code int, hasRun bool) {
	if e.OwnMain != "" {
		words, at := strings.Fields(subcommand), firstArgument(root, args)
		end := min(at+len(words), len(args))
		if at == len(args) || !slices.Equal(args[at:end], words) {
			return 0, false
		}
		args = slices.Concat(args[:at], args[end:])
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: e.programWith(subcommand)}
		// Without a command, --help goes to the program's own parser, which lists no commands.
		root.Annotations[helpArgument] = "help"
		// The script would call the program without the subcommand, and so start the service.
		root.CompletionOptions.DisableDefaultCmd = len(words) > 0
	}
	container.LimitGo()
	return e.Execute(ctx, root, args), true
}

// firstArgument returns the index of the first argument after the flags, or len(args). An unknown
// flag ends the search: it is for the program's own parser, and the next word may be its value.
func firstArgument(root *cobra.Command, args []string) int {
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			return i
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		f := root.Flag(name)
		if f == nil && len(name) == 1 {
			f = root.PersistentFlags().ShorthandLookup(name)
		}
		if f == nil {
			break
		}
		if !hasValue && f.NoOptDefVal == "" {
			i++
		}
	}
	return len(args)
}
