package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	contenders "github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/takeover"
)

// pauses measures and prints the table of pauses.
func pauses(ctx context.Context, dir string, columns, with []string, rounds int) (err error) {
	trials := make([]takeover.Trial, len(columns))
	for i, column := range columns {
		if trials[i], err = parseColumn(ctx, dir, column, with); err != nil {
			return err
		}
	}
	c, err := kafka.LaunchOrConnect(ctx, kafka.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	head, rows := "Event", slices.Clone(takeover.Figures)
	for i, t := range trials {
		name := fmt.Sprintf("%s, %d standby, %g million keys", t.Contender.Name, t.Standbys, float64(t.Keys)/1e6)
		fmt.Println("==", name)
		app := fmt.Sprintf("pause-%d-%d", time.Now().Unix(), i)
		t.Rounds, t.Progress = max(1, rounds), os.Stdout
		results, err := t.Run(ctx, c, app, filepath.Join(dir, app))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		head += " | " + name
		for row, figure := range takeover.Figures {
			slices.Sort(results[figure])
			rows[row] += fmt.Sprintf(" | %.2f s", results[figure][t.Rounds/2].Seconds())
		}
	}
	fmt.Printf("\nLongest pause of a partition for a read_committed reader; medians of %d rounds; all results verified.\n"+
		"Rows of %d bytes, %d records a second, session timeout %v.\n"+
		"Heartbeat interval of both products: %v.\n\n", rounds, takeover.RowBytes, takeover.Rate, takeover.Session,
		takeover.Session/24)
	fmt.Printf("| %s |\n%s|\n| %s |\n\n", head, strings.Repeat("|---", len(trials)+1), strings.Join(rows, " |\n| "))
	return nil
}

// parseColumn reads contender:standbys:keys, and builds the contender.
func parseColumn(ctx context.Context, dir, column string, with []string) (t takeover.Trial, err error) {
	name, rest, _ := strings.Cut(column, ":")
	standbys, keys, _ := strings.Cut(rest, ":")
	if t.Standbys, err = strconv.Atoi(standbys); err == nil {
		t.Keys, err = strconv.Atoi(keys)
	}
	if err != nil || t.Keys < 100 {
		return t, fmt.Errorf("column %q: want contender:standbys:keys with 100 keys or more, such as kolk:1:3000000", column)
	}
	names, extra := []string{name}, []string(nil)
	if i := slices.IndexFunc(with, func(w string) bool { return strings.HasPrefix(w, name+"=") }); i >= 0 {
		names, extra = nil, with[i:i+1]
	}
	built, err := contenders.Build(ctx, dir, names, extra)
	if err != nil {
		return t, err
	}
	t.Contender = built[0]
	return t, nil
}
