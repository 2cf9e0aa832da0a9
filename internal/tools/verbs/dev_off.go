//go:build kolk_nodev

package verbs

import "github.com/spf13/cobra"

func devCommand(*Env) *cobra.Command {
	return &cobra.Command{
		Use: "dev", Hidden: true, DisableFlagParsing: true, Args: cobra.ArbitraryArgs,
		RunE: func(*cobra.Command, []string) error {
			return exit(Usage, "this binary has no embedded broker; build it without the tag kolk_nodev")
		},
	}
}
