package cli

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// ClearLine returns a terminal's cursor to the beginning of an empty line.
const ClearLine = "\r\x1b[2K"

// A Progress is a progress bar on standard error. It shows nothing unless that is a terminal.
type Progress struct {
	a       *App
	total   int
	columns int
}

// NewProgress returns a progress bar for total steps.
func (a *App) NewProgress(total int) *Progress {
	p := &Progress{a: a, total: total}
	if total > 0 && a.Getenv("TERM", "") != "dumb" { // which can't clear a line
		p.columns = terminal.Width(a.Err)
	}
	return p
}

// Show draws the bar with so many steps done, and a text beside it.
func (p *Progress) Show(done int, text string) {
	if p.columns == 0 {
		return
	}
	const width = 20
	full := width * min(done, p.total) / p.total
	line := fmt.Sprintf("[%s%s] %d/%d %s", strings.Repeat("#", full), strings.Repeat("-", width-full), done, p.total, Escape(text))
	fmt.Fprint(p.a.Err, ClearLine+terminal.Truncate(line, p.columns-1))
}

// Clear removes the bar.
func (p *Progress) Clear() {
	if p.columns > 0 {
		fmt.Fprint(p.a.Err, ClearLine)
	}
}
