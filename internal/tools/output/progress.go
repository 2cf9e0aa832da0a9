package output

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// Progress shows on standard error how far a long step is: as a bar on a terminal, and otherwise as
// a line every ten seconds. It is safe for concurrent use.
type Progress struct {
	p     *Printer
	what  string
	isBar bool

	mu           sync.Mutex
	began, shown time.Time
}

// Progress begins a step. A short step shows nothing.
func (p *Printer) Progress(what string) *Progress {
	now := time.Now()
	return &Progress{p: p, what: shell.Line(what), isBar: IsTerminal(p.Stderr), began: now, shown: now}
}

// Set says how much is done. total is 0 if it is not known. Call it for each batch, not each
// record.
func (b *Progress) Set(done, total int64) {
	const width = 20
	b.mu.Lock()
	defer b.mu.Unlock()
	every, layout := 10*time.Second, "%s %s\n"
	if b.isBar {
		every, layout = 200*time.Millisecond, "\r%s %s\x1b[K"
	}
	if time.Since(b.shown) < every {
		return
	}
	b.shown = time.Now()
	text := humanize.Comma(done)
	if total > 0 && done > 0 {
		share := min(1, float64(done)/float64(total))
		left := time.Duration(float64(time.Since(b.began)) * (1 - share) / share)
		text = fmt.Sprintf("%d%%, %v left", int(100*share), left.Round(time.Second))
		if b.isBar {
			text = fmt.Sprintf("[%-*s] %s", width, strings.Repeat("#", int(width*share)), text)
		}
	}
	fmt.Fprintf(b.p.Stderr, layout, b.what, text)
}

// End removes the bar.
func (b *Progress) End() {
	if b.isBar {
		fmt.Fprint(b.p.Stderr, "\r\x1b[K")
	}
}
