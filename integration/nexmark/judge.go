package nexmark

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kolkstreams/kolk/integration/pip"
)

const duckDB = "2.0.1"

//go:embed judge.py
var judgeScript string

// ErrWrong is in the error for a result that differs from DuckDB's.
var ErrWrong = errors.New("wrong")

// Result collects the records that a query has sent.
type Result struct {
	updates bool
	values  [][]byte
	places  map[string]int // in values, by key
}

// NewResult returns an empty result of kolk's form of the query.
func (q Query) NewResult() *Result { return &Result{updates: q.updates} }

// Add adds a record, whose value is a row in JSON or an array of rows. Of a query that updates its
// rows, the last value of each key counts, and nil deletes it.
func (r *Result) Add(key, value []byte) {
	if i, ok := r.places[string(key)]; ok {
		r.values[i] = value
		return
	}
	if r.updates {
		if r.places == nil {
			r.places = map[string]int{}
		}
		r.places[string(key)] = len(r.values)
	}
	r.values = append(r.values, value)
}

// rows returns the values, with arrays taken apart. What is no JSON stays, for the judge to refuse.
func (r *Result) rows(yield func([]byte) bool) {
	for _, v := range r.values {
		rows := []jsontext.Value{v}
		if len(v) > 0 && v[0] == '[' && json.Unmarshal(v, &rows) != nil {
			rows = []jsontext.Value{v}
		}
		for _, row := range rows {
			if row != nil && !yield(row) {
				return
			}
		}
	}
}

// Judge compares results with those of judge.sql.
type Judge struct {
	*process
	dir    string
	loaded Input
	seed   maphash.Seed
	right  map[verdict]int // the number of rows
}

// verdict names a result that was right. The same values need not be judged again.
type verdict struct {
	query string
	in    Input
	sum   uint64
}

// StartJudge installs DuckDB into the cache unless it is there, and starts it. Its files go to dir.
func StartJudge(ctx context.Context, dir string) (*Judge, error) {
	packages, err := pip.Install(ctx, "duckdb", duckDB)
	if err != nil {
		return nil, fmt.Errorf("install DuckDB, which needs python3 with pip: %w", err)
	}
	cmd := exec.Command("python3", "-c", judgeScript)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PYTHONPATH="+packages)
	p, err := start("DuckDB", filepath.Join(dir, "judge.log"), cmd)
	if err != nil {
		return nil, err
	}
	return &Judge{process: p, dir: dir, seed: maphash.MakeSeed(), right: map[verdict]int{}}, nil
}

// Close ends DuckDB.
func (j *Judge) Close() error { return j.close() }

// Check compares a result with the right one, and returns the number of rows that were compared.
func (j *Judge) Check(ctx context.Context, q Query, in Input, r *Result) (rows int, err error) {
	v := verdict{query: q.Name, in: in}
	for _, value := range r.values {
		v.sum += maphash.Bytes(j.seed, value)
	}
	if rows, ok := j.right[v]; ok {
		return rows, nil
	}
	if err := j.load(ctx, in); err != nil {
		return 0, err
	}
	if err := writeLines(filepath.Join(j.dir, "result.json"), r.rows); err != nil {
		return 0, err
	}
	sql := append(judgeSQL[cmp.Or(q.judged, q.Name)].statements, "FROM result")
	answer, err := j.ask(ctx, request(map[string]string{
		"query": sql[0], "view": strings.ReplaceAll(sql[1], "$closed", fmt.Sprint(in.closed())), "file": "result.json",
	}))
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(answer, "right %d", &rows); err != nil {
		return 0, fmt.Errorf("%w: %s", ErrWrong, strings.TrimPrefix(answer, "wrong: "))
	}
	j.right[v] = rows
	return rows, nil
}

func (j *Judge) load(ctx context.Context, in Input) error {
	if j.loaded == in {
		return nil
	}
	if err := in.Write(filepath.Join(j.dir, "events.json")); err != nil {
		return err
	}
	j.loaded = in
	setup := strings.ReplaceAll(strings.Join(judgeSQL[""].statements, "; "), "$events", "events.json")
	return j.expect(ctx, request(map[string]string{"setup": setup}), "loaded")
}

func request(members map[string]string) string {
	text, _ := json.Marshal(members) // SQL of our own
	return string(text)
}

// Write writes the events to a file, one on each line.
func (in Input) Write(path string) error {
	return writeLines(path, func(yield func([]byte) bool) {
		for e := range in.All() {
			if !yield(e.JSON) {
				return
			}
		}
	})
}

func writeLines(path string, lines iter.Seq[[]byte]) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(file, 1<<20) // keeps its first error for Flush
	for line := range lines {
		w.Write(line)
		w.WriteByte('\n')
	}
	return errors.Join(w.Flush(), file.Close())
}
