package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

// progress shows the events of a fleet on standard error: on a terminal in one line, which is gone when the action is done, and
// elsewhere as plain lines.
type progress struct {
	w       io.Writer
	columns int // width of the terminal; 0 if there is none
}

func (a *app) progress() *progress {
	p := &progress{w: a.err, columns: screenWidth(a.err)}
	if os.Getenv("TERM") == "dumb" { // it can't clear a line
		p.columns = 0
	}
	return p
}

// print prints one event.
func (p *progress) print(e fleet.Event) {
	if p.columns > 0 {
		p.printTerminal(e)
		return
	}
	switch e.Kind {
	case fleet.Begin:
		fmt.Fprintf(p.w, "%s: begins\n", e.Phase)
	case fleet.Step:
		fmt.Fprintf(p.w, "%s: %s %s\n", e.Phase, count(e), e.Text)
	case fleet.Done:
		fmt.Fprintf(p.w, "%s: ok, %s in %s\n", e.Phase, count(e), e.Took.Round(time.Millisecond))
	case fleet.Failed:
		fmt.Fprintf(p.w, "%s: FAILED after %s at %s\n", e.Phase, e.Took.Round(time.Millisecond), count(e))
	}
}

const clearLine = "\r\x1b[2K"

func (p *progress) printTerminal(e fleet.Event) {
	line := ""
	switch e.Kind {
	case fleet.Begin:
		line = fmt.Sprintf("%-10s …", e.Phase)
	case fleet.Step:
		line = fmt.Sprintf("%-10s %s %s", e.Phase, count(e), plain(e.Text))
	}
	fmt.Fprint(p.w, clearLine+cut(line, p.columns-1)) // a full line would move the cursor to the next one
}

func count(e fleet.Event) string { return fmt.Sprintf("%d/%d", e.Done, e.Total) }
