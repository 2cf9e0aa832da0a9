//go:build scenarios

package bothreleases

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func lastValues(b *topology.Builder) { b.Stream(in).ToTable("last", bound).To(out) }

func TestOwnCommandKeepsItsNameBesideAParentOfKolks(t *testing.T) {
	service := cli.Service{Topology: built(lastValues).Build}
	for line, want := range map[string]string{"backfill": "the program's own", "streams describe --help": "topology"} {
		root := &cobra.Command{Use: "shop"}
		backfill := &cobra.Command{Use: "backfill", Run: func(cmd *cobra.Command, _ []string) {
			cmd.Print("the program's own")
		}}

		streams := &cobra.Command{Use: "streams", Short: "Operate the stream processing"}
		streams.AddCommand(cli.Commands(service)...)
		root.AddCommand(streams, backfill)

		var printed strings.Builder
		root.SetOut(&printed)
		root.SetArgs(strings.Fields(line))
		if err := root.Execute(); err != nil || !strings.Contains(printed.String(), want) {
			t.Errorf("%s prints %q, want %q; error %v", line, &printed, want, err)
		}
	}
}

func TestOffsetsWithoutMetadataReplayWithAllowMovedOffsets(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		config := w.Config("shop")
		first := w.Start(built(lastValues), config).Ready()
		w.Send("in", "ann=1")
		w.Settled("shop", "in")
		saved, err := w.Admin.FetchOffsets(w.T.Context(), "shop")
		w.OK(err)
		w.Send("in", "bob=2", "cy=3")
		w.Settled("shop", "in")
		w.OK(first.Stop())

		offsets := kadm.Offsets{}
		saved.Each(func(o kadm.OffsetResponse) { offsets.AddOffset(o.Topic, o.Partition, o.At, -1) })
		config.AllowMovedOffsets = true // for one start

		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "shop", offsets))
		w.Start(built(lastValues), config).Ready()
		w.Wait(5 * time.Second)
		expect(w, []string{"ann=1", "bob=2", "cy=3", "bob=2", "cy=3"})
	})
}
