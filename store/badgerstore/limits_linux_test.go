package badgerstore

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
)

// The limit of a file's size cuts a write short, as a full disk does. The limits are those of the
// process, so this test has its own.
func TestLimitOfTheSystemGivesAnErrorAndLosesNothing(t *testing.T) {
	if flag.Arg(0) != "alone" {
		if out, err := exec.Command(os.Args[0], "-test.run", t.Name(), "alone").CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	for _, c := range []struct {
		step           string
		resource, rows int
		cause          error
	}{
		{"rows", syscall.RLIMIT_NOFILE, 30, syscall.EMFILE}, // for the next memtable
		{"table", syscall.RLIMIT_NOFILE, tableRows, syscall.EMFILE},
		{"table", syscall.RLIMIT_FSIZE, tableRows, syscall.EFBIG},
		{"manifest", syscall.RLIMIT_FSIZE, tableRows, syscall.EFBIG},
	} {
		var usual syscall.Rlimit
		must(t, syscall.Getrlimit(c.resource, &usual))
		cfg, low := smallFiles(), usual
		cfg.fault = func(step string) error {
			if step == c.step {
				return syscall.Setrlimit(c.resource, &low)
			}
			return nil
		}
		s := open(t, t.TempDir(), cfg)
		apply(t, s, "1", numbered(0, c.rows, wideValue))
		apply(t, s, "2", numbered(c.rows, c.rows, wideValue))
		if low.Cur = 3; c.resource == syscall.RLIMIT_FSIZE {
			low.Cur += uint64(len(content(t, filepath.Join(s.rowsDir(), badger.ManifestFilename))))
		}
		err := s.Apply([]state.Batch{{Slot: 1, Rows: numbered(2*c.rows, c.rows, wideValue)}}, nil)
		if must(t, syscall.Setrlimit(c.resource, &usual)); err == nil || !strings.Contains(err.Error(), c.cause.Error()) {
			t.Errorf("%+v: %v", c, err)
		}
		_ = s.Close(false)
		s = open(t, s.dir, smallFiles())
		wantValues(t, s, map[string]int{wideValue: 2 * c.rows})
		closeStore(t, s, true)
	}
}
