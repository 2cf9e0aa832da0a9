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

	mu    sync.Mutex
	shown time.Time
	pace  pace
}

// pace estimates the time that a step has left. It measures from the first report on, since a
// command may take long to prepare a step.
type pace struct {
	began       time.Time // zero before the first report
	first, done int64
}

// An estimate needs one of these. The first records are the slowest, so a few say little.
const (
	measuredShare = 0.1
	measuredTime  = time.Minute
)

func (p *pace) set(done int64) {
	if isNewPass := done < p.done; isNewPass || p.began.IsZero() {
		p.began, p.first = time.Now(), done
	}
	p.done = done
}

// left returns false if too little was measured.
func (p *pace) left(total int64) (_ time.Duration, ok bool) {
	gained, took := float64(p.done-p.first), time.Since(p.began)
	isEnough := gained >= measuredShare*float64(total) || took >= measuredTime
	if gained == 0 || !isEnough {
		return 0, false
	}
	return time.Duration(float64(took) * float64(max(total-p.done, 0)) / gained), true
}

// Progress begins a step. A short step shows nothing.
func (p *Printer) Progress(what string) *Progress {
	return &Progress{p: p, what: shell.Line(what), isBar: IsTerminal(p.Stderr), shown: time.Now()}
}

// Set says how much is done. total is 0 if it is not known. Call it for each batch, not each
// record.
func (b *Progress) Set(done, total int64) {
	const width = 20
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pace.set(done)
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
		text = fmt.Sprintf("%d%%", int(100*share))
		if left, ok := b.pace.left(total); ok {
			text += fmt.Sprintf(", %v left", left.Round(time.Second))
		}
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
