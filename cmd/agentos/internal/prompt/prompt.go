// Package prompt asks for a secret without showing it.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/internal/textfile"
)

// Secret reads at most limit bytes from stdin. On a terminal it writes the label to out, and reads one
// line without showing it. Lines that were pasted with that one are added until the text is complete, and
// the rest is discarded, so that no part of a secret reaches the shell.
func Secret(ctx context.Context, stdin io.Reader, out io.Writer, label string, limit int64, complete func(string) bool) (string, error) {
	in := io.LimitReader(stdin, limit)

	terminal, isFile := stdin.(*os.File)
	if !isFile || !isatty.IsTerminal(terminal.Fd()) {
		text, err := io.ReadAll(in)
		if err != nil {
			return "", err
		}

		text, err = textfile.Decode(text)
		return string(text), err
	}

	restore, err := hideInput(int(terminal.Fd()))
	if err != nil {
		return "", fmt.Errorf("failed to hide the terminal's input: %w", err)
	}
	defer restore()

	fmt.Fprint(out, label+": ")
	defer fmt.Fprintln(out)

	// A read from a terminal can't be interrupted, so after a signal it ends with the process.
	var line string
	lines := bufio.NewReader(in)
	done := make(chan struct{})
	go func() {
		defer close(done)
		line, err = lines.ReadString('\n')
	}()

	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case <-done:
	}

	if errors.Is(err, io.EOF) {
		return line, nil
	}
	if err != nil {
		return "", err
	}

	rest, err := readPending(int(terminal.Fd()), lines)
	for next := range strings.Lines(rest) {
		if !complete(line) {
			line += next
		}
	}
	return line, err
}

// readPending returns the terminal's input until it pauses, including a line that has no end yet.
func readPending(terminal int, in io.Reader) (string, error) {
	mode, err := unix.IoctlGetTermios(terminal, getTermios)
	if err != nil {
		return "", err
	}

	mode.Lflag &^= unix.ICANON
	mode.Cc[unix.VMIN] = 0
	mode.Cc[unix.VTIME] = 5 // tenths of a second
	if err := unix.IoctlSetTermios(terminal, setTermios, mode); err != nil {
		return "", err
	}

	text, err := io.ReadAll(in)
	return string(text), err
}

func hideInput(terminal int) (restore func(), err error) {
	before, err := unix.IoctlGetTermios(terminal, getTermios)
	if err != nil {
		return nil, err
	}

	hidden := *before
	hidden.Lflag &^= unix.ECHO
	restore = func() { _ = unix.IoctlSetTermios(terminal, flushTermios, before) }
	return restore, unix.IoctlSetTermios(terminal, setTermios, &hidden)
}
