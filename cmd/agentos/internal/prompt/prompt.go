// Package prompt asks for a secret without showing it.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/internal/textfile"
)

// Secret reads at most limit bytes from stdin. On a terminal it writes the label to out, and reads one
// line without showing it.
func Secret(ctx context.Context, stdin io.Reader, out io.Writer, label string, limit int64) (string, error) {
	in := io.LimitReader(stdin, limit)

	terminal, isFile := stdin.(*os.File)
	if !isFile || !isatty.IsTerminal(terminal.Fd()) {
		text, err := io.ReadAll(in)
		return string(textfile.Decode(text)), err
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
	done := make(chan struct{})
	go func() {
		defer close(done)
		line, err = bufio.NewReader(in).ReadString('\n')
	}()

	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case <-done:
	}

	if errors.Is(err, io.EOF) {
		return line, nil
	}
	return line, err
}

func hideInput(terminal int) (restore func(), err error) {
	before, err := unix.IoctlGetTermios(terminal, getTermios)
	if err != nil {
		return nil, err
	}

	hidden := *before
	hidden.Lflag &^= unix.ECHO
	restore = func() { _ = unix.IoctlSetTermios(terminal, setTermios, before) }
	return restore, unix.IoctlSetTermios(terminal, setTermios, &hidden)
}
