// Package benchpage runs the benchmark drivers one after another, and generates docs/benchmarks.md,
// docs/ratios.svg and a section of README.md. The text and the choice of figures are in page.tmpl.
//
//	make benchpage                        # measures the missing parts, and writes the pages
//	make benchpage PARTS=calls,tasks      # only measures these
//	make benchpage RENDER=1               # only writes the pages, also at a later commit
//	make benchpage TINY=1                 # tries the command; writes to integration/measured/tiny
//
// A part whose results are right is kept as a file in the directory results, which is committed.
// Delete the file to measure the part again. Each section of the page names the commit of its
// parts, so these must have the same commit, machine and sizes. The checkout must stay clean during
// the run, except for the results and the three generated files. To work meanwhile, measure in a
// second work tree, and pass the same RESULTS=directory in both.
package benchpage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"
)

// Options says what to measure, and where.
type Options struct {
	Root     string   // of the checkout
	Dir      string   // of the results
	Parts    []string // nil for all
	IsTiny   bool     // tiny sizes, in any state of the checkout; the pages go to Dir, and may have gaps
	Progress io.Writer
}

// figures has a value for each run. A key is the case, the measure and the product.
type figures map[string][]float64

func key(name, measure, product string) string { return name + " | " + measure + " | " + product }

func (f figures) add(name, measure, product string, v float64) {
	k := key(name, measure, product)
	f[k] = append(f[k], v)
}

// result is the file of a part.
type result struct {
	Origin  origin
	Figures figures
}

func (o Options) file(p part) string { return filepath.Join(o.Dir, p.name+".json") }

// kept has the results of all parts that were measured.
type kept struct {
	figures figures
	origins map[string]origin // by the name of the part
}

// load joins the kept results, and returns the parts that have none.
func (o Options) load(parts []part) (all kept, missing []part, _ error) {
	all = kept{figures: figures{}, origins: map[string]origin{}}
	for _, p := range parts {
		text, err := os.ReadFile(o.file(p))
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, p)
			continue
		}
		var r result
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if err != nil {
			return all, nil, fmt.Errorf("%s: %w; delete the file to measure it again", o.file(p), err)
		}
		all.origins[p.name] = r.Origin
		maps.Copy(all.figures, r.Figures)
	}
	return all, missing, nil
}

// Measure runs the parts that have no results yet. After a part has failed, the others still run.
func Measure(ctx context.Context, o Options) error {
	return o.measure(ctx, o.parts(), func() (origin, error) { return o.origin(ctx) })
}

func (o Options) measure(ctx context.Context, parts []part, here func() (origin, error)) (failed error) {
	for _, name := range o.Parts {
		if !slices.ContainsFunc(parts, func(p part) bool { return p.name == name }) {
			return fmt.Errorf("there is no part %q; there are %v", name, parts)
		}
	}
	_, missing, err := o.load(parts)
	if err != nil {
		return err
	}
	from, err := here()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	for _, p := range missing {
		if o.Parts != nil && !slices.Contains(o.Parts, p.name) {
			continue
		}
		debug.FreeOSMemory() // or the last part's input would be freed during this measurement
		f := figures{}
		fmt.Fprintf(o.Progress, "== %s begins at %s\n", p, time.Now().Format(time.TimeOnly))
		if err := p.run(ctx, f); ctx.Err() != nil {
			return errors.Join(failed, fmt.Errorf("interrupted in part %s; run again to resume: %w", p, ctx.Err()))
		} else if err != nil {
			fmt.Fprintf(o.Progress, "== %s FAILED: %v\n", p, err)
			failed = errors.Join(failed, fmt.Errorf("part %s, which the next run repeats: %w", p, err))
			continue
		}
		// Each part compiles its programs from the checkout.
		now, err := here()
		if err == nil {
			err = from.admit(now)
		}
		if err == nil {
			err = result{from, f}.save(o.file(p))
		}
		if err != nil {
			return errors.Join(failed, fmt.Errorf("part %s is not kept: %w", p, err))
		}
	}
	return failed
}

func (r result) save(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
