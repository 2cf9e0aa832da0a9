package verbs

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/shell"
)

func describeCommand(e *Env) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use: "describe", Short: "Print the topology as text, DOT, Mermaid or JSON", Annotations: needsTopology,
		RunE: func(*cobra.Command, []string) error {
			c, top, err := e.offline()
			if err != nil {
				return err
			}
			// A pattern may have any character.
			switch format := strings.ToLower(cmp.Or(format, string(e.Out.Format))); format {
			case "text", "table":
				e.Out.Raw(shell.Lines(top.Describe()))
			case "dot":
				e.Out.Raw(top.DOT())
			case "mermaid":
				e.Out.Raw(shell.Lines(top.Mermaid()))
			case "json":
				e.Out.Format = output.JSON
				return e.Out.Result(overview.TopologyOf(top, cmp.Or(c.Application, "app")), nil)
			default:
				return exit(Usage, "describe has no format %q; give --format text, dot, mermaid or json", format)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&format, "format", "", "text, dot, mermaid or json")
	_ = cmd.RegisterFlagCompletionFunc("format", // the flag exists
		cobra.FixedCompletions([]string{"text", "dot", "mermaid", "json"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}
