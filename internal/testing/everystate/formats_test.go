//go:build scenarios

package everystate_test

import (
	"encoding/json/v2"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/everystate/formats"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

// A key that is encoded or placed otherwise than by the release loses the beginning of its concatenation.
func TestRegistryFormatsOfReleasesOpen(t *testing.T) {
	t.Parallel()
	for _, release := range chosenReleases(everystate.Formats) {
		for _, hasDisk := range []bool{true, false} {
			if !hasDisk && !*everyCase {
				continue
			}
			t.Run(fmt.Sprint(release, " disk=", hasDisk), func(t *testing.T) {
				t.Parallel()
				runRelease(t, release, everystate.Formats, func(w *releaseWorld) { w.resumeFormats(hasDisk) })
			})
		}
	}
}

func (w *releaseWorld) resumeFormats(hasDisk bool) {
	d := w.driver
	d.Replay(&w.recorded)
	var schemas []sr.SubjectSchema
	w.OK(json.Unmarshal(w.file(w.stateDir, "schemas.json"), &schemas))
	reg, fake := registrytest.New()
	slices.SortFunc(schemas, func(a, b sr.SubjectSchema) int { return a.ID - b.ID })
	for _, s := range schemas {
		id, _, err := fake.RegisterSchema(s.Subject, s.Schema)
		if err != nil || id != s.ID {
			w.T.Fatalf("the schema %d of %s has got the id %d: %v", s.ID, s.Subject, id, err)
		}
	}
	b, names := topology.NewUnordered(), formats.Names
	formats.Add(b, d.App, reg)
	if !everystate.IsBefore(w.release, "a8863585") { // the first with OneOf
		formats.AddOneOf(b, d.App, reg)
		names = slices.Concat(names, formats.OneOfNames)
	}

	var log logtest.Buffer
	c := w.Config(d.App)
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	if hasDisk {
		c.StateDir = w.stateDir
	}
	app := w.Start(b, c).Ready().App
	d.Process(everystate.Half, everystate.Steps)
	if diff := cmp.Diff(concatenations(names), d.Output()); diff != "" {
		w.T.Errorf("the output differs (-batch +got):\n%s", diff)
	}
	w.checkComplete(app.Health())
	if strings.Contains(log.String(), "; it is read from ") {
		w.T.Errorf("a local store was wiped:\n%s", log.String())
	}
}

// concatenations returns the results that the input must have in each format.
func concatenations(names []string) (lines []string) {
	texts := make(map[string]string)
	for step := range everystate.Steps {
		for _, r := range everystate.Events("", step) {
			key := string(r.Key)
			texts[key] += string(r.Value)
			for _, name := range names {
				lines = append(lines, "format "+name+" "+key+" "+texts[key])
			}
		}
	}
	slices.Sort(lines)
	return lines
}
